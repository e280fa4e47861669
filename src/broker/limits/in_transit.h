/* SPDX-License-Identifier: Apache-2.0 */
/* Allowances for messages that were sent with the broker's credit, and arrive after an alarm has begun. */
#ifndef TOKKI_BROKER_IN_TRANSIT_H
#define TOKKI_BROKER_IN_TRANSIT_H

#include "broker/state/node.h"

/* A message that waits also holds up the acknowledgements behind it, which may be what ends the alarm. So the node has an
 * allowance for its alarms, and each vhost has one for max-bytes. All connections share these, and only the end of an alarm
 * renews its allowance. Any shard may call these functions. */

/* Returns true if `bytes` fit into the allowances of all present alarms, and counts them. `own_bytes` is the connection's
 * part of the node's allowance, which is at most half of what other connections leave. */
MUST_CHECK bool in_transit_admit(struct node *node, const struct vhost *vhost, uint64_t *own_bytes,
                                 uint64_t bytes);
/* Counts bytes that can no longer be refused, such as the copies of an admitted message. */
void in_transit_count(struct node *node, const struct vhost *vhost, uint64_t *own_bytes,
                      uint64_t bytes);
/* Renews the node's allowance, unless the node has an alarm. Call this when a sender gets credit. */
void in_transit_renew(struct node *node);

/* ---- for node/services.c ---- */

void in_transit_node_init(struct node *node);

#endif
