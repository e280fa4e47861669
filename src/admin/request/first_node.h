/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the node for work that a cluster needs only once. */
#ifndef TOKKI_ADMIN_REQUEST_FIRST_NODE_H
#define TOKKI_ADMIN_REQUEST_FIRST_NODE_H

#include "broker/state/node.h"

/* Returns whether no running node has a lower number. During a partition, each side has such a node. */
bool node_is_first_running(const struct node *node);

#endif
