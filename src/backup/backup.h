/* SPDX-License-Identifier: Apache-2.0 */
/* A finished backup, open for reading: that of one node, or the parts of a cluster's. */
#ifndef TOKKI_BACKUP_BACKUP_H
#define TOKKI_BACKUP_BACKUP_H

#include "backup/contents.h"
#include "backup/copy.h"
#include "backup/directory.h"

struct backup_part {
    const struct backup_directory *directory;
    const struct manifest *manifest;
};

/* No backup is written to its directories while it is open. Owner: who opened it. Freed by: backup_close. */
struct backup {
    bool is_of_cluster;
    struct backup_part *parts; /* one or more */
    size_t count;
    struct backup_directory *directories;
    size_t directory_count;
};

/* Finds the newest complete backup in `path`. It reads only manifests. ERR_CORRUPT: there is none, or it is damaged.
 * ERR_REFUSED: it has a newer format. */
MUST_CHECK int backup_open(const char *path, struct backup *out, struct backup_failure *failure);
void backup_close(struct backup *backup);

/* Does this part have the queue's messages? Of all parts at most one says so. */
bool backup_holds(const struct backup *backup, const struct backup_part *part,
                  uint64_t incarnation);

/* Reads all ranges of the part, and compares their checksums. */
MUST_CHECK int backup_check_files(const struct backup_part *part, struct backup_failure *failure);
/* Replays it. `*out` must be freed before the backup is closed. */
MUST_CHECK int backup_contents(const struct backup_part *part, struct contents **out,
                               struct backup_failure *failure);

#endif
