/* SPDX-License-Identifier: Apache-2.0 */
/* Requests about a consumer that runs and its deliveries. operation.h tells how a request is used. */
#ifndef TOKKI_SRC_BROKER_OPERATION_DELIVERY_H
#define TOKKI_SRC_BROKER_OPERATION_DELIVERY_H

#include "broker/commit/operation.h"

/* What has the queue for this consumer? All that it has sent so far arrives before the answer.
 * Refused when the consumer is gone, or its node cannot be asked. The subscription may end meanwhile. */
struct probe {
    struct operation operation;
    struct queue_ref queue;
    struct consumer_ref consumer;

    /* Results. */
    uint32_t available; /* messages that it would get if it had the credit */
    bool is_active;     /* false: another one is the single active consumer */
};

void probe_start(struct broker_shard *here, const struct probe *request);

/* queue_annotate for the unacknowledged delivery `tag`, wherever its queue is. It arrives before a later settle.
 * Without `is_for_any_queue`, a queue that does not count returns ignores them, as RabbitMQ's classic queues do. */
void session_annotate(struct session *session, uint64_t tag, struct str annotations,
                      bool is_for_any_queue);

#endif
