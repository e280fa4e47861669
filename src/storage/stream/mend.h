/* SPDX-License-Identifier: Apache-2.0 */
/* The files of streams at a start: whether one is there, and what --recover makes of its damage. */
#ifndef TOKKI_STORAGE_STREAM_MEND_H
#define TOKKI_STORAGE_STREAM_MEND_H

#include "storage/stream/archive.h"

/* -ENOENT: it is missing. ERR_CORRUPT: it is shorter than its chunks. */
MUST_CHECK int archive_check_file(struct disk *disk, const struct archive_file *file);

struct archive_mending {
    uint64_t first_offset; /* the caller's: the file has the messages [first_offset, end_offset) */
    uint64_t end_offset;
    uint64_t repaired;      /* chunks in which a flipped bit was corrected */
    uint64_t lost_messages; /* in chunks that CHUNK_LOST has replaced */
    uint64_t kept_messages;
    bool has_lost;         /* there are such chunks */
    uint64_t first_damage; /* in the file */
};

/* Reads all of the file, which may be missing, and leaves only whole chunks in it. Before the archive's first job.
 * Errors: -errno. */
MUST_CHECK int archive_mend_file(struct disk *disk, const struct archive_file *file,
                                 struct archive_mending *mending);

/* The whole chunks that a file has behind those that the log knows of. */
struct archive_surplus {
    struct archive_file
        file; /* the caller's; head_bytes 0: the file's header says it. `end` moves behind these chunks */
    uint64_t end_offset;   /* the caller's; it moves likewise */
    uint64_t first_offset; /* of the first of them */
    uint64_t time_ms;      /* of the last of them; else the caller's */
    uint64_t last_chunk;   /* the offset of the last one with messages; else the caller's */
};

/* Finds them, and makes them durable. A missing file has none. Errors: -errno. */
MUST_CHECK int archive_find_surplus(struct disk *disk, struct archive_surplus *surplus);

/* Returns the stream that the file's header names, or file->stream if there is no readable header. */
uint64_t archive_named_stream(struct disk *disk, const struct archive_file *file);
/* Returns true if the file belongs to another stream. The right one ends at `end_offset` with a chunk of `time_ms`. */
bool archive_is_foreign(struct disk *disk, const struct archive_file *file, uint64_t end_offset,
                        uint64_t time_ms);
/* Renames such a file, so that the operator can still use it. Errors: -errno. */
MUST_CHECK int archive_put_foreign_aside(struct disk *disk, const struct archive_file *file);

#endif
