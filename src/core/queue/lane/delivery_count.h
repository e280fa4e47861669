/* SPDX-License-Identifier: Apache-2.0 */
/* How often a message has come back, and what the message store says of that while a consumer holds the message. */
#ifndef TOKKI_CORE_QUEUE_LANE_DELIVERY_COUNT_H
#define TOKKI_CORE_QUEUE_LANE_DELIVERY_COUNT_H

#include "core/queue/lane/records.h"

/* A crash returns every unacknowledged message, and that counts like the end of its consumer. The redelivered flag cannot
 * tell which messages those were, because a crash sets it on all. So a delivery is *counted in advance*: the message
 * store gets the count that the message will have if it comes back, while memory keeps the count that its consumer was told.
 *
 *     count in            memory     message store
 *     ready                 n             n
 *     delivered             n           n + 1        or RETURNS_TOO_MANY, if the limit does not allow n + 1
 *     came back           n + 1         n + 1
 *     was never seen        n             n          lane_uncount_deliveries
 *
 * No delivery waits for the record. A lost record is a return that does not count, so the stored count is never too high. */

struct returns {
    uint32_t all;
    uint32_t releases; /* those of `all` that were no failures */
};

/* Returns the number that x-delivery-count, the delivery limit and the delay of a retry go by. */
static inline uint32_t delivery_count_of(const struct lane *lane, struct returns returns)
{
    return queue_quorum_rules(&lane->queue->settings)->limits_failures
               ? returns.all - returns.releases
               : returns.all;
}

/* Does the queue count how often messages come back, and tell consumers? Classic ones do it for a limit alone. */
static inline bool tells_returns(const struct queue *queue)
{
    return queue->ref.type == QUEUE_QUORUM ||
           queue->settings.effective.delivery_limit != QUEUE_NO_LIMIT;
}

/* How often has the message at `position` come back? */
struct returns lane_read_returns(const struct lane *lane, uint64_t position);
/* Returns the number to store when the message comes back once more: RETURNS_TOO_MANY if the limit does not allow that. */
uint32_t lane_returns_after(const struct lane *lane, uint64_t position, enum queue_settle_how how);
/* The message is about to die of this delivery. Its dead letter will tell AMQP 1.0 how many deliveries have failed. */
void lane_keep_failures(struct lane *lane, uint64_t position, bool has_failed);
/* Returns that number for a dead message, or 0 if the queue's dead letters do not tell it. */
uint32_t lane_failures_of_dead(const struct lane *lane, uint64_t position);
/* Returns RETURNS_REJECTED or RETURNS_TOO_MANY with that number in it, so that it outlives a restart or a failover. */
uint32_t lane_mark_of_dead(const struct lane *lane, uint64_t position, uint32_t mark);

/* The slow part of lane_count_delivery. */
void lane_count_in_advance(struct lane *lane, uint64_t position, const struct message *message);

/* A consumer that has to acknowledge gets the message. lane_flush_deliveries must follow before the message is settled. */
static inline void lane_count_delivery(struct lane *lane, uint64_t position,
                                       const struct message *message)
{
    if (UNLIKELY(tells_returns(lane->queue)) && position < lane->deferred_from)
        lane_count_in_advance(lane, position, message);
}

/* The slow part of lane_flush_deliveries. */
void lane_stage_deliveries(struct lane *lane);

static inline void lane_flush_deliveries(struct lane *lane)
{
    if (UNLIKELY(lane->deliveries.count > 0))
        lane_stage_deliveries(lane);
}

/* The unacknowledged messages of [first, end) are about to be ready again, and their delivery does not count. */
void lane_uncount_deliveries(struct lane *lane, uint64_t first, uint64_t end);
/* A consumer still holds a redelivered message that an earlier leader has counted in advance. This replica has taken that
 * number for its own, so its memory goes one back. */
void lane_resume_delivery(struct lane *lane, uint64_t position);
/* A replica leads again, and does the same for all deliveries that are still out from its earlier time as the leader. */
void queue_resume_deliveries(struct queue *queue);
/* A policy has changed the delivery limit, and with it the numbers that are stored in advance. */
void queue_recount_deliveries(struct queue *queue);

/* Is any delivery of the lane known to be counted in advance? A checkpoint asks this before lane_counts_to_store. */
bool lane_has_counted_deliveries(const struct lane *lane);
/* Fills the counts to store for the chunk that begins at `first`. Returns false if they are all as in memory. */
bool lane_counts_to_store(const struct lane *lane, uint64_t first,
                          uint32_t counts[ENTRIES_PER_CHUNK]);

#endif
