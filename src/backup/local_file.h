/* SPDX-License-Identifier: Apache-2.0 */
/* The small files that backups read: objects, credentials, keys and the lineage. */
#ifndef TOKKI_BACKUP_LOCAL_FILE_H
#define TOKKI_BACKUP_LOCAL_FILE_H

#include "backup/failure.h"
#include "base/arena.h"
#include "base/saved_text.h"

/* A restore changes the working directory, so paths that are used later must be absolute. NULL stays NULL. */
const char *local_file_absolute(struct arena *arena, const char *path);

/* Errors: -errno, ERR_TOO_BIG. */
MUST_CHECK int local_file_read(const char *path, size_t max, struct saved_text *out);

/* Reads a short text, however an editor has saved it. The caller frees `out`, also after an error, which is ERR_USAGE. */
MUST_CHECK int local_file_read_text(const char *path, struct saved_text *out,
                                    struct backup_failure *failure);

#endif
