/* SPDX-License-Identifier: Apache-2.0 */
/* The audit records of requests about queues, exchanges and bindings, whichever protocol has brought them. */
#ifndef TOKKI_BROKER_OPERATION_AUDIT_H
#define TOKKI_BROKER_OPERATION_AUDIT_H

#include "broker/commit/operation.h"

/* Each is the operation.audit of its request. Only the node with the client's connection writes a record. */
void audit_queue_declare(struct operation *operation, struct broker_shard *here);
void audit_queue_delete(struct operation *operation, struct broker_shard *here);
void audit_queue_purge(struct operation *operation, struct broker_shard *here);
void audit_exchange_declare(struct operation *operation, struct broker_shard *here);
void audit_exchange_delete(struct operation *operation, struct broker_shard *here);
void audit_bind(struct operation *operation, struct broker_shard *here);

/* The broker deletes a queue that nobody uses (auto-delete, x-expires). Thread: the queue's shard. */
void audit_unused_queue(const struct broker_shard *here, const struct queue *queue);

#endif
