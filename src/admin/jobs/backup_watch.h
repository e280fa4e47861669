/* SPDX-License-Identifier: Apache-2.0 */
/* A node that writes a part of a cluster's backup watches the coordinator. Nobody else would stop a part whose coordinator has
 * died, and until its end it keeps the directory locked and the next backup from starting. */
#ifndef TOKKI_ADMIN_BACKUP_WATCH_H
#define TOKKI_ADMIN_BACKUP_WATCH_H

#include "admin/jobs/backups.h"

/* Owner: the thread of the backup. It has a thread of its own. Freed by: backup_watch_end. */
struct backup_watch;

/* Calls backups_stop when the first of order->nodes no longer runs the backup. All arguments are borrowed until
 * backup_watch_end. NULL: the order names no other node first, or no thread can be started. */
struct backup_watch *backup_watch_begin(const struct program_access *program,
                                        struct backups *backups, const struct backup_order *order);
/* Returns whether the watch has stopped the part. `watch` may be NULL. */
bool backup_watch_end(struct backup_watch *watch);

#endif
