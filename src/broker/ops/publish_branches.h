/* SPDX-License-Identifier: Apache-2.0 */
/* The branches that lead a publish out of session/: to replicated queues, to exchanges that remember, or to no queue. */
#ifndef TOKKI_BROKER_PUBLISH_BRANCHES_H
#define TOKKI_BROKER_PUBLISH_BRANCHES_H

#include "broker/session/publish_part.h"

/* The publish path in session/ includes this header although it stands above them. Some of these
 * branches are taken for each message, so they are direct calls and not a table of functions. A publish by a cached
 * route to classic queues of this node takes none of them. Each function that gets a message takes its reference. */

/* ---- routing ---- */

/* Note in `cache` which of its queues are replicated or have no leader. `vhost` may be NULL. */
void route_mind_failovers(struct broker_shard *here, const struct vhost *vhost,
                          struct route_cache *cache);
/* The session's next route begins at another exchange, so the last one gets its statistics. */
void route_leave_exchange(struct session *session);

/* ---- publishing ---- */

/* Does the session's next publish get a number, so that it can be sent again after a failover (senders.h)? */
bool publish_is_numbered(const struct session *session);
/* Hand the part to the sender of its queue. False: the queue needs none, and nothing was done. */
MUST_CHECK bool publish_by_sender(struct broker_shard *here, const struct publish_part *part,
                                  const struct queue_ref *target, struct message *message);
/* Publish to the targets one by one. `shares_body`: the log gets the body once for all of them. */
void publish_each(struct session *session, const struct route_cache *cache, struct message *message,
                  bool shares_body, enum ticket_offer offer);
/* The same for session_publish_with. */
void publish_each_with(struct session *session, struct message *message, struct unrouted *unrouted);
/* The route has no target. */
void publish_nowhere(struct session *session, struct message *message);
/* The target is no queue of this shard: its slot is MEMORY_SLOT or LEADERLESS_SLOT. */
void publish_to_stand_in(struct broker_shard *here, const struct queue_ref *target,
                         struct message *message, struct session_ref session, uint64_t seq);

/* The transaction that works on this shard now commits only when the returned part has its answer. */
COLD struct publish_part publish_hold_commit(struct broker_shard *here);

/* The queue is a replica that follows, is being deleted, or (NULL) is gone. */
COLD struct enqueue_result enqueue_not_live(struct broker_shard *broker, struct queue *queue,
                                            const struct message *message);
/* A full or deleted queue has refused a publish that has no confirm. If it belongs to a transaction, the commit must say so. */
COLD void overflow_fail_transaction(struct broker_shard *here);
/* The queue is gone: confirm publish `seq` when its deletion is durable. */
COLD void confirm_after_deletion(struct broker_shard *here, struct session_ref session,
                                 uint64_t seq);

#endif
