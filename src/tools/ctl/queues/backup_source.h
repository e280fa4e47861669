/* SPDX-License-Identifier: Apache-2.0 */
/* Opens the backup that verify-backup or restore names, in a plain directory or in a repository. */
#ifndef TOKKI_TOOLS_CTL_QUEUES_BACKUP_SOURCE_H
#define TOKKI_TOOLS_CTL_QUEUES_BACKUP_SOURCE_H

#include "backup/repository/download.h"
#include "tools/ctl/cli/commands.h"

/* It must not move. Freed by: backup_source_close, also after an error. */
struct backup_source {
    struct backup *backup;
    struct backup plain;
    struct backup_settings settings;
    struct str proxy; /* heap; the settings point to it */
    struct repository repository;
    struct backup_index index; /* It is empty for a plain directory. */
    struct spool spool;
    struct download download;
};

/* `takes_rest` is as in backup_open. `reads_queues`: the messages will be read queue by queue. ERR_USAGE: an option is wrong. */
MUST_CHECK int backup_source_open(struct backup_source *source, const struct invocation *invocation,
                                  bool takes_rest, bool reads_queues,
                                  struct backup_failure *failure);
/* Returns the command's exit code, which is `code` unless the store has become unreachable. */
int backup_source_close(struct backup_source *source, int code);

#define BACKUP_TIME_MAX 40U
const char *backup_time_text(uint64_t time_ms, char text[BACKUP_TIME_MAX]);

#endif
