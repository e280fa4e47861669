/* SPDX-License-Identifier: Apache-2.0 */
/* What the coordinator of a backup does in a repository, before and after the nodes write their parts. */
#ifndef TOKKI_ADMIN_JOBS_BACKUP_REPOSITORY_H
#define TOKKI_ADMIN_JOBS_BACKUP_REPOSITORY_H

#include "backup/take.h"

/* Writes all parts, and adds the claims of each to the array `parts`. */
typedef int backup_parts_fn(void *context, struct backup_order *order, json_t *parts,
                            struct backup_failure *failure);

/* Gives the order its number, has the parts written, commits them, and prunes. If pruning fails, `warning` says why. */
MUST_CHECK int backup_into_repository(struct node *node, struct backup_order *order,
                                      struct backup_progress *progress,
                                      backup_parts_fn *write_parts, void *context,
                                      struct backup_failure *warning,
                                      struct backup_failure *failure);

#endif
