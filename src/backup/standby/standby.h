/* SPDX-License-Identifier: Apache-2.0 */
/* A standby follows the newest backup of a repository until it is promoted. */
#ifndef TOKKI_BACKUP_STANDBY_STANDBY_H
#define TOKKI_BACKUP_STANDBY_STANDBY_H

#include "backup/objects/object_store.h"
#include "backup/repository/status.h"
#include "backup/standby/marker.h"
#include "backup/standby/target.h"
#include "base/lines.h"

/* All is borrowed, except for target.stream_disk, which the standby takes. */
struct standby_settings {
    const char *place;
    const char *node_name;
    const struct backup_settings *backup;
    struct target_settings target;
    struct backup_status *status;
    /* Returns why a broker could not start on the directories, as when a volume is unmounted. Thread: any. */
    int (*check_directories)(const void *context, struct backup_failure *failure);
    const void *context;
};

/* It has a thread of its own. Thread: one. Freed by: standby_free. */
struct standby;

/* Locks the data directory, which has this marker. The place need not be reachable.
 * ERR_NOT_FOUND: the standby has no backup yet, and the place's directory or bucket does not exist. */
MUST_CHECK int standby_open(const struct standby_settings *settings,
                            const struct standby_marker *marker, struct standby **out,
                            struct backup_failure *failure);
/* Starts the thread. If that fails, the log and the status say so. */
void standby_follow(struct standby *standby);
/* NULL is fine. */
void standby_free(struct standby *standby);

enum promotion {
    PROMOTION_USUAL,  /* It takes the place over, and then fetches the last backup. */
    PROMOTION_FORCED, /* It tries both briefly, and adds to `warnings` what it has done without. */
    PROMOTION_DRILL,  /* It does neither. */
};

/* After 0, free the standby and start a broker on its directory. After an error it goes on following. */
MUST_CHECK int standby_promote(struct standby *standby, enum promotion kind,
                               struct patience patience, struct lines *warnings,
                               struct backup_failure *failure);

struct claim;

/* Takes the place over if the broker on `data_dir` was promoted without it, and the old site still owns it. Otherwise
 * it does nothing, which is no error. Thread: any. */
MUST_CHECK int standby_complete_promotion(const char *data_dir, struct claim *claim,
                                          struct backup_failure *failure);

#endif
