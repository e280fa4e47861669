/* SPDX-License-Identifier: Apache-2.0 */
/* Tells whether a node's message store continues that of a backup, or may have gone back since. */
#ifndef TOKKI_BACKUP_LINEAGE_H
#define TOKKI_BACKUP_LINEAGE_H

#include "backup/manifest.h"

/* Notes that the data directory has reached the state of `pinned`. Thread: the backup's. */
void lineage_note(const char *data_dir, const struct manifest *pinned);
/* Returns false also if it is not known. */
bool lineage_continues(const char *data_dir, const struct manifest *earlier);

/* Had the data directory another node's name at its first backup? */
bool lineage_is_renamed(const char *data_dir, const char *node_name);
/* ERR_REFUSED: this node is a renamed copy, and must not replace `newest`, which is the last backup in `place`. */
MUST_CHECK int lineage_check_writer(const char *data_dir, const char *node_name,
                                    const struct manifest *newest, const char *place,
                                    struct backup_failure *failure);

/* A start calls this between the replay and the first write. Errors: -errno. */
MUST_CHECK int lineage_check(const char *data_dir, struct log *log);

#endif
