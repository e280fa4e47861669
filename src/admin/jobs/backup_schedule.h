/* SPDX-License-Identifier: Apache-2.0 */
/* Starts backups at the configured interval, and keeps program->backup_status up to date. */
#ifndef TOKKI_ADMIN_JOBS_BACKUP_SCHEDULE_H
#define TOKKI_ADMIN_JOBS_BACKUP_SCHEDULE_H

#include "admin/jobs/backups.h"

/* It has a thread of its own. Freed by: backup_schedule_stop. */
struct backup_schedule;

/* Returns NULL if this node has no schedule. All arguments are borrowed. */
struct backup_schedule *backup_schedule_start(const struct program_access *program,
                                              struct backups *backups, struct node *node,
                                              const char *data_dir);
/* A backup that runs goes on. NULL is fine. */
void backup_schedule_stop(struct backup_schedule *schedule);

/* Returns the settings, the state and the kept backups, which the caller owns. Thread: any. */
json_t *backup_schedule_describe(struct backup_schedule *schedule);

#endif
