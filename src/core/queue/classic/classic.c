/* SPDX-License-Identifier: Apache-2.0 */
/* The classic queue: first in, first out; messages that come back go to their old place. */
#include "base/bug.h"
#include "base/mem.h"
#include "core/content.h"
#include "core/image.h"
#include "core/queue/classic/classic_internal.h"
#include "core/queue/index/header_key.h"
#include "core/queue/lane/arrivals.h"
#include "core/queue/model/consumer.h"
#include "core/queue/lane/dead.h"
#include "core/queue/paging/load.h"
#include "core/queue/paging/relocate.h"
#include "core/queue/paging/load_budget.h"

/* ---- hooks ---- */

static bool policy_holds_back(struct queue *queue)
{
    const struct dispatch_policy *policy = classic_of(queue)->policy;

    return policy && policy->holds_back(&queue->settings.effective);
}

static inline void observe_arrival(struct lane *lane, const struct message *message)
{
    if (UNLIKELY(lane_observer_of(lane) != NULL))
        lane_observer_of(lane)->arrives(lane, message);
}

static void observe_refusal(struct lane *lane, const struct message *message, const char *why)
{
    if (UNLIKELY(lane_observer_of(lane) != NULL))
        lane_observer_of(lane)->turned_away(lane, message, why);
}

/* ---- delivery ---- */

static inline void hand_over(struct lane *lane, struct consumer *consumer, uint64_t position,
                             struct message *message)
{
    if (has_returns(lane, position, message))
        deliver_returned(lane, consumer, position, message);
    else
        consumer->events->deliver(consumer, message, position_with_lane(lane, position));
}

/* `gone` NULL: the entry stays, unacknowledged, also when the consumer sends no acknowledgements. */
static inline __attribute__((always_inline)) void deliver_taken(struct lane *lane,
                                                                struct consumer *consumer,
                                                                uint64_t position,
                                                                struct message *message,
                                                                struct gone_run *gone)
{
    if (UNLIKELY(message->flags & MESSAGE_REDELIVERED)) {
        lane->queue->stats.redelivered++;
        consumer->redelivered++;
    }
    if (consumer->window != CONSUMER_NO_WINDOW)
        consumer->window--;
    if (consumer->no_ack) {
        lane->queue->stats.delivered_no_ack++;
        consumer->finished++;
        if (gone) {
            note_gone(lane, gone, position, message);
            hand_over(lane, consumer, position, message);
            drop_entry(lane, position, message);
        } else {
            message->state = MESSAGE_UNACKED;
            lane->unacked++;
            hand_over(lane, consumer, position, message);
        }
    } else {
        lane->queue->stats.delivered_ack++;
        lane_count_delivery(lane, position, message);
        message->state = MESSAGE_UNACKED;
        lane->unacked++;
        consumer->unacked++;
        hand_over(lane, consumer, position, message);
    }
    if (consumer->link.next != &lane->queue->consumers)
        consumer_rotate(consumer);
}

static HOT __attribute__((nonnull)) void deliver_message(struct lane *lane,
                                                         struct consumer *consumer,
                                                         uint64_t position, struct message *message,
                                                         struct gone_run *gone)
{
    take_first(lane, position, message);
    deliver_taken(lane, consumer, position, message, gone);
}

void lane_deliver_taken(struct lane *lane, struct consumer *consumer, uint64_t position,
                        struct message *message, bool keeps_entry)
{
    struct gone_run gone = {.kind = RECORD_SETTLE};

    deliver_taken(lane, consumer, position, message, keeps_entry ? NULL : &gone);
    flush_gone(lane, &gone);
}

void lane_end_dispatch(struct lane *lane)
{
    expire_head(lane);
    if (lane->ahead_to != 0)
        lane_read_ahead(lane);
    lane_flush_deliveries(lane);
}

/* Returns true if the message waits for its replicas, or for the end of its vhost's pause. */
static inline bool must_wait(struct lane *lane, uint64_t position, const struct message *message)
{
    return (lane->queue->copy && must_wait_for_copies(lane, position)) ||
           (lane->queue->gauge && load_waits_for_vhost(lane, message));
}

/* Deliver what consumers can take. False when a message is left that the next one must wait for. */
static HOT bool dispatch_lane(struct lane *lane)
{
    struct gone_run gone = {.kind = RECORD_SETTLE};
    bool is_empty;
    bool can_wait = lane->queue->copy || lane->queue->gauge;
    uint64_t position;

    while (!(is_empty = !first_ready(lane, &position))) {
        struct message *message = entries_at(&lane->entries, position);
        struct consumer *consumer;
        if (LIKELY(message) && is_expired(lane, message)) {
            expire_head(lane);
            continue;
        }
        consumer = consumer_next(lane->queue);
        if (!consumer) {
            note_behind(lane, message);
            break;
        }
        if (UNLIKELY(can_wait) && must_wait(lane, position, message))
            break;
        if (UNLIKELY(!message || (message->flags & MESSAGE_OUT))) {
            lane_load_message(lane, position, true);
            break;
        }
        deliver_message(lane, consumer, position, message, &gone);
    }
    if (UNLIKELY(lane->ahead_to != 0))
        lane_read_ahead(lane);
    if (UNLIKELY(gone.count > 0))
        flush_gone(lane, &gone);
    lane_flush_deliveries(lane);
    return is_empty;
}

/* Returns the consumer for this first ready message, or NULL if the message must wait. */
static struct consumer *find_taker(struct lane *lane, uint64_t position,
                                   const struct message *message)
{
    struct consumer *consumer = consumer_next(lane->queue);

    if (!consumer) {
        note_behind(lane, message);
        return NULL;
    }
    if (must_wait(lane, position, message))
        return NULL;
    if (!message || (message->flags & MESSAGE_OUT)) {
        lane_load_message(lane, position, true);
        return NULL;
    }
    return consumer;
}

/* This is dispatch_lane for the lanes above those that take turns. */
static bool dispatch_unweighted(struct classic_queue *classic)
{
    for (uint32_t i = classic->queue.lane_count; i-- > WEIGHTED_LANES;)
        if (!dispatch_lane(classic->queue.lane_table[i]))
            return false;
    return true;
}

/* This is dispatch_lane for a queue whose two lanes take turns. */
static void dispatch_by_weight(struct classic_queue *classic)
{
    struct gone_run gone[2] = {{.kind = RECORD_SETTLE}, {.kind = RECORD_SETTLE}};
    struct lane *lane;
    uint64_t position;

    if (!dispatch_unweighted(classic))
        return;
    while ((lane = weighted_next(classic, &position))) {
        struct message *message = entries_at(&lane->entries, position);
        struct consumer *consumer = find_taker(lane, position, message);
        if (!consumer)
            break;
        weighted_count(classic, lane, position);
        deliver_message(lane, consumer, position, message, &gone[lane->number]);
    }
    for (size_t i = 0; i < ARRAY_LEN(gone); i++) {
        flush_gone(classic->queue.lane_table[i], &gone[i]);
        lane_end_dispatch(classic->queue.lane_table[i]);
    }
    (void)dispatch_unweighted(
        classic); /* Their requeued messages may have waited for the others. */
}

/* This is dispatch_lane for what has come back to a queue with strict priorities. */
static bool dispatch_returned(struct classic_queue *classic)
{
    struct lane *lane;
    uint64_t position;

    while ((lane = strict_next_returned(classic, &position))) {
        struct message *message = entries_at(&lane->entries, position);
        struct consumer *consumer = find_taker(lane, position, message);
        if (!consumer)
            return false;
        take_first(lane, position, message);
        lane_deliver_taken(lane, consumer, position, message, false);
        lane_flush_deliveries(lane);
    }
    return true;
}

/* Requeued messages of the lanes above the default one may have waited for that lane, so they get a second look. */
static bool dispatch_requeued(struct classic_queue *classic)
{
    struct lane *lane;

    for (uint32_t i = classic_default_lane(classic)->number + 1;
         (lane = queue_lane(&classic->queue, i)); i++)
        if (lane->requeued && !dispatch_lane(lane))
            return false;
    return true;
}

static void dispatch_by_priority(struct classic_queue *classic)
{
    if (classic->has_strict_priorities && !dispatch_returned(classic))
        return;
    for (uint32_t i = classic->queue.lane_count; i-- > 0;) {
        struct lane *lane = classic->queue.lane_table[i];
        if (!dispatch_lane(lane) ||
            (lane == classic_default_lane(classic) && !dispatch_requeued(classic)))
            return;
    }
}

/* Messages whose time has come go first, as in RabbitMQ. While they are read from the disk others go on. */
static void dispatch_by_rules(struct classic_queue *classic)
{
    if (!queue_serves(&classic->queue))
        return;
    if (classic->queue.is_hidden) {
        classic_hand_over_due(classic);
        return;
    }
    if (classic->must_trim_returns)
        classic_keep_length(classic, true);
    if (classic->queue.settings.effective.is_paused || classic->policy) {
        if (!classic->queue.settings.effective.is_paused)
            classic->policy->dispatch(&classic->queue);
        classic_keep_length(classic, false);
        return;
    }
    if (classic->queue.delayed)
        (void)dispatch_lane(classic->queue.delayed);
    if (classic->has_weights)
        dispatch_by_weight(classic);
    else
        dispatch_by_priority(classic);
    classic_keep_length(classic, false);
}

/* Begins or ends the wait that stops lane_expiry_time. */
static void note_consumer_wait(struct queue *queue, bool is_replicating)
{
    bool is_paused = !queue_serves(queue);
    bool is_waiting = !list_is_empty(&queue->consumers) && (is_paused || is_replicating);

    consumer_wait_note(&queue->copy->wait, is_waiting, is_paused, queue->host->shard->now_ms);
}

static inline void review_output_wait(struct queue *queue)
{
    if (UNLIKELY(queue->output_wait.expiry_ms != 0))
        output_wait_review(queue);
}

HOT void classic_dispatch(struct queue *queue)
{
    struct classic_queue *classic = classic_of(queue);

    if (UNLIKELY(queue->state != QUEUE_LIVE))
        return;
    review_output_wait(queue);
    if (LIKELY(queue->is_plain)) {
        (void)dispatch_lane(&classic->first_lane);
    } else {
        dispatch_by_rules(classic);
        if (queue->copy)
            note_consumer_wait(queue, classic_waits_for_copies(queue));
    }
    review_output_wait(queue);
}

/* A message with TTL 0 is delivered at once or not at all (RabbitMQ, TTL guide). */
static COLD bool deliver_at_once(struct lane *lane, const struct message *message, lsn_t *lsn)
{
    struct gone_run none = {.kind = RECORD_SETTLE};
    struct consumer *consumer;
    uint64_t position;

    lane->queue->is_urgent = true;
    classic_dispatch(lane->queue);
    consumer = consumer_next(lane->queue);
    lane->queue->is_urgent = false;
    if (queue_count(lane->queue).ready > 0 || !consumer || !queue_serves(lane->queue) ||
        lane->queue->settings.effective.is_paused)
        return false;
    position = entries_push(&lane->entries, &lane->host->store, message);
    lane->ready++;
    lane->ready_bytes += message->body_bytes;
    lane->host->messages++;
    if (message->flags & MESSAGE_IN_RECEIVE)
        lane_note_unmoved(lane, position); /* it may wait long for its acknowledgement */
    /* After a crash it would only expire. So the log needs it only for a dead letter, or for a policy that may keep a history. */
    if (!consumer->no_ack && is_kept(lane, message) &&
        (has_dead_letters(lane) || classic_of(lane->queue)->policy))
        *lsn = log_message(lane, position, message);
    deliver_message(lane, consumer, position, entries_at(&lane->entries, position), &none);
    lane_flush_deliveries(lane);
    return true;
}

static COLD void set_expiry(struct lane *lane, struct message *message)
{
    uint64_t now = lane->host->shard->now_ms;
    if (lane->queue->settings.effective.ttl_ms != QUEUE_NO_TTL) {
        uint64_t limit = now + lane->queue->settings.effective.ttl_ms;
        if (message->expires_ms == 0 || message->expires_ms > limit)
            message->expires_ms = limit;
    }
    /* A message that has used up its TTL on the way here is like one with a TTL of 0. If a policy may hold it back, the
     * next dispatch decides. */
    if (message->expires_ms != 0 && message->expires_ms <= now)
        message->expires_ms = now + policy_holds_back(lane->queue);
}

/* The message is copied only once, straight into its entry. A second copy on the stack, changed
 * field by field, stalls the CPU: it cannot read with one wide load what small stores have just
 * written. There were four such stalls per publish, 15 to 20 ns in all. */
static inline uint64_t push_message(struct lane *lane, const struct message *message)
{
    uint64_t position = entries_push(&lane->entries, &lane->host->store, message);

    lane->ready++;
    lane->ready_bytes += message->body_bytes;
    lane->host->messages++;
    if (UNLIKELY(message->expires_ms != 0))
        start_entry_expiry(lane, position, message->expires_ms);
    if (message->flags & MESSAGE_IN_RECEIVE)
        lane_note_unmoved(lane, position);
    queue_mark_dirty(lane->queue);
    return position;
}

static inline lsn_t append_message(struct lane *lane, const struct message *message)
{
    uint64_t position = push_message(lane, message);

    return is_kept(lane, message) ? log_message(lane, position, message) : 0;
}

/* The message is ready, and the queue needs nothing more of it than its record. */
static inline lsn_t append_ready(struct lane *lane, const struct message *message)
{
    uint64_t position = push_message(lane, message);

    if (!is_kept(lane, message) ||
        (lane->queue->ticket && lane_take_ticket(lane, position, message)))
        return 0;
    return log_message(lane, position, message);
}

void lane_append_copied(struct lane *lane, const struct message *message)
{
    uint64_t position = lane->entries.tail;
    lsn_t lsn = append_message(lane, message);
    struct message_key key;

    if (UNLIKELY(lane->queue->settings.effective.deduplicates) && message_key_read(message, &key))
        (void)classic_note_key(lane, position, &key, lsn);
}

/* The message dies as it comes. With a dead-letter exchange it has an entry until its copy is safe. */
static lsn_t bury(struct lane *lane, const struct message *message, enum queue_death reason)
{
    struct gone_run none = {.kind = RECORD_EXPIRE};
    uint64_t position = lane->entries.tail;
    lsn_t lsn;

    if (!has_dead_letters(lane)) {
        if (reason == DEATH_EXPIRED) {
            lane->queue->stats.died[reason]++;
            observe_refusal(lane, message, "expired");
        }
        message_unref(lane->host->shard, &lane->host->descriptors, message);
        return 0;
    }
    lsn = append_message(lane, message);
    lane->ready_bytes -= message->body_bytes;
    lane_give_up(lane, &none, position, entries_at(&lane->entries, position), reason);
    leave_ready(lane, position, position + 1, 1);
    return lsn;
}

/* A classic queue of RabbitMQ applies its length limit before the TTL, and the dead letter names that reason. */
static bool dies_of_length_first(const struct lane *lane, const struct message *message)
{
    const struct queue_effective *effective = &lane->queue->settings.effective;

    return lane->queue->ref.type == QUEUE_CLASSIC && has_dead_letters(lane) &&
           (effective->max_length == 0 || message->body_bytes > effective->max_bytes);
}

static lsn_t append_dated(struct lane *lane, const struct message *from)
{
    struct message message = *from;
    lsn_t lsn = 0;

    set_expiry(lane, &message);
    if (is_expired(lane, &message) && deliver_at_once(lane, &message, &lsn))
        return lsn;
    /* deliver_at_once may have found a consumer that only replication or a full socket holds up. That freezes the expiry
     * clock (lane_expiry_time), so the message is queued for that consumer. */
    if (!is_expired(lane, &message)) {
        if (lane->queue->copy && message.expires_ms != 0)
            note_consumer_wait(lane->queue, true);
        return append_ready(lane, &message);
    }
    if (dies_of_length_first(lane, &message))
        return bury(lane, &message, DEATH_MAXLEN);
    return bury(lane, &message, DEATH_EXPIRED);
}

/* To a queue that takes no duplicates. */
static COLD lsn_t append_with_key(struct lane *lane, const struct message *from,
                                  const struct message_key *key)
{
    struct message message = *from;
    uint64_t position = lane->entries.tail;

    set_expiry(lane, &message);
    if (is_expired(lane, &message))
        return append_dated(lane, from);
    return classic_note_key(lane, position, key, append_message(lane, &message));
}

/* A classic queue has messages without a priority in lane 0, and strict priorities have them in a higher lane. After a
 * conversion, new messages queue up behind the old ones until lane 0 is drained. Then that lane stays empty. */
static uint32_t keep_behind_backlog(const struct classic_queue *classic, uint32_t priority)
{
    if (priority <= STRICT_PRIORITY_DEFAULT && classic->first_lane.ready > 0)
        return 0;
    return MAX(priority, 1U);
}

/* The priority is in the message's properties. Reading them costs only queues that have priorities. */
static COLD struct lane *lane_for(struct classic_queue *classic, const struct message *message)
{
    struct content_props props;
    uint32_t priority = classic_default_lane(classic)->number;

    if (content_props_parse(message_properties(message), &props) == 0 &&
        (props.flags & CONTENT_HAS_PRIORITY))
        priority = props.priority;
    if (classic->has_weights)
        priority = weighted_lane_number(priority);
    else if (classic->has_strict_priorities && classic->queue.settings.alterations.is_converted)
        priority = keep_behind_backlog(classic, priority);
    return classic->queue.lane_table[MIN(priority, (uint32_t)classic->last_priority)];
}

struct lane *classic_lane_for(struct classic_queue *classic, const struct message *message)
{
    struct lane *delay = message->flags & MESSAGE_DELAYED ? classic_delay_lane(classic) : NULL;

    if (delay)
        return delay;
    return classic->queue.lane_count > 1 ? lane_for(classic, message) : &classic->first_lane;
}

/* A dead one may be in the queue once more after a crash, so it has its time to live. */
static struct enqueue_result refuse_message(struct lane *lane, const struct message *from)
{
    struct message message = *from;

    set_expiry(lane, &message);
    observe_refusal(lane, from, "refused");
    if (lane->queue->settings.effective.overflow == OVERFLOW_REJECT_PUBLISH_DLX &&
        has_dead_letters(lane)) {
        (void)bury(lane, &message, DEATH_MAXLEN);
    } else {
        lane->queue->stats.refused++;
        message_unref(lane->host->shard, &lane->host->descriptors, &message);
    }
    return (struct enqueue_result){.is_refused = true, .is_full = true};
}

/* Its publisher gets the confirm when the message that is there is safe, too. */
static struct enqueue_result drop_duplicate(struct lane *lane, const struct message *message)
{
    lsn_t lsn = is_kept(lane, message) ? stage_all(lane->host->stage) : 0;

    observe_refusal(lane, message, "duplicate");
    message_unref(lane->host->shard, &lane->host->descriptors, message);
    return (struct enqueue_result){.lsn = lsn};
}

/* It has its delivery time in the place of its expiry. `key` may be NULL. */
static COLD struct enqueue_result enqueue_delayed(struct classic_queue *classic,
                                                  const struct message *from,
                                                  const struct message_key *key)
{
    struct lane *lane = classic_lane_for(classic, from);
    uint64_t until_ms = from->expires_ms;
    struct message message = *from;
    uint64_t position;
    lsn_t lsn;

    message.flags &= (uint8_t)~MESSAGE_DELAYED;
    message.expires_ms = lane_expiry_after(lane, from, until_ms);
    if (!(classic->is_restoring || classic_has_room_to_delay(lane->queue, &message)) ||
        !classic_has_room(lane, &message))
        return refuse_message(lane, &message);
    observe_arrival(lane, &message);
    position = lane->entries.tail;
    lsn = lane_append_held(lane, &message, until_ms);
    return (struct enqueue_result){.lsn = key ? classic_note_key(lane, position, key, lsn) : lsn};
}

/* The message has a time to live or a delivery time, or the queue is not plain. */
static struct enqueue_result enqueue_by_rules(struct classic_queue *classic,
                                              const struct message *message)
{
    bool has_priorities = classic->queue.lane_count > 1;
    struct lane *lane = has_priorities ? lane_for(classic, message) : &classic->first_lane;
    struct message_key key;
    bool has_key =
        classic->queue.settings.effective.deduplicates && message_key_read(message, &key);

    /* No dispatch follows for a message that is dropped or delivered at once, but the counters change. */
    queue_note_change(&classic->queue);
    if (has_key && !image_is_migrated(message) && classic_has_duplicate(classic, &key))
        return drop_duplicate(lane, message);
    if (UNLIKELY(message->flags & MESSAGE_DELAYED))
        return enqueue_delayed(classic, message, has_key ? &key : NULL);
    if (!classic_has_room(lane, message))
        return refuse_message(lane, message);
    observe_arrival(lane, message);
    return (struct enqueue_result){.lsn = has_key ? append_with_key(lane, message, &key)
                                                  : append_dated(lane, message)};
}

static __attribute__((noinline)) struct enqueue_result enqueue_as_persistent(
    struct classic_queue *classic, const struct message *from)
{
    struct message message = *from;

    message.flags |= MESSAGE_PERSISTENT;
    return enqueue_by_rules(classic, &message);
}

HOT struct enqueue_result classic_enqueue(struct queue *queue, const struct message *message)
{
    struct classic_queue *classic = classic_of(queue);

    assert_on_shard(queue->host->shard);
    DEBUG_BUG_ON(message->state != MESSAGE_READY, "a message arrives in state %u", message->state);
    queue->stats.published++;
    if (UNLIKELY(!queue->is_plain || message->expires_ms != 0))
        return classic->stores_all ? enqueue_as_persistent(classic, message)
                                   : enqueue_by_rules(classic, message);
    return (struct enqueue_result){.lsn = append_ready(&classic->first_lane, message)};
}

/* ---- the other operations ---- */

/* `message` gets a reference of its own. */
void lane_get_taken(struct lane *lane, bool no_ack, uint64_t position, struct message *entry,
                    struct message *message)
{
    struct gone_run gone = {.kind = RECORD_SETTLE};

    lane->queue->stats.got++;
    lane->queue->stats.got_no_ack += no_ack;
    lane->queue->stats.redelivered += (entry->flags & MESSAGE_REDELIVERED) != 0;
    if (!no_ack) {
        entry->state = MESSAGE_UNACKED;
        lane->unacked++;
        lane_count_delivery(lane, position, entry);
        lane_flush_deliveries(lane);
        *message = message_reference(lane->host->shard, entry);
        if (has_returns(lane, position, message))
            tell_returns(lane, position, message);
        return;
    }
    *message = *entry;
    if (has_returns(lane, position, message))
        tell_returns(lane, position, message);
    note_gone(lane, &gone, position, entry);
    flush_gone(lane, &gone);
    if (UNLIKELY(lane->host->spill != NULL))
        note_spilled_gone(lane, position);
    entries_drop(&lane->entries, &lane->host->store, position, entry);
    lane->host->messages--;
}

/* Returns true if the message has outlived its TTL only for the sake of a consumer whose output is full. */
static bool is_kept_for_output(const struct lane *lane, const struct message *message)
{
    return UNLIKELY(message->expires_ms != 0) && message->expires_ms <= lane->host->shard->now_ms &&
           output_wait_stops_expiry(lane->queue);
}

static enum queue_got get_from_lane(struct lane *lane, bool no_ack, struct message *out,
                                    uint64_t *position)
{
    struct message *entry;
    uint64_t first;

    expire_head(lane);
    if (lane->queue->settings.effective.is_paused || !first_ready(lane, &first))
        return QUEUE_GOT_NONE;
    entry = entries_at(&lane->entries, first);
    if (must_wait(lane, first, entry))
        return QUEUE_GOT_LATER;
    if (UNLIKELY(!entry || (entry->flags & MESSAGE_OUT))) {
        lane_load_message(lane, first, true);
        return QUEUE_GOT_LATER;
    }
    if (is_kept_for_output(lane, entry))
        return QUEUE_GOT_NONE;
    if (classic_of(lane->queue)->has_weights)
        weighted_count(classic_of(lane->queue), lane, first);
    take_first(lane, first, entry);
    lane_get_taken(lane, no_ack, first, entry, out);
    *position = position_with_lane(lane, first);
    return QUEUE_GOT_MESSAGE;
}

enum queue_got classic_get(struct queue *queue, bool no_ack, struct message *out,
                           uint64_t *position)
{
    struct classic_queue *classic = classic_of(queue);
    enum queue_got got = QUEUE_GOT_NONE;
    struct lane *first;
    uint64_t unused;

    /* Ready messages go to consumers first. */
    classic_dispatch(queue);
    if (UNLIKELY(classic->policy != NULL) && !queue->settings.effective.is_paused)
        return classic->policy->get(queue, no_ack, out, position);
    if (classic->has_strict_priorities)
        first = strict_next_returned(classic, &unused);
    else
        first = classic->has_weights ? weighted_next(classic, &unused) : classic->queue.delayed;
    for (uint32_t i = queue->lane_count;
         classic->has_weights && i > WEIGHTED_LANES && got == QUEUE_GOT_NONE; i--)
        got = get_from_lane(queue->lane_table[i - 1], no_ack, out, position);
    if (first && got == QUEUE_GOT_NONE)
        got = get_from_lane(first, no_ack, out, position);
    for (uint32_t i = classic->queue.lane_count; i > 0 && got == QUEUE_GOT_NONE; i--)
        got = get_from_lane(classic->queue.lane_table[i - 1], no_ack, out, position);
    queue->stats.got_nothing += got == QUEUE_GOT_NONE;
    return got;
}

lsn_t classic_settle(struct queue *queue, uint64_t first, uint64_t count, enum queue_settle_how how)
{
    struct lane *lane = queue_lane(queue, (uint32_t)(first >> LANE_SHIFT));
    return lane ? lane_settle(lane, first & LANE_REST, count, how) : 0;
}

/* Purges the dead letters that wait for a target, and returns their number. */
static uint64_t purge_dead_letters(struct queue *queue, lsn_t *lsn)
{
    uint64_t buried = queue->stats.buried;
    uint64_t purged = 0;

    dead_retry_now(queue);
    while (queue->dead && queue->dead->runs.count > 0) {
        const struct dead_run run = *RING_AT(&queue->dead->runs, struct dead_run, 0);
        struct lane *lane = queue_lane(queue, (uint32_t)(run.first >> LANE_SHIFT));
        uint64_t left = lane->dead - run.count; /* another leader may have dropped some */

        for (uint32_t i = 0; i < run.count; i++)
            dead_drop_first(queue->dead);
        purged += lane_purge_unready(lane, (struct position_run){run.first & LANE_REST, run.count},
                                     QUEUE_SETTLE_DEAD, lsn);
        lane->dead = left;
    }
    queue->stats.buried = buried; /* no target has confirmed them */
    return purged;
}

uint64_t classic_purge(struct queue *queue, lsn_t *lsn)
{
    struct lane *lane;
    uint64_t purged = 0;

    *lsn = 0;
    if (queue_quorum_rules(&queue->settings)->purges_dead_letters &&
        queue->settings.effective.dead_letter_strategy == DEAD_LETTERS_AT_LEAST_ONCE)
        purged = purge_dead_letters(queue, lsn);
    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++) {
        purged += lane_purge(lane, lsn);
        lane_forget_restores(lane, lsn);
    }
    return purged;
}

struct queue_counts classic_count(const struct queue *queue)
{
    struct queue_counts counts = {0};
    const struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++) {
        counts.ready += lane->ready;
        /* A copy counts a dead message until its dead letter is safe, also when another leader has dropped it. */
        counts.unacked +=
            lane->unacked - MIN(lane->dead + lane->held + lane->retired, lane->unacked);
        counts.dead += lane->dead;
        counts.delayed += lane->held;
        counts.ready_bytes += lane->ready_bytes;
        counts.delayed_bytes += lane->held_bytes;
    }
    return counts;
}

uint64_t classic_length_of(const struct queue *queue, uint8_t priority)
{
    const struct lane *lane = queue_lane(queue, priority);
    return lane ? lane->ready : 0;
}

uint64_t classic_available(const struct consumer *consumer)
{
    if (consumer->queue->settings.effective.is_paused)
        return 0;
    if (policy_holds_back(consumer->queue) && consumer_is_ready(consumer) &&
        queue_serves(consumer->queue) && !classic_waits_for_copies(consumer->queue))
        return 0; /* the dispatch has passed it over */
    return consumer->is_waiting || consumer->is_yielding ? 0 : queue_count(consumer->queue).ready;
}

/* ---- life ---- */

static uint8_t last_priority_of(const struct queue_settings *settings)
{
    enum quorum_priorities priorities = queue_quorum_rules(settings)->priorities;

    if (priorities == PRIORITIES_IGNORED)
        return settings->max_priority;
    return priorities == PRIORITIES_STRICT ? STRICT_PRIORITIES - 1 : WEIGHTED_LANES - 1;
}

uint32_t classic_lanes_needed(const struct queue_settings *settings)
{
    return (uint32_t)MAX(last_priority_of(settings), settings->alterations.last_lane) + 1U;
}

static void follow_type(struct classic_queue *classic)
{
    const struct queue_settings *settings = &classic->queue.settings;
    enum quorum_priorities priorities = queue_quorum_rules(settings)->priorities;

    classic->has_weights = priorities == PRIORITIES_WEIGHTED;
    classic->has_strict_priorities = priorities == PRIORITIES_STRICT;
    classic->last_priority = last_priority_of(settings);
    classic->stores_all = classic->is_converting || (settings->alterations.is_converted &&
                                                     classic->queue.ref.type == QUEUE_QUORUM);
}

void classic_configure(struct queue *queue, const struct dispatch_policy *policy,
                       const struct lane_observer *observer)
{
    const struct queue_effective *now = &queue->settings.effective;

    classic_of(queue)->policy = policy;
    classic_of(queue)->observer = observer;
    follow_type(classic_of(queue));
    queue->is_plain = queue->lane_count == 1 && !queue->delayed && !queue->copy &&
                      !queue->is_hidden && now->ttl_ms == QUEUE_NO_TTL &&
                      now->max_length == QUEUE_NO_LIMIT && now->max_bytes == QUEUE_NO_LIMIT &&
                      !now->deduplicates && !now->is_paused && !policy && !observer;
    queue->forgets_acknowledged = !queue->is_hidden && !now->deduplicates && !policy && !observer &&
                                  !classic_of(queue)->has_weights && !effective_has_keys(now);
    queue->forgets_acknowledged &= !queue->is_outbox;
    queue->groups_records = queue->copy || queue->is_memory || effective_has_keys(now);
    queue->is_plain &= !classic_of(queue)->stores_all;
    if (!queue->forgets_acknowledged)
        queue_return_tickets(queue);
}

static void extend_lane_table(struct classic_queue *classic, uint32_t count)
{
    struct queue *queue = &classic->queue;
    bool is_on_heap = queue->lane_table != &classic->only_lane;

    queue->lane_table =
        mem_resize(is_on_heap ? queue->lane_table : NULL, count * sizeof(struct lane *));
    queue->lane_table[0] = &classic->first_lane;
}

void classic_add_lanes(struct classic_queue *classic, uint32_t count)
{
    struct queue *queue = &classic->queue;

    extend_lane_table(classic, count);
    if (queue->delayed)
        queue->lane_table[queue->lane_count++] = queue->delayed;
    queue->delayed = NULL;
    queue->is_plain = false;
    while (queue->lane_count < count) {
        struct lane *lane = mem_alloc_zero(sizeof *lane);

        lane_init(lane, queue, classic->first_lane.host, classic->first_lane.incarnation,
                  queue->lane_count);
        queue->lane_table[queue->lane_count++] = lane;
    }
}

struct queue *classic_new(struct queue_host *host, uint64_t incarnation,
                          const struct queue_settings *settings)
{
    struct classic_queue *classic = mem_alloc_zero(sizeof *classic);

    lane_init(&classic->first_lane, &classic->queue, host, incarnation, 0);
    classic->only_lane = &classic->first_lane;
    classic->queue.lane_table = &classic->only_lane;
    classic->queue.lane_count = 1;
    if (classic_lanes_needed(settings) > 1)
        classic_add_lanes(classic, classic_lanes_needed(settings));
    return &classic->queue;
}

void classic_clear(struct queue *queue)
{
    struct classic_queue *classic = classic_of(queue);
    struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++)
        lane_clear(lane);
    mem_free(classic->queue.delayed);
    classic->queue.delayed = NULL;
    dead_queue_free(queue);
    arrivals_free(queue);
    while (queue->lane_count > 1)
        mem_free(queue->lane_table[--queue->lane_count]);
    if (queue->lane_table != &classic->only_lane)
        mem_free(queue->lane_table);
    queue->lane_table = &classic->only_lane;
}
