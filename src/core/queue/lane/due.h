/* SPDX-License-Identifier: Apache-2.0 */
/* Chunks whose timers have fired are visited in the order of their lane, a limited number in each turn. */
#ifndef TOKKI_CORE_QUEUE_DUE_H
#define TOKKI_CORE_QUEUE_DUE_H

#include "core/queue/lane/lane.h"

/* Timers fire in any order, but messages with the same TTL or delay must keep theirs. So a timer only reports its
 * chunk. A pass begins after all timers up to some time have fired, and handles only what was due by that time. A message
 * therefore never overtakes an older one that is due no later. Lanes take turns. Thread: the host's shard. */

struct due_ops {
    enum due_kind kind;
    uint32_t step_ms; /* the timers fire at multiples of this */
    /* Handles what is due by `until_ms` in chunk `number`, which may be gone, and starts its timer for the rest. It adds
     * its work to host->due.work. If it returns false, the pass waits at this chunk. */
    bool (*visit)(struct lane *lane, uint64_t number, uint64_t until_ms);
};

/* One turn may do this much work, of which an expired message is one unit. A million messages that expire together
 * then delay others by some hundred microseconds in each turn. */
#define DUE_WORK_PER_TURN 4096U

void due_host_init(struct queue_host *host);
/* Schedules ops->visit for chunk `number`. Call it only from the callback of the chunk's expiry or delay timer. */
void due_add(struct lane *lane, const struct due_ops *ops, uint64_t number);
void due_free(struct lane *lane);

#endif
