/* SPDX-License-Identifier: Apache-2.0 */
/* The classic queue keeps its length: by dropping the oldest messages, or by refusing new ones. */
#include "core/queue/classic/classic_internal.h"
#include "core/queue/lane/dead.h"
#include "core/queue/lane/retired.h"
#include "core/queue/paging/sizes.h"

/* A policy may cut a long queue short: so many messages at a time, and as many as were published since the last time:
 * else a queue would grow while messages come faster. */
#define DROPPED_AT_ONCE 4096U

/* With the strategy at-least-once a dead letter that nobody takes stays in the queue for good: it counts, as in
 * RabbitMQ. Others are gone soon. */
static uint64_t counted_dead(const struct queue *queue, const struct queue_counts *counts)
{
    const struct queue_effective *effective = &queue->settings.effective;
    return effective->dead_letter_strategy == DEAD_LETTERS_AT_LEAST_ONCE &&
                   effective->overflow == OVERFLOW_REJECT_PUBLISH
               ? counts->dead
               : 0;
}

static uint64_t beyond(uint64_t amount, uint64_t limit)
{
    return amount - MIN(amount, limit);
}

static bool is_over(struct queue *queue, uint64_t more, uint64_t more_bytes)
{
    const struct queue_effective *effective = &queue->settings.effective;
    struct queue_counts counts = queue_count(queue);

    return beyond(counted_for_length(effective, &counts) + counted_dead(queue, &counts) + more,
                  effective->max_length) > classic_of(queue)->replaced.messages ||
           beyond(counted_for_bytes(effective, &counts) + more_bytes, effective->max_bytes) >
               classic_of(queue)->replaced.bytes;
}

/* A backup also holds what was unacknowledged, so it may hold more than the limit. Such a queue keeps that length, and each new
 * message drops one old one, until consumers have brought it down. Unacknowledged messages count here, as they may come back. */
static COLD void measure_excess(struct classic_queue *classic)
{
    const struct queue_effective *effective = &classic->queue.settings.effective;
    struct queue_counts counts = queue_count(&classic->queue);
    uint64_t messages =
        beyond(counts.ready + counts.delayed + counts.unacked, effective->max_length);
    uint64_t bytes = beyond(counts.ready_bytes, effective->max_bytes);

    if (!classic->excess.is_known) {
        bool holds_restored = classic_holds_restored(&classic->queue);

        classic->excess.messages = holds_restored ? messages : 0;
        classic->excess.bytes = holds_restored ? bytes : 0;
        classic->excess.is_known = true;
    }
    classic->excess.messages = MIN(classic->excess.messages, messages);
    if (counts.unacked == 0)
        classic->excess.bytes = MIN(classic->excess.bytes, bytes);
}

/* With the overflow drop-head. No message is dropped for bytes that are only estimated. */
static bool must_drop(struct queue *queue)
{
    const struct queue_effective *effective = &queue->settings.effective;
    const struct classic_queue *classic = classic_of(queue);
    struct queue_counts counts = queue_count(queue);
    uint64_t surplus = beyond(beyond(counts.ready_bytes, effective->max_bytes),
                              classic->excess.bytes + classic->replaced.bytes);

    if (output_wait_fits(queue, 0, 0))
        return false;
    return beyond(counts.ready, effective->max_length) >
               classic->excess.messages + classic->replaced.messages ||
           (surplus > 0 && !queue_request_sizes(queue));
}

void lane_give_up_first(struct lane *lane, uint64_t position, struct gone_run *gone,
                        enum queue_death reason)
{
    struct message *message = entries_at(&lane->entries, position);
    uint64_t number = position / ENTRIES_PER_CHUNK;
    uint32_t i = (uint32_t)(position % ENTRIES_PER_CHUNK);
    struct entry_bits one = {0};

    if (message) {
        take_first(lane, position, message);
        lane_give_up(lane, gone, position, message, reason);
        return;
    }
    bits_set(&one, i);
    pass_first(lane, position);
    lane_give_up_in_page(lane, entries_page(&lane->entries, position), number, &one, gone, reason);
}

static bool has_moved_arrivals(const struct classic_queue *classic)
{
    return UNLIKELY((classic->moved.messages | classic->moved.bytes) != 0);
}

/* A dead-letter exchange saves the messages without undo. */
static bool keeps_dropped(const struct lane *lane)
{
    return has_moved_arrivals(classic_of(lane->queue)) && !has_dead_letters(lane);
}

/* A replica never gets a message that is gone before it was sent. So one that undo is to keep waits for the replicas, as if
 * it were delivered, and so do the others that are too many. If the queue must wait, this uses up the budget. */
static bool may_drop_now(struct lane *lane, uint64_t position, uint64_t *budget)
{
    const struct queue_effective *effective = &lane->queue->settings.effective;
    struct queue_counts counts;
    uint64_t surplus;

    if (!keeps_dropped(lane) || !lane->queue->copy || position < lane->deliver_below)
        return true;
    counts = queue_count(lane->queue);
    surplus = MAX(beyond(counts.ready, effective->max_length),
                  beyond(counts.ready_bytes, effective->max_bytes) /
                      (counts.ready_bytes / counts.ready + 1));
    (void)must_wait_for_copies(lane, MIN(position + beyond(surplus, 1), lane->entries.tail - 1));
    *budget = 0;
    return false;
}

static void drop_for_length(struct lane *lane, uint64_t position, struct gone_run *gone)
{
    struct moved_arrivals *moved = &classic_of(lane->queue)->moved;
    uint64_t ready_bytes = lane->ready_bytes;
    lsn_t lsn = 0;

    if (!keeps_dropped(lane) ||
        !lane_keep_for_undo(lane, (struct undo_range){position, position + 1, true}, &lsn))
        lane_give_up_first(lane, position, gone, DEATH_MAXLEN);
    else
        lane_count_death(lane, position, DEATH_MAXLEN);
    moved->messages = beyond(moved->messages, 1);
    moved->bytes = beyond(moved->bytes, beyond(ready_bytes, lane->ready_bytes));
}

static void trim_lane(struct lane *lane, bool has_returns, uint64_t *budget)
{
    struct gone_run gone = {.kind = RECORD_SETTLE};
    uint64_t position;

    if (!has_returns)
        expire_head(lane);
    while (*budget > 0 && must_drop(lane->queue) && first_ready(lane, &position) &&
           may_drop_now(lane, position, budget)) {
        drop_for_length(lane, position, &gone);
        --*budget;
    }
    flush_gone(lane, &gone);
}

static void trim_by_weight(struct classic_queue *classic, bool has_returns, uint64_t *budget)
{
    struct gone_run gone[2] = {{.kind = RECORD_SETTLE}, {.kind = RECORD_SETTLE}};
    struct lane *lane;
    uint64_t position;

    for (uint32_t i = classic->queue.lane_count; i-- > WEIGHTED_LANES;)
        trim_lane(classic->queue.lane_table[i], has_returns, budget);
    for (size_t i = 0; i < ARRAY_LEN(gone) && !has_returns; i++)
        expire_head(classic->queue.lane_table[i]);
    while (*budget > 0 && must_drop(&classic->queue) &&
           (lane = weighted_next_to_drop(classic, &position)) &&
           may_drop_now(lane, position, budget)) {
        weighted_count(classic, lane, position);
        drop_for_length(lane, position, &gone[lane->number]);
        --*budget;
    }
    for (size_t i = 0; i < ARRAY_LEN(gone); i++)
        flush_gone(classic->queue.lane_table[i], &gone[i]);
}

static void trim_returned(struct classic_queue *classic, uint64_t *budget)
{
    struct lane *lane;
    uint64_t position;

    while (*budget > 0 && (lane = strict_next_returned(classic, &position)) &&
           must_drop(&classic->queue) && may_drop_now(lane, position, budget)) {
        struct gone_run gone = {.kind = RECORD_SETTLE};

        drop_for_length(lane, position, &gone);
        flush_gone(lane, &gone);
        --*budget;
    }
}

bool classic_waits_for_copies(const struct queue *queue)
{
    const struct lane *lane;

    for (uint32_t i = 0; queue->copy && (lane = queue_lane(queue, i)); i++)
        if (lane->wanted_below > lane->deliver_below)
            return true;
    return false;
}

static bool is_catching_up(const struct queue *queue)
{
    return queue->copy &&
           consumer_wait_is_catching_up(&queue->copy->wait, queue->host->shard->now_ms);
}

/* Returns whether only replication has made the queue as long as it is. */
static bool is_held_up(struct queue *queue)
{
    if (!queue->copy)
        return false;
    if (!queue_serves(queue))
        return consumer_wait_is_short_pause(&queue->copy->wait, queue->host->shard->now_ms);
    return classic_waits_for_copies(queue) || is_catching_up(queue);
}

void classic_note_moved_arrival(struct queue *queue, uint64_t body_bytes)
{
    struct moved_arrivals *moved = &classic_of(queue)->moved;

    if (!effective_drops_oldest(&queue->settings.effective))
        return;
    moved->messages++;
    if (queue->settings.effective.max_bytes != QUEUE_NO_LIMIT)
        moved->bytes += body_bytes;
}

static COLD void forget_moved_if_empty(struct classic_queue *classic)
{
    struct queue_counts counts = queue_count(&classic->queue);

    if (counts.ready + counts.unacked + counts.delayed == 0)
        classic->moved = (struct moved_arrivals){0};
}

/* From the head, as RabbitMQ: messages go in the order in which they would be delivered. */
void classic_keep_length(struct classic_queue *classic, bool has_returns)
{
    struct queue *queue = &classic->queue;
    const uint64_t whole_budget = DROPPED_AT_ONCE + queue->stats.published - classic->kept_at;
    uint64_t budget = whole_budget;

    classic->kept_at = queue->stats.published;
    classic->must_trim_returns = false;
    if (queue->settings.effective.max_bytes != QUEUE_NO_LIMIT && queue_request_sizes(queue) &&
        !classic->excess.is_known && classic_holds_restored(queue))
        return; /* An excess that was measured too low would cost restored messages. */
    if (UNLIKELY(!classic->excess.is_known || (classic->excess.messages | classic->excess.bytes)) &&
        queue_serves(queue))
        measure_excess(classic);
    if (queue->settings.effective.overflow != OVERFLOW_DROP_HEAD || !must_drop(queue) ||
        !queue_serves(queue) || is_held_up(queue))
        return;
    if (classic->queue.delayed)
        trim_lane(classic->queue.delayed, has_returns, &budget);
    if (classic->has_strict_priorities)
        trim_returned(classic, &budget);
    if (classic->has_weights)
        trim_by_weight(classic, has_returns, &budget);
    else
        for (uint32_t i = classic->queue.lane_count; i > 0 && budget > 0; i--)
            trim_lane(classic->queue.lane_table[i - 1], has_returns, &budget);
    /* Requeued messages of a higher lane may have waited for those that are dropped now. */
    if (budget == 0 || (budget < whole_budget && must_drop(queue)))
        queue_mark_dirty(queue);
}

/* Consumers may take some of those that wait. */
static void dispatch_now(struct queue *queue)
{
    queue->is_urgent = true;
    queue->ops->dispatch(queue);
    queue->is_urgent = false;
}

bool classic_fits(struct queue *queue, const struct message *message)
{
    return !is_over(queue, 1, message->body_bytes);
}

/* Returns whether a reject-publish queue accepts a message. A wait for replication lets it exceed its limit, but not after it
 * has refused one. Nothing trims such a queue, so the excess of each wait would otherwise add to that of the last. */
static bool takes_another(struct queue *queue, bool fits)
{
    if (!queue->copy)
        return fits;
    queue->copy->wait.is_full = !fits && (queue->copy->wait.is_full || !is_held_up(queue));
    return !queue->copy->wait.is_full;
}

static bool fits_after_output_wait(struct queue *queue, const struct message *message)
{
    struct queue_counts counts = queue_count(queue);

    return output_wait_fits(queue, counted_dead(queue, &counts) + 1, message->body_bytes);
}

bool classic_has_room(struct lane *lane, const struct message *message)
{
    struct queue *queue = lane->queue;
    struct classic_queue *classic = classic_of(queue);

    if (queue->settings.effective.overflow == OVERFLOW_DROP_HEAD) {
        if (has_moved_arrivals(classic))
            forget_moved_if_empty(classic);
        /* A migration may forward all of a queue's traffic, and a backup's messages push nothing out. */
        if (effective_limits_length(&queue->settings.effective) && image_is_moved(message) &&
            !image_is_migrated(message) && !classic->is_restoring)
            classic_note_moved_arrival(queue, message->body_bytes);
        /* Where priorities take turns, a later message would change which of the earlier ones are dropped. */
        if (classic->has_weights && weighted_is_mixed(classic, lane) && is_over(queue, 0, 0))
            dispatch_now(queue);
        return true;
    }
    if (classic->is_restoring)
        return true;
    if (classic_fits(queue, message))
        return takes_another(queue, true);
    dispatch_now(queue);
    return takes_another(queue,
                         classic_fits(queue, message) || fits_after_output_wait(queue, message));
}

/* A lane does not sum its waiting messages by themselves. So its unacknowledged ones count, too, while any waits.
 * The due messages of a delayed exchange wait as dead ones until their queues take them. */
bool classic_has_room_to_delay(const struct queue *queue, const struct message *message)
{
    uint64_t bytes = entry_bytes(message);
    const struct lane *lane;

    if (queue->settings.effective.max_delayed_bytes == QUEUE_NO_LIMIT)
        return true;
    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++) {
        uint64_t other_bytes = lane->ready_bytes;
        for (uint32_t reason = 0; lane->past && reason < PAST_REASONS; reason++)
            other_bytes += lane->past->of[reason].bytes;
        if (lane->held > 0 || (queue->is_hidden && lane->dead > 0))
            bytes += lane->entries.bytes - MIN(other_bytes, lane->entries.bytes);
    }
    return bytes <= queue->settings.effective.max_delayed_bytes;
}
