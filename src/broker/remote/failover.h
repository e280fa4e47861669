/* SPDX-License-Identifier: Apache-2.0 */
/* Failover as clients see it: requests, consumers and publishes wait for a replicated queue's next leader. */
#ifndef TOKKI_BROKER_FAILOVER_H
#define TOKKI_BROKER_FAILOVER_H

#include "broker/commit/operation.h"
#include "broker/state/service.h"

/* While no leader is in reach, the queue's ref in the catalog has LEADERLESS_SLOT. After REPLICA_PATIENCE_MS requests get 404,
 * consumers are cancelled and publishes get a nack. A publish that was with the old leader is sent to the next one
 * (senders.h).
 *
 * After a stall of this node, requests and consumers of a queue without replicas wait in the same way for the link to its
 * node (peer_is_awaited). */

/* What waits for the leader of a replicated queue. Owner: the broker_shard. Thread: its shard. */
struct failover {
    struct broker_shard *here;
    struct list errands;
    struct list held; /* publishes, by vhost */
    uint64_t held_bytes;
    struct timer timer;
    bool is_due;
};

static inline struct failover *failover_of(const struct broker_shard *here)
{
    return here->services[SERVICE_FAILOVER];
}

struct replica_group;
/* Is the queue's only member down? Then nobody waits for a leader. */
bool failover_is_hopeless(const struct node *node, const struct replica_group *group);

/* ---- requests (failover.c) ---- */

/* What an operation wants of a queue. All that it points to lives as long as the operation. */
struct queue_errand {
    struct operation *operation;
    const struct vhost *vhost;
    struct str name;
    struct queue_ref *queue;  /* is set to the next leader ... */
    operation_step step;      /* ... on whose shard this runs again */
    operation_step give_up;   /* runs on the shard that asked, with the refusal */
    bool takes_any_leader;    /* also one that does not serve just now */
    const bool *is_withdrawn; /* of the shard that asked: give up now. May be NULL */
};

/* On the shard of `queue`, which may be NULL. True: this copy cannot do it now, and the operation is taken. */
bool failover_defers(struct broker_shard *here, struct queue *queue,
                     const struct queue_errand *errand);
/* The queue was not where its ref pointed. True: it is replicated or its node is awaited, and the operation is taken. */
bool failover_retries(struct broker_shard *here, const struct queue_errand *errand);

struct far_answer;
/* The same if another node's answer, or its silence, says so. */
bool failover_retries_far(struct broker_shard *here, const struct far_answer *answer,
                          const struct queue_errand *errand);

/* ---- publishes (failover_publish.c) ---- */

/* Keep a publish of a session of this shard for the queue's next leader. Takes the message's reference. */
void failover_hold(struct broker_shard *here, uint64_t queue, struct message *message,
                   struct session_ref session, uint64_t seq);
/* Send on what can be. Call it before a new route is used, so that no publish overtakes a held one. */
void failover_release(struct broker_shard *here);
/* The same, and refuse those that have waited too long. */
void failover_release_all(struct broker_shard *here);
/* Sends a request to its queue, behind the publishes that this shard has kept for a new leader. */
void failover_send(struct operation *operation, struct broker_shard *here, struct queue_ref queue,
                   operation_step step);
/* Must those who publish to a leaderless queue wait? The shard has another turn after that ends. */
bool failover_holds_much(const struct broker_shard *here);
/* Does the session publish to a replicated queue, and is too much held or kept already? */
bool failover_is_behind(const struct session *session);
/* The same for a queue that no route names. The first function is a quick test whether any queue can be behind. */
bool failover_keeps_much(const struct broker_shard *here);
bool failover_queue_is_behind(const struct broker_shard *here, const struct queue_ref *queue);

/* ---- the turn ---- */

void failover_init(struct broker_shard *here);
/* Look at all that waits, in this turn or the next. */
void failover_wake(struct broker_shard *here);
/* Look again in a moment. */
void failover_poll(struct broker_shard *here);
void failover_turn(struct broker_shard *here);
bool failover_is_due(const struct broker_shard *here);

#endif
