/* SPDX-License-Identifier: Apache-2.0 */
/* A walk over the shard's sessions, several times in the shortest timeout. */
#include "broker/limits/ack_timeout.h"

#include "base/log.h"
#include "base/mem.h"
#include "broker/session/session.h"
#include "core/catalog/replicated.h"
#include "broker/limits/far_names.h"
#include "broker/limits/lease.h"
#include "broker/state/service.h"
#include "core/table.h"

#define NO_TIMEOUT SHARED_NUMBER_NONE
static_assert(NO_TIMEOUT == UINT64_MAX, "it is longer than any timeout");

/* A policy may set a shorter timeout for queues that are consumed already. */
#define LOOK_MS_MAX 60000U
#define LOOK_MS_MIN 50U
/* A short timeout gets fewer looks than a clock has notes: one a second, but at least so many. */
#define LOOKS_MIN 4U
/* A shard walks at most this many open deliveries per millisecond on average, however short a timeout is. */
#define WALKED_PER_MS 256U
/* A session may keep this many timeouts of ended consumers before a new consumer frees them. */
#define STALE_MAX 64U

/* A consumer's own timeout. It holds until the last delivery is settled, also after a cancel or a failover.
 * Owner: ack_watch.consumers. Freed by: forget_unused. */
struct consumer_timeout {
    uint64_t ms;
    struct ack_clock clock;
    bool is_used; /* only within one look */
};

static bool has_timeout(const struct session *session)
{
    return session->events->timed_out && node_compatibility(session->broker->node)
                                             ->has_consumer_timeout[session->events->timed_as];
}

static bool returns_messages(const struct session *session)
{
    return node_compatibility(session->broker->node)->timeout_returns_messages;
}

/* Owner: the broker_shard. Thread: its shard. */
struct ack_timer {
    struct timer timer;
    struct broker_shard *here;
    struct far_names far_names;
};

static struct far_names *far_names_of(const struct broker_shard *here)
{
    return &((struct ack_timer *)here->services[SERVICE_ACK_TIMEOUT])->far_names;
}

/* ---- timeouts of queues ---- */

/* A replicated queue's own timeout is known to its copy on this node, whichever node leads. */
static struct queue_ref find_local_copy(const struct session *session, struct queue_ref queue)
{
    const struct replicated_queue *replicated =
        view_find_replicated(broker_view(session->broker, session->vhost), queue.incarnation);

    return replicated ? replicated->placement.copy : queue;
}

/* A plain queue of another node has no object here, so the catalog tells. */
static uint64_t find_far_timeout(struct broker_shard *here, const struct vhost *vhost,
                                 struct queue_ref queue)
{
    const struct vhost_view *view = broker_view(here, vhost);
    const struct queue_record *record = far_names_find(far_names_of(here), view, queue.incarnation);
    uint64_t timeout_ms;

    if (!record)
        return SHARED_NUMBER_NONE;
    timeout_ms = policy_queue_effective(&here->policies, view, record->name, record->arguments)
                     .ack_timeout_ms;
    if (timeout_ms != SHARED_NUMBER_NONE)
        shared_numbers_note_least(&here->queues.table->ack_limits, MAX(timeout_ms, UINT64_C(1)));
    return timeout_ms;
}

static uint64_t find_own_timeout(const struct session *session, struct queue_ref queue)
{
    const struct node *node = session->broker->node;

    if (queue.shard != node_link_shard(node))
        return shared_numbers_get(&node->brokers[queue.shard]->queues.table->ack_limits, queue);
    return find_far_timeout(session->broker, session->vhost, queue);
}

/* As in RabbitMQ the queue of the oldest delivery counts, and its own timeout before the node's. */
static uint64_t timeout_of(const struct session *session, struct queue_ref queue)
{
    uint64_t own = find_own_timeout(session, find_local_copy(session, queue));
    uint64_t general = node_limits(session->broker->node)->ack_timeout_ms;

    if (own != SHARED_NUMBER_NONE)
        return own;
    return general > 0 ? general : SHARED_NUMBER_NONE;
}

/* A reference keeps its type when the queue is converted, so this asks the catalog. */
static uint8_t current_type(const struct subscription *subscription)
{
    const struct session *session = subscription->session;
    const struct queue_record *record =
        session->vhost ? view_find_queue(broker_view(session->broker, session->vhost),
                                         subscription->queue_name)
                       : NULL;

    return record && record->ref.incarnation == subscription->queue.incarnation
               ? record->ref.type
               : subscription->queue.type;
}

/* ---- timeouts of consumers ---- */

/* There are at most 64 shards, and none has 2^26 consumers. */
static uint64_t consumer_key(struct queue_ref queue, struct consumer_ref consumer)
{
    return (uint64_t)consumer.generation << 32 | (uint64_t)consumer.slot << 6 | queue.shard;
}

static struct consumer_timeout *find_consumer_timeout(const struct session *session,
                                                      struct queue_ref queue,
                                                      struct consumer_ref consumer)
{
    return id_map_find(&session->ack_watch.consumers, consumer_key(queue, consumer));
}

static void mark_used(struct consumer_timeout *timeout)
{
    if (timeout)
        timeout->is_used = true;
}

static void mark_source_used(const struct ledger_source *source, void *session)
{
    mark_used(find_consumer_timeout(session, source->queue, source->consumer));
}

static bool keep_if_used(void *context, struct id_slot slot)
{
    struct consumer_timeout *timeout = slot.value;
    bool is_used = timeout->is_used;

    (void)context;
    timeout->is_used = false;
    if (!is_used)
        mem_free(timeout);
    return is_used;
}

/* A rollback opens the deliveries again that a transaction has acknowledged, so those keep their timeouts. */
static void forget_unused(struct session *session)
{
    LIST_FOR_EACH (link, &session->subscriptions) {
        const struct subscription *subscription = CONTAINER_OF(link, struct subscription, link);
        mark_used(find_consumer_timeout(session, subscription->queue, subscription->consumer));
    }
    if (session->ledger.total > 0) {
        struct ledger_run at = ledger_lowest(&session->ledger);
        do
            mark_used(find_consumer_timeout(session, at.queue, at.consumer));
        while (ledger_next(&session->ledger, &at));
    }
    ledger_visit_remembered(&session->ledger, mark_source_used, session);
    id_map_filter(&session->ack_watch.consumers, keep_if_used, NULL);
}

/* Returns the consumer's own timeout, or NO_TIMEOUT. */
static uint64_t add_consumer_timeout(const struct subscription *subscription)
{
    struct session *session = subscription->session;
    struct id_map *consumers = &session->ack_watch.consumers;
    struct consumer_timeout *timeout;
    struct table_value value;

    if (!session->events->timed_out ||
        !table_find(subscription->arguments, STR("x-consumer-timeout"), &value) ||
        !table_tag_is_integer(value.tag) || value.integer < 0)
        return NO_TIMEOUT;
    if (consumers->count > 2 * (session->places.count + session->ledger.total) + STALE_MAX)
        forget_unused(session);
    timeout = mem_alloc_zero(sizeof *timeout);
    timeout->ms = (uint64_t)value.integer;
    id_map_add(consumers, consumer_key(subscription->queue, subscription->consumer), timeout);
    return timeout->ms;
}

uint64_t ack_timeout_of_consumer_ms(const struct subscription *subscription)
{
    const struct session *session = subscription->session;
    const struct consumer_timeout *own =
        find_consumer_timeout(session, subscription->queue, subscription->consumer);
    uint64_t timeout_ms = own ? own->ms : timeout_of(session, subscription->queue);

    if (!has_timeout(session) ||
        (returns_messages(session) && current_type(subscription) != QUEUE_QUORUM))
        return 0;
    return timeout_ms == NO_TIMEOUT ? 0 : timeout_ms;
}

void ack_timeout_session_end(struct session *session)
{
    id_map_free_values(&session->ack_watch.consumers);
    if (session->ack_watch.queues)
        id_map_free_values(session->ack_watch.queues);
    mem_free(session->ack_watch.queues);
    session->ack_watch.queues = NULL;
    mem_free(session->ack_watch.clock);
    session->ack_watch.clock = NULL;
}

/* ---- looking ---- */

/* Was this tag given out a timeout ago? */
static bool is_late(const struct session *session, const struct ack_clock *clock, uint64_t tag,
                    uint64_t timeout_ms)
{
    uint64_t now_ms = session->broker->shard->now_ms;

    for (uint32_t i = clock->next - MIN(clock->next, ACK_NOTES); i != clock->next; i++) {
        const struct ack_note *note = &clock->notes[i % ACK_NOTES];
        if (now_ms - note->ms < timeout_ms)
            break;
        if (tag <= note->tag)
            return true;
    }
    return false;
}

static void take_note(const struct session *session, struct ack_clock *clock, uint64_t timeout_ms)
{
    const struct ack_note *last = &clock->notes[(clock->next - 1) % ACK_NOTES];
    uint64_t now_ms = session->broker->shard->now_ms;

    if (timeout_ms != NO_TIMEOUT && (last->ms == 0 || now_ms - last->ms > timeout_ms / ACK_NOTES))
        clock->notes[clock->next++ % ACK_NOTES] = (struct ack_note){session->next_tag, now_ms};
}

/* Streams have no timeout: a delivery takes nothing away from other consumers. A revoked delivery has no queue. */
static bool is_exempt(const struct session *session, const struct ledger_run *delivery)
{
    return delivery->queue.type == QUEUE_STREAM || delivery->queue.incarnation == 0 ||
           lease_covers(session, delivery);
}

static struct ack_clock *clock_of(struct session *session)
{
    if (!session->ack_watch.clock)
        session->ack_watch.clock = mem_alloc_zero(sizeof *session->ack_watch.clock);
    return session->ack_watch.clock;
}

/* These two return the timeout that a delivery has exceeded, or NO_TIMEOUT. */
static uint64_t check_by_consumer(const struct session *session)
{
    struct ledger_run at = ledger_lowest(&session->ledger);

    do {
        const struct consumer_timeout *own = find_consumer_timeout(session, at.queue, at.consumer);
        if (own && is_late(session, &own->clock, at.tag, own->ms) && !is_exempt(session, &at))
            return own->ms;
    } while (ledger_next(&session->ledger, &at));
    return NO_TIMEOUT;
}

static uint64_t check_by_queue(struct session *session)
{
    const struct ledger_run oldest = ledger_lowest(&session->ledger);
    struct ack_clock *clock = clock_of(session);
    struct ledger_run at = oldest;
    bool is_found = true;
    uint64_t timeout_ms;

    while (is_found &&
           (is_exempt(session, &at) || find_consumer_timeout(session, at.queue, at.consumer)))
        is_found = ledger_next(&session->ledger, &at);
    timeout_ms = timeout_of(session, is_found ? at.queue : oldest.queue);
    if (is_found && is_late(session, clock, at.tag, timeout_ms))
        return timeout_ms;
    take_note(session, clock, timeout_ms); /* time also passes during a lease */
    return NO_TIMEOUT;
}

/* ---- a timeout that returns messages ---- */

/* Returns the consumer's own timeout, else that of the queue, which is read once in each look. */
static const struct consumer_timeout *timeout_of_delivery(struct session *session,
                                                          const struct ledger_run *delivery)
{
    struct consumer_timeout *timeout =
        find_consumer_timeout(session, delivery->queue, delivery->consumer);
    struct ack_watch *watch = &session->ack_watch;

    if (timeout)
        return timeout;
    if (!watch->queues)
        watch->queues = mem_alloc_zero(sizeof *watch->queues);
    timeout = id_map_find(watch->queues, delivery->queue.incarnation);
    if (!timeout) {
        timeout = mem_alloc_zero(sizeof *timeout);
        id_map_add(watch->queues, delivery->queue.incarnation, timeout);
    }
    if (!timeout->is_used)
        timeout->ms = timeout_of(session, delivery->queue);
    timeout->is_used = true;
    return timeout;
}

static bool note_if_used(void *session, struct id_slot slot)
{
    struct consumer_timeout *timeout = slot.value;

    take_note(session, &timeout->clock, timeout->ms);
    return keep_if_used(NULL, slot);
}

/* `ids` gets the ids of all subscriptions, by consumer_key, at the first call of a look. A cancel may free one meanwhile. */
static struct subscription *subscription_of(const struct session *session, struct id_map *ids,
                                            const struct ledger_run *delivery)
{
    const uint32_t *id;

    if (ids->count == 0) {
        LIST_FOR_EACH (link, &session->subscriptions) {
            const struct subscription *one = CONTAINER_OF(link, struct subscription, link);
            uint64_t key = consumer_key(one->queue, one->consumer);
            if (one->consumer.generation != 0 && !one->is_moving && !id_map_find(ids, key))
                id_map_add(ids, key, memcpy(mem_alloc(sizeof one->id), &one->id, sizeof one->id));
        }
    }
    id = id_map_find(ids, consumer_key(delivery->queue, delivery->consumer));
    return id ? session_find_subscription_by_id(session, *id) : NULL;
}

/* A delivery whose queue is between two leaders waits for the next look. */
static enum late_answer take_back(struct session *session, struct id_map *ids,
                                  const struct ledger_run *delivery, uint64_t timeout_ms)
{
    struct ledger_run current = *delivery;
    enum late_answer answer = LATE_CLOSE;
    struct subscription *subscription;

    if (!session->broker->observer->locate(session, &current))
        return LATE_WAIT;
    subscription = subscription_of(session, ids, &current);
    if (subscription && !subscription->is_cancelling)
        log_warn_rarely("a consumer has timed out waiting for an acknowledgement, and the message "
                        "is requeued; acknowledge sooner, or raise the consumer timeout",
                        "queue='%.*s' vhost='%.*s' timeout_ms=%llu",
                        STR_ARG(subscription->queue_name), STR_ARG(session->vhost->name),
                        (unsigned long long)timeout_ms);
    if (session->events->overdue)
        answer = session->events->overdue(session, subscription, delivery);
    if (answer != LATE_WAIT)
        session_revoke(session, delivery);
    return answer;
}

/* Returns the new types of the queues that were converted under the session's consumers, by incarnation. */
static struct id_map find_converted(const struct session *session)
{
    struct id_map types = {0};

    LIST_FOR_EACH (link, &session->subscriptions) {
        const struct subscription *one = CONTAINER_OF(link, struct subscription, link);
        uint8_t type = current_type(one);
        if (type != one->queue.type && !id_map_find(&types, one->queue.incarnation))
            id_map_add(&types, one->queue.incarnation,
                       memcpy(mem_alloc(sizeof type), &type, sizeof type));
    }
    return types;
}

/* Returns the timeout for which the channel must close, or NO_TIMEOUT. */
static uint64_t take_back_late(struct session *session)
{
    struct ledger_run at = ledger_lowest(&session->ledger);
    uint64_t exceeded_ms = NO_TIMEOUT;
    struct id_map converted = find_converted(session);
    struct id_map ids = {0};

    do {
        const uint8_t *new_type = id_map_find(&converted, at.queue.incarnation);
        uint8_t type = new_type ? *new_type : at.queue.type;
        const struct consumer_timeout *timeout =
            type == QUEUE_QUORUM ? timeout_of_delivery(session, &at) : NULL;
        if (timeout && is_late(session, &timeout->clock, at.tag, timeout->ms) &&
            !is_exempt(session, &at) && take_back(session, &ids, &at, timeout->ms) == LATE_CLOSE)
            exceeded_ms = timeout->ms;
    } while (ledger_next(&session->ledger, &at));
    id_map_free_values(&ids);
    id_map_free_values(&converted);
    if (session->ack_watch.queues)
        id_map_filter(session->ack_watch.queues, note_if_used, session);
    return exceeded_ms;
}

/* ---- one look ---- */

/* Returns the shortest timeout of the session's consumers. */
static uint64_t take_consumer_notes(struct session *session)
{
    const struct id_map *consumers = &session->ack_watch.consumers;
    uint64_t shortest = NO_TIMEOUT;

    forget_unused(session);
    for (uint32_t i = 0; i < consumers->capacity; i++) {
        struct consumer_timeout *timeout = consumers->slots[i].value;
        if (!timeout)
            continue;
        take_note(session, &timeout->clock, timeout->ms);
        shortest = MIN(shortest, timeout->ms);
    }
    return shortest;
}

/* Closes the channel if a delivery is late. Returns the timeout by which to plan the next look. */
static uint64_t look_at(struct session *session)
{
    bool has_own = session->ack_watch.consumers.count > 0;
    uint64_t exceeded_ms = NO_TIMEOUT;

    if (session->is_closing || !has_timeout(session))
        return NO_TIMEOUT;
    if (session->ledger.total > 0 && returns_messages(session))
        exceeded_ms = take_back_late(session);
    else if (session->ledger.total > 0)
        exceeded_ms =
            MIN(check_by_queue(session), has_own ? check_by_consumer(session) : NO_TIMEOUT);
    if (exceeded_ms == NO_TIMEOUT)
        return has_own ? take_consumer_notes(session) : NO_TIMEOUT;
    session->events->timed_out(session, exceeded_ms);
    return exceeded_ms;
}

/* ---- the cost of looking ---- */

/* How many deliveries and consumers look_at may visit. 0 for most sessions: their oldest delivery decides. */
static uint64_t walk_length(const struct session *session)
{
    const struct id_map *consumers = &session->ack_watch.consumers;
    struct ledger_run oldest;

    if (session->is_closing || !has_timeout(session))
        return 0;
    if (consumers->count > 0)
        return session->ledger.total + session->places.count + consumers->capacity;
    if (session->ledger.total == 0)
        return 0;
    if (returns_messages(session))
        return session->ledger.total + session->places.count;
    oldest = ledger_lowest(&session->ledger);
    return is_exempt(session, &oldest) ? session->ledger.total : 0;
}

/* Sessions that need a walk get it only in the first LOOK_MS_MIN of each period of the shard's clock. The period is a
 * power of two, so that a changing number of deliveries cannot put the walk off for ever. Returns 0 if it is time now. */
static uint64_t ms_until_walk(const struct broker_shard *here)
{
    uint64_t length = 0;
    uint64_t period_ms = 1;
    uint64_t passed_ms;

    for (uint32_t i = 0; i < here->session_slots.capacity; i++) {
        const struct session *session = slot_table_get(&here->session_slots, i);
        if (session)
            length += walk_length(session);
    }
    while (period_ms * WALKED_PER_MS < length)
        period_ms *= 2;
    passed_ms = here->shard->now_ms % period_ms;
    return passed_ms < LOOK_MS_MIN ? 0 : period_ms - passed_ms;
}

/* ---- the timer ---- */

static uint64_t shortest_timeout(const struct node *node)
{
    uint64_t shortest = node_limits(node)->ack_timeout_ms;

    for (uint16_t i = 0; i < node->shards->count; i++) {
        uint64_t least =
            node->brokers[i] ? atomic_load(&node->brokers[i]->queues.table->ack_limits.least) : 0;
        if (least > 0 && (shortest == 0 || least < shortest))
            shortest = least;
    }
    return shortest > 0 ? shortest : (uint64_t)LOOK_MS_MAX * ACK_NOTES / LOOKS_MIN;
}

static void look_within(struct broker_shard *here, uint64_t wait_ms)
{
    struct ack_timer *self = here->services[SERVICE_ACK_TIMEOUT];
    uint64_t due_ms = here->shard->now_ms + MIN(wait_ms, (uint64_t)LOOK_MS_MAX);

    if (!timer_is_running(&self->timer) || self->timer.due_ms > due_ms)
        timer_start(&here->shard->timers, &self->timer, due_ms);
}

static void look_in_time(struct broker_shard *here, uint64_t consumer_timeout_ms)
{
    uint64_t timeout_ms = MIN(shortest_timeout(here->node), consumer_timeout_ms);
    uint64_t period_ms = MAX(timeout_ms / ACK_NOTES, MIN(timeout_ms / LOOKS_MIN, UINT64_C(1000)));

    look_within(here, MAX(period_ms + 1, (uint64_t)LOOK_MS_MIN));
}

static void on_timer(struct timer *timer)
{
    struct broker_shard *here = CONTAINER_OF(timer, struct ack_timer, timer)->here;
    uint64_t walk_in_ms = ms_until_walk(here);
    uint64_t shortest = NO_TIMEOUT;

    /* The table may grow or lose sessions meanwhile. */
    for (uint32_t i = 0; i < here->session_slots.capacity; i++) {
        struct session *session = slot_table_get(&here->session_slots, i);
        if (session && (walk_in_ms == 0 || walk_length(session) == 0))
            shortest = MIN(shortest, look_at(session));
    }
    if (here->channel_count > 0)
        look_in_time(here, shortest);
    if (walk_in_ms > 0)
        look_within(here, walk_in_ms);
}

void ack_timeout_init(struct broker_shard *here)
{
    struct ack_timer *self = shard_service_new(here, SERVICE_ACK_TIMEOUT, sizeof *self);

    self->here = here;
    timer_init(&self->timer, on_timer);
}

void ack_timeout_free(struct broker_shard *here)
{
    far_names_fini(far_names_of(here));
}

void ack_timeout_watch_queue(struct broker_shard *here, const struct vhost *vhost, struct str name,
                             struct queue_ref queue)
{
    if (queue.shard != node_link_shard(here->node))
        return;
    far_names_note(far_names_of(here), here->node->catalog, vhost->name, name, queue.incarnation);
    look_in_time(here, find_far_timeout(here, vhost, queue));
}

void ack_timeout_watch(struct session *session)
{
    look_in_time(session->broker, NO_TIMEOUT);
}

void ack_timeout_watch_consumer(const struct subscription *subscription)
{
    const struct session *session = subscription->session;

    if (session->vhost)
        ack_timeout_watch_queue(session->broker, session->vhost, subscription->queue_name,
                                subscription->queue);
    look_in_time(session->broker, add_consumer_timeout(subscription));
}
