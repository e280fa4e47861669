/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the nodes that peer discovery lists, but that run apart from this cluster.
 *
 * Blank nodes begin a second cluster if the nodes with the data are away, or if a registry (etcd or Consul) has lost its list.
 * No node of one side is on the other side's list, and only peer discovery shows both. A registered node warns of such outsiders.
 *
 * What clients publish to the second cluster is hidden from the first one's consumers, and erased when its nodes join. So a cluster
 * is *new* for a few minutes after peer discovery has begun it, and its nodes pause if they find a node of an older one in that
 * time. Later they only warn, because clients may depend on them by then. A node that restarts or was forced is not new, and
 * neither is a cluster from which a node was removed. So the operator can always choose the new side. */
#ifndef TOKKI_MAIN_CLUSTER_OUTSIDERS_H
#define TOKKI_MAIN_CLUSTER_OUTSIDERS_H

#include "server/cluster/cluster_life.h"

/* Peer discovery has made this node the first of a cluster. */
void cluster_outsiders_note_founding(struct cluster_life *life);
/* Peer discovery has made this node join the one that gave this answer to GET /api/cluster/roll, so it is as new as that one. */
void cluster_outsiders_note_joining(struct cluster_life *life, const json_t *answer);
/* Adds what other nodes compare to this node's own answer. `node` is NULL while it is stopped. */
void cluster_outsiders_describe(const struct cluster_life *life, const struct node *node,
                                json_t *answer);

/* If the node is registered or new, a thread keeps `life->outsiders` up to date from now on, logs them, and pauses the node. */
void cluster_outsiders_start(struct cluster_life *life, struct node *node);
/* Call this before that node stops. It ends the time for which the node is new, also without a start. */
void cluster_outsiders_stop(struct cluster_life *life);

#endif
