/* SPDX-License-Identifier: Apache-2.0 */
/* A transient queue whose node a majority has lost gives way to a client that declares its name again. */
#ifndef TOKKI_BROKER_ABSENT_QUEUE_H
#define TOKKI_BROKER_ABSENT_QUEUE_H

#include "broker/ops/operation_queue.h"

/* Returns false unless the declared name belongs to a transient queue without replicas, to whose node there is no link.
 * Else that queue is deleted if a majority has lost its node. The declaration goes on with `next` on this shard when
 * the queue is gone or is known to stay, or after some seconds. */
bool absent_queue_holds_declare(struct queue_declare *declare, struct broker_shard *here,
                                operation_step next);

#endif
