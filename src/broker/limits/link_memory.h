/* SPDX-License-Identifier: Apache-2.0 */
/* Lets shovels and federation links publish during a memory alarm that their own messages in transit cause.
 *
 * Such a message cannot be paged out, and only its destination frees it. If the alarm blocked that destination, it would
 * never end. Other publishers stay blocked. A link's connection is known by its name, which any client can choose. So the
 * exemption ends well before the machine's memory does, and deadlock.h still applies to these connections. */
#ifndef TOKKI_BROKER_LINK_MEMORY_H
#define TOKKI_BROKER_LINK_MEMORY_H

#include "broker/state/node.h"

struct broker_shard;

/* Returns those of `alarms` that block a link. Any thread. */
uint32_t link_memory_alarms(const struct node *node, uint32_t alarms);

/* Returns `bytes` of unfinished messages, or 0 if they are too large for the watermark. deadlock.h refuses those. */
uint64_t link_memory_if_fitting(const struct node *node, uint64_t bytes);
/* Each shard reports regularly during a memory alarm how much its own links hold. This adds the buffers of the
 * connections that links have opened to the shard. */
void link_memory_report(struct broker_shard *here, uint64_t bytes);
/* Withdraws the shard's report. */
void link_memory_forget(struct broker_shard *here);
/* The link shard sets whether the memory alarms of all other nodes exempt links. */
void link_memory_set_peers_exempt(struct node *node, bool are_exempting);

/* ---- for node/services.c ---- */

void link_memory_node_init(struct node *node);

#endif
