/* SPDX-License-Identifier: Apache-2.0 */
/* The cluster remembers which nodes hold the last dead letters of a deleted queue. */
#ifndef TOKKI_BROKER_OPS_LETTER_DUTIES_H
#define TOKKI_BROKER_OPS_LETTER_DUTIES_H

#include "broker/state/node.h"

/* A *duty* is a SETTING_LAST_LETTERS for one queue and one node. Its value describes the queue (deleted_letters.c).
 *
 * 1. The node that deletes a queue first gives a duty to itself and to each replica in sync. The entries of one node
 *    keep their order, so whoever learns of the deletion knows the duties, also at a start.
 * 2. A node with a duty keeps its messages. The deleting node sends them, and the others stand by.
 * 3. A node that stands by begins to send when it hears none of the nodes that are before it.
 * 4. A node that has sent everything ends its duty. If its replica had all messages, it ends the other duties too.
 *
 * Only rule 4 lets a node drop unsent messages, so a wrong guess in rule 3 causes duplicates and no loss.
 * Thread: any shard, or any thread to read. Changes take effect when the cluster has agreed on them. */

/* This entry of a duty is true unless its node has deleted the queue. */
#define DUTY_STANDS_BY STR("stands_by")
/* Only the description of a queue that sends letters has this entry. */
#define DUTY_EXCHANGE STR("dead_letter_exchange")

/* The duties for one queue. It is valid as long as `view` is. */
struct letter_duties {
    const struct node *node;
    const struct vhost *vhost;
    const struct vhost_view *view;
    uint64_t incarnation;
};

/* Returns false on a single node, on a founder that the catalog does not list yet, and while a node of the cluster could
 * not read a duty. */
bool letter_duties_are_possible(const struct node *node);
/* Returns the description in this node's duty. It has no data if there is none. */
struct str letter_duty_find(const struct letter_duties *duties);
/* Returns the same for the node `home`. */
struct str letter_duty_of(const struct letter_duties *duties, uint32_t home);
/* Returns the incarnation of the queue if `duty` is one of the node `home`, and else 0. */
uint64_t letter_duty_queue(const struct setting *duty, uint32_t home);
/* Returns whether this node hears one that sends before it. */
bool letter_duties_have_earlier(const struct letter_duties *duties);

void letter_duty_give(const struct letter_duties *duties, uint32_t home, struct str description);
void letter_duty_end(const struct letter_duties *duties, uint32_t home);
void letter_duties_end_all(const struct letter_duties *duties);
/* Ends the duties of a node that is removed from the cluster. Thread: the catalog shard. */
void letter_duties_forget_node(const struct node *node, const struct vhost *vhost, uint32_t home);

#endif
