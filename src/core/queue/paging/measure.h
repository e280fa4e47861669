/* SPDX-License-Identifier: Apache-2.0 */
/* What the messages of a queue take, in memory and all together. */
#ifndef TOKKI_CORE_QUEUE_MEASURE_H
#define TOKKI_CORE_QUEUE_MEASURE_H

#include "core/queue/model/queue.h"

/* Nothing is counted for this while messages flow: a walk over the queue's chunks finds it out, when somebody asks.
 * Messages come and go between its steps, so the sums may differ a little from queue_count. */
struct queue_measure {
    uint64_t ready_bytes; /* of bodies, like all that follow */
    uint64_t unacked_bytes;
    uint64_t dead_bytes; /* of dead letters that wait to be published */
    uint64_t persistent; /* messages that survive a restart */
    uint64_t persistent_bytes;
    uint64_t ready_in_memory; /* messages */
    uint64_t unacked_in_memory;
    uint64_t bytes_in_memory;
    uint64_t memory;         /* of messages and of what finds them */
    uint64_t head_timestamp; /* property of the first message, when that is in memory; 0: none */

    /* The ready messages of a quorum queue. Each is in one of the three. */
    uint64_t ready_returned; /* they were delivered, and came back */
    uint64_t ready_high;
    uint64_t ready_normal;

    /* When the first and the last delayed message of a quorum queue are due, as Unix times. 0: there is none. */
    uint64_t next_due_ms;
    uint64_t last_due_ms;
    /* The caller may point this at STRICT_PRIORITIES zeros, which then count the ready messages that have not come back. */
    uint64_t *by_priority;

    /* Where the walk is. */
    uint32_t lanes; /* done */
    uint64_t position;
    uint32_t dead_runs; /* done */
    uint64_t dead_done; /* messages of the next run */
    bool saw_ready;
    bool saw_unacked;
};

/* One step, about 5 us. {0} begins. False: that was the last. Thread: the queue's shard. */
bool queue_measure(const struct queue *queue, struct queue_measure *measure);

#endif
