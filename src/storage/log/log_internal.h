/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of the log share. */
#ifndef TOKKI_STORAGE_LOG_INTERNAL_H
#define TOKKI_STORAGE_LOG_INTERNAL_H

#include "base/disk_buffer.h"
#include "storage/format/part_places.h"
#include "storage/log/log.h"
#include "storage/log/reserve.h"
#include "storage/log/salvage.h"

#include <errno.h>
#include <pthread.h>
#include <string.h>

/* A batch is cut at this, so that the confirms of a burst do not wait for all of it. */
#define BATCH_BYTES (4U * 1024U * 1024U)
/* Zeros in front of a batch save its sync the work of the file system. From this size on they cost more than that. */
#define LARGE_BATCH_BYTES (32U * 1024U)

#define LOCK_FILE "tokkimq.lock"

/* Records under way to the disk, or of a checkpoint. Owner: the stream, then the log, then
 * (returned) the stream again. */
struct log_part {
    struct log_part *next;
    struct log_stream *stream;
    uint64_t number;
    uint32_t used;
    uint32_t capacity;
    uint16_t flags; /* PART_...: of one that the cleaner moves */
    bool is_vital;  /* of a checkpoint: written twice */
    uint8_t data[] __attribute__((aligned(RECORD_ALIGN)));
};

/* In the number of a cold segment (cold_segment.c): those come behind all others and
 * are none of the replay's. */
#define SEGMENT_COLD (1ULL << 63)

/* A segment that may hold something needed. Owner: the log. Thread: under
 * log->mutex once threads run. */
struct segment {
    struct segment *next; /* the following number */
    struct segment_header header;
    uint32_t seed;
    uint32_t slot;          /* log->slots[slot] is this one */
    uint32_t parts;         /* that log->places has in it */
    uint64_t cold_end;      /* behind the last batch of a cold segment; 0 after a start */
    uint64_t listed_in;     /* number of the newest checkpoint whose PARTS name it */
    bool is_cached;         /* it was written through the page cache, and is read so */
    bool is_stuck;          /* something in it could not be moved: the cleaner passes it over */
    bool is_pinned;         /* a backup has still to copy it (pin.h) */
    uint64_t read_in;       /* the newest round of fetches that reads it: not recycled meanwhile */
    struct disk_file *file; /* the reader's; NULL: not open */
};

static inline bool segment_is_cold(const struct segment *segment)
{
    return (segment->header.number & SEGMENT_COLD) != 0;
}

/* Where a batch begins. */
struct log_position {
    uint64_t segment; /* 0: nothing was ever written */
    uint64_t offset;
    uint64_t sequence;
};

struct stream_mark {
    uint16_t stream;
    lsn_t upto;
};

/* Owner: who gathers, then the log. */
struct log_checkpoint {
    struct log *log;
    struct log_position replay;
    struct log_gather all;
    struct stream_mark *marks;
    size_t mark_count;
    bool is_clean;
};

/* Reads one segment as far as needed. `data` has the bytes [first, loaded), each at its offset in the file. */
struct segment_reader {
    struct log *log;
    struct disk_file *file;
    uint64_t number; /* 0: none is open */
    uint64_t size;
    uint64_t first;
    uint64_t loaded;
    uint64_t checked; /* part whose checksum was looked at last */
    bool is_checked_damaged;
    uint64_t capacity;
    struct disk_buffer buffer;
    uint8_t *data; /* of `buffer` */
};

/* Where the cleaner writes (cold_segment.c). */
struct cold_segment {
    struct disk_file *file;  /* NULL: none is begun */
    struct segment *segment; /* of that; under log->mutex */
    uint64_t last;           /* number of the newest, without SEGMENT_COLD */
    uint64_t offset;         /* of the next batch */
    uint64_t sequence;       /* of the next batch */
    uint64_t salt_state;
};

/* What room.c knows. Thread: under log->mutex, but the first three never change after log_start. */
struct log_room {
    uint64_t volume_bytes; /* 0: unknown */
    bool keeps_reserve;
    bool is_transient;
    bool has_alarm;    /* log_set_short_of_room */
    bool wants_fill;   /* the reserve may lack something */
    int write_error;   /* the writer waits for room, after this error; or 0 */
    uint64_t retry_ns; /* no file is prepared before this time */
    /* The writer thread is blocked by a full disk, so the reader thread may copy unwritten records from memory. */
    bool lacks_file;
};

/* The copies of checkpoints that a start has found (checkpoint_copy.h). */
struct found_copies {
    uint64_t newest; /* 0: there is none */
    bool has_others; /* than that of the newest checkpoint */
    bool is_read;    /* the copy stands for the newest checkpoint */
};

/* The file of newest_batch.h. Thread: the writer's, once it runs. */
struct newest_batch {
    struct disk_file *file; /* NULL: the log does without it */
    uint64_t sequence;      /* what it said at the start; or 0 */
};

/* How the writing side reaches the reader and the cleaner, which are built on top of it. */
struct log_hooks {
    /* A batch was written, or room.lacks_file is set. Thread: the writer's. */
    void (*written)(struct log *log);
    /* The log has failed. Thread: any. */
    void (*failed)(struct log *log);
    /* A checkpoint is about to be begun. Thread: under log->mutex. */
    void (*checkpoint_begins)(struct log *log);
    /* The segment is to be recycled. Returns false if it is still in use and must stay. Thread: under log->mutex. */
    bool (*release_segment)(struct log *log, const struct segment *segment);
};

/* Owner: the node. Threads: `writer` writes batches, `helper` prepares segments and writes
 * checkpoints; `reader` answers fetches; with is_threaded false all are the caller of log_step. */
struct log {
    struct disk *disk;
    struct log_settings settings;
    uint64_t directory_id;
    _Atomic uint32_t format;        /* what the format file says */
    _Atomic uint32_t needed_format; /* what it has to say before anything else is written */
    pthread_mutex_t format_mutex;   /* of who writes it */
    uint32_t part_bytes;
    struct log_stream *streams;
    bool is_new;
    bool was_clean;

    /* Any thread. */
    _Atomic uint64_t next_part;
    _Atomic(struct log_part *) submitted; /* newest first */
    _Atomic bool is_sleeping;             /* the writer */
    _Atomic bool is_idle;                 /* it has nothing under way */
    _Atomic bool is_stopping;
    _Atomic bool expects_reads;
    _Atomic uint64_t syncs; /* log_write_counts */
    _Atomic uint64_t written_bytes;
    _Atomic uint64_t last_sync_ns;
    _Atomic uint64_t writing_since_ms; /* when the present batch was begun; 0: there is none */
    struct histogram sync_times;
    _Atomic int failure;
    pthread_mutex_t wake_mutex;
    pthread_cond_t wake;

    /* The writer's. */
    struct log_part *first; /* taken, not written yet, oldest first */
    struct log_part *last;
    struct disk_file *file; /* of the last segment */
    struct segment *current;
    uint64_t zeroed_to; /* the current segment was written once up to here */
    uint64_t old_end;   /* The current segment has no old bytes from here on. */
    uint64_t
        replayed; /* where the last batch of the replay begins; 0: none is in the last segment */
    struct disk_buffer buffer;
    uint64_t salt_state;
    bool is_sealed; /* nothing durable is at the very end of the log */

    /* Under the mutex. */
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    struct segment *segments; /* oldest first */
    struct segment **slots;   /* the same by their slots; NULL: free */
    uint32_t slot_count;
    struct part_places places;    /* of all parts that may be asked for */
    struct log_position position; /* of the next batch */
    uint64_t since_checkpoint;    /* bytes */
    uint64_t vital_segment;       /* log_note_vital: the oldest that may have such a record; or 0 */
    bool is_checkpoint_due;       /* told, and not begun yet */
    bool wants_spare;
    bool is_space_low; /* the next segment could not be prepared ... */
    bool has_told_low; /* ... and events.space knows */
    struct log_room room;
    bool has_writer_ended;
    /* Somebody waits for what was submitted: a full disk is not waited for any more. */
    bool is_ending;
    uint64_t spares[2]; /* numbers of prepared files */
    uint32_t spare_count;
    uint64_t unwritten_spare;   /* the number of the last one that got no zeros; or 0 */
    uint32_t usual_batch;       /* a moving average of their bytes; only the writer changes it */
    uint64_t last_spare;        /* number given out */
    uint64_t checkpoint;        /* number of the newest file, 0 when there is none */
    uint64_t copied_checkpoint; /* the same number if that one has a copy, else 0 */
    /* Its file stays for a backup, also when there is a newer one (pin.h); or 0. */
    uint64_t pinned_checkpoint;
    /* Nothing becomes durable before (pin.h); 0: there is no pause. Shards read it without the mutex. */
    _Atomic uint64_t paused_until_ns;
    bool is_checkpointing;
    bool does_checkpoint_wait;      /* another one was wanted meanwhile */
    struct log_checkpoint *pending; /* for the helper */
    uint64_t weight;                /* live bytes, as the newest checkpoint since the start says */
    uint64_t
        weighed_in; /* number of the segment that was written when it began; 0: there was none */

    /* Replay. */
    struct log_position replay;
    struct segment_reader reader;
    struct found_copies copies;
    struct salvage_rules salvage;
    uint32_t dropped_bytes; /* of an incomplete last batch, which begins at `position` */
    /* Without the header of such a batch, its remains may lie in so many bytes from there. */
    uint32_t suspect_bytes;
    bool has_dropped;
    bool has_lost_end;
    bool has_gap;            /* the replay has passed over something that is lost ... */
    uint64_t whole_until_ms; /* ... and what came before is of this time, by the wall clock; or 0 */
    struct disk_file *report;
    uint64_t report_end;

    struct cold_segment cold; /* the helper's */
    struct reserve reserve;
    /* What the files of newest.h say; 0: there is none. The writer's, and the helper's. */
    uint64_t noted_segment;
    uint64_t noted_checkpoint;
    struct newest_batch newest_batch;

    const struct log_hooks *hooks;
    struct fetcher *fetcher;
    struct cleaner *cleaner;

    pthread_t writer;
    pthread_t helper;
    bool has_threads;
};

static inline bool are_zeros(const uint8_t *at, size_t bytes)
{
    return bytes == 0 || (at[0] == 0 && memcmp(at, at + 1, bytes - 1) == 0);
}

/* Names of files. */
void segment_name(uint64_t number, char name[DISK_NAME_MAX]);
void spare_name(uint64_t number, char name[DISK_NAME_MAX]);
void checkpoint_name(uint64_t number, char name[DISK_NAME_MAX]);
#define CHECKPOINT_NEW "checkpoint.new"
#define SPARE_NEW "spare.new"

/* Fill *error and return `code`. */
__attribute__((format(printf, 5, 6))) int log_error_set(struct log_error *error, int code,
                                                        const char *file, uint64_t offset,
                                                        const char *format, ...);

/* format_file.c: with log->directory_id. */
MUST_CHECK int format_file_write(struct log *log, uint32_t format);
/* Before anything is written: make the file say what log_need_format has asked for.
 * The writer's, the helper's. */
MUST_CHECK int format_raise(struct log *log);
/* Fill *error: this file needs a program that knows `format`. `program` is the first such,
 * or "". Returns ERR_REFUSED. */
int format_is_newer(struct log_error *error, const char *file, uint64_t format,
                    const char *program);
/* Fills log->directory_id and log->format. ERR_NOT_FOUND: there is none. ERR_REFUSED: of a newer
 * format. ERR_CORRUPT: damaged; else -errno. `*is_whole`: its sum is right. */
MUST_CHECK int format_file_read(struct log *log, bool *is_whole, struct log_error *error);

/* room.c */
/* How long the writer waits before it looks for room again. */
#define ROOM_RETRY_NS 100000000U

static inline bool is_out_of_room(int rc)
{
    return rc == -ENOSPC || rc == -EDQUOT;
}

/* Thread: under log->mutex. */
static inline bool room_is_short(const struct log *log)
{
    return log->room.has_alarm || log->has_told_low;
}

/* Has room_prepare work now? Else `*until` is lowered to when it has. Thread: under log->mutex. */
bool room_is_due(const struct log *log, uint64_t *until);
/* Fills the reserve, makes a spare segment if one is wanted, and tells events.space. Thread: the helper's. */
void room_prepare(struct log *log);
/* The reserve may lack something now, or the log has freed room. */
void room_note_change(struct log *log, bool has_freed);
/* Takes the result of a call that may be repeated, so never that of a sync. True: the call lacked room, and is to be
 * repeated now. Thread: the writer's. */
bool room_await(struct log *log, int rc);

/* log_stream.c */
struct log_part *part_new(uint32_t capacity);
/* Free `part` and all that follow it. NULL is fine. */
void parts_free(struct log_part *part);
void stream_init(struct log_stream *stream, struct log *log, uint16_t id);
void stream_fini(struct log_stream *stream);
/* The writer is done with it. */
void part_return(struct log_part *part);
/* To the writer. A moved one is freed when it is written. Any thread. */
void part_submit(struct log *log, struct log_part *part);

/* segment.c */
struct segment *segment_add(struct log *log, const struct segment_header *header);
/* A part lies in this segment now; it may have been known elsewhere. Thread: under
 * log->mutex once threads run. */
void segment_add_part(struct log *log, struct segment *segment, const struct part_header *part,
                      uint32_t offset);
struct segment *segment_find(const struct log *log, uint64_t number);
/* Is it behind the replay, when that begins at `keep_from`: may it be cleaned and let go of? A cold
 * one always, but for the one that is being written. Thread: under log->mutex. */
bool segment_is_before(const struct log *log, const struct segment *segment, uint64_t keep_from);
/* Remove a file that is not needed any more; a warning when that fails. */
void segment_drop_file(struct log *log, const char *name);
/* Of a generator's own state. */
uint64_t log_next_salt(uint64_t *state);
void segment_free(struct segment *segment);
/* Behind this offset of the current segment the next one is prepared. Thread: the writer's, or under log->mutex. */
static inline uint64_t segment_spare_offset(const struct log *log)
{
    return MIN(log->current->header.bytes, log->settings.segment_bytes) / 4;
}
/* Begin the segment behind the current one. Thread: the writer's. */
MUST_CHECK int segment_roll(struct log *log);
/* Make a file ready to become a segment: the helper's job. */
MUST_CHECK int segment_prepare(struct log *log);
/* Let go of segments before `keep_from` that hold no part of the sorted ranges
 * `live` and `read` (or NULL). */
void segments_recycle(struct log *log, uint64_t keep_from, const struct log_ranges *live,
                      const struct log_ranges *read);
/* Removes the spare files that the writer does not need soon. Thread: the helper's. */
void segments_drop_spares(struct log *log);
MUST_CHECK int segment_open_first(struct log *log);
MUST_CHECK int segment_open_last(struct log *log);

/* Forget the parts that `keep` does not want, a stretch at a time: the writer waits for this mutex.
 * `keep` takes them from their segment's count itself. */
void log_forget_parts(struct log *log, part_places_keep_fn keep, void *context);

/* log_write.c: one batch of what was taken, or a seal when `seals`. Returns the failure, or 0. */
int log_write_batch(struct log *log, bool seals);
/* Take over what was submitted. True when there is something to write. */
bool log_take_submitted(struct log *log);
void log_fail(struct log *log, int error, const char *what);

/* live_parts.c */
struct live_place {
    uint64_t number;
    uint64_t segment;
    uint32_t offset;
    uint32_t bytes;
    bool is_packed;
};
/* In a PARTS frame, beside the bytes: the part is packed. */
#define PLACE_PACKED (1U << 31)
/* Owner of the list: who asked. */
struct live_places {
    struct live_place *all;
    size_t count;
};
/* Add [first, last]; ranges that are added in order become one where they touch. */
void ranges_add(struct log_ranges *ranges, uint64_t first, uint64_t last);
void ranges_sort(struct log_ranges *ranges);
/* Take over the ranges of another one. */
void live_parts_add(struct log_gather *to, const struct log_gather *from);
/* Sort the ranges and join those that touch. */
void live_parts_sort(struct log_gather *gather);
/* Is the part in one of the sorted ranges? */
bool live_parts_has(const struct log_ranges *ranges, uint64_t part);
/* Where the live parts before the replay are, by their places. Thread: the helper's. */
struct live_places live_places_collect(const struct log_checkpoint *checkpoint);

/* checkpoint.c */
/* Make a checkpoint due. */
void log_ask_for_room(struct log *log);
int checkpoint_write(struct log_checkpoint *checkpoint);
/* It was written: let go of what neither it needs nor who marks by an older one (or NULL). */
void checkpoint_recycle(const struct log_checkpoint *checkpoint,
                        const struct log_checkpoint *marked);
void checkpoint_remove(struct log *log, uint64_t number);
void checkpoint_free(struct log_checkpoint *checkpoint);
bool checkpoint_is_durable(const struct log_checkpoint *checkpoint);
/* checkpoint_read.c: fills log->replay, next_part and places, and calls fn with each record. */
MUST_CHECK int checkpoint_read(struct log *log, log_replay_fn fn, void *context,
                               struct log_error *error);

/* For --recover: chooses the checkpoint's copy if that has lost less. Has the chosen file lost frames that cannot be restored? */
bool checkpoint_choose_file(struct log *log);

/* segment_reader.c */
/* disk_read; with --recover past blocks that the disk does not give, which read as zeros: then
 * ERR_CORRUPT, and `*got` counts. */
MUST_CHECK int log_read_around(const struct log *log, struct disk_file *file, uint8_t *data,
                               size_t n, uint64_t offset, size_t *got);
MUST_CHECK int segment_reader_open(struct segment_reader *reader, struct log *log, uint64_t number);
/* At least the bytes up to `end`, when the file has them. */
MUST_CHECK int segment_reader_load(struct segment_reader *reader, uint64_t end);
/* Reads the bytes from `offset` on again, if segment_reader_keep_only has left them out. */
MUST_CHECK int segment_reader_load_from(struct segment_reader *reader, uint64_t offset);
/* Frees the memory of the bytes outside [from, end). Those before `from` are skipped if they were not read yet. */
void segment_reader_keep_only(struct segment_reader *reader, uint64_t from, uint64_t end);
/* The byte at `offset` was corrected in `data`: correct it in the file, too. */
MUST_CHECK int segment_reader_write_back(struct segment_reader *reader, uint64_t offset);
void segment_reader_close(struct segment_reader *reader);

/* Walk the records of a part; `id` of the first is record_id(part, 0). */
MUST_CHECK int part_walk(uint64_t number, const uint8_t *records, uint32_t bytes, log_replay_fn fn,
                         void *context);

#endif
