/* SPDX-License-Identifier: Apache-2.0 */
/* Ends a memory alarm that only unfinished messages and open transactions keep on.
 *
 * They cannot be paged out or consumed, and their connections are blocked. If passes (alarm_take_pass) do not help,
 * the connection that holds most of them is closed with an error. Nothing of what it loses was confirmed.
 * The same survey serves unread_output.h. */
#ifndef TOKKI_BROKER_DEADLOCK_H
#define TOKKI_BROKER_DEADLOCK_H

struct broker_shard;
struct node;

void deadlock_node_init(struct node *node);
void deadlock_init(struct broker_shard *here);
void deadlock_node_free(struct node *node);

#endif
