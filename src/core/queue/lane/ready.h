/* SPDX-License-Identifier: Apache-2.0 */
/* The ready messages of a lane: which one is next, and when they expire. */
#ifndef TOKKI_CORE_QUEUE_LANE_READY_H
#define TOKKI_CORE_QUEUE_LANE_READY_H

#include "core/queue/lane/requeued.h"
#include "core/queue/model/copy_events.h"
#include "core/queue/model/scheduler.h"

/* `count` messages of [from, end) were ready and are not any more. Their positions may still be in `returned`:
 * first_returned passes over them. */
void leave_ready(struct lane *lane, uint64_t from, uint64_t end, uint64_t count);

/* Find the first position in `returned` that is still ready, and remove expired ones before it.
 * False when there is none. */
bool first_returned(struct lane *lane, uint64_t *position);

bool lane_is_ready(const struct lane *lane, uint64_t position);
/* The first ready position at or after `from`; the tail when there is none. */
uint64_t lane_next_ready(const struct lane *lane, uint64_t from);
/* Works like lane_next_ready, but returns `end` if no position before it is ready. */
uint64_t lane_next_ready_before(const struct lane *lane, uint64_t from, uint64_t end);

/* Adds positions below `next` to `returned`, whose memory is bounded. */
void lane_add_returned(struct lane *lane, uint64_t first, uint64_t count);

/* The messages [first, first + count) are ready again. Those from `next` on are found there. */
static inline void lane_put_back(struct lane *lane, uint64_t first, uint64_t count)
{
    struct queue_scheduler *scheduler = lane->queue->scheduler;

    if (UNLIKELY(scheduler != NULL))
        scheduler->ops->came_back(scheduler, lane, first, count);
    else if (first < lane->next)
        lane_add_returned(lane, first, MIN(count, lane->next - first));
}

/* Move lane->next to the next ready message. There is one. */
void skip_gaps(struct lane *lane);

/* Find the first ready message. It may be in a page, or without bytes. False when there is none. */
static inline bool first_ready(struct lane *lane, uint64_t *position)
{
    if (UNLIKELY(lane->returned.count > 0) && first_returned(lane, position))
        return true;
    if (lane->ready == 0) {
        lane->next = lane->entries.tail;
        if (UNLIKELY(lane->has_gaps))
            requeued_free(lane);
        lane->has_gaps = false;
        return false;
    }
    if (UNLIKELY(lane->has_gaps)) {
        if (lane->requeued)
            return requeued_find_first(lane, position);
        skip_gaps(lane);
    }
    *position = lane->next;
    return true;
}

/* The message at `position`, which is from first_ready, is not ready any more. */
static inline void pass_first(struct lane *lane, uint64_t position)
{
    lane->ready--;
    if (LIKELY(position >= lane->next))
        lane->next = position + 1;
    else if (lane->returned.count > 0)
        positions_take_lowest(&lane->returned);
    else
        requeued_take_first(lane);
}

static inline void take_first(struct lane *lane, uint64_t position, const struct message *message)
{
    pass_first(lane, position);
    lane->ready_bytes -= message->body_bytes;
}

/* Returns the time up to which messages have expired. That time stands still while a consumer waits only for replication,
 * because without replicas it would have its messages already. RabbitMQ's quorum queues do not count that wait either.
 * It also stands still during an output_wait. */
static inline uint64_t lane_expiry_time(const struct lane *lane)
{
    const struct queue_copy *copy = lane->queue->copy;
    uint64_t stopped_ms = lane->queue->output_wait.expiry_ms;
    uint64_t now_ms = lane->host->shard->now_ms;
    uint64_t time_ms = LIKELY(!copy) ? now_ms : consumer_wait_expiry_time(&copy->wait, now_ms);

    if (UNLIKELY(stopped_ms != 0) && output_wait_stops_expiry(lane->queue))
        return MIN(time_ms, stopped_ms);
    return time_ms;
}

static inline bool is_expired(const struct lane *lane, const struct message *message)
{
    return UNLIKELY(message->expires_ms != 0) && message->expires_ms <= lane_expiry_time(lane);
}

/* Held messages are unacknowledged entries that nobody has: no settle may touch them. */
static inline bool is_held(const struct lane *lane, uint64_t position)
{
    struct entry_bits held;

    if (LIKELY(lane->held == 0))
        return false;
    held = lane_held_in(lane, position / ENTRIES_PER_CHUNK);
    return bits_has(&held, (uint32_t)(position % ENTRIES_PER_CHUNK));
}

/* A message is left, and no consumer can take it. */
static inline void note_behind(struct lane *lane, const struct message *message)
{
    capacity_hold_up(&lane->queue->capacity, lane->host->shard->now_ms);
    if (lane->queue->consumer_count == 0 || !message)
        return;
    lane->host->behind_turn = lane->host->shard->turns;
    lane->host->behind_length = message->length;
}

/* Of a replicated queue: somebody wants the message at `position`. Must it wait for the other copies? */
static inline bool must_wait_for_copies(struct lane *lane, uint64_t position)
{
    if (position < lane->deliver_below)
        return false;
    lane->wanted_below = position + 1;
    return true;
}

/* A ready message in memory expires at `expires_ms`: start the timer of its chunk. */
void start_entry_expiry(struct lane *lane, uint64_t position, uint64_t expires_ms);
/* Start the timer of a page if one of its ready messages expires. */
void start_page_expiry(struct lane *lane, struct entry_page *page);

#endif
