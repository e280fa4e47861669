/* SPDX-License-Identifier: Apache-2.0 */
/* Replicated queues on a node: what connects cluster/replica to the catalog, to policies and to the links. */
#ifndef TOKKI_BROKER_REPLICAS_H
#define TOKKI_BROKER_REPLICAS_H

#include "broker/commit/operation.h"
#include "cluster/replica/replica.h"
#include "core/catalog/replicated.h"

/* Each node has a queue object for each replicated queue, also when it is no member: it may become one at any time, and its log
 * must go on with the same lanes then. That object never moves. Sessions do not use it unless it leads: the queue's ref in the
 * catalog always points at the leader (failover.h).
 *
 *     leader's shard --batch--> link shard ==== link ====> link shard --batch--> follower's shard
 *           '--- proposal --> the cluster's agreement --> catalog shard --> the copy's shard reads the group from its view */

/* Notes to or from one node, on their way between a shard with queues and the link shard.
 * Owner: the shard that has it. Freed by: its receiver, with mem_free. */
struct note_batch {
    uint32_t node;
    uint16_t shard; /* that sends it to the node */
    uint64_t
        link; /* of this node to that one, as the sender knew it: a leader's notes go over no other */
    uint32_t count;
    uint32_t capacity;
    struct batched_note {
        struct replica_note note;
        uint32_t slot;          /* of the receiver's queue */
        struct message message; /* if note_has_message: exported */
    } notes[];
};

/* Room for one more note. `*batch` may be NULL, and may move. */
struct batched_note *note_batch_add(struct note_batch **batch);

/* ---- the turn (replicas.c) ---- */

/* Begins to declare the queue for messages that a replica must give up, and calls replicas_rescue_declared in the end. */
typedef void (*rescue_queue_declare_fn)(struct broker_shard *here, struct vhost *vhost,
                                        struct str name);
void replicas_rescue_declared(struct broker_shard *here, struct str name,
                              const struct refusal *refusal);

void replicas_init(struct broker_shard *here, rescue_queue_declare_fn declare_rescue_queue);
/* After the shard's queues. */
void replicas_free(struct broker_shard *here);
void replicas_turn(struct broker_shard *here);
bool replicas_have_work(const struct broker_shard *here);
void replicas_stop(struct broker_shard *here);
struct replica_host *replicas_host(const struct broker_shard *here);

/* Bring a queue of this shard up to date with the catalog: its group and its policy. One that is not replicated becomes so if
 * its policy wants that. */
void replicas_update(struct broker_shard *here, struct queue *queue);
/* The replica of a quorum queue that was declared before there were other nodes, and so has no group yet. NULL: a node is too
 * old for it. */
struct replica *replicas_found(struct broker_shard *here, struct queue *queue);

/* Could a nack that comes now be due to a failover? Then the same publish may succeed in a moment. */
bool replicas_are_failing_over(const struct broker_shard *here);

/* ---- from the link shard (replicas_mail.c) ---- */

/* Takes the batch. */
void replicas_pass_notes(struct broker_shard *links, uint16_t shard, struct note_batch *batch);
/* Tell all shards. `link` is another number for each link. */
void replicas_pass_reach(struct broker_shard *links, uint32_t node, enum peer_reach reach,
                         uint64_t link);

/* ---- the catalog's writer (replicas_catalog.c) ---- */

/* Returns whether the group names this run of this node as its leader. */
bool replicas_lead_here(const struct node *node, const struct replica_group *group);
/* Apply a CATALOG_QUEUE_GROUP. Returns this node's queue object if it was made for it; else NULL. */
struct queue *replicas_apply_group(struct broker_shard *writer,
                                   const struct catalog_command *command);
/* Have replicas_update run for that queue object, once its shard can see what was applied. */
void replicas_update_later(struct broker_shard *writer, struct queue_ref copy);

/* ---- policies (replicas_plan.c) ---- */

/* How many witnesses count for the majority of the queue with this name. Thread: any reader. */
uint32_t replicas_count_witnesses(const struct node *node, struct str queue);
/* Is a majority of the queue's members in reach of this node? Thread: any reader. */
bool replicas_hear_majority(const struct node *node, const struct replicated_queue *queue);
/* Do the hidden queues of durable exchanges get replicas? Thread: any shard. */
bool replicas_serve_exchanges(const struct node *node);
/* Will a durable queue that is declared now commit nothing before its first group is agreed? Thread: any shard. */
bool replicas_will_form_group(const struct node *node, struct str arguments);
/* Would a new queue of this name and with these arguments get copies? */
bool replicas_are_wanted(struct broker_shard *here, const struct vhost_view *view,
                         const struct queue_record *queue);

/* Does a queue that is declared now want more members than the cluster has nodes for? Thread: the catalog's writer. */
bool replicas_would_be_short(struct broker_shard *here, const struct vhost_view *view,
                             struct str name, struct str arguments);
/* How many nodes the cluster is meant to have; 0: that is not known. Thread: any. */
uint32_t replicas_size_hint(const struct node *node);
/* Does the size hint say that this node will not stay alone? Thread: any. */
bool replicas_expect_nodes(const struct node *node);
/* How many members the queue has asked for and lacks, although the cluster has nodes for them. A queue that is still to grow
 * also counts the nodes of the size hint. `group` may have revision 0. Thread: any reader of the view. */
uint32_t replicas_count_missing(const struct node *node, struct policy_cache *policies,
                                const struct vhost_view *view, const struct queue_record *queue,
                                const struct replica_group *group);

/* ---- transactions (replicas_transaction.c) ---- */

/* The transaction that works here has changed `queue` in this round. 0: it has failed. */
void replicas_join_transaction(struct broker_shard *here, struct queue *queue, uint64_t round);
/* A publish of it waits for a leader, or for the queues behind an exchange that remembers. The transaction ends when
 * `*session` has an answer for the returned number. */
uint64_t replicas_await_publish(struct broker_shard *here, struct session_ref *session);
/* The log takes nothing more, so these answers would never come: the transactions fail. */
void replicas_give_up_publishes(struct broker_shard *here);
/* True: the barrier waits for copies of this shard's queues, and goes on with `step`. If they fail, it gets a refusal. */
bool replicas_hold_barrier(struct broker_shard *here, struct operation *barrier,
                           uint64_t transaction, operation_step step);

#endif
