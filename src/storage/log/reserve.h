/* SPDX-License-Identifier: Apache-2.0 */
/* The reserve: preallocated files that the log writes to when the disk has no room for a new one. */
#ifndef TOKKI_STORAGE_RESERVE_H
#define TOKKI_STORAGE_RESERVE_H

#include "storage/disk/disk.h"

#include <pthread.h>

/* The name of a reserve file while it becomes a segment. */
#define SEGMENT_NEW "segment.new"

enum reserve_use {
    RESERVE_FORMAT,     /* the format file */
    RESERVE_CHECKPOINT, /* two files, since the last checkpoint stays until the next one counts */
    RESERVE_WRITER,     /* small segments for acknowledgements, purges and deletions */
    RESERVE_COLD,       /* a whole segment for compaction */
};

#define RESERVE_FILES 7U

struct reserve_file {
    uint64_t wanted_bytes;  /* 0: the log does without this file */
    _Atomic uint64_t bytes; /* 0: it is missing */
};

/* Owner: the log. Thread: any, but not under log->mutex. Freed by: reserve_fini. */
struct reserve {
    struct disk *disk;
    uint64_t segment_bytes;
    uint64_t checkpoint_step_bytes;
    pthread_mutex_t mutex; /* guards the files, in memory and on the disk */
    struct reserve_file files[RESERVE_FILES];
};

/* A new reserve wants no file, and touches none. */
void reserve_init(struct reserve *reserve, struct disk *disk, uint64_t segment_bytes);
void reserve_fini(struct reserve *reserve);
/* Chooses the files that fit into `budget_bytes`, and finds those that an earlier process has left. */
void reserve_plan(struct reserve *reserve, uint64_t budget_bytes, bool has_checkpoints);
/* The files for checkpoints follow the size of the newest checkpoint. */
void reserve_note_checkpoint(struct reserve *reserve, uint64_t bytes);
/* Brings the files to their sizes. The one for compaction is made only if `may_compact`. Errors: -errno. */
MUST_CHECK int reserve_fill(struct reserve *reserve, bool may_compact);

uint64_t reserve_usual_bytes(const struct reserve *reserve, enum reserve_use use);
/* Counts the files that are ready for this use. It never waits for the disk, so a shard may call it. */
uint32_t reserve_count(const struct reserve *reserve, enum reserve_use use);

/* Renames a file for this use to `name`, and returns its size. 0: there is none. */
MUST_CHECK uint64_t reserve_take(struct reserve *reserve, enum reserve_use use, const char *name);
/* Renames any file of the reserve to `name`, for its inode. False: there is none. */
MUST_CHECK bool reserve_lend_file(struct reserve *reserve, const char *name);
/* Offers a file that is not needed any more. True: the reserve has taken it. */
MUST_CHECK bool reserve_offer_segment(struct reserve *reserve, const char *name);
MUST_CHECK bool reserve_offer_checkpoint(struct reserve *reserve, const char *name);
/* Deletes a reserved segment, for a write that needs free blocks. False: only `kept` of them are left. */
MUST_CHECK bool reserve_release(struct reserve *reserve, uint32_t kept);

#endif
