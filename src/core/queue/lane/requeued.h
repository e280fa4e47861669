/* SPDX-License-Identifier: Apache-2.0 */
/* Requeued messages that wait behind the others, so that a message that always fails does not block its queue. */
#ifndef TOKKI_CORE_QUEUE_LANE_REQUEUED_H
#define TOKKI_CORE_QUEUE_LANE_REQUEUED_H

#include "core/queue/lane/lane.h"

/* Such a message keeps its position, so nothing is written or replicated. The lane only notes in memory which messages must
 * be delivered first. After a restart or a failover the message is therefore at its old place again. That memory is
 * bounded: when it is full, further messages still wait behind the others, but lose their order among themselves.
 *
 * A message of a higher priority, or of the delay lane, also waits for the queue's default lane. Until then its own lane
 * may have ready messages and no first one. Thread: the queue's shard. */

/* The messages [first, first + count) are ready again, behind all that are ready now. */
void lane_put_last(struct lane *lane, uint64_t first, uint64_t count);

/* This is first_ready for a lane that has `requeued` and nothing in `returned`. */
bool requeued_find_first(struct lane *lane, uint64_t *position);
/* The requeued message that requeued_find_first has found is taken. */
void requeued_take_first(struct lane *lane);

/* A queue reads back this many requeued messages at once, if they are scattered. */
#define REQUEUED_AHEAD 32U
/* If the lane's first message is at `position` and begins a series of scattered requeued ones, this stores the first
 * positions of the series in `next` and returns their number. Otherwise it returns 0. */
uint32_t requeued_list_scattered(const struct lane *lane, uint64_t position,
                                 uint64_t next[REQUEUED_AHEAD]);

/* All requeued messages go back to their old places. */
void requeued_restore_order(struct lane *lane);
void requeued_free(struct lane *lane);

#endif
