/* SPDX-License-Identifier: Apache-2.0 */
/* A finished backup, open for reading: that of one node, or the parts of a cluster's. */
#ifndef TOKKI_BACKUP_BACKUP_H
#define TOKKI_BACKUP_BACKUP_H

#include "backup/contents.h"
#include "backup/copy.h"
#include "backup/damage.h"

/* The tool asks again while a node refuses a backup with this reason. */
#define BACKUP_BEHIND_SCHEDULED "A scheduled backup is still running"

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
    struct lines
        lacks; /* of a cluster's that was opened with `takes_rest`: the parts that it goes without */
};

/* Finds the newest complete backup in `path`. It reads only manifests. ERR_CORRUPT: there is none, or it is damaged.
 * ERR_REFUSED: it has a newer format. `takes_rest`: a cluster's backup need not have all its parts. */
MUST_CHECK int backup_open(const char *path, bool takes_rest, struct backup *out,
                           struct backup_failure *failure);
void backup_close(struct backup *backup);
/* Adds the queues that none of its parts holds to `lacks`. */
void backup_name_lacking_queues(struct backup *backup);

/* Does this part have the queue's messages? Of all parts at most one says so. */
bool backup_holds(const struct backup *backup, const struct backup_part *part,
                  uint64_t incarnation);

/* Replays it. `*out` must be freed before the backup is closed. */
MUST_CHECK int backup_contents(const struct backup_part *part, struct contents **out,
                               struct backup_failure *failure);

/* A part whose files were all read. Owner: who embeds it, and does not move it. Thread: one. Freed by: examined_fini. */
struct examined_part {
    struct backup_damage damage;
    struct contents *contents; /* all that the damage has left */
    struct lines lost_queues; /* a sentence for each queue with messages of which nothing is left */
};

/* Damage is no error, unless nothing can be read. `out` is to be ended also after an error. */
MUST_CHECK int backup_examine(const struct backup_part *part, struct examined_part *out,
                              struct backup_failure *failure);
void examined_fini(struct examined_part *examined);

#endif
