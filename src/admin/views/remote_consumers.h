/* SPDX-License-Identifier: Apache-2.0 */
/* Consumers whose client is on one node and whose queue is on another. */
#ifndef TOKKI_ADMIN_REMOTE_CONSUMERS_H
#define TOKKI_ADMIN_REMOTE_CONSUMERS_H

#include "admin/views/consumers.h"

/* The client's node lists such a consumer, and asks the queue's node for what only the queue knows. Both nodes know the
 * consumer by the number that it has on their link. */
#define CONSUMER_STATES_PATH "/api/cluster/consumer-states"

/* On the queue's node: returns the states of relayed consumers, as the answer of that route. */
json_t *remote_consumer_states(const struct listing *consumers);

/* On the client's node: completes the rows of `consumers` whose queue is elsewhere. `queue` is the incarnation that all
 * rows share, or 0. Counts of deliveries make a consumer keep memory for rates, so they are read only on demand. */
void remote_consumers_complete(const struct request *request, struct listing *consumers,
                               uint64_t queue, bool wants_counts);

/* Only the client's node knows the channel of an exclusive consumer. This route answers with their pids. */
#define EXCLUSIVE_PIDS_PATH "/api/cluster/exclusive-consumers"

/* On the client's node: returns the answer of that route. */
json_t *remote_exclusive_pids(const struct node *node, const struct listing *consumers);

/* On the queue's node: asks for the pids of the relayed exclusive consumers. The caller owns the result. */
json_t *remote_exclusive_pids_read(const struct request *request, const struct listing *consumers);
/* Returns one of these pids, or NULL if the client's node has not answered. */
json_t *remote_exclusive_pid(const json_t *pids, const struct consumer_row *row);

#endif
