/* SPDX-License-Identifier: Apache-2.0 */
/* Queues without a leader are carried over from the last backup, so that all others can still be backed up. */
#ifndef TOKKI_BACKUP_REPOSITORY_CARRY_H
#define TOKKI_BACKUP_REPOSITORY_CARRY_H

#include "backup/repository/ownership.h"

/* `parts` has the leaders_claims of each part of `backup`, which is not committed yet. If they lack queues, this adds
 * parts to `backup`, and sets backup->partial, which the caller frees. ERR_NOT_FOUND: a leader is just changing. */
MUST_CHECK int carry_missing_queues(const struct claim *claim, const json_t *parts,
                                    struct kept_backup *backup, struct backup_failure *failure);

#endif
