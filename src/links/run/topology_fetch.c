/* SPDX-License-Identifier: Apache-2.0 */
/* The URL has a password, so no error quotes it. */
#include "links/run/topology_fetch.h"

#include "auth/backend/workers.h"
#include "base/mem.h"
#include "base/percent.h"
#include "io/http_client.h"
#include "links/client/address.h"

#include <stdio.h>

#define CONNECT_MS 10000U
#define REQUEST_MS 60000U
#define LISTING_BYTES_MAX (256U << 20)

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
    if (atomic_load(&self->is_closed) || !self->has_worked)
        topology_clear(&self->topology);
    if (atomic_load(&self->is_closed))
        shard_defer(here, &self->end, free_fetch);
    else
        self->fetched(self->context, &self->topology, self->has_worked ? NULL : self->error);
}

static void on_call_ended(struct call *call)
{
    (void)call;
}

static bool get(struct topology_fetch *self, const char *listing, const char *columns,
                bool (*read)(struct topology *, struct str))
{
    char vhost[3 * URI_PART_MAX + 1];
    struct writer w = writer_of(vhost, sizeof vhost);
    struct http_reply reply = {.most = LISTING_BYTES_MAX};
    bool has_worked = false;
    struct str url;

    if (strcmp(listing, "nodes") != 0) {
        writer_u8(&w, '/');
        percent_encode(&w, str_from_c(self->address.uri.vhost));
    }
    url = arena_print(&self->topology.arena, "%.*s/api/%s%.*s?disable_stats=true&columns=%s",
                      STR_ARG(self->url), listing, STR_ARG(writer_text(&w)), columns);
    if (http_client_ask(self->client, url.data, NULL, &reply) != 0)
        memcpy(self->error, reply.error, sizeof self->error);
    else if (reply.status != 200 || !read(&self->topology, str_of(reply.body, reply.len)))
        snprintf(self->error, sizeof self->error, "HTTP status %ld, and no list of %s",
                 reply.status, listing);
    else
        has_worked = true;
    http_reply_fini(&reply);
    return has_worked;
}

/* The nodes come first, because a node on which the vhost runs has recovered its queues. */
static void fetch_all(struct work *work)
{
    struct topology_fetch *self = CONTAINER_OF(work, struct topology_fetch, work);

    self->topology = (struct topology){0};
    self->has_worked =
        (self->client || http_client_new(&self->settings, &self->client, self->error) == 0) &&
        get(self, "nodes", "name", topology_read_nodes) &&
        get(self, "vhosts", "name,cluster_state", topology_read_vhost) &&
        get(self, "bindings", "source,destination,destination_type,routing_key,arguments",
            topology_read_bindings) &&
        get(self, "queues", "name,exclusive,auto_delete,durable,node,type,state,arguments",
            topology_read_queues) &&
        get(self, "policies", "pattern,definition", topology_read_policies) &&
        get(self, "operator-policies", "pattern,definition", topology_read_policies) &&
        get(self, "exchanges", "name,internal,type,durable,auto_delete,arguments",
            topology_read_exchanges);
    self->call.ended = on_call_ended;
    call_start(&self->call, self->site->broker->shard, on_fetched);
}

void topology_fetch_start(struct topology_fetch *fetch)
{
    BUG_ON(fetch->is_running, "a topology is fetched twice at once");
    fetch->is_running = true;
    workers_put(fetch->site->http_workers, &fetch->work);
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
