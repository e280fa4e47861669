/* SPDX-License-Identifier: Apache-2.0 */
/* Merges the parts of one backup after another into a single data directory. */
#ifndef TOKKI_BACKUP_STANDBY_MERGE_H
#define TOKKI_BACKUP_STANDBY_MERGE_H

#include "backup/repository/download.h"
#include "backup/standby/target.h"

/* The caller fills target.settings and `owner`. Thread: one at a time. Freed by: merge_close. */
struct merge {
    struct target target;
    uint64_t owner;       /* The directory gets this identity (backup/owner.h). */
    struct id_map copies; /* what the target has of each lane and stream, by incarnation */
    uint64_t round;
};

/* Locks the data directory, which is empty or was filled by a merge. */
MUST_CHECK int merge_open(struct merge *merge, struct backup_failure *failure);
void merge_close(struct merge *merge);

/* The directory changes to the state of the backup at once, or not at all. The next call uses what a failed one has copied. */
MUST_CHECK int merge_backup(struct merge *merge, const struct download *download,
                            struct backup_failure *failure);

#endif
