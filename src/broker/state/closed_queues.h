/* SPDX-License-Identifier: Apache-2.0 */
/* The deleted queues that refuse late publishes. */
#ifndef TOKKI_BROKER_STATE_CLOSED_QUEUES_H
#define TOKKI_BROKER_STATE_CLOSED_QUEUES_H

#include "broker/state/node.h"

/* A publish that meets the deletion of its queue is confirmed and dropped, as if it had come just before. But a queue with
 * x-dead-letter-on-delete would have dead-lettered it then, so such a queue must refuse it. The publish may arrive when
 * nothing else is left of the queue, so the node remembers the incarnations of its most recent ones.
 * Thread: any. */

void closed_queues_init(struct node *node);
void closed_queues_free(struct node *node);

/* Call this before the queue takes no more messages. */
void closed_queues_add(const struct node *node, uint64_t incarnation);
/* Returns whether a publish that finds this queue deleted gets a nack. */
COLD bool closed_queues_have(const struct node *node, uint64_t incarnation);

#endif
