/* SPDX-License-Identifier: Apache-2.0 */
/* Opens a backup of a repository for the same readers as one in a plain directory. Objects are fetched when they are read. */
#ifndef TOKKI_BACKUP_REPOSITORY_DOWNLOAD_H
#define TOKKI_BACKUP_REPOSITORY_DOWNLOAD_H

#include "backup/backup.h"
#include "backup/repository/index.h"
#include "backup/repository/spool.h"

#include <pthread.h>

/* The caller fills the first two members, which are borrowed, and does not move it while it is open. */
struct download {
    struct repository *repository;
    struct spool *spool;
    struct backup backup;

    /* The message store has a thread for reading. Between two reads the caller may use the rest without the mutex. */
    pthread_mutex_t mutex;
    struct object_id hold; /* Its tag is 0 if the store does not let us write. */
    uint64_t held_ms;
    uint64_t damaged_tag; /* of the last object that was missing or damaged */
    _Atomic bool
        is_unreachable; /* A read has failed for another reason, and so do all later ones. */
    int rc; /* Readers only see an errno. This is the real error of the last failed read. */
    struct backup_failure failure;
};

/* The backup is not pruned until download_close, which is also needed after an error. ERR_AGAIN: it is no longer kept.
 * With `takes_rest`, a cluster's backup may lack some of its parts. */
MUST_CHECK int download_open(struct download *download, const struct kept_backup *kept,
                             bool takes_rest, struct backup_failure *failure);
void download_close(struct download *download);

#endif
