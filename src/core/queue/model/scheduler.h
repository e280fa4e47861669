/* SPDX-License-Identifier: Apache-2.0 */
/* A scheduler chooses the next message of a queue that does not deliver in the order of positions. */
#ifndef TOKKI_CORE_QUEUE_MODEL_SCHEDULER_H
#define TOKKI_CORE_QUEUE_MODEL_SCHEDULER_H

#include "core/queue/model/queue.h"

struct queue_scheduler_ops {
    void (*consumer_added)(struct queue_scheduler *scheduler);
    /* The lanes from number `first` on are new, and empty. */
    void (*lanes_added)(struct queue_scheduler *scheduler, uint32_t first);
    /* The messages [first, first + count) of `lane` are ready again. */
    void (*came_back)(struct queue_scheduler *scheduler, struct lane *lane, uint64_t first,
                      uint64_t count);
    /* Returns true while the scheduler reads chunk `number` back. That chunk stays in memory. */
    bool (*reads)(const struct queue_scheduler *scheduler, const struct lane *lane,
                  uint64_t number);
};

/* While a queue has a scheduler, its lanes have no `returned` positions, and `next` only says that no earlier message is
 * ready.
 *
 * Owner: the feature that embeds it and sets queue->scheduler. Thread: the queue's shard. */
struct queue_scheduler {
    const struct queue_scheduler_ops *ops;
};

#endif
