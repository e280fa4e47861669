/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of the archive share. */
#ifndef TOKKI_STORAGE_STREAM_ARCHIVE_INTERNAL_H
#define TOKKI_STORAGE_STREAM_ARCHIVE_INTERNAL_H

#include "storage/stream/archive.h"

#include <pthread.h>

#define FILE_PREFIX "stream-"
#define FILE_MAGIC "TOKKISTR"
#define FILE_HEADER_BYTES 32U
/* Slot n of the index describes the chunk that has byte n * INDEX_STRIDE of the segment. */
#define INDEX_STRIDE (256U * 1024U)
#define SLOT_BYTES 24U

struct archive_worker {
    struct archive *archive;
    struct list jobs;
    pthread_cond_t has_work;
    pthread_t thread;
    bool is_started;
    bool is_held;                   /* it begins no job */
    _Atomic uint64_t busy_since_ms; /* It has finished no job since then. 0: it has none. */
};

/* What the reader has found out about a file whose header names another stream. */
struct file_verdict {
    uint64_t stream;
    uint64_t number;
    uint64_t named;
    bool is_foreign;
};

struct archive {
    struct archive_settings settings;
    pthread_mutex_t mutex; /* of the workers and all inboxes */
    struct archive_worker workers[ARCHIVE_JOB_KINDS];
    _Atomic bool is_stopping;
    _Atomic uint64_t lacks_room_until_ms;
    int failure;                 /* of a sync; only the copier uses it */
    uint8_t *buffer;             /* the copier's; NULL until the first pass */
    struct file_verdict verdict; /* the reader's */
};

static inline uint64_t block_below(uint64_t offset)
{
    return offset - offset % DISK_ALIGN;
}

static inline uint64_t block_above(uint64_t offset)
{
    return block_below(offset + DISK_ALIGN - 1);
}

/* ---- index.c ---- */

/* How many slots describe the file's chunks before `position`? */
uint32_t index_slots(const struct archive_file *file, uint64_t position);
void index_write_slot(uint8_t *slot, const struct archive_file *file, const uint8_t *chunk,
                      uint64_t position);
/* A position that is not behind what `read` seeks. */
uint64_t index_search(const uint8_t *slots, uint32_t count, const struct archive_read *read);

/* ---- the jobs; each returns the job's rc ---- */

int archive_do_pass(struct archive *archive, struct archive_job *job);
int archive_do_read(struct archive *archive, struct archive_job *job);
int archive_do_removal(struct archive *archive, struct archive_job *job);

#endif
