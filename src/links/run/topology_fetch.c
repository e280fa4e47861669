/* SPDX-License-Identifier: Apache-2.0 */
/* The URL has a password, so no error quotes it. */
#include "links/run/topology_fetch.h"

#include "auth/backend/workers.h"
#include "base/mem.h"
#include "base/percent.h"
#include "io/http_client.h"
#include "links/client/address.h"
#include "links/run/own_policies.h"

#include <stdio.h>
#include <stdlib.h>

#define CONNECT_MS 10000U
#define REQUEST_MS 60000U
#define LISTING_BYTES_MAX (256U << 20)
#define POLICY_COLUMNS "name,pattern,apply-to,priority,definition"
#define QUEUE_COLUMNS                                                                              \
    "name,exclusive,auto_delete,durable,node,type,state,arguments,policy,operator_policy,"         \
    "effective_policy_definition"

static const char *const policy_kinds[] = {"policies", "operator-policies"};

/* Thread: the site's shard. Freed by: itself, when it is closed and no worker has it. */
struct topology_fetch {
    struct end_site *site;
    topology_fetched *fetched;
    void *context;
    bool is_running;
    _Atomic bool is_closed;
    struct deferred end;
    /* The rest is the worker's while `is_running`. */
    struct work work;
    struct call call;
    struct str url;
    struct address address;
    struct http_client_settings settings;
    struct http_client *client;
    struct topology topology;
    char error[HTTP_ERROR_MAX];
    char refusal[2 * HTTP_ERROR_MAX];
    bool refuses_precautions[ARRAY_LEN(policy_kinds)];
    bool deletes_policies;
    bool has_worked;
};

static void free_fetch(struct deferred *work, struct shard *shard)
{
    struct topology_fetch *self = CONTAINER_OF(work, struct topology_fetch, end);

    (void)shard;
    self->site->outside_ends--;
    http_client_free(self->client);
    str_free(self->url);
    mem_free(self);
}

static void on_fetched(struct call *call, struct shard *here)
{
    struct topology_fetch *self = CONTAINER_OF(call, struct topology_fetch, call);

    call_end(call, 0);
    self->is_running = false;
    if (atomic_load(&self->is_closed) || !self->has_worked || self->deletes_policies)
        topology_clear(&self->topology);
    if (atomic_load(&self->is_closed))
        shard_defer(here, &self->end, free_fetch);
    else
        self->fetched(self->context, &self->topology, self->has_worked ? NULL : self->error);
}

static const char *url_of(struct topology_fetch *self, const char *listing, const char *separator,
                          const char *rest)
{
    char vhost[3 * URI_PART_MAX + 1];
    struct writer w = writer_of(vhost, sizeof vhost);

    if (strcmp(listing, "nodes") != 0) {
        writer_u8(&w, '/');
        percent_encode(&w, str_from_c(self->address.uri.vhost));
    }
    return arena_print(&self->topology.arena, "%.*s/api/%s%.*s%s%s", STR_ARG(self->url), listing,
                       STR_ARG(writer_text(&w)), separator, rest)
        .data;
}

/* Unless `rows` is NULL, it gets the listing, which the caller then owns. */
static bool get_rows(struct topology_fetch *self, const char *listing, const char *columns,
                     bool (*read)(struct topology *, struct str), json_t **rows)
{
    const char *url = url_of(self, listing, "?disable_stats=true&columns=", columns);
    struct http_reply reply = {.most = LISTING_BYTES_MAX};
    bool has_worked = false;

    if (http_client_ask(self->client, url, NULL, &reply) != 0)
        memcpy(self->error, reply.error, sizeof self->error);
    else if (reply.status != 200 || !read(&self->topology, str_of(reply.body, reply.len)))
        snprintf(self->error, sizeof self->error, "HTTP status %ld, and no list of %s",
                 reply.status, listing);
    else
        has_worked = true;
    if (has_worked && rows)
        *rows = json_loadb(reply.body, reply.len, JSON_ALLOW_NUL, NULL);
    http_reply_fini(&reply);
    return has_worked;
}

static bool get(struct topology_fetch *self, const char *listing, const char *columns,
                bool (*read)(struct topology *, struct str))
{
    return get_rows(self, listing, columns, read, NULL);
}

static bool get_policies(struct topology_fetch *self, json_t **policies)
{
    for (size_t i = 0; i < ARRAY_LEN(policy_kinds); i++)
        if (!get_rows(self, policy_kinds[i], POLICY_COLUMNS, topology_read_policies, &policies[i]))
            return false;
    return true;
}

static bool get_queues(struct topology_fetch *self, json_t **policies)
{
    json_t *queues = NULL;
    bool has_worked = get_rows(self, "queues", QUEUE_COLUMNS, topology_read_queues, &queues) &&
                      get_policies(self, policies);

    if (has_worked)
        topology_read_limits(&self->topology, queues, policies[0], policies[1]);
    json_decref(queues);
    return has_worked;
}

/* The nodes come first, because a node on which the vhost runs has recovered its queues. */
static bool get_all(struct topology_fetch *self, json_t **policies)
{
    return get(self, "nodes", "name", topology_read_nodes) &&
           get(self, "vhosts", "name,cluster_state", topology_read_vhost) &&
           get(self, "bindings", "source,destination,destination_type,routing_key,arguments",
               topology_read_bindings) &&
           get_queues(self, policies) &&
           get(self, "exchanges", "name,internal,type,durable,auto_delete,arguments",
               topology_read_exchanges);
}

/* Sets or deletes a policy. Returns the HTTP status, or 0 if there was no answer. */
static long send_policy(struct topology_fetch *self, const char *kind, const json_t *policy)
{
    static const char *const headers[] = {"Content-Type: application/json", NULL};
    const char *name = json_string_value(json_object_get(policy, "name"));
    char *body = self->deletes_policies ? NULL : json_dumps(policy, JSON_COMPACT);
    const struct http_request request = {.url = url_of(self, kind, "/", name),
                                         .method = self->deletes_policies ? "DELETE" : "PUT",
                                         .post = str_from_c(body),
                                         .headers = headers};
    struct http_reply reply = {.most = LISTING_BYTES_MAX};
    long status = http_client_send(self->client, &request, &reply) == 0 ? reply.status : 0;

    if (status == 0)
        memcpy(self->error, reply.error, sizeof self->error);
    else
        snprintf(self->error, sizeof self->error, "HTTP status %ld", status);
    http_reply_fini(&reply);
    free(body);
    return status;
}

/* This also notes a refusal. Returns false if the broker has neither made nor refused the change. */
static bool change_policy(struct topology_fetch *self, const char *kind, const json_t *policy)
{
    long status = send_policy(self, kind, policy);

    if (status / 100 != 2)
        snprintf(self->refusal, sizeof self->refusal, "%s/%s: %s", kind,
                 json_string_value(json_object_get(policy, "name")), self->error);
    return status != 0 && status < 500;
}

/* Returns true if the queue needed a policy. A failure must not fail the reading, or the tap would fill up. */
static bool protect_queue(struct topology_fetch *self, const char *kind, const json_t *policies,
                          struct str queue)
{
    json_t *policy = own_policy_needed(policies, queue);

    if (!policy)
        return false;
    (void)change_policy(self, kind, policy);
    json_decref(policy);
    return true;
}

/* A policy that is added later would act at once. No harm is done yet, so a refusal is not reported. */
static void take_precaution(struct topology_fetch *self, size_t kind_index, const json_t *policies,
                            struct str queue)
{
    bool *is_refused = &self->refuses_precautions[kind_index];
    json_t *policy = *is_refused ? NULL : own_policy_as_precaution(policies, queue);

    if (policy)
        *is_refused = send_policy(self, policy_kinds[kind_index], policy) / 100 == 4;
    json_decref(policy);
}

static void set_policies(struct topology_fetch *self, size_t kind_index, const json_t *policies)
{
    const char *kind = policy_kinds[kind_index];
    const struct topology_objects *queues = &self->topology.queues;
    bool is_done = protect_queue(self, kind, policies, STR(FORWARDING_TYPICAL_PROXY));

    for (size_t i = 0; i < queues->count && !is_done; i++)
        if (str_starts_with(queues->all[i].name, STR(FORWARDING_PROXY_PREFIX)))
            is_done = protect_queue(self, kind, policies, queues->all[i].name);
    if (!protect_queue(self, kind, policies, STR(FORWARDING_TAP)))
        take_precaution(self, kind_index, policies, STR(FORWARDING_TAP));
    if (!is_done)
        take_precaution(self, kind_index, policies, STR(FORWARDING_TYPICAL_PROXY));
}

static void delete_policies(struct topology_fetch *self, const char *kind, const json_t *policies)
{
    for (size_t i = 0; i < json_array_size(policies) && self->has_worked; i++)
        if (listed_policy_is_own(json_array_get(policies, i)))
            self->has_worked = change_policy(self, kind, json_array_get(policies, i));
}

static void fetch_all(struct work *work)
{
    struct topology_fetch *self = CONTAINER_OF(work, struct topology_fetch, work);
    json_t *policies[ARRAY_LEN(policy_kinds)] = {0};

    self->topology = (struct topology){0};
    self->refusal[0] = '\0';
    self->has_worked =
        (self->client || http_client_new(&self->settings, &self->client, self->error) == 0) &&
        (self->deletes_policies ? get_policies(self, policies) : get_all(self, policies));
    for (size_t i = 0; i < ARRAY_LEN(policy_kinds); i++) {
        if (self->deletes_policies)
            delete_policies(self, policy_kinds[i], policies[i]);
        else if (self->has_worked)
            set_policies(self, i, policies[i]);
        json_decref(policies[i]);
    }
    self->call.ended = call_ignore_end;
    call_start(&self->call, self->site->broker->shard, on_fetched);
}

void topology_fetch_start(struct topology_fetch *fetch)
{
    BUG_ON(fetch->is_running, "a topology is fetched twice at once");
    fetch->is_running = true;
    workers_put(fetch->site->http_workers, &fetch->work);
}

void topology_fetch_delete_policies(struct topology_fetch *fetch, topology_fetched *done)
{
    fetch->deletes_policies = true;
    fetch->fetched = done;
    topology_fetch_start(fetch);
}

const char *topology_fetch_refusal(const struct topology_fetch *fetch)
{
    return fetch->refusal[0] ? fetch->refusal : NULL;
}

void topology_fetch_close(struct topology_fetch *fetch)
{
    if (!fetch)
        return;
    atomic_store(&fetch->is_closed, true);
    if (!fetch->is_running)
        shard_defer(fetch->site->broker->shard, &fetch->end, free_fetch);
}

struct topology_fetch *topology_fetch_new(struct end_site *site, struct str url,
                                          const struct address *address, topology_fetched *fetched,
                                          void *context)
{
    struct topology_fetch *self;

    if (!end_site_http_workers(site))
        return NULL;
    self = mem_alloc_zero(sizeof *self);
    self->site = site;
    self->fetched = fetched;
    self->context = context;
    self->work = (struct work){.run = fetch_all, .owner = str_hash(url, 0)};
    self->url = str_dup(url);
    self->address = *address;
    address_add_defaults(&self->address, &site->settings->amqp091_tls);
    self->settings = (struct http_client_settings){.connect_ms = CONNECT_MS,
                                                   .total_ms = REQUEST_MS,
                                                   .tls = address_tls(&self->address),
                                                   .stops = &self->is_closed};
    self->settings.tls.server_name = NULL; /* The URI gives that name for the AMQP port only. */
    site->outside_ends++;
    return self;
}
