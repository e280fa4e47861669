/* SPDX-License-Identifier: Apache-2.0 */
/* A delivery budget holds back the messages of a vhost while too many of its deliveries wait in memory. */
#ifndef TOKKI_CORE_QUEUE_INDEX_DELIVERY_BUDGET_H
#define TOKKI_CORE_QUEUE_INDEX_DELIVERY_BUDGET_H

#include <stdatomic.h>
#include <stdint.h>

/* Unsent output can be so much that stored messages must wait: first the large ones, then all. */
enum delivery_pause { PAUSE_NONE, PAUSE_LARGE, PAUSE_ALL };

/* A message that expires within this time must not wait for a vhost's pause. */
#define PAUSE_SAFE_TTL_MS (3600U * 1000U)

/* Owner: the vhost's share (broker/limits/share_output.h), which lives as long as the node. Thread: any. */
struct delivery_budget {
    _Atomic enum delivery_pause pause;
    /* The vhost's publishers wait for the end of this pause, too. */
    _Atomic bool blocks_publishers;
    /* The bytes of deliveries on their way to another thread or node have grown or shrunk by `change`. */
    void (*count_transit)(struct delivery_budget *budget, int64_t change);
};

#endif
