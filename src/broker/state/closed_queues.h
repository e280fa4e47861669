/* SPDX-License-Identifier: Apache-2.0 */
/* The deleted queues that refuse late publishes. */
#ifndef TOKKI_BROKER_STATE_CLOSED_QUEUES_H
#define TOKKI_BROKER_STATE_CLOSED_QUEUES_H

#include "broker/state/node.h"
#include "core/message.h"

/* As in RabbitMQ, a publish that meets the deletion of its queue is confirmed and dropped, as if it had come just before.
 * Where it would not have been dropped had it come just before, it must be refused instead. The publish may arrive when
 * nothing else is left of the queue, so the node remembers the incarnations of its most recent ones.
 * Thread: any. */
enum closure {
    /* Every late publish gets a nack, because the queue has x-dead-letter-on-delete, or was deleted with if-empty. */
    CLOSED_TO_ALL,
    /* The queue is durable and not auto-delete, so its deletion can be undone. It refuses only messages whose originals are
     * still in a queue (image_has_original), because clients do not expect a nack when a subscriber leaves. */
    CLOSED_TO_COPIES,
    CLOSURES,
};

void closed_queues_init(struct node *node);
void closed_queues_free(struct node *node);

/* Call this before the queue takes no more messages. */
void closed_queues_add(const struct node *node, uint64_t incarnation, enum closure closure);
/* Call this when `message` arrives after its queue's deletion. Returns whether the publisher gets a nack instead of an ack. */
COLD bool closed_queues_refuse(const struct node *node, uint64_t incarnation,
                               const struct message *message);

#endif
