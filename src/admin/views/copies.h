/* SPDX-License-Identifier: Apache-2.0 */
/* Copies: on which nodes a queue is, as this node's catalog and links show it. No shard and no other node is asked. */
#ifndef TOKKI_ADMIN_COPIES_H
#define TOKKI_ADMIN_COPIES_H

#include "admin/request/request.h"
#include "core/catalog/group.h"

enum copies_kind { COPIES_PLAIN, COPIES_MIRRORED, COPIES_QUORUM };

/* A value: it has no pointers. */
struct copies {
    enum copies_kind kind; /* streams follow the rules of quorum queues */
    enum queue_type type;
    struct replica_group group;        /* revision 0: it has none, and its home is the one member */
    bool is_online[GROUP_MEMBERS_MAX]; /* by the member's index */
    bool is_drained[GROUP_MEMBERS_MAX]; /* The member's node is in maintenance mode. */
    uint32_t majority;                  /* of a quorum queue's members */
    uint32_t missing;                   /* members: replicas_count_missing */
    bool has_leader;                    /* in reach of this node */
};

/* Under a pin. */
void copies_read(const struct node *node, struct policy_cache *policies,
                 const struct vhost_view *view, const struct queue_record *record,
                 struct copies *out);
/* False: there is no such queue. */
bool copies_find(const struct node *node, struct str vhost, struct str name, struct copies *out);

/* Is the member with this index online and in sync? */
static inline bool copies_can_lead(const struct copies *copies, uint32_t i)
{
    return copies->is_online[i] && copies->group.members[i].copy != 0;
}
/* It has a leader, and a quorum queue has a majority. */
bool copies_serve(const struct copies *copies);

/* It has all the members that it has asked for, and each is online and in sync. */
bool copies_are_whole(const struct copies *copies);

/* Add type, node, state and the columns about members to a queue's row. Under a pin. */
void row_add_copies(const struct request *request, json_t *row, const struct copies *copies,
                    uint64_t incarnation);

/* ---- many queues ---- */

/* Valid during the visit, which runs under a pin. */
struct visited_queue {
    const struct vhost *vhost;
    const struct vhost_view *view;
    struct policy_cache *policies;
    const struct queue_record *record;
    /* The exchange that keeps its state in the queue; NULL for a user's queue. */
    const struct exchange *exchange;
    struct copies copies;
};
typedef void copies_visitor(const struct visited_queue *queue, void *context);

/* Visit the queues in the caller's vhosts whose names match. An empty pattern matches all. False: a pattern is wrong, and
 * the request is refused. */
bool copies_visit(struct request *request, struct str vhost_pattern, struct str queue_pattern,
                  copies_visitor *visit, void *context);

/* The same for the hidden queues of the exchanges whose names match. */
bool copies_visit_hidden(struct request *request, struct str exchange_pattern,
                         copies_visitor *visit, void *context);

struct copies_trouble {
    uint64_t unavailable; /* replicated queues that do not serve */
    uint64_t degraded;    /* queues led here that have a member down, behind or missing */
    uint64_t unsynced;    /* their members that are down or behind */
};
struct copies_trouble copies_count_trouble(const struct node *node);

/* ---- nodes, by their numbers in groups ---- */

bool home_is_online(const struct node *node, uint32_t home);
/* Without data: the node was forgotten. Under a pin. */
struct str home_name(const struct node *node, uint32_t home);
/* False: the cluster has no node of this name that can have queues. */
bool home_find(const struct node *node, struct str name, uint32_t *out);

#endif
