/* SPDX-License-Identifier: Apache-2.0 */
/* Ephemeral queues: exclusive queues with generated names, which a cluster shares without etcd and without the disk. */
#ifndef TOKKI_BROKER_EPHEMERAL_H
#define TOKKI_BROKER_EPHEMERAL_H

#include "broker/metadata/propose.h"
#include "cluster/metadata/ephemeral_change.h"

/* Only one connection can change such a queue, and nobody else can choose its name. So there is nothing to agree on: its
 * node, the home, applies each change at once and tells the other nodes.
 *
 *     home: catalog shard --> link shard ==== changes ====> link shard --> catalog shard, which applies and commits
 *           answers       <-- link shard <=== "I have n" == link shard <--'
 *
 * 1. The agreed catalog never depends on what is ephemeral (core/catalog/README.md), so it stays equal on all nodes.
 * 2. A node applies a change only when it has applied the agreement as far as the home had. The home also passes on the
 *    agreed commands that remove something of these queues. So both ways end in the same catalog, however they interleave.
 * 3. A change is answered when every other node has it, or does not run. If one is silent or out of reach, the
 *    change takes the agreed way after all. So it is refused in a minority, and a node that was frozen or cut off
 *    finds it in etcd. While the nodes answer each other, these queues work even if etcd is down.
 * 4. A new link begins with the home's whole set, which replaces what the other node had of it. A node that starts waits
 *    for the sets of the nodes that it reaches, and for their copies of the other sets. When a link breaks the queues stay, so
 *    publishes to them are refused and not dropped. They end when a majority has lost the home for long (proto/peer/absence.h).
 * 5. Before an agreed command names such a queue, the queue is *promoted*: it enters the agreed catalog and keeps its
 *    incarnation. Its bindings stay what they are, and new ones can be of either kind.
 *
 * Thread: the catalog shard's, unless a function says otherwise. */

/* ---- for operations ---- */

/* Can a declare or bind take the direct way now? */
bool ephemeral_is_possible(const struct node *node);
/* Have the other nodes acknowledged every ephemeral binding of this one? */
bool ephemeral_bindings_are_known(const struct node *node);
uint64_t ephemeral_new_incarnation(struct node *node);
/* Was it declared as an ephemeral queue on this node? It may have been promoted since. NULL is fine. */
bool ephemeral_is_own(const struct node *node, const struct queue_record *queue);

/* As catalog_propose, by the direct way: `applied` runs at once. When the operation returns, it goes on with `await`, which
 * has to call ephemeral_await. */
void ephemeral_decide(struct operation *operation, struct broker_shard *here,
                      struct catalog_command *command, catalog_applied applied,
                      operation_step await);
/* Return the operation when all nodes have its change. If that takes too long, go on with `agree`, or return it if that is NULL. */
void ephemeral_await(struct operation *operation, struct broker_shard *here, operation_step agree);
/* As catalog_propose, for a deletion of queues of this node. Each takes the way that it needs. */
void ephemeral_propose_deletion(struct operation *operation, struct broker_shard *here,
                                struct catalog_command *command, catalog_applied applied);

/* Promote the queue if it is ephemeral (NULL is fine). What this node proposes next is agreed on after that. */
void ephemeral_promote(struct node *node, const struct vhost *vhost,
                       const struct queue_record *queue);
/* The same for the queue that a SETTING_QUEUE of this name is about, since only an agreed deletion removes the setting. */
void ephemeral_promote_for_setting(struct node *node, struct str vhost, struct str setting);
/* The command that promotes. Its strings are the catalog's. */
struct catalog_command ephemeral_promotion(const struct vhost *vhost,
                                           const struct queue_record *queue);
/* The home has applied a promotion. If the queue had ended before, this takes it out of the agreed catalog again. */
void ephemeral_promoted(struct node *node, const struct vhost *vhost,
                        const struct catalog_result *result);
/* An agreed command is about to be applied. */
void ephemeral_note_agreed(struct node *node, const struct catalog_command *command);

/* ---- for the links ---- */

/* Owner of `changes`: the operation, until its `done` takes them. */
struct ephemeral_batch {
    struct operation operation;
    struct ephemeral_changes changes;
    uint32_t home; /* whose changes they are */
    uint32_t link; /* the caller's: on which of its links they came */
    bool is_set;   /* they replace all that is known of that node's */

    uint64_t
        number; /* result of ephemeral_learn_start: readers see all up to this change; 0: none */

    size_t applied_bytes; /* on the way */
};

static inline struct ephemeral_batch *ephemeral_batch_of(struct operation *operation)
{
    return CONTAINER_OF(operation, struct ephemeral_batch, operation);
}

/* Fill `changes` with the set of `home`. If that is this node, the changes that reach the link shard after it are those
 * that follow. Thread: the link shard's, as for the next two. */
void ephemeral_set_start(struct broker_shard *here, const struct ephemeral_batch *request);
/* Apply changes of another node, each of which decodes. This takes and frees them. Batches are applied in order, but may return in another. */
void ephemeral_learn_start(struct broker_shard *here, const struct ephemeral_batch *request);
/* Every other node has this node's changes up to `number`, or does not run. 0: the links cannot say that. */
void ephemeral_set_acknowledged(struct node *node, uint64_t number);

/* ---- the service ---- */

void ephemeral_node_init(struct node *node);
void ephemeral_node_free(struct node *node);
/* Before the turn's commit: apply what other nodes have sent, and answer operations. */
void ephemeral_follow(struct broker_shard *here);
/* After the commit: hand this turn's changes to the links. */
void ephemeral_tell(struct broker_shard *here);
bool ephemeral_is_due(const struct broker_shard *here);

#endif
