/* SPDX-License-Identifier: Apache-2.0 */
/* etcd's NOSPACE alarm refuses all changes until somebody disarms it. For the nodes' own etcd the nodes do that. */
#ifndef TOKKI_CLUSTER_SPACE_ALARM_H
#define TOKKI_CLUSTER_SPACE_ALARM_H

#include "cluster/etcd/voters.h"

/* Takes the next step towards the end of an alarm, if there is one. `etcd` has this node's member as its only endpoint.
 * Whatever fails is tried again by the next call. */
void space_alarm_tend(struct etcd *etcd, const struct voters *voters);

#endif
