/* SPDX-License-Identifier: Apache-2.0 */
/* The queues of a shard follow changed policies and controls, in one walk that all changes share. */
#ifndef TOKKI_BROKER_POLICY_WALK_H
#define TOKKI_BROKER_POLICY_WALK_H

#include "broker/ops/operation_setting.h"

/* Goes on with `step` on this shard, once each of its queues in the vhost has been given what the catalog says.
 * A queue gets what holds when it is visited, so it does not matter which of two changes comes last, nor what is declared
 * or deleted meanwhile: a new queue is made with the policies of its moment.
 *
 * With `only_loosens`, the queues get only higher length limits and longer TTLs. A change walks like that first, because a
 * queue that it shortens may dead-letter into one that it lengthens. */
void policy_walk_join(struct setting_change *change, struct broker_shard *here,
                      operation_step step);

#endif
