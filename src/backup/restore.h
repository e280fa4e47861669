/* SPDX-License-Identifier: Apache-2.0 */
/* A new data directory is made of a backup. */
#ifndef TOKKI_BACKUP_RESTORE_H
#define TOKKI_BACKUP_RESTORE_H

#include "backup/backup.h"

/* `path` is missing or empty, and is so again after an error. The node that starts there is in no cluster, and has the
 * queues that `part` holds. `contents` are those of the part. Without `damage` every file must be whole, and without
 * `*needs_recovery` too, every message.
 * `*needs_recovery`: messages are lost. If that is false, the damage is mended, and it becomes true only if that is not enough
 * for a start without --recover.
 * It changes the working directory while it runs, so it is for a process with one thread. */
MUST_CHECK int backup_restore(const struct backup *backup, const struct backup_part *part,
                              const struct contents *contents, const struct backup_damage *damage,
                              const char *path, bool *needs_recovery,
                              struct backup_failure *failure);

/* Returns whether a restore into `path` is running, or was interrupted. No broker may start there, not even with --recover. */
bool backup_restore_is_unfinished(const char *path);

#endif
