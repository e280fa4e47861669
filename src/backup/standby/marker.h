/* SPDX-License-Identifier: Apache-2.0 */
/* The file that says that a data directory is a standby's, or was one. */
#ifndef TOKKI_BACKUP_STANDBY_MARKER_H
#define TOKKI_BACKUP_STANDBY_MARKER_H

#include "backup/failure.h"

#define STANDBY_FILE "tokkimq.standby"

enum standby_stage { STANDBY_FOLLOWS, STANDBY_IN_DRILL, STANDBY_IS_PROMOTED, STANDBY_STAGES };

struct standby_marker {
    enum standby_stage stage;
    uint64_t owner;      /* The broker will have this identity (backup/owner.h). */
    uint64_t repository; /* the id of the index that it follows */
    uint64_t number;     /* The directory has this backup or a later one; 0 if it has none. */
    uint64_t time_ms;    /* of that backup */
};

/* -ENOENT: the directory has no such file. */
MUST_CHECK int standby_marker_read(const char *data_dir, struct standby_marker *out,
                                   struct backup_failure *failure);
MUST_CHECK int standby_marker_write(const char *data_dir, const struct standby_marker *marker,
                                    struct backup_failure *failure);
bool standby_marker_parse(struct str text, struct standby_marker *out);

#endif
