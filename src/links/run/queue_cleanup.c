/* SPDX-License-Identifier: Apache-2.0 */
/* Each attempt looks at the wanted links again, because a policy or an exchange may have come back. */
#include "links/run/queue_cleanup.h"

#include "base/mem.h"
#include "links/run/bridge_ends.h"
#include "links/run/host.h"

#include <stdio.h>

#define FIRST_RETRY_MS 250U
/* With doubling pauses these take about a minute. */
#define ATTEMPTS_MAX 8U
/* A link on another node has this long to begin consuming. */
#define REMOTE_START_MS 30000U
#define POLL_MS 250U
/* The cleanup waits this long for a link of this node that does not run. */
#define PATIENCE_MS 3600000U

/* What is known of the links that may use the queue. Of two answers the later one counts. */
enum successor {
    SUCCESSOR_NONE,
    SUCCESSOR_CONSUMES, /* So the queue's consumers tell whether it is needed. */
    SUCCESSOR_IS_REMOTE,
    SUCCESSOR_IS_DOWN,
    SUCCESSOR_IS_CERTAIN,
};

/* Owner: bridge_host.cleanups. Thread: that shard. Freed by: itself. */
struct queue_cleanup {
    struct list link;
    struct bridge_host *host;
    struct vhost *vhost;
    struct address address;
    struct end *end; /* It is NULL between attempts. */
    struct timer timer;
    uint64_t started_ms;
    uint32_t attempts;
    enum successor successor; /* as the last search has found it */
    char exchange[256];
    char upstream_exchange[256];
    char upstream_cluster[CLUSTER_NAME_MAX + 1];
    char shown_uri[ADDRESS_SHOWN_MAX];
    char queue[256];
};

static struct shard *shard_of(const struct queue_cleanup *self)
{
    return self->host->site.broker->shard;
}

/* ---- who else needs the queue ---- */

/* Different hosts may be the same broker, and different brokers may have the same cluster name. */
static enum successor judge_bridge(const struct queue_cleanup *self, struct bridge *bridge)
{
    const char *cluster = bridge ? exchange_link_of(bridge)->upstream_cluster : "";

    if (!bridge)
        return SUCCESSOR_IS_REMOTE;
    if (bridge->stop >= BRIDGE_LEAVES)
        return SUCCESSOR_IS_DOWN;
    if (cluster[0] && self->upstream_cluster[0] && strcmp(cluster, self->upstream_cluster) != 0)
        return SUCCESSOR_NONE;
    return bridge->state == BRIDGE_RUNNING && !bridge->mover.is_source_idle ? SUCCESSOR_CONSUMES
                                                                            : SUCCESSOR_IS_DOWN;
}

static void judge_plan(void *context, const struct bridge_plan *plan, uint64_t id)
{
    struct queue_cleanup *self = context;
    const struct uri *own = &self->address.uri;

    if (!str_equals(definition_text(plan->definition, "exchange", plan->name),
                    str_from_c(self->upstream_exchange)))
        return;
    for (size_t i = 0; i < definition_uri_count(plan->definition, "uri"); i++) {
        char why[URI_ERROR_MAX];
        struct uri uri;

        if (uri_parse(definition_uri(plan->definition, "uri", i), &uri, why) != 0 ||
            strcmp(uri.vhost, own->vhost) != 0)
            continue;
        if (strcmp(uri.host, own->host) == 0 && uri.port == own->port &&
            uri.has_address == own->has_address)
            self->successor = SUCCESSOR_IS_CERTAIN;
        else
            self->successor = MAX(self->successor, judge_bridge(self, host_find(self->host, id)));
    }
}

static enum successor find_successor(struct queue_cleanup *self)
{
    self->successor = SUCCESSOR_NONE;
    plans_visit_exchange(self->host, self->vhost, str_from_c(self->exchange), judge_plan, self);
    return self->successor;
}

/* ---- attempts ---- */

static void close_end(struct queue_cleanup *self)
{
    if (self->end)
        end_close(self->end);
    self->end = NULL;
}

static void cleanup_free(struct queue_cleanup *self)
{
    explicit_bzero(&self->address, sizeof self->address);
    mem_free(self);
}

/* `reason` is NULL if the queue is gone or in use. */
static void finish(struct queue_cleanup *self, const char *reason)
{
    if (reason)
        log_to(LOG_FEDERATION, LOG_WARN,
               "The queue '%s' stays at the former upstream %s; delete it there unless a link uses "
               "it: %s",
               self->queue, self->shown_uri, reason);
    close_end(self);
    timer_stop(&shard_of(self)->timers, &self->timer);
    list_remove(&self->link);
    cleanup_free(self);
}

static void wake_in(struct queue_cleanup *self, uint64_t ms)
{
    timer_start(&shard_of(self)->timers, &self->timer, shard_of(self)->now_ms + ms);
}

static void retry(struct queue_cleanup *self, const char *reason)
{
    if (self->attempts == ATTEMPTS_MAX) {
        finish(self, reason);
        return;
    }
    close_end(self);
    wake_in(self, (uint64_t)FIRST_RETRY_MS << self->attempts++);
}

static void on_failed(void *self, struct end *end, const char *reason)
{
    (void)end;
    retry(self, reason);
}

static void on_flow(void *self)
{
    (void)self;
}

static void on_deleted(void *self, const struct end_reply *reply)
{
    (void)reply;
    finish(self, NULL);
}

/* Without a successor, the consumer may be the connection of the link that has ended. */
static void on_counted(void *context, const struct end_reply *reply)
{
    struct queue_cleanup *self = context;

    if (reply->code == AMQP_NOT_FOUND ||
        (reply->consumer_count > 0 && self->successor != SUCCESSOR_NONE))
        finish(self, NULL);
    else if (reply->code != 0)
        retry(self, "the upstream refuses to show it");
    else if (reply->consumer_count > 0)
        retry(self, "it has a consumer");
    else
        end_ask(self->end, AMQP_QUEUE_DELETE,
                &(struct amqp_queue_delete){.queue = str_from_c(self->queue)}, on_deleted);
}

static void attempt(struct queue_cleanup *self)
{
    static const struct end_events events = {.flow = on_flow, .failed = on_failed};
    const struct end_owner owner = {.site = &self->host->site, .events = &events, .context = self};
    const struct amqp_queue_declare count = {.queue = str_from_c(self->queue), .passive = true};
    char why[END_ERROR_MAX];

    self->end = (address_is_local(&self->address) ? end_open_local : end_open_remote)(
        &owner, &self->address, STR("Federation cleanup"), why);
    if (!self->end) {
        retry(self, why);
        return;
    }
    wake_in(self, REMOTE_START_MS);
    end_try(self->end, AMQP_QUEUE_DECLARE, &count, on_counted);
}

static void on_timer(struct timer *timer)
{
    struct queue_cleanup *self = CONTAINER_OF(timer, struct queue_cleanup, timer);
    uint64_t age_ms = shard_of(self)->now_ms - self->started_ms;
    enum successor successor = find_successor(self);

    if (successor == SUCCESSOR_IS_CERTAIN)
        finish(self, NULL);
    else if (self->end)
        retry(self, "the upstream does not answer");
    else if (successor == SUCCESSOR_IS_DOWN && age_ms > PATIENCE_MS)
        finish(self, "another link of its exchange does not run, and may need it");
    else if (successor == SUCCESSOR_IS_DOWN ||
             (successor == SUCCESSOR_IS_REMOTE && age_ms < REMOTE_START_MS))
        wake_in(self, MAX((uint64_t)POLL_MS, age_ms / 8));
    else
        attempt(self);
}

/* ---- for links ---- */

/* Returns NULL if the link's URI cannot be read. */
static struct queue_cleanup *cleanup_new(struct exchange_link *link)
{
    struct bridge *bridge = &link->link.bridge;
    struct queue_cleanup *self = mem_alloc_zero(sizeof *self);

    if (!bridge_source_address(bridge, &self->address)) {
        cleanup_free(self);
        return NULL;
    }
    self->host = bridge->host;
    self->vhost = bridge->plan.vhost;
    address_show(bridge_uri(bridge, true), self->shown_uri);
    snprintf(self->exchange, sizeof self->exchange, "%.*s", STR_ARG(bridge->plan.name));
    snprintf(self->upstream_exchange, sizeof self->upstream_exchange, "%.*s",
             STR_ARG(link->link.upstream_name));
    memcpy(self->upstream_cluster, link->upstream_cluster, sizeof self->upstream_cluster);
    return self;
}

bool queue_cleanup_must_wait(struct exchange_link *link)
{
    struct queue_cleanup *self = cleanup_new(link);
    bool must_wait = !self || find_successor(self) != SUCCESSOR_NONE;

    if (self)
        cleanup_free(self);
    return must_wait;
}

void queue_cleanup_start(struct exchange_link *link, const char *queue)
{
    struct queue_cleanup *self = cleanup_new(link);

    if (!self)
        return;
    snprintf(self->queue, sizeof self->queue, "%s", queue);
    self->started_ms = shard_of(self)->now_ms;
    list_push_back(&self->host->cleanups, &self->link);
    timer_init(&self->timer, on_timer);
    wake_in(self, POLL_MS);
}

void queue_cleanups_stop(struct bridge_host *host)
{
    LIST_FOR_EACH_SAFE (link, &host->cleanups) {
        struct queue_cleanup *self = CONTAINER_OF(link, struct queue_cleanup, link);

        finish(self, find_successor(self) == SUCCESSOR_IS_CERTAIN ? NULL : "this node stops");
    }
}
