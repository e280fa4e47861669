/* SPDX-License-Identifier: Apache-2.0 */
/* What the commands about mirrored and quorum queues do beyond one request. All return the exit code. */
#ifndef TOKKI_MAIN_CTL_REPLICAS_H
#define TOKKI_MAIN_CTL_REPLICAS_H

#include "tools/ctl/cli/commands.h"

typedef int command_runner(struct invocation *invocation, const struct command *command);

/* replicas.c */
command_runner show_in_boxes, show_quorum_status, rebalance, resize_queues, force_checkpoint,
    sync_queue, cancel_sync_queue;
/* replica_checks.c */
command_runner check_replicas, check_leaders, await_replicas;
/* peek.c */
command_runner peek, reclaim_quorum_memory;
/* mirroring_policies.c */
command_runner list_mirroring_policies, check_mirroring_policies, remove_mirroring_from_policies;

/* Rows are objects with the same keys, which are the titles. Without rows nothing is printed. */
void print_in_boxes(const json_t *rows);

/* For command.body (commands_replicas.c). */
json_t *options_body(const struct invocation *invocation);
json_t *member_body(const struct invocation *invocation);
json_t *grow_body(const struct invocation *invocation);

#endif
