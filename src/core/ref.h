/* SPDX-License-Identifier: Apache-2.0 */
/* The handle of a queue that other threads may have: shard, slot and incarnation, never a
 * pointer. */
#ifndef TOKKI_CORE_REF_H
#define TOKKI_CORE_REF_H

#include <stdint.h>
#include <string.h>

/* x-queue-type. All but classic queues keep transient messages, too, and need a majority of their copies. */
enum queue_type { QUEUE_CLASSIC, QUEUE_QUORUM, QUEUE_STREAM, QUEUE_TYPES };

/* Names a queue from any thread. Only its shard touches the queue itself. An old handle is
 * harmless: by then the slot is empty or has another incarnation. */
struct queue_ref {
    uint64_t incarnation; /* unique for the life of the data directory; 0 = no queue */
    uint32_t slot;        /* in the owning shard's queue table */
    uint16_t shard;
    union {
        bool is_durable; /* its persistent messages survive a restart */
        bool
            paths_meet; /* with MEMORY_SLOT: the branches of the route overlap (routing/memory_chain.h) */
    };
    uint8_t type; /* enum queue_type */
};
static_assert(sizeof(struct queue_ref) == 16, "a ref is passed in two registers");

/* In place of a queue's slot: the memory of the exchange that has this incarnation (broker/exchange/exchange_memory.h).
 * No shard has so many queues that one of them is there. */
#define MEMORY_SLOT 4194303U
/* Likewise: a replicated queue whose leader is not known now (broker/remote/failover.h). */
#define LEADERLESS_SLOT (MEMORY_SLOT - 1)

/* A classic queue has a lane for each priority (core/queue/lane/lane.h). The lane's number is the top byte
 * of its incarnation in the log. So a record of a lane tells its queue, and a queue without
 * priorities is its lane 0. */
#define LANE_SHIFT 56
#define LANE_REST ((UINT64_C(1) << LANE_SHIFT) - 1)

/* The same queue at the same place. A replicated queue moves, and a position is valid only where it was delivered.
 * The type is not compared, because a handle may be older than a conversion of its queue. */
static inline bool queue_ref_equals(struct queue_ref a, struct queue_ref b)
{
    return a.incarnation == b.incarnation && a.slot == b.slot && a.shard == b.shard;
}

#endif
