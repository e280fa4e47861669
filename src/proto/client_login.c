/* SPDX-License-Identifier: Apache-2.0 */
/* What a client waits for: its login, answers of authorization backends, operations. */
#include "auth/login/login.h"
#include "broker/events/client_audit.h"
#include "proto/client_internal.h"

#include "base/mem.h"
#include "broker/events/event.h"
#include "broker/limits/entry.h"
#include "broker/limits/rights_watch.h"
#include "broker/node/connections.h"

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
    else if (client->state == CLIENT_OPEN && client->ops->answered)
        client->ops->answered(client);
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
        login_forget(client->login,
                     client->title ? client->title : client->base.port->protocol->title);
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
                   identity_text(&client->base.identity), STR_ARG(client->base.vhost->name));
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
        client_audit_refused_login(client->broker, &client->base, name, "credentials");
        client->ops->logged_in(client, CLIENT_BAD_LOGIN, "");
        client_close(client);
        return;
    }
    client->base.identity = *identity;
    client->base.identity.client_id = client_id;
    enter_vhost(client);
    client_wake(client);
}

/* RabbitMQ counts the logins of all versions of MQTT together. */
static const char *login_label(const struct client *client)
{
    const char *label = client->broker->node->settings.protocol_labels[client->base.label];

    if (!label) /* The node was started without labels. */
        return ATTEMPT_FIRST_PROTOCOL;
    return str_starts_with(str_from_c(label), STR("mqtt")) ? "mqtt" : label;
}

void client_login(struct client *client, struct str user, const struct str *password,
                  struct str vhost)
{
    const struct login_request request = {.name = user,
                                          .password = password,
                                          .peer = &client->peer,
                                          .label = login_label(client),
                                          .vhost = vhost,
                                          .client_id = client->base.identity.client_id};

    client->wanted_vhost = str_dup(vhost);
    client->mechanism = sasl_mechanism_name(password ? SASL_PLAIN : SASL_EXTERNAL);
    client->login = login_start(client->broker->node->logins, client->broker->shard, &request,
                                on_login, client);
}

/* ---- SASL ---- */

static void refuse_sasl(struct client *client, enum client_verdict verdict, struct str user,
                        const char *reason)
{
    bool is_mechanism = verdict == CLIENT_UNKNOWN_MECHANISM ||
                        verdict == CLIENT_MALFORMED_RESPONSE || verdict == CLIENT_OTHER_MECHANISM;

    client_audit_refused_login(client->broker, &client->base, user,
                               is_mechanism ? "mechanism" : "credentials");
    client_log_end(client, LOG_ERROR, reason);
    client->ops->authenticated(client, verdict);
    client_close(client);
}

/* Takes `identity`. */
static enum client_verdict take_identity(struct client *client, struct identity identity)
{
    struct identity *own = &client->base.identity;
    bool is_same;

    if (client->state == CLIENT_STARTING) {
        identity_fini(own);
        *own = identity;
        return CLIENT_AUTHENTICATED;
    }
    is_same = str_equals(identity_name(&identity), identity_name(own)) &&
              !identity.rights == !own->rights;
    if (is_same && identity.rights)
        rights_watch_renew(client->broker, &client->base, &identity);
    identity_fini(&identity);
    return is_same ? CLIENT_AUTHENTICATED : CLIENT_OTHER_USER;
}

static void on_authenticated(void *context, struct str name, const struct identity *identity,
                             const char *reason)
{
    struct client *client = context;
    enum client_verdict verdict = CLIENT_WRONG_CREDENTIALS;

    client->login = NULL;
    event_login(client->broker, &client->base, name, identity ? NULL : reason);
    if (identity)
        verdict = take_identity(client, *identity);
    else if (!address_is_loopback(&client->peer) &&
             login_is_only_local(client->broker->node->logins, name))
        verdict = CLIENT_ONLY_LOCAL;
    if (verdict == CLIENT_AUTHENTICATED) {
        client->ops->authenticated(client, verdict);
        client_wake(client);
        return;
    }
    client_log(client, LOG_ERROR, "login refused: user '%.*s' %s", STR_ARG(name),
               identity ? "is not the user of this connection" : reason);
    refuse_sasl(client, verdict, name, "login refused");
}

static void start_sasl_login(struct client *client, struct str name, const struct str *password)
{
    const struct login_request request = {
        .name = name, .password = password, .peer = &client->peer, .label = login_label(client)};

    client->login = login_start(client->broker->node->logins, client->broker->shard, &request,
                                on_authenticated, client);
}

static void authenticate_by_certificate(struct client *client)
{
    struct node *node = client->broker->node;
    char name[TLS_NAME_MAX];
    const char *reason = tls_user_name(&client->stream, node->settings.sasl.name_source,
                                       node->settings.sasl.name_index, name);

    if (reason)
        refuse_sasl(client, CLIENT_WRONG_CREDENTIALS, STR(""), reason);
    else
        start_sasl_login(client, str_from_c(name), NULL);
}

void client_authenticate(struct client *client, struct str mechanism, struct str response)
{
    struct node *node = client->broker->node;
    enum sasl_mechanism found = sasl_mechanism_find(mechanism);
    struct str name = client->challenged_user;
    struct str password;

    if (found == SASL_UNKNOWN ||
        !sasl_is_offered(client->sasl ? client->sasl : &node->settings.sasl, found)) {
        refuse_sasl(client, CLIENT_UNKNOWN_MECHANISM, STR(""), "unknown authentication mechanism");
        return;
    }
    if (client->mechanism && !str_equals(mechanism, str_from_c(client->mechanism))) {
        refuse_sasl(client, CLIENT_OTHER_MECHANISM, STR(""),
                    "the authentication mechanism cannot change");
        return;
    }
    client->mechanism = sasl_mechanism_name(found);
    if (found == SASL_CR_DEMO && !name.data) {
        client->challenged_user = str_dup(response);
        client->ops->challenged(client, SASL_PASSWORD_CHALLENGE);
        return;
    }
    if (found == SASL_EXTERNAL)
        authenticate_by_certificate(client);
    else if (sasl_credentials(&node->settings.sasl, found, response, &name, &password) != 0)
        refuse_sasl(client, CLIENT_MALFORMED_RESPONSE, STR(""), "malformed SASL response");
    else
        start_sasl_login(client, name, &password);
    mem_free((void *)(uintptr_t)client->challenged_user.data);
    client->challenged_user = str_of(NULL, 0);
}

void client_enter(struct client *client, struct str vhost)
{
    client->wanted_vhost = str_dup(vhost);
    enter_vhost(client);
}
