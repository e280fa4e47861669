/* SPDX-License-Identifier: Apache-2.0 */
/* A queue whose node a majority has lost gives way to a client that declares its name again, or discards it. */
#ifndef TOKKI_BROKER_ABSENT_QUEUE_H
#define TOKKI_BROKER_ABSENT_QUEUE_H

#include "broker/ops/operation_queue.h"

/* Returns false unless the declared name belongs to a transient queue without replicas, to whose node there is no link.
 * Else that queue is deleted if a majority has lost its node. The declaration goes on with `next` on this shard when
 * the queue is gone or is known to stay, or after some seconds. */
bool absent_queue_holds_declare(struct queue_declare *declare, struct broker_shard *here,
                                operation_step next);

/* Works as queue_delete_start, but also deletes a queue without replicas whose node a majority has lost. That node drops the
 * messages when it returns. The request must have no conditions, and the caller checks the permission. */
void absent_queue_discard_start(struct broker_shard *here, const struct queue_delete *request);

#endif
