/* SPDX-License-Identifier: Apache-2.0 */
/* Queues that the broker declares for its own use. */
#ifndef TOKKI_BROKER_INTERNAL_QUEUES_H
#define TOKKI_BROKER_INTERNAL_QUEUES_H

#include "broker/commit/operation.h"

/* Declare the queue of an x-delayed-message exchange (delayed.h). `operation` as for any request, but nobody asks. */
void delayed_queue_declare(struct broker_shard *here, const struct operation *operation,
                           struct vhost *vhost, const struct exchange *exchange);

/* Call this when that declaration has ended. True: the client publishes its message now, also after a refusal. Either the
 * queue exists and has no leader yet, or there is no majority and the message gets a nack. */
bool delayed_queue_admits(const struct operation *declaration, const struct node *node,
                          bool is_confirming);

/* Declare the queue in which a cluster keeps what a deduplication or recent-history exchange remembers (sharing.h). */
void memory_queue_declare(struct broker_shard *here, const struct operation *operation,
                          struct vhost *vhost, const struct exchange *exchange);

/* This is the rescue_queue_declare_fn of replicas.h. */
void rescue_queue_declare(struct broker_shard *here, struct vhost *vhost, struct str name);

#endif
