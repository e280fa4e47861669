/* SPDX-License-Identifier: Apache-2.0 */
/* Holdings: what this node's consumers have got from replicated queues, kept so that it outlasts the leader. */
#ifndef TOKKI_BROKER_HOLDINGS_H
#define TOKKI_BROKER_HOLDINGS_H

#include "broker/session/session.h"

/* A session's ledger says where a delivery came from, and never changes. Beside it a *holding* knows the name of each
 * delivery of one consumer, or of a session's basic.get on one queue, and where a settle must go now. When the queue has a
 * new leader, the holding gives its deliveries back to the old one and claims them from the new one. It keeps acks and
 * rejects until the leader has committed them, and claims and repeats those, too.
 *
 * Nothing is kept while a node of the cluster is older than 0.12.0. Thread: the session's shard. */

struct replica;

/* ---- consumers ---- */

/* Does the cluster let this subscription claim from its queue's next leader? */
bool holdings_may_claim(const struct subscription *subscription);
/* The subscription has a consumer, for the first time or at a new leader, and its `standing` is set. */
void holdings_consumer_joined(struct subscription *subscription);
/* It has lost its consumer. Unless `keeps_deliveries`, those that are not settled go to other consumers. */
void holdings_consumer_lost(struct subscription *subscription, bool keeps_deliveries);
void holdings_consumer_ending(const struct subscription *subscription);

/* ---- deliveries ---- */

/* These two are session_observer's. */
void holdings_note_delivery(struct subscription *subscription, struct message_name name,
                            uint64_t position, bool is_redelivered);
bool holdings_settle(struct session *session, const struct ledger_run *run,
                     enum queue_settle_how how);
/* basic.get has brought `delivery` from the leader of `epoch`. */
void holdings_note_get(struct session *session, const struct ledger_run *delivery,
                       struct message_name name, uint32_t epoch, bool is_redelivered);
/* Points one delivery of the ledger at the leader that knows it now. False: none does. */
bool holdings_locate(const struct session *session, struct ledger_run *delivery);
/* Returns the fate of the run's deliveries, from any kind of queue. A doubt starts the claim that will end it. */
enum delivery_fate holdings_fate(const struct session *session, const struct ledger_run *run);
void holdings_session_end(struct session *session);

/* ---- deliveries from before the queue was replicated (holdings_names.c) ---- */

/* The queue founds its group in this turn. Thread: the queue's shard. */
void holdings_note_founding(struct broker_shard *here, const struct queue *queue);
/* Takes what session_events.relay_names has sent. The ids are positions on the link to `home`, and ascend.
 * Thread: the link shard. */
void holdings_take_names(struct broker_shard *here, uint32_t home,
                         const struct delivery_name *names, uint32_t count);

/* ---- the service (holdings_turn.c) ---- */

/* This is replica_events.make_claims. */
void holdings_make_claims(struct replica *replica, uint32_t epoch);
void holdings_init(struct broker_shard *here);
void holdings_turn(struct broker_shard *here);
bool holdings_are_due(const struct broker_shard *here);
void holdings_stop(struct broker_shard *here);
void holdings_free(struct broker_shard *here);

#endif
