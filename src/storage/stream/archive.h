/* SPDX-License-Identifier: Apache-2.0 */
/* The archive: the files of all streams, and the threads that write, read and remove them. */
#ifndef TOKKI_STORAGE_STREAM_ARCHIVE_H
#define TOKKI_STORAGE_STREAM_ARCHIVE_H

#include "base/list.h"
#include "base/ring.h"
#include "base/str.h"
#include "storage/disk/disk.h"

#include <stdatomic.h>

/* The archive keeps no state: each job says all about its files. Their layout is in FORMAT.md, section 9. */
struct archive;

/* One segment of a stream. */
struct archive_file {
    uint64_t stream; /* its incarnation */
    uint64_t number;
    uint64_t start; /* it has the chunks at the positions [start, end) ... */
    uint64_t end;
    uint32_t head_bytes; /* ... behind its header and index */
};

void archive_file_name(const struct archive_file *file, char name[DISK_NAME_MAX]);
/* The head that a segment of so many bytes needs ... */
uint32_t archive_head_bytes(uint64_t segment_bytes);
/* ... and how many bytes a head of this size can index. */
uint64_t archive_head_covers(uint32_t head_bytes);

static inline uint64_t archive_file_offset(const struct archive_file *file, uint64_t position)
{
    return file->head_bytes + (position - file->start);
}

/* ---- jobs ---- */

/* Each kind has a thread, which does its jobs in their order. */
enum archive_job_kind { ARCHIVE_PASS, ARCHIVE_READ, ARCHIVE_REMOVAL, ARCHIVE_JOB_KINDS };

/* Where the finished jobs of one shard wait. */
struct archive_inbox {
    struct list jobs; /* under the archive's mutex */
    _Atomic bool has_jobs;
    uint16_t shard;
};

/* Owner: who submits it, but the archive until it is taken from the inbox. */
struct archive_job {
    struct list link;
    enum archive_job_kind kind;
    struct archive_inbox *inbox;
    int rc; /* 0, ERR_STOPPED, or as its kind says */
};

/* Append `count` chunks at file.end. A file without chunks is made anew. */
struct archive_append {
    struct archive_file file;
    uint32_t count;
    bool is_cached;  /* The chunks are to stay in the page cache, however many they are. */
    bool is_written; /* result; false also for the later appends of a stream whose append failed */
};

/* Write and sync. With rc 0 the written appends are durable. The others may be tried again. */
struct archive_pass {
    struct archive_job job;
    struct ring appends; /* of struct archive_append */
    struct ring chunks;  /* of struct str: those of all appends, in their order */
};

enum archive_seek { SEEK_POSITION, SEEK_OFFSET, SEEK_TIME };

/* Read whole, checked chunks. ERR_CORRUPT: the one at `position` is damaged. Else -errno. */
struct archive_read {
    struct archive_job job;
    struct archive_file file;
    uint64_t
        end_offset; /* The file's chunks end at this offset and time. Only the reader's thread checks that. */
    uint64_t end_ms;
    enum archive_seek seek; /* by offset or time it sets `position`: shortly before `target` */
    uint64_t target;
    uint64_t position;
    uint32_t wanted_bytes; /* it reads more only for a larger chunk */
    bool is_cached; /* Use the page cache. Nobody may write to the file past that cache any more. */
    bool skips_damage; /* a CHUNK_LOST takes the place of what is damaged */

    uint8_t *buffer; /* heap, or NULL; kept for the next read. Freed by: the job's owner */
    size_t capacity;
    struct str chunks;    /* result, in `buffer` */
    bool has_skipped;     /* result: `chunks` stand for damage */
    uint64_t next_offset; /* result at damage: of the first message behind it; 0: unknown */
};

/* Does that job at once, without an archive, and returns its rc. */
MUST_CHECK int archive_read_from(struct disk *disk, struct archive_read *read);

/* The files [first, end) of a stream. */
struct archive_range {
    uint64_t stream;
    uint64_t first;
    uint64_t end;
};

/* Remove them, slowly enough not to hold up the log. Some may be missing. */
struct archive_removal {
    struct archive_job job;
    struct archive_range files;
};

/* ---- life ---- */

/* The functions are called on the archive's threads. */
struct archive_settings {
    struct disk *disk; /* borrowed */
    bool is_threaded;  /* false: archive_step does the work, for tests that must repeat */
    void *context;
    void (*done)(void *context, uint16_t shard); /* its inbox has a job */
    void (*failed)(void *context, int error); /* a sync has failed: no pass succeeds from now on */
};

/* A thread begins with its first job. */
MUST_CHECK struct archive *archive_new(const struct archive_settings *settings);
/* Any thread. */
void archive_submit(struct archive *archive, struct archive_job *job);
/* Starts the threads that the system has refused so far. It must be called from time to time, but not during or after
 * archive_stop. Any thread. */
void archive_retry_threads(struct archive *archive);
/* The oldest finished job; NULL: there is none. */
struct archive_job *archive_take(struct archive *archive, struct archive_inbox *inbox);
/* Do the oldest job of this kind. False: there is none. */
bool archive_step(struct archive *archive, enum archive_job_kind kind);
/* While this holds, no removal begins. One that is under way goes on: the log has forgotten its files. Any thread. */
void archive_hold_removals(struct archive *archive, bool holds);
/* Has the copier lacked room a moment ago? A quota does not show in the free space of a volume. Any thread. */
bool archive_lacks_room(const struct archive *archive);
/* Returns how long the copier has been at its current pass, or 0. Any thread. */
uint64_t archive_write_wait_ms(const struct archive *archive);
struct disk *archive_disk(const struct archive *archive);
/* End the threads. All jobs are in their inboxes then. Returns the error of a failed sync, or 0. */
int archive_stop(struct archive *archive);
void archive_free(struct archive *archive);

/* Before the first job: cuts off what the file has behind file->end. */
void archive_cut_file(struct archive *archive, const struct archive_file *file);
/* Before the first job: remove all files but `kept`, which this sorts. A crash leaves such files. `puts_aside`: only
 * rename them, since the log that named them may be lost. */
void archive_sweep(struct archive *archive, struct archive_range *kept, size_t count,
                   bool puts_aside);

#endif
