/* SPDX-License-Identifier: Apache-2.0 */
/* Writes a running node's part of a backup into a repository. */
#ifndef TOKKI_BACKUP_REPOSITORY_UPLOAD_H
#define TOKKI_BACKUP_REPOSITORY_UPLOAD_H

#include "backup/take.h"

/* Like backup_take, for an order with a number from claim_begin_backup. The part counts only after claim_commit_backup.
 * `*claims` also has the `node`, the tag of its `manifest`, and its `bytes`. */
MUST_CHECK int backup_upload(struct node *node, const struct backup_order *order,
                             struct backup_progress *progress, json_t **claims,
                             struct backup_failure *failure);

#endif
