/* SPDX-License-Identifier: Apache-2.0 */
/* A login runs on a shard, as that of every client; the thread of the request waits for it. */
#include "admin/request/caller.h"

#include "admin/json/json.h"
#include "auth/login/login.h"
#include "base/err.h"
#include "base/log.h"
#include "base/logger/audit.h"
#include "base/mem.h"
#include "broker/state/broker_shard.h"
#include "io/call.h"

#include <errno.h>

/* The answer to a wrong password may wait for some seconds (auth/user/pace.h). */
#define LOGIN_MS 60000U
/* A login that waits for its backend looks at this interval whether the node is about to stop. */
#define STOP_POLL_MS 200U

/* ---- login ---- */

/* Owner: the thread that waits; once it has given up, the call. Freed by: login_call_free. */
struct login_call {
    struct call call;
    struct node *node;
    struct login *login;
    struct timer stop_poll; /* It runs while `login` does. */
    struct sockaddr_storage peer;
    struct str name; /* in `text` */
    struct str password;
    struct str vhost;
    struct identity identity;
    enum login_result result;
    size_t text_len;
    char text[];
};

static void login_call_free(struct login_call *self)
{
    identity_fini(&self->identity);
    explicit_bzero(self->text, self->text_len);
    mem_free(self);
}

static void on_ended(struct call *call)
{
    login_call_free(CONTAINER_OF(call, struct login_call, call));
}

static void audit_refusal(const struct node *node, const struct sockaddr_storage *peer,
                          struct str name, const char *cause)
{
    char host[INET6_ADDRSTRLEN];

    (void)address_host(peer, host);
    audit_write(&(struct audit_record){.node = node->settings.name,
                                       .user = name,
                                       .address = host,
                                       .via = "HTTP",
                                       .action = "login",
                                       .details = {{"cause", str_from_c(cause)}},
                                       .outcome = AUDIT_REFUSED});
}

static struct shard *shard_of(const struct login_call *self)
{
    return self->node->brokers[CATALOG_SHARD]->shard;
}

static void on_login(void *context, struct str name, const struct identity *identity,
                     const char *reason)
{
    struct login_call *self = context;

    timer_stop(&shard_of(self)->timers, &self->stop_poll);
    if (identity) {
        self->identity = *identity;
        self->result = LOGIN_DONE;
    } else {
        char where[ADDRESS_TEXT_MAX];
        address_format(&self->peer, where);
        log_warn("HTTP access denied", "user='%.*s' peer=%s reason=\"%s\"", STR_ARG(name), where,
                 reason);
        audit_refusal(self->node, &self->peer, name, "credentials");
        self->result = LOGIN_REFUSED;
        if (!address_is_loopback(&self->peer) && login_is_only_local(self->node->logins, name))
            self->result = LOGIN_REFUSED_BY_ADDRESS;
    }
    call_end(&self->call, 0);
}

/* The shards wait for this call before they end, but take no answer of a backend once they stop. So the call must end by
 * itself. */
static void on_stop_poll(struct timer *timer)
{
    struct login_call *self = CONTAINER_OF(timer, struct login_call, stop_poll);
    struct shard *here = shard_of(self);

    if (!atomic_load(&self->node->is_about_to_stop)) {
        timer_start(&here->timers, timer, here->now_ms + STOP_POLL_MS);
        return;
    }
    login_forget(self->login, "HTTP");
    call_end(&self->call, ERR_STOPPED);
}

static void ask(struct call *call, struct shard *here)
{
    struct login_call *self = CONTAINER_OF(call, struct login_call, call);
    const struct login_request request = {.name = self->name,
                                          .password = &self->password,
                                          .peer = &self->peer,
                                          .label = "http",
                                          .is_over_http = true,
                                          .vhost = self->vhost};

    self->login = login_start(self->node->logins, here, &request, on_login, self);
    timer_init(&self->stop_poll, on_stop_poll);
    timer_start(&here->timers, &self->stop_poll, here->now_ms + STOP_POLL_MS);
}

unsigned caller_tags_with_included(unsigned tags)
{
    if (tags & TAG_ADMINISTRATOR)
        tags |= TAG_POLICYMAKER | TAG_MONITORING;
    if (tags & (TAG_POLICYMAKER | TAG_MONITORING))
        tags |= TAG_MANAGEMENT;
    return tags;
}

enum login_result caller_log_in(struct node *node, struct str name, struct str password,
                                struct str vhost, const struct sockaddr_storage *peer,
                                struct caller *out)
{
    size_t text_len = name.len + password.len + vhost.len;
    struct login_call *self = mem_alloc_zero(sizeof *self + text_len);
    enum login_result result = LOGIN_IMPOSSIBLE;
    char *at = self->text;
    int rc;

    *out = (struct caller){0};
    self->call.ended = on_ended;
    self->node = node;
    self->peer = *peer;
    self->text_len = text_len;
    self->name = str_place(name, &at);
    self->password = str_place(password, &at);
    self->vhost = str_place(vhost, &at);
    rc = call_wait(&self->call, shard_of(self), ask, LOGIN_MS);
    if (rc == -ETIMEDOUT)
        return LOGIN_IMPOSSIBLE; /* and `self` is the call's */
    if (rc == 0)
        result = self->result;
    if (result == LOGIN_DONE) {
        out->identity = self->identity;
        self->identity = (struct identity){0};
        out->tags = caller_tags_with_included(out->identity.tags);
        if (!(out->tags & TAG_MANAGEMENT)) /* every route refuses this user */
            audit_refusal(node, peer, identity_name(&out->identity), "no management tag");
    }
    login_call_free(self);
    return result;
}

/* ---- rights ---- */

const struct identity *caller_identity(const struct caller *caller)
{
    return caller->is_local || caller->is_node ? NULL : &caller->identity;
}

bool caller_may_enter(const struct caller *caller, const struct vhost *vhost)
{
    int rc = caller->is_local || caller->is_node ? 0 : auth_may_enter(&caller->identity, vhost);

    if (rc == ERR_AGAIN) {
        rights_find_out(caller->identity.rights);
        rc = auth_may_enter(&caller->identity, vhost);
    }
    return rc == 0;
}
