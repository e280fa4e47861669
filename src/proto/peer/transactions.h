/* SPDX-License-Identifier: Apache-2.0 */
/* What a transaction has sent to other nodes: its commit waits for that, and for nothing else on the links. */
#ifndef TOKKI_SRC_PROTO_PEER_TRANSACTIONS_H
#define TOKKI_SRC_PROTO_PEER_TRANSACTIONS_H

#include "proto/peer/links_internal.h"

/* Owner: links->transactions. Thread: the link shard's. Freed by: its last answer, or far_transaction_end. */
struct far_transaction;

/* The transaction that works on the link shard sends something that the other node will confirm. */
struct far_transaction *far_transaction_add(struct peer_links *links);
/* One call for each far_transaction_add. */
void far_transaction_answer(struct peer_links *links, struct far_transaction *transaction,
                            bool has_failed);
/* It could not send something. */
void far_transaction_fail(struct peer_links *links);

/* Call `answered` when all is confirmed that transaction `id` has sent. If some of it has failed, the barrier gets a refusal. */
void far_transaction_end(struct peer_links *links, uint64_t id, struct operation *barrier,
                         far_answered *answered);
/* After all links are closed. */
void far_transactions_free(struct peer_links *links);

#endif
