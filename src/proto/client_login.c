/* SPDX-License-Identifier: Apache-2.0 */
/* What a client waits for: its login, answers of authorization backends, operations. */
#include "proto/client_internal.h"

#include "base/mem.h"
#include "broker/entry.h"
#include "broker/event.h"

/* ---- waiting ---- */

void client_wake(struct client *client)
{
    if (client_is_waiting(client))
        return;
    flow_go_on(&client->flow, STOP_WAIT);
    client_schedule(client);
}

void client_wait(struct client *client)
{
    client->waits++;
}

void client_go_on(struct client *client)
{
    BUG_ON(client->waits == 0, "a client goes on that did not wait");
    client->waits--;
    client_wake(client);
}

struct operation client_operation(struct client *client, operation_step done)
{
    client_wait(client);
    return (struct operation){
        .by = {.identity = &client->base.identity, .connection = &client->base},
        .done = done,
        .context = client,
    };
}

static void enter_vhost(struct client *client);

static void on_answered(void *context)
{
    struct client *client = context;

    client->inquiry = NULL;
    if (client->state == CLIENT_STARTING)
        enter_vhost(client);
    client_wake(client);
}

void client_ask(struct client *client)
{
    if (client->state <= CLIENT_OPEN && !client->inquiry)
        client->inquiry =
            inquiry_start(client->base.identity.rights, client->broker->shard, on_answered, client);
}

/* ---- login ---- */

void client_forget_login(struct client *client)
{
    if (client->login)
        login_forget(client->login);
    if (client->inquiry)
        inquiry_forget(client->inquiry);
    str_free(client->wanted_vhost);
    client->login = NULL;
    client->inquiry = NULL;
    client->wanted_vhost = str_of(NULL, 0);
}

static void enter_vhost(struct client *client)
{
    struct refusal refusal;

    if (connection_enter(client->broker, &client->base, client->wanted_vhost, &refusal) == 0) {
        client_forget_login(client);
        client->state = CLIENT_OPEN;
        client_set_heartbeat(client, client->silence_ms, client->heartbeat_ms);
        client_log(client, LOG_INFO, "user '%s' authenticated and granted access to vhost '%.*s'",
                   client->base.identity.name, STR_ARG(client->base.vhost->name));
        client->ops->logged_in(client, CLIENT_ADMITTED, "");
    } else if (refusal.code == REFUSAL_LATER) {
        client_ask(client);
    } else {
        client_log_end(client, LOG_ERROR, refusal.text);
        client->ops->logged_in(client, CLIENT_BAD_VHOST, refusal.text);
        client_close(client);
    }
}

static void on_login(void *context, struct str name, const struct identity *identity,
                     const char *reason)
{
    struct client *client = context;
    struct str client_id = client->base.identity.client_id;

    client->login = NULL;
    event_login(client->broker, &client->base, name, identity ? NULL : reason);
    if (!identity) {
        client_log(client, LOG_ERROR, "login refused: user '%.*s' %s", STR_ARG(name), reason);
        client->ops->logged_in(client, CLIENT_BAD_LOGIN, "");
        client_close(client);
        return;
    }
    client->base.identity = *identity;
    client->base.identity.client_id = client_id;
    enter_vhost(client);
    client_wake(client);
}

void client_login(struct client *client, struct str user, const struct str *password,
                  struct str vhost)
{
    struct login_service *logins = client->broker->node->logins;
    struct shard *shard = client->broker->shard;

    client->wanted_vhost = str_dup(vhost);
    client->mechanism = sasl_mechanism_name(password ? SASL_PLAIN : SASL_EXTERNAL);
    if (password)
        client->login =
            login_start(logins, shard, user, *password, &client->peer, on_login, client);
    else
        client->login = login_start_certified(logins, shard, user, &client->peer, on_login, client);
}
