/* SPDX-License-Identifier: Apache-2.0 */
/* A dead letter goes to the exchange that its queue had when the message died, even if a policy has changed that since. */
#ifndef TOKKI_CORE_QUEUE_LANE_DEAD_ADDRESS_H
#define TOKKI_CORE_QUEUE_LANE_DEAD_ADDRESS_H

#include "core/queue/model/queue.h"

/* A letter that is retried goes to the present address instead, which an operator may have corrected. If the queue has none
 * any more, its last one applies.
 *
 * Former addresses are only in memory. After a restart or a failover their messages are ready again.
 * Thread: the queue's shard. */

struct dead_address {
    struct str exchange; /* It has no data if the letter goes nowhere. */
    struct str key;      /* It has no data if the message keeps its own. */
};

bool dead_address_equals(struct dead_address a, struct dead_address b);
/* Returns the address of the message that is being handed over. The strings are the queue's, until its settings change. */
struct dead_address dead_address_of(const struct queue *queue);
/* The queue's settings have changed from `old`. */
void dead_address_follow(struct queue *queue, const struct queue_effective *old);

#endif
