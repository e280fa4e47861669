/* SPDX-License-Identifier: Apache-2.0 */
/* Copies the bytes of a backup's stream that a standby does not have yet. */
#ifndef TOKKI_BACKUP_STANDBY_STREAMS_H
#define TOKKI_BACKUP_STANDBY_STREAMS_H

#include "backup/copy.h"
#include "backup/standby/target.h"

/* The files that the target has of one stream, committed or not. Freed by: mem_free of segments.items. */
struct copied_stream {
    uint64_t origin; /* target_origin */
    uint64_t first_number;
    struct ring segments; /* of struct tape_segment */
    uint64_t term;        /* of the last chunk in these files, if the origin is a replica; or 0 */
};

/* All is borrowed. */
struct stream_copier {
    struct target *target;
    struct disk *source;
    struct copier *copier;
    struct backup_failure *failure;
};

/* Brings `stream` up to `tape`, and adds it to the target's next state. From then on `tape` describes the target's files and
 * records. After an error `stream` has what was copied so far. */
MUST_CHECK int stream_copy(const struct stream_copier *copier, struct tape *tape,
                           struct origin origin, struct copied_stream *stream);

#endif
