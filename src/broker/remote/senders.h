/* SPDX-License-Identifier: Apache-2.0 */
/* Senders keep the publishes to replicated queues until the queue has committed them, and send them again after a failover. */
#ifndef TOKKI_BROKER_SENDERS_H
#define TOKKI_BROKER_SENDERS_H

#include "broker/session/session.h"

/* A shard has one sender for each replicated queue that its sessions publish to, with confirms or without. The sender numbers the
 * publishes, and the queue keeps a receipt for each number (cluster/replica/numbered.h). So the next leader takes just
 * those that it lacks, in their order, and the publisher sees nothing but a late confirm.
 *
 * A publisher gets a nack when the queue refuses the message, when no leader has answered for REPLICA_PATIENCE_MS, or
 * when a replica that was not in sync has taken over: that one cannot know which messages were delivered already. */

/* Owner: the shard's replicas. Thread: its shard. Freed by: senders_free. */
struct senders;

struct senders *senders_new(struct broker_shard *here);
/* The shard stops: publishes that wait for a leader get a nack. */
void senders_stop(struct broker_shard *here);
/* No thread runs any more. */
void senders_free(struct broker_shard *here);

/* Are publishes numbered? They are not while a node of an older version may be in the cluster. */
bool senders_are_in_use(const struct broker_shard *here);

/* Send a publish of a session of this shard, and answer its `seq` in the end. Takes the message's reference.
 * `seq` is 0 if the session has no confirms. False: the queue has no other replicas, and nothing was done. */
MUST_CHECK bool senders_publish(struct broker_shard *here, const struct vhost *vhost,
                                uint64_t queue, struct message *message, struct session_ref session,
                                uint64_t seq);
/* If the queue has a new leader, send it what is kept now, so that nothing else that goes there overtakes that. */
void senders_catch_up(struct broker_shard *here, uint64_t queue);
/* Is so much kept for the queues of the session's route that it must wait? */
bool senders_are_behind(const struct session *session);
/* These are its two parts: is much kept on the shard, and if so, must the publishers of this queue wait? */
bool senders_keep_much(const struct broker_shard *here);
bool sender_is_behind(const struct broker_shard *here, uint64_t queue);

#endif
