/* SPDX-License-Identifier: Apache-2.0 */
/* Which version of the protocol between nodes each node of the cluster speaks, also while it is down. */
#ifndef TOKKI_BROKER_PEER_VERSIONS_H
#define TOKKI_BROKER_PEER_VERSIONS_H

#include "broker/state/peers.h"

/* The version that this program states in its facts. */
#define PEER_VERSION_OWN PEER_VERSION_0_12

/* From 0.8.0 on, each node states its version in its facts, and only that makes it count as upgraded. The catalog
 * therefore decides alone whether the cluster is upgraded, and every node still knows the answer after a restart.
 *
 * Older nodes state nothing. A link tells their version, and upgraded nodes store the lowest one that they have heard
 * (peer_facts.lowest_heard). Without either, a node counts as the oldest release that could have written its facts. */

/* Returns the version that a link to the node with this home has told since the start, or 0. */
typedef uint32_t peer_version_heard(void *context, uint32_t home);

/* Computes what peers_have_older reads. Thread: the link shard, or the main thread before the shards run. */
void peer_versions_update(struct node *node, peer_version_heard *heard, void *context);
/* Puts the lowest compatibility level of all nodes into effect. Thread: likewise. */
void peer_versions_update_level(struct node *node);

/* Returns the lowest version in the nodes' facts, or UINT32_MAX without facts. Thread: a shard, or any under a pin. */
uint32_t peer_versions_lowest_stated(const struct node *node);
/* Has every node stated at least `version`, which is PEER_VERSION_0_8 or later? Unlike peers_have_older, this never
 * lags behind the catalog. Thread: any that is not a shard. */
bool peer_versions_are_stated(struct node *node, uint32_t version);

/* Brings the versions and the level in this node's own facts up to date. Returns whether they have changed. */
bool peer_versions_state(const struct node *node, struct peer_facts *own);

#endif
