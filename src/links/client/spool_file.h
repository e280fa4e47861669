/* SPDX-License-Identifier: Apache-2.0 */
/* A spool file is a queue of records in a file without a name, so it goes with the process. It is never synced. */
#ifndef TOKKI_LINKS_CLIENT_SPOOL_FILE_H
#define TOKKI_LINKS_CLIENT_SPOOL_FILE_H

#include "base/str.h"

#include <stdatomic.h>

/* Owner: a frame_spool. Thread: one worker at a time, since each call waits for the disk. Freed by: spool_file_close. */
struct spool_file {
    const char *directory;
    _Atomic uint64_t *total_bytes; /* All spool files of the node take this much of the disk. */
    int fd;                        /* The first record opens the file. */
    uint64_t freed;                /* The file has a hole up to this offset. */
    uint64_t head;
    uint64_t tail;
};

void spool_file_init(struct spool_file *file, const char *directory, _Atomic uint64_t *total_bytes);
void spool_file_close(struct spool_file *file);

/* All files together take at most half of the room above `reserve_bytes`, and -ENOSPC refuses the rest.
 * After an error the file has the same records as before. */
MUST_CHECK int spool_file_push(struct spool_file *file, struct str record, uint64_t reserve_bytes);
/* Removes the oldest record, which must exist. The caller frees `*out` with str_free. Errors: -errno. */
MUST_CHECK int spool_file_pop(struct spool_file *file, struct str *out);

#endif
