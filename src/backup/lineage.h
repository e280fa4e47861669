/* SPDX-License-Identifier: Apache-2.0 */
/* Tells whether a node's message store continues that of a backup, or may have gone back since. */
#ifndef TOKKI_BACKUP_LINEAGE_H
#define TOKKI_BACKUP_LINEAGE_H

#include "backup/manifest.h"

/* Notes that the data directory has reached the state of `pinned`. Thread: the backup's. */
void lineage_note(const char *data_dir, const struct manifest *pinned);
/* Returns false also if it is not known. */
bool lineage_continues(const char *data_dir, const struct manifest *earlier);

/* A start calls this between the replay and the first write. Errors: -errno. */
MUST_CHECK int lineage_check(const char *data_dir, struct log *log);

#endif
