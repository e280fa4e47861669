/* SPDX-License-Identifier: Apache-2.0 */
/* Removes the objects that no kept, running or held backup needs. */
#ifndef TOKKI_BACKUP_REPOSITORY_PRUNE_H
#define TOKKI_BACKUP_REPOSITORY_PRUNE_H

#include "backup/repository/index.h"

/* A reader's hold ends if it is not renewed for so long. */
#define HOLD_LIFE_S 3600U

/* `index` is one that the caller has written as the owner; it may be outdated by now. Nothing more is removed after
 * `budget_ms`, and the next call goes on. */
MUST_CHECK int repository_prune(const struct repository *repository,
                                const struct backup_index *index, uint64_t budget_ms,
                                struct backup_failure *failure);

#endif
