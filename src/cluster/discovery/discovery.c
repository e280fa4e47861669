/* SPDX-License-Identifier: Apache-2.0 */
/* The table of backends, and the thread that renews a registration. */
#include "cluster/discovery/backend.h"

#include "base/chore.h"
#include "base/clock.h"
#include "base/config/node_place.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/url_secrets.h"
#include "cluster/etcd/roll.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define MODULE_PREFIX "rabbit_peer_discovery_"
#define ANSWER_MAX (8U << 20)
#define RETRY_MS 1000U

const struct discovery_backend *discovery_backend_find(const char *name)
{
    static const struct {
        const char *name;
        const struct discovery_backend *backend;
    } backends[] = {
        {"classic_config", &discovery_classic},
        {"classic", &discovery_classic},
        {"config", &discovery_classic},
        {"dns", &discovery_dns},
        {"k8s", &discovery_k8s},
        {"kubernetes", &discovery_k8s},
        {"etcd", &discovery_etcd},
        {"consul", &discovery_consul},
        {"aws", &discovery_aws},
    };

    if (str_starts_with(str_from_c(name), STR(MODULE_PREFIX)))
        name += strlen(MODULE_PREFIX);
    for (size_t i = 0; i < ARRAY_LEN(backends); i++)
        if (strcmp(backends[i].name, name) == 0)
            return backends[i].backend;
    return NULL;
}

int discovery_fail(struct discovery_call *call, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(call->error, sizeof call->error, format, arguments);
    va_end(arguments);
    url_secrets_hide_in(call->error, sizeof call->error);
    return ERR_REFUSED;
}

int discovery_read(struct discovery_call *call, const struct http_client_settings *settings,
                   const struct http_request *request, struct str *body)
{
    struct http_reply reply = {.most = ANSWER_MAX};
    struct http_client *client;
    int rc = http_client_new(settings, &client, call->error);

    if (rc != 0)
        return rc;
    if (http_client_send(client, request, &reply) != 0)
        rc = discovery_fail(call, "%s: %s", request->url, reply.error);
    else if (reply.status != 200)
        rc = discovery_fail(call, "%s: status %ld", request->url, reply.status);
    *body = arena_print(&call->texts, "%s", reply.body ? reply.body : "");
    http_reply_fini(&reply);
    http_client_free(client);
    return rc;
}

int discovery_ask(struct discovery_call *call, const struct http_client_settings *settings,
                  const struct http_request *request, json_t **answer)
{
    struct str body;
    int rc = discovery_read(call, settings, request, &body);

    if (rc == 0 && answer && !(*answer = json_loadb(body.data, body.len, 0, NULL)))
        rc = discovery_fail(call, "%s: the answer is not JSON", request->url);
    return rc;
}

void discovery_add(json_t *names, const char *name)
{
    char full[NODE_NAME_MAX];
    size_t at = 0;
    int order = 1;

    node_name_fill(name, full);
    while (at < json_array_size(names) &&
           (order = strverscmp(json_string_value(json_array_get(names, at)), full)) < 0)
        at++;
    if (order != 0 && json_array_size(names) < ROLL_MAX)
        json_array_insert_new(names, at, json_string(full));
}

json_t *discovery_list(const struct discovery_settings *settings, const char *own_name,
                       char error[DISCOVERY_ERROR_MAX])
{
    struct discovery_call call = {.settings = settings, .own_name = own_name};
    json_t *names = json_array();
    int rc = settings->backend ? settings->backend->list(&call, names) : 0;

    arena_fini(&call.texts);
    etcd_free(call.etcd);
    if (rc == 0)
        return names;
    memcpy(error, call.error, sizeof call.error);
    json_decref(names);
    return NULL;
}

/* ---- registration ---- */

struct registration {
    struct chore chore;
    struct discovery_call call;
    uint64_t renewal_ms; /* The registration is renewed then, or as soon as it is lost. */
};

static uint32_t renew(void *context)
{
    struct registration *self = context;
    const struct discovery_backend *backend = self->call.settings->backend;
    uint32_t pause_ms = DISCOVERY_CHECK_MS;
    bool is_listed = false;
    uint32_t ttl_s = 0;
    int rc = 0;

    if (backend->find_self && clock_mono_ms() < self->renewal_ms)
        rc = backend->find_self(&self->call, &is_listed);
    if (rc == 0 && !is_listed && (rc = backend->announce(&self->call, &ttl_s)) == 0) {
        pause_ms = ttl_s * 1000 / 3;
        self->renewal_ms = clock_mono_ms() + pause_ms;
    }
    arena_fini(&self->call.texts);
    if (rc == 0)
        return backend->find_self ? MIN(pause_ms, DISCOVERY_CHECK_MS) : pause_ms;
    log_warn_rarely("peer discovery: cannot register this node, will retry", "error='%s'",
                    self->call.error);
    return RETRY_MS;
}

struct registration *registration_start(const struct discovery_settings *settings,
                                        const char *own_name)
{
    struct registration *self;
    int rc;

    if (!settings->backend || !settings->backend->announce || !settings->registers)
        return NULL;
    self = mem_alloc_zero(sizeof *self);
    self->call = (struct discovery_call){.settings = settings, .own_name = own_name};
    self->chore = (struct chore){.name = "registration", .run = renew, .context = self};
    rc = chore_start(&self->chore);
    if (rc == 0)
        return self;
    log_error("peer discovery: cannot register this node; remove the cause and restart the node",
              "error='%s'", err_text(rc));
    mem_free(self);
    return NULL;
}

void registration_stop(struct registration *self)
{
    if (!self)
        return;
    chore_stop(&self->chore);
    if (self->call.settings->backend->withdraw(&self->call) != 0)
        log_warn("peer discovery: this node stays registered until its TTL ends; no action is "
                 "needed",
                 "error='%s'", self->call.error);
    arena_fini(&self->call.texts);
    etcd_free(self->call.etcd);
    mem_free(self);
}
