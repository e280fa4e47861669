/* SPDX-License-Identifier: Apache-2.0 */
/* A queue ends only after the messages that it has given up have reached their dead-letter targets.
 *
 * Dead letters are published some time after a reject or an expiry (core/queue/lane/dead.h), but a client may delete the
 * queue in its next frame, and x-expires may follow at once. The queue stays in the catalog during the wait, so a crash
 * loses none of them. Thread: the queue's shard. */
#ifndef TOKKI_BROKER_OPS_OWED_LETTERS_H
#define TOKKI_BROKER_OPS_OWED_LETTERS_H

#include "broker/commit/operation.h"

/* A queue gives up expired and surplus messages only when it dispatches. Call this before it is deleted or purged. */
void owed_letters_catch_up(struct queue *queue);
/* Returns true if the queue is still finding expired messages or publishing dead letters. It must not expire yet. */
bool owed_letters_delay_expiry(const struct queue *queue);
/* Sends the operation to `step` on the catalog shard when these queues, which are in QUEUE_DELETING, have sent their dead
 * letters. It also goes on if those make no progress, the vhost is deleted, or the node stops. The array must stay valid. */
void owed_letters_await(struct operation *operation, struct broker_shard *here,
                        const struct vhost *vhost, struct queue *const *queues, uint32_t count,
                        operation_step step);

#endif
