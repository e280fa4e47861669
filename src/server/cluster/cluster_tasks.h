/* SPDX-License-Identifier: Apache-2.0 */
/* What administrators and other nodes want of this program's cluster: each enum cluster_task. */
#ifndef TOKKI_MAIN_CLUSTER_TASKS_H
#define TOKKI_MAIN_CLUSTER_TASKS_H

#include "admin/request/program.h"
#include "server/cluster/cluster_life.h"

/* As struct program_access has it. `erase`: have the node forget everything, which is stopped. Thread: an administrator's. */
int cluster_task_run(struct cluster_life *life, enum cluster_task task, struct node *node,
                     const json_t *order, int (*erase)(void *context),
                     struct cluster_answer *answer);

/* struct program_access.send_on and send_in_turn */
json_t *cluster_send_on(struct cluster_life *life, const char *node, const char *method,
                        const char *path, const json_t *body, bool takes_turns);
/* struct program_access.send_to_each */
json_t *cluster_send_to_each(struct cluster_life *life, const json_t *nodes, const char *method,
                             const char *path, const json_t *body, uint32_t timeout_ms);
/* struct program_access.read_from */
json_t *cluster_read_from(struct cluster_life *life, const json_t *nodes, const char *path,
                          bool is_nested);

#endif
