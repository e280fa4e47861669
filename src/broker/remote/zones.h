/* SPDX-License-Identifier: Apache-2.0 */
/* Zones: the values of the node tag over which a queue's replicas are to spread. */
#ifndef TOKKI_BROKER_ZONES_H
#define TOKKI_BROKER_ZONES_H

#include "broker/policy/policy.h"
#include "broker/state/node.h"
#include "core/catalog/group.h"

/* Nodes that lack the tag form one zone, whose name is empty. So do all nodes if the queue names no tag.
 * The strings are borrowed from the configuration and the catalog, for this turn or under a reclaim_pin. */
struct zones {
    struct str tag; /* empty: the queue names none */
    uint32_t count; /* of the nodes that have the tag */
    struct node_zone {
        uint32_t home;
        struct str name;
    } nodes[PEERS_MAX + 1];
};

/* Thread: any reader of the view. */
void zones_read(const struct node *node, struct policy_cache *policies,
                const struct vhost_view *view, const struct queue_record *queue, struct zones *out);
/* The zone of the node with this home. */
struct str zones_name(const struct zones *zones, uint32_t home);
/* How many members of `group` are in the zone of the node with this home. */
uint32_t zones_count_members(const struct zones *zones, const struct replica_group *group,
                             uint32_t home);

#endif
