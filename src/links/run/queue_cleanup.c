/* SPDX-License-Identifier: Apache-2.0 */
/* Each attempt looks at the wanted links again, because a policy or an exchange may have come back. */
#include "links/run/queue_cleanup_internal.h"

#include "base/mem.h"
#include "broker/metadata/agreed.h"
#include "broker/state/peers.h"
#include "links/run/bridge_ends.h"
#include "links/run/upstream_mark.h"

#include <stdio.h>

#define FIRST_RETRY_MS 250U
/* With doubling pauses these take about a minute. */
#define ATTEMPTS_MAX 8U
/* From this attempt on, a pause is longer than a link's reconnection. */
#define ATTEMPTS_OF_SECONDS 3U
/* From this attempt on, a pause is longer than the default reconnect-delay. */
#define ATTEMPTS_OF_RECONNECT_DELAY 5U
/* A link on another node has this long to begin consuming. */
#define REMOTE_START_MS 30000U
#define POLL_MS 250U
/* The cleanup waits this long for a link of this node that does not run. */
#define PATIENCE_MS 3600000U
/* The cleanup waits this long for an upstream that is away, if the link has ever used its queue. */
#define OUTAGE_MS 86400000U
/* A cleanup that has ended keeps a scan from resuming it for this long, while its claim is being dropped. */
#define LINGER_MS 30000U

static struct shard *shard_of(const struct queue_cleanup *self)
{
    return self->host->site.broker->shard;
}

/* ---- the claim ---- */

static bool is_last_of_link(const struct queue_cleanup *self)
{
    LIST_FOR_EACH (link, cleanups_of(self->host, self->exchange)) {
        const struct queue_cleanup *other = CONTAINER_OF(link, struct queue_cleanup, link);

        if (other != self && other->link_id == self->link_id && !other->has_ended)
            return false;
    }
    return true;
}

/* The claim of a link with resource-cleanup-mode never stays as a veto. A successor that has ended meanwhile may have its
 * cleanup on another node, which still needs the claim. */
static void release_claim(struct queue_cleanup *self)
{
    bool has_lost_successor = cleanup_find_successor(self) != SUCCESSOR_IS_CERTAIN &&
                              self->keeps_queues && !self->is_vetoed;

    if (!self->is_link_wanted && !self->is_mode_never && !has_lost_successor &&
        is_last_of_link(self))
        upstream_claim_drop(self->host, self->link_id);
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
    close_end(self);
    timer_stop(&shard_of(self)->timers, &self->timer);
    list_remove(&self->link);
    explicit_bzero(&self->address, sizeof self->address);
    str_free(self->exchange);
    str_free(self->upstream_exchange);
    mem_free(self);
}

static void wake_in(struct queue_cleanup *self, uint64_t ms)
{
    timer_start(&shard_of(self)->timers, &self->timer, shard_of(self)->now_ms + ms);
}

static void warn_of_queue(const struct queue_cleanup *self, const char *reason)
{
    if (!self->keeps_queues)
        log_to(LOG_FEDERATION, LOG_WARN,
               "The queue '%s' stays at the former upstream %s; delete it there unless a link uses "
               "it: %s",
               self->queue.name, self->shown_uri, reason);
}

/* `reason` is NULL if the queue is gone or in use. */
static void finish(struct queue_cleanup *self, const char *reason)
{
    if (reason)
        warn_of_queue(self, reason);
    close_end(self);
    release_claim(self);
    self->has_ended = true;
    wake_in(self, LINGER_MS);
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

/* Another cluster may have got this one's name meanwhile, and its link needs time to reconnect after an outage. So a late
 * cleanup counts the consumers twice, with a long pause in between. */
static void set_late(struct queue_cleanup *self)
{
    self->is_late = self->counts_again = true;
    self->attempts = ATTEMPTS_OF_RECONNECT_DELAY;
}

static void await_upstream(struct queue_cleanup *self, const char *reason)
{
    uint64_t age_ms = shard_of(self)->now_ms - self->started_ms;

    if (self->failures >= ATTEMPTS_MAX && (!self->queue.was_used || age_ms > OUTAGE_MS)) {
        finish(self, reason);
        return;
    }
    if (self->failures == ATTEMPTS_MAX)
        log_to(LOG_FEDERATION, LOG_WARN,
               "The queue '%s' cannot be deleted at the former upstream %s yet; this node goes on "
               "trying for a day: %s",
               self->queue.name, self->shown_uri, reason);
    if (self->is_late || self->failures >= ATTEMPTS_MAX)
        set_late(self);
    close_end(self);
    wake_in(self, (uint64_t)FIRST_RETRY_MS << MIN(self->failures, ATTEMPTS_MAX - 1));
    self->failures++;
}

static void on_failed(void *self, struct end *end, const char *reason)
{
    (void)end;
    await_upstream(self, reason);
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
    bool counts_again = self->counts_again;

    self->next = 0;
    self->counts_again = false;
    cleanup_look_at_other_links(self);
    if (self->keeps_queues || self->successor > before || counts_again)
        retry(self, "another link may need it");
    else
        delete_next(self);
}

static void count_next(struct queue_cleanup *self);

/* All queues lose this cluster's mark even if they stay, so that the last cluster to leave can delete them. */
static void on_unmarked(void *context, const struct end_reply *reply)
{
    struct queue_cleanup *self = context;

    self->has_other_mark |= upstream_mark_has_others(reply);
    if (++self->next < self->name_count)
        count_next(self);
    else if (self->has_consumer)
        retry(self, "it has a consumer");
    else if (self->has_other_mark)
        finish(self, "another cluster with the same name has used it");
    else
        begin_deleting(self);
}

/* Without a successor, the consumer may be the connection of the link that has ended. It may also be the link of
 * another cluster, so the claim is given up at once. */
static void on_counted(void *context, const struct end_reply *reply)
{
    struct queue_cleanup *self = context;

    memcpy(self->upstream_cluster, self->end->cluster_name, sizeof self->upstream_cluster);
    if (reply->consumer_count > 0) {
        if (!self->is_link_wanted)
            upstream_claim_drop(self->host, self->link_id);
        self->counts_again = self->has_consumer = true;
        self->attempts = MAX(self->attempts, ATTEMPTS_OF_SECONDS);
    }
    if (reply->consumer_count > 0 && self->successor != SUCCESSOR_NONE)
        finish(self, NULL);
    else if (is_refused(self, reply))
        retry(self, "the upstream refuses to show it");
    else if (reply->code == 0)
        upstream_mark_remove(self->end, self->names[self->next], on_unmarked);
    else
        on_unmarked(self, &(struct end_reply){0});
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
        await_upstream(self, why);
        return;
    }
    wake_in(self, REMOTE_START_MS);
    self->next = 0;
    self->has_consumer = self->has_other_mark = false;
    count_next(self);
}

/* Such a node may not know that the policy has come back. */
static bool may_lag(const struct node *node)
{
    return node->agreed && (agreed_lacks_majority(node) || peers_are_ahead(node));
}

/* A successor that has inherited nothing knows only the queue with the cluster's present name. */
static void leave_to_successor(struct queue_cleanup *self)
{
    const struct upstream_queue *queue = &self->queue;
    bool has_former_name =
        !str_equals(node_cluster_name(cleanup_node(self)), str_from_c(queue->cluster_name));

    if (queue->was_used && (has_former_name || queue->is_renamed) && !self->is_handed_over &&
        !self->is_link_wanted && !self->is_mode_never && !self->is_vetoed)
        log_to(LOG_FEDERATION, LOG_WARN,
               "The queue '%s' has this cluster's former name, and may have stayed at the upstream "
               "%s; unless a link uses it, move its messages with a shovel, and delete it",
               queue->is_renamed ? queue->former : queue->name, self->shown_uri);
    finish(self, NULL);
}

static void go_on(struct queue_cleanup *self)
{
    uint64_t age_ms = shard_of(self)->now_ms - self->started_ms;

    cleanup_look_at_other_links(self);
    if (self->keeps_queues && !self->end && age_ms < REMOTE_START_MS)
        wake_in(self, REMOTE_START_MS);
    else if (self->keeps_queues)
        leave_to_successor(self);
    else if (self->end)
        await_upstream(self, "the upstream does not answer");
    else if (self->successor == SUCCESSOR_IS_DOWN && age_ms > PATIENCE_MS)
        finish(self, "another link of its exchange does not run, and may need it");
    else if (self->successor == SUCCESSOR_IS_REMOTE && self->is_late)
        finish(self, "another link of its exchange runs on another node, and may need it");
    else if (self->successor == SUCCESSOR_IS_DOWN ||
             (self->successor == SUCCESSOR_IS_REMOTE && age_ms < REMOTE_START_MS))
        wake_in(self, MAX((uint64_t)POLL_MS, age_ms / 8));
    else if (self->is_late && may_lag(cleanup_node(self)))
        wake_in(self, POLL_MS);
    else
        attempt(self);
}

/* The scan after a cleanup's end resumes it if its claim could not be dropped. */
static void on_timer(struct timer *timer)
{
    struct queue_cleanup *self = CONTAINER_OF(timer, struct queue_cleanup, timer);

    if (self->has_ended) {
        host_wake(self->host);
        cleanup_free(self);
    } else {
        go_on(self);
    }
}

/* ---- starting ---- */

static struct queue_cleanup *cleanup_new(const struct ended_link *ended)
{
    struct queue_cleanup *self = mem_alloc_zero(sizeof *self);

    self->host = ended->host;
    self->vhost = ended->vhost;
    self->link_id = ended->id;
    self->exchange = str_dup(ended->exchange);
    self->upstream_exchange = str_dup(ended->upstream_exchange);
    self->queue = *ended->queue;
    self->started_ms = shard_of(self)->now_ms;
    list_push_front(cleanups_of(self->host, self->exchange), &self->link);
    timer_init(&self->timer, on_timer);
    return self;
}

void cleanup_add_ended(const struct ended_link *ended)
{
    finish(cleanup_new(ended), NULL);
}

/* A link that ends has inherited what its earlier cleanups knew, so one cleanup for each URI is enough. */
static void free_earlier_cleanups(const struct queue_cleanup *self)
{
    LIST_FOR_EACH_SAFE (link, cleanups_of(self->host, self->exchange)) {
        struct queue_cleanup *other = CONTAINER_OF(link, struct queue_cleanup, link);

        if (other != self && other->link_id == self->link_id &&
            strcmp(other->shown_uri, self->shown_uri) == 0)
            cleanup_free(other);
    }
}

static void start_at(const struct ended_link *ended, const struct bridge_plan *plan, struct str uri,
                     struct str upstream_cluster)
{
    struct queue_cleanup *self = cleanup_new(ended);
    struct upstream_queue *queue = &self->queue;

    if (!plan_address(self->host, plan, uri, &self->address) ||
        !upstream_queue_set_name(queue, plan, self->upstream_exchange, self->address.uri.vhost,
                                 ended->queue->cluster_name)) {
        cleanup_free(self);
        return;
    }
    address_show(uri, self->shown_uri);
    snprintf(self->upstream_cluster, sizeof self->upstream_cluster, "%.*s",
             STR_ARG(upstream_cluster));
    self->keeps_queues = self->is_mode_never = federation_keeps_resources(plan);
    memcpy(self->names[NAME_OWN], queue->name, sizeof queue->name);
    upstream_queue_substitute(queue, self->names[NAME_SUBSTITUTE]);
    memcpy(self->names[NAME_BEFORE_RENAME], queue->former, sizeof queue->former);
    self->name_count = queue->is_renamed ? NAME_KINDS : NAME_BEFORE_RENAME;
    if (ended->is_resumed)
        set_late(self);
    free_earlier_cleanups(self);
    wake_in(self, POLL_MS);
}

bool cleanup_start_at_claimed_places(const struct ended_link *ended, const struct bridge_plan *plan)
{
    bool has_place = false;

    for (size_t i = 0; i < definition_uri_count(plan->definition, "uri"); i++) {
        struct str uri = definition_uri(plan->definition, "uri", i);
        struct str cluster;

        if (upstream_claim_has_place(ended->claim, uri, &cluster)) {
            start_at(ended, plan, uri, cluster);
            has_place = true;
        }
    }
    return has_place;
}

/* The claim may not have the URI of a running link yet. */
void queue_cleanup_start(struct exchange_link *link)
{
    const struct bridge *bridge = &link->link.bridge;
    struct upstream_claim claim;
    bool has_claim = upstream_claim_find(bridge_broker(bridge)->node, bridge->id, &claim);
    const struct ended_link ended = {.host = bridge->host,
                                     .vhost = bridge->plan.vhost,
                                     .id = bridge->id,
                                     .exchange = bridge->plan.name,
                                     .upstream_exchange = link->link.upstream_name,
                                     .queue = &link->queue,
                                     .claim = has_claim ? &claim : NULL};

    if (link->queue.cluster_name[0] == '\0')
        return;
    if (!has_claim || !cleanup_start_at_claimed_places(&ended, &bridge->plan) ||
        bridge->state >= BRIDGE_RUNNING)
        start_at(&ended, &bridge->plan, bridge_uri(bridge, true),
                 str_from_c(link->upstream_cluster));
}

/* ---- for links and hosts ---- */

void queue_cleanup_hand_over(struct exchange_link *successor)
{
    const struct bridge *bridge = &successor->link.bridge;

    LIST_FOR_EACH (link, cleanups_of(bridge->host, bridge->plan.name)) {
        struct queue_cleanup *self = CONTAINER_OF(link, struct queue_cleanup, link);

        if (cleanup_is_for_queue(self, bridge->plan.vhost, bridge->plan.name,
                                 successor->link.upstream_name, bridge->mover.source->vhost)) {
            upstream_queue_inherit(&successor->queue, &self->queue);
            self->is_handed_over = true;
            return;
        }
    }
}

/* The claim of a link that goes on has only the URIs of its new definition, so it cannot resume this cleanup. */
static bool is_abandoned_by_stop(struct queue_cleanup *self)
{
    struct upstream_claim claim;

    return !self->has_ended && cleanup_find_successor(self) != SUCCESSOR_IS_CERTAIN &&
           (self->is_link_wanted ||
            !upstream_claim_find(cleanup_node(self), self->link_id, &claim));
}

void queue_cleanups_stop(struct bridge_host *host)
{
    for (uint32_t i = 0; i < HOST_BUCKETS; i++)
        LIST_FOR_EACH_SAFE (link, &host->cleanups[i]) {
            struct queue_cleanup *self = CONTAINER_OF(link, struct queue_cleanup, link);

            if (is_abandoned_by_stop(self))
                warn_of_queue(self, "this node stops");
            cleanup_free(self);
        }
}
