/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the nodes that are registered for this cluster in etcd or Consul, but run apart from it.
 *
 * A registry that has lost its data looks like a new one, so a blank node may begin a second cluster there. No node of one
 * side is on the other side's list, and only the registry shows both. */
#ifndef TOKKI_MAIN_CLUSTER_OUTSIDERS_H
#define TOKKI_MAIN_CLUSTER_OUTSIDERS_H

#include "server/cluster/cluster_life.h"

/* If the node is registered, a thread keeps `life->outsiders` up to date from now on, and logs them. */
void cluster_outsiders_start(struct cluster_life *life);
/* Without a start it does nothing. */
void cluster_outsiders_stop(struct cluster_life *life);

#endif
