/* SPDX-License-Identifier: Apache-2.0 */
/* Exchanges that a policy divides over queues, as RabbitMQ's plugin rabbitmq_sharding does. */
#ifndef TOKKI_BROKER_DIVIDED_H
#define TOKKI_BROKER_DIVIDED_H

#include "broker/commit/operation.h"

/* With {"shards-per-node": 2, "routing-key": "k"} in the policy of the exchange "images":
 *
 *     images --k--> "sharding: images - rabbit@host - 0"  <-- who consumes from "images" gets the queue
 *            --k--> "sharding: images - rabbit@host - 1"  <-- that has the fewest consumers
 *
 * The queues are made with the exchange, when its policy changes, and at a start. They stay when the policy ends or
 * names a lower number: they may have messages. Their bindings go then, since nobody would consume by the exchange's name
 * what came later. So the bindings from the exchange to these queues are always those that its policy asks for.
 *
 * In a cluster each node has a set of such queues, as in RabbitMQ. An exchange that has only one set, as all had before 0.12.0,
 * gets no more until a node joins: its consumers may be too few for them, and messages would wait unread after an upgrade.
 *
 * A queue may have the name of no member: a node had that name before, or the definitions come from another broker. While it is
 * bound it counts like the others, so that nobody misses its messages.
 *
 * (A shard is a thread here, so this has another name.) */

/* ---- by the name of the exchange ---- */

/* What clients mean who read from `name`: the queue with the fewest consumers behind the divided exchange of that name,
 * else `name` itself. Borrowed from the catalog, within the turn. This node's queues come first (ops/divided_consume.h). */
struct str divided_queue_to_read(struct broker_shard *here, const struct vhost *vhost,
                                 struct str name);
/* Returns the queue that divided_queue_to_read returns, and its rank in `least`. A local queue's rank is the number of its
 * consumers. A remote one ranks above any number, and an unreachable one highest. */
struct str divided_rank_queues(struct broker_shard *here, const struct vhost *vhost,
                               struct str name, uint64_t *least);
/* What they mean who declare it: the first one. NULL: it is an ordinary name. */
const struct queue_record *divided_first_queue(struct broker_shard *here, const struct vhost *vhost,
                                               struct str name);
/* All else cannot be done by that name: 406 for a client that wants to `verb` it. */
MUST_CHECK int check_undivided(struct broker_shard *here, struct requester by,
                               const struct vhost *vhost, struct str name, const char *verb,
                               struct refusal *refusal);

/* ---- the queues follow the policy ---- */

enum divided_layout { DIVIDED_UNDECIDED, DIVIDED_ONE_SET, DIVIDED_SET_PER_NODE };

struct divided_progress {
    bool has_joined; /* The caller sets it if this node is new in its cluster. */
    bool only_binds; /* A declaration has failed, so only the queues that exist are bound. */
    enum divided_layout layout;
    uint32_t next; /* The queues with lower numbers are as they should be. */
};

/* Make the queues and bindings that an exchange should have, and remove bindings that it should not have. What cannot be
 * made is logged. operation.h tells how a request is used; on the catalog shard. */
struct divided_follow {
    struct operation operation;
    struct vhost *vhost;
    struct str exchange;
    struct divided_progress progress;

    /* On the way. */
    struct deferred again;
    uint32_t under_way; /* requests, and 1 while more are started */
    bool has_changed;
    bool has_failed;
};
void divided_follow_start(struct broker_shard *here, const struct divided_follow *request);

/* The same for all exchanges of a vhost, and of all vhosts. Waits for the end. Any thread that is no shard. */
void vhost_follow_divisions(struct node *node, struct str vhost);
void node_follow_divisions(struct node *node);
/* This is node_follow_divisions for a starting node. If it has just joined its cluster, an exchange whose queues are all
 * on one node gets queues on each node. */
void node_start_divisions(struct node *node, bool has_joined);

/* Was the queue of this binding made for its exchange? */
bool divided_has_made(const struct binding *binding);
/* Returns true if the binding leads to a queue "sharding: EXCHANGE - NODE - N" of its exchange, and sets `number` to N. */
bool divided_read_number(const struct binding *binding, uint32_t *number);
/* The name of a new one; "": it would be longer than a queue's name may be. */
#define DIVIDED_NAME_MAX 256U
struct str divided_name(struct str node, struct str exchange, uint32_t number,
                        char text[DIVIDED_NAME_MAX]);

#endif
