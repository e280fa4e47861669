/* SPDX-License-Identifier: Apache-2.0 */
/* Orders: what an operator wants of a replicated queue that this node leads. Thread: any that is no shard. */
#ifndef TOKKI_BROKER_REPLICAS_ORDER_H
#define TOKKI_BROKER_REPLICAS_ORDER_H

#include "broker/state/node.h"
#include "cluster/replica/replica.h"

/* Nodes send these numbers to each other: add new ones at the end. */
enum order_kind {
    ORDER_ADD_MEMBER,
    ORDER_DELETE_MEMBER, /* a leader hands over instead; give the order to the next one again */
    ORDER_HAND_OVER,
    ORDER_SYNC,
    ORDER_CANCEL_SYNC,
    ORDER_KINDS,
};

struct replica_order {
    enum order_kind kind;
    struct str vhost;
    struct str name;
    uint32_t node; /* the member that is meant */
};

/* Only begins it: the catalog shows the outcome. Giving an order twice does no harm. */
enum replica_answer replicas_order(struct node *node, const struct replica_order *order);

/* Calls replica_keep_lead, for long enough to start a job. Returns false if this node does not lead that queue. */
bool replicas_keep_lead(struct node *node, struct str vhost, struct str name);

/* Fill `out` for each member of `group`. False: this node does not lead that queue. */
bool replicas_read_progress(struct node *node, struct str vhost, struct str name,
                            const struct replica_group *group,
                            struct member_progress out[GROUP_MEMBERS_MAX]);

#endif
