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
/* From this attempt on, a pause is longer than a link's reconnection. */
#define ATTEMPTS_OF_SECONDS 3U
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

/* These are the queues that a link may leave. */
enum { NAME_OWN, NAME_SUBSTITUTE, NAME_BEFORE_RENAME, NAME_KINDS };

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
    struct str exchange;      /* This and the next are on the heap. */
    struct str upstream_exchange;
    char upstream_cluster[CLUSTER_NAME_MAX + 1];
    char shown_uri[ADDRESS_SHOWN_MAX];
    bool keeps_queues; /* It only waits to hand over. */
    bool has_seen_consumer;
    struct upstream_queue queue;
    char names[NAME_KINDS][256];
    uint32_t name_count;
    uint32_t next; /* The attempt counts or deletes this one. */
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
    if (bridge->state != BRIDGE_RUNNING || bridge->mover.is_source_idle ||
        upstream_queue_is_changing(bridge))
        return SUCCESSOR_IS_DOWN;
    return SUCCESSOR_CONSUMES;
}

static void judge_plan(void *context, const struct bridge_plan *plan, uint64_t id)
{
    struct queue_cleanup *self = context;
    const struct uri *own = &self->address.uri;

    if (!str_equals(definition_text(plan->definition, "exchange", plan->name),
                    self->upstream_exchange))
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
    plans_visit_exchange(self->host, self->vhost, self->exchange, judge_plan, self);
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
    str_free(self->exchange);
    str_free(self->upstream_exchange);
    mem_free(self);
}

/* `reason` is NULL if the queue is gone or in use. */
static void finish(struct queue_cleanup *self, const char *reason)
{
    if (reason && !self->keeps_queues)
        log_to(LOG_FEDERATION, LOG_WARN,
               "The queue '%s' stays at the former upstream %s; delete it there unless a link uses "
               "it: %s",
               self->queue.name, self->shown_uri, reason);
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

/* A refusal for the substitute (" T") is ignored: if the link's user has no permission for that name, it has no such queue. */
static bool is_refused(const struct queue_cleanup *self, const struct end_reply *reply)
{
    return reply->code != 0 && reply->code != AMQP_NOT_FOUND && self->next != NAME_SUBSTITUTE;
}

static void delete_next(struct queue_cleanup *self);

static void on_deleted(void *context, const struct end_reply *reply)
{
    struct queue_cleanup *self = context;

    if (is_refused(self, reply))
        retry(self, "the upstream refuses to delete it");
    else if (++self->next < self->name_count)
        delete_next(self);
    else
        finish(self, NULL);
}

/* A collector is auto-delete, so it goes with its queue. */
static void delete_next(struct queue_cleanup *self)
{
    end_try(self->end, AMQP_QUEUE_DELETE,
            &(struct amqp_queue_delete){.queue = str_from_c(self->names[self->next])}, on_deleted);
}

/* The counts may have missed a link that is reconnecting. So a consumer that was seen must stay away for two attempts. */
static void begin_deleting(struct queue_cleanup *self)
{
    enum successor before = self->successor;
    bool has_seen_consumer = self->has_seen_consumer;

    self->next = 0;
    self->has_seen_consumer = false;
    if (find_successor(self) > before || has_seen_consumer)
        retry(self, "another link may need it");
    else
        delete_next(self);
}

static void count_next(struct queue_cleanup *self);

/* Without a successor, the consumer may be the connection of the link that has ended. */
static void on_counted(void *context, const struct end_reply *reply)
{
    struct queue_cleanup *self = context;

    if (reply->consumer_count > 0) {
        self->has_seen_consumer = true;
        self->attempts = MAX(self->attempts, ATTEMPTS_OF_SECONDS);
    }
    if (reply->consumer_count > 0 && self->successor != SUCCESSOR_NONE)
        finish(self, NULL);
    else if (is_refused(self, reply))
        retry(self, "the upstream refuses to show it");
    else if (reply->consumer_count > 0)
        retry(self, "it has a consumer");
    else if (++self->next < self->name_count)
        count_next(self);
    else
        begin_deleting(self);
}

static void count_next(struct queue_cleanup *self)
{
    const struct amqp_queue_declare count = {.queue = str_from_c(self->names[self->next]),
                                             .passive = true};

    end_try(self->end, AMQP_QUEUE_DECLARE, &count, on_counted);
}

static void attempt(struct queue_cleanup *self)
{
    static const struct end_events events = {.flow = on_flow, .failed = on_failed};
    const struct end_owner owner = {.site = &self->host->site, .events = &events, .context = self};
    char why[END_ERROR_MAX];

    self->end = (address_is_local(&self->address) ? end_open_local : end_open_remote)(
        &owner, &self->address, STR("Federation cleanup"), why);
    if (!self->end) {
        retry(self, why);
        return;
    }
    wake_in(self, REMOTE_START_MS);
    self->next = 0;
    count_next(self);
}

static void on_timer(struct timer *timer)
{
    struct queue_cleanup *self = CONTAINER_OF(timer, struct queue_cleanup, timer);
    uint64_t age_ms = shard_of(self)->now_ms - self->started_ms;
    enum successor successor = find_successor(self);

    self->keeps_queues |= successor == SUCCESSOR_IS_CERTAIN;
    if (self->keeps_queues && !self->end && age_ms < REMOTE_START_MS)
        wake_in(self, REMOTE_START_MS);
    else if (self->keeps_queues)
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

void queue_cleanup_start(struct exchange_link *link)
{
    struct bridge *bridge = &link->link.bridge;
    struct queue_cleanup *self = mem_alloc_zero(sizeof *self);

    if (link->queue.name[0] == '\0' || !bridge_source_address(bridge, &self->address)) {
        cleanup_free(self);
        return;
    }
    self->host = bridge->host;
    self->vhost = bridge->plan.vhost;
    address_show(bridge_uri(bridge, true), self->shown_uri);
    self->exchange = str_dup(bridge->plan.name);
    self->upstream_exchange = str_dup(link->link.upstream_name);
    memcpy(self->upstream_cluster, link->upstream_cluster, sizeof self->upstream_cluster);
    self->keeps_queues = federation_keeps_resources(bridge);
    self->queue = link->queue;
    memcpy(self->names[NAME_OWN], link->queue.name, sizeof link->queue.name);
    upstream_queue_substitute(&link->queue, self->names[NAME_SUBSTITUTE]);
    memcpy(self->names[NAME_BEFORE_RENAME], link->queue.former, sizeof link->queue.former);
    self->name_count = link->queue.is_renamed ? NAME_KINDS : NAME_BEFORE_RENAME;
    self->started_ms = shard_of(self)->now_ms;
    list_push_front(&self->host->cleanups, &self->link);
    timer_init(&self->timer, on_timer);
    wake_in(self, POLL_MS);
}

/* The newest cleanup is the first. */
void queue_cleanup_hand_over(struct exchange_link *successor)
{
    const struct bridge *bridge = &successor->link.bridge;

    LIST_FOR_EACH (link, &bridge->host->cleanups) {
        const struct queue_cleanup *self = CONTAINER_OF(link, struct queue_cleanup, link);

        if (self->vhost == bridge->plan.vhost && str_equals(bridge->plan.name, self->exchange) &&
            str_equals(successor->link.upstream_name, self->upstream_exchange) &&
            strcmp(bridge->mover.source->vhost, self->address.uri.vhost) == 0) {
            upstream_queue_inherit(&successor->queue, &self->queue);
            return;
        }
    }
}

void queue_cleanups_stop(struct bridge_host *host)
{
    LIST_FOR_EACH_SAFE (link, &host->cleanups) {
        struct queue_cleanup *self = CONTAINER_OF(link, struct queue_cleanup, link);

        finish(self, find_successor(self) == SUCCESSOR_IS_CERTAIN ? NULL : "this node stops");
    }
}
