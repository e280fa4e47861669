/* SPDX-License-Identifier: Apache-2.0 */
/* Copies the messages of a backup's lane that a standby does not have yet. */
#ifndef TOKKI_BACKUP_STANDBY_LANES_H
#define TOKKI_BACKUP_STANDBY_LANES_H

#include "backup/repository/download.h"
#include "backup/standby/target.h"

/* The pages that the target has of one lane, committed or not. Freed by: copied_lane_fini. */
struct copied_lane {
    uint64_t origin; /* target_origin */
    struct recovered_page *pages;
    size_t count;
    struct spans spans; /* of the origin, if that is a replica; they are not stored */
};

void copied_lane_fini(struct copied_lane *lane);

/* The copying from one part of a backup. The caller fills the first four members. Freed by: lane_copier_fini. */
struct lane_copier {
    struct target *target;
    struct log *source;
    const struct download *download;
    struct backup_failure *failure;
    struct id_map
        shared; /* Bodies that several queues have are copied once. These are their copies, by their ids in the source. */
    struct arena arena;
    uint64_t
        damaged; /* So many messages were left out, because they were damaged before the backup. */
};

/* Brings `lane` up to `model`, and adds it to the target's next state. After an error `lane` has what was copied so far. */
MUST_CHECK int lane_copy(struct lane_copier *copier, const struct recovered_queue *model,
                         struct origin origin, struct copied_lane *lane);
void lane_copier_fini(struct lane_copier *copier);

#endif
