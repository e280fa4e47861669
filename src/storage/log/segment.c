/* SPDX-License-Identifier: Apache-2.0 */
/* Segments: files of one size, prepared ahead, filled in turn, recycled when
 * nothing in them is needed. */
#include "base/bug.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "storage/log/last_write.h"
#include "storage/log/log_internal.h"
#include "storage/log/newest.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Bytes per write of zeros. */
#define ZERO_BYTES (1024U * 1024U)
/* The same while the writer goes first, and the pause after each. */
#define SLOW_ZERO_BYTES (128U * 1024U)
#define SLOW_ZERO_PAUSE_US 7000U
/* A writer that has not moved during so many pauses is idle, or waits for this thread. */
#define SLOW_ZERO_PAUSES 8U
/* Entries of the table of parts that are looked at under the mutex at a time: some 100 us. */
#define SWEEP_SLOTS 2048U
/* The bound of the disk's use (FORMAT.md, section 7) has a reserve of so many segments. Near the
 * bound no more than so many bytes per microsecond are written: a third of what the disk can do. */
#define RESERVE_SEGMENTS 8U
#define CROWDED_RATE 400U

void segment_name(uint64_t number, char name[DISK_NAME_MAX])
{
    snprintf(name, DISK_NAME_MAX, "%s-%016llx", number & SEGMENT_COLD ? "cold" : "segment",
             (unsigned long long)(number & ~SEGMENT_COLD));
}

void spare_name(uint64_t number, char name[DISK_NAME_MAX])
{
    snprintf(name, DISK_NAME_MAX, "spare-%016llx", (unsigned long long)number);
}

/* ---- what is known of them ---- */

/* Segments are few and begin rarely: no list of free slots. */
static void take_slot(struct log *log, struct segment *segment)
{
    uint32_t slot = 0;

    while (slot < log->slot_count && log->slots[slot])
        slot++;
    if (slot == log->slot_count) {
        log->slots = mem_resize(log->slots, (slot + 1) * sizeof *log->slots);
        log->slot_count++;
    }
    log->slots[slot] = segment;
    segment->slot = slot;
}

struct segment *segment_add(struct log *log, const struct segment_header *header)
{
    struct segment *segment = mem_alloc_zero(sizeof *segment);
    struct segment **at = &log->segments;

    segment->header = *header;
    segment->seed = format_seed(header->salt);
    take_slot(log, segment);
    while (*at && (*at)->header.number < header->number)
        at = &(*at)->next;
    segment->next = *at;
    *at = segment;
    return segment;
}

void segment_add_part(struct log *log, struct segment *segment, const struct part_header *part,
                      uint32_t offset)
{
    struct part_place place = {
        .number = part->number,
        .segment = segment->slot,
        .offset = offset,
        .bytes = part->bytes,
        .is_packed = (part->flags & PART_PACKED) != 0,
    };
    struct part_place old;

    if (part_places_put(&log->places, &place, &old))
        log->slots[old.segment]->parts--;
    segment->parts++;
}

bool segment_is_before(const struct log *log, const struct segment *segment, uint64_t keep_from)
{
    if (segment_is_cold(segment))
        return segment != log->cold.segment;
    return segment->header.number < keep_from;
}

struct segment *segment_find(const struct log *log, uint64_t number)
{
    struct segment *segment = log->segments;
    while (segment && segment->header.number != number)
        segment = segment->next;
    return segment;
}

void segment_free(struct segment *segment)
{
    disk_close(segment->file);
    mem_free(segment);
}

/* ---- preparing ---- */

struct zero_pace {
    uint64_t writer_offset; /* at the last look */
    uint32_t pauses_left;
};

/* Each sync of the log also waits for the zeros that were written before it: tens of milliseconds at full speed. So they
 * go slowly while the writer works and needs no new segment soon: they begin when a quarter of its segment is full, and must
 * be done at seven eighths. */
static bool should_zero_slowly(struct log *log, uint64_t zeroed, struct zero_pace *pace)
{
    uint64_t before = pace->writer_offset;

    pthread_mutex_lock(&log->mutex);
    pace->writer_offset = log->position.offset;
    pthread_mutex_unlock(&log->mutex);
    if (pace->writer_offset > before)
        pace->pauses_left = SLOW_ZERO_PAUSES;
    else if (pace->pauses_left > 0)
        pace->pauses_left--;
    return pace->pauses_left > 0 &&
           pace->writer_offset < log->settings.segment_bytes / 4 + zeroed / 8 * 5;
}

/* Filled with zeros, so that later writes change no metadata of the file system, and a sync is one
 * write of the disk: 85 us instead of 160 to 200. */
static int write_zeros(struct log *log, struct disk_file *file)
{
    uint8_t *zeros = mem_alloc_aligned(DISK_ALIGN, ZERO_BYTES);
    uint64_t bytes = log->settings.segment_bytes;
    struct zero_pace pace = {.writer_offset = UINT64_MAX};
    int rc = 0;

    memset(zeros, 0, ZERO_BYTES);
    for (uint64_t at = 0, piece; at < bytes && rc == 0; at += piece) {
        bool is_slow = should_zero_slowly(log, at, &pace);
        piece = MIN(bytes - at, (uint64_t)(is_slow ? SLOW_ZERO_BYTES : ZERO_BYTES));
        rc = disk_write(file, zeros, (size_t)piece, at);
        if (is_slow)
            usleep(SLOW_ZERO_PAUSE_US);
    }
    mem_free(zeros);
    return rc;
}

static int make_file(struct log *log, const char *name, bool needs_zeros)
{
    struct disk_file *file;
    int rc = disk_open(log->disk, name, DISK_CREATE | DISK_DIRECT, &file);

    if (rc != 0)
        return rc;
    rc = disk_reserve(file, log->settings.segment_bytes);
    if (rc == 0 && needs_zeros)
        rc = write_zeros(log, file);
    if (rc == 0)
        rc = disk_sync(file);
    disk_close(file);
    return rc;
}

void segment_drop_file(struct log *log, const char *name)
{
    int rc = disk_unlink(log->disk, name);
    if (rc != 0 && rc != -ENOENT)
        log_warn("cannot remove a file of the data directory. Check the disk", "file=%s error='%s'",
                 name, err_text(rc));
}

static void add_spare(struct log *log, uint64_t number)
{
    pthread_mutex_lock(&log->mutex);
    BUG_ON(log->spare_count == ARRAY_LEN(log->spares), "%u spare segments", log->spare_count);
    log->spares[log->spare_count++] = number;
    log->is_space_low = false; /* a stop that needs the next one at once is not to give up */
    pthread_cond_broadcast(&log->changed);
    pthread_mutex_unlock(&log->mutex);
}

int segment_prepare(struct log *log)
{
    char name[DISK_NAME_MAX];
    uint64_t number;
    bool needs_zeros;
    int rc;

    pthread_mutex_lock(&log->mutex);
    needs_zeros = log->usual_batch < LARGE_BATCH_BYTES;
    log->unwritten_spare = needs_zeros ? 0 : log->last_spare + 1;
    pthread_mutex_unlock(&log->mutex);
    rc = make_file(log, SPARE_NEW, needs_zeros);
    if (rc != 0) {
        segment_drop_file(log, SPARE_NEW); /* it may be what fills the disk */
        return rc;
    }
    number = ++log->last_spare;
    spare_name(number, name);
    rc = disk_rename(log->disk, SPARE_NEW, name);
    if (rc != 0)
        return rc;
    add_spare(log, number);
    return 0;
}

/* ---- beginning one ---- */

/* splitmix64: salts need not be secret for ever, only unknown to who sends messages. */
uint64_t log_next_salt(uint64_t *state)
{
    uint64_t z = *state += 0x9E3779B97F4A7C15ULL;
    z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9ULL;
    z = (z ^ (z >> 27)) * 0x94D049BB133111EBULL;
    return z ^ (z >> 31);
}

static int write_header(struct log *log, struct disk_file *file,
                        const struct segment_header *header)
{
    int rc;

    /* The buffer is free between batches. */
    segment_header_write(header, log->buffer.data);
    do
        rc = disk_write(file, log->buffer.data, SEGMENT_HEADER_BYTES, 0);
    while (room_await(log, rc));
    return rc;
}

/* The new name may need another block of the directory. */
static int rename_segment(struct log *log, const char *from, const char *to)
{
    int rc;

    do
        rc = disk_rename(log->disk, from, to);
    while (room_await(log, rc));
    return rc;
}

static struct segment_header next_header(struct log *log, uint64_t bytes)
{
    const struct log_position *position = &log->position;
    return (struct segment_header){
        .directory_id = log->directory_id,
        .number = position->segment + 1,
        .salt = log_next_salt(&log->salt_state),
        .first_sequence = position->sequence,
        .previous_end = position->offset,
        .bytes = bytes,
    };
}

static void become_current(struct log *log, struct disk_file *file,
                           const struct segment_header *header, bool is_cached)
{
    disk_close(log->file);
    log->file = file;
    pthread_mutex_lock(&log->mutex);
    log->current = segment_add(log, header);
    log->current->is_cached = is_cached;
    log->position.segment = header->number;
    log->position.offset = SEGMENT_HEADER_BYTES;
    pthread_mutex_unlock(&log->mutex);
}

void log_expect_reads(struct log *log, bool expects)
{
    if (atomic_load_explicit(&log->expects_reads, memory_order_relaxed) != expects)
        atomic_store_explicit(&log->expects_reads, expects, memory_order_relaxed);
}

/* Shall the next segment be written through the page cache? That costs 0.25 us more for 1 KiB, but
 * what is there is read four times as fast. So yes while reads are expected, up to a share of the
 * memory: then the beginning of a long backlog, which is read first, is cached. */
static bool shall_be_cached(struct log *log)
{
    uint64_t cached = log->settings.segment_bytes;

    if (!atomic_load_explicit(&log->expects_reads, memory_order_relaxed))
        return false;
    pthread_mutex_lock(&log->mutex);
    for (const struct segment *segment = log->segments; segment; segment = segment->next)
        cached += segment->is_cached ? segment->header.bytes : 0;
    pthread_mutex_unlock(&log->mutex);
    return cached <= log->settings.cached_bytes;
}

/* Returns where the last block of [from, end) ends that is not all zeros, or `from`. An unreadable block counts as such a
 * block, since a write may still succeed there. */
static uint64_t find_used_end(struct log *log, struct disk_file *file, uint64_t from, uint64_t end)
{
    while (end > from) {
        size_t bytes = (size_t)MIN(end - from, (uint64_t)LOG_SEGMENT_MIN);
        size_t got = 0;
        size_t used;

        if (disk_read(file, log->buffer.data, bytes, end - bytes, &got) != 0)
            return end;
        used = last_write_before_zeros(log->buffer.data, got);
        end -= bytes;
        if (used > 0)
            return end + used;
    }
    return from;
}

/* A file that was used before has a header, so a new one need not be read. No start reads the transient log. */
static uint64_t find_old_end(struct log *log, struct disk_file *file, uint64_t bytes)
{
    if (log->room.is_transient || find_used_end(log, file, 0, SEGMENT_HEADER_BYTES) == 0)
        return 0;
    return find_used_end(log, file, SEGMENT_HEADER_BYTES, bytes);
}

/* The header is on the disk before the file gets its name, so a segment has one always. */
static int begin_segment(struct log *log, const char *from, uint64_t bytes)
{
    struct segment_header header = next_header(log, bytes);
    char name[DISK_NAME_MAX];
    bool is_cached = shall_be_cached(log);
    struct disk_file *file;
    int rc = disk_open(log->disk, from, is_cached ? 0 : DISK_DIRECT, &file);

    if (rc != 0)
        return rc;
    segment_name(header.number, name);
    log->old_end = find_old_end(log, file, bytes);
    rc = write_header(log, file, &header);
    if (rc == 0)
        rc = disk_sync(file);
    if (rc == 0)
        rc = rename_segment(log, from, name);
    if (rc == 0)
        rc = disk_sync_dir(log->disk);
    if (rc == 0)
        rc = newest_note_segment(log, header.number);
    if (rc != 0) {
        disk_close(file);
        return rc;
    }
    become_current(log, file, &header, is_cached);
    log->zeroed_to = bytes;
    return 0;
}

/* The first segment of a new directory gets its zeros later, so that a
 * node starts in milliseconds. */
int segment_open_first(struct log *log)
{
    struct disk_file *file;
    int rc = format_raise(log); /* there may have been no room for it when the log was opened */

    if (rc == 0)
        rc = disk_open(log->disk, SPARE_NEW, DISK_CREATE | DISK_DIRECT, &file);
    if (rc != 0)
        return rc;
    rc = disk_reserve(file, log->settings.segment_bytes);
    disk_close(file);
    if (rc == 0)
        rc = begin_segment(log, SPARE_NEW, log->settings.segment_bytes);
    else
        segment_drop_file(log, SPARE_NEW); /* some file systems keep what they found room for */
    log->zeroed_to = 0;
    return rc;
}

/* Write and sync the last batch once more. If the process before was killed before its sync, or the
 * sync failed, what replay has read may be in the page cache only, and no later sync writes it.
 * What clients are shown from now on must not vanish. */
static int rewrite_last_batch(struct log *log)
{
    struct segment_reader *reader = &log->reader;
    int rc = 0;

    if (log->replayed != 0) {
        rc = segment_reader_open(reader, log, log->position.segment);
        if (rc == 0)
            rc = segment_reader_load(reader, log->position.offset);
        if (rc == 0)
            rc = disk_write(log->file, reader->data + log->replayed,
                            (size_t)(log->position.offset - log->replayed), log->replayed);
    }
    return rc == 0 ? disk_sync(log->file) : rc;
}

int segment_open_last(struct log *log)
{
    char name[DISK_NAME_MAX];
    int rc;

    log->current = segment_find(log, log->position.segment);
    BUG_ON(!log->current, "the segment that is written to is unknown");
    segment_name(log->position.segment, name);
    newest_note_checkpoint(log, log->checkpoint);
    rc = newest_note_segment(log, log->position.segment);
    if (rc == 0)
        rc = disk_open(log->disk, name, DISK_DIRECT, &log->file);
    if (rc != 0)
        return rc;
    last_write_keep(log);
    return rewrite_last_batch(log);
}

/* The file that becomes the next segment. */
struct next_file {
    char name[DISK_NAME_MAX];
    uint64_t bytes; /* 0: none was found */
    bool is_unwritten;
    bool is_of_reserve;
};

/* Thread: under log->mutex. */
static void pop_spare(struct log *log, struct next_file *out)
{
    spare_name(log->spares[0], out->name);
    out->bytes = log->settings.segment_bytes;
    out->is_unwritten = log->spares[0] == log->unwritten_spare;
    log->spares[0] = log->spares[1];
    log->spare_count--;
    log->wants_spare = false;
}

/* The file for compaction goes last, but it goes: nothing is freed while the writer waits. */
static void take_reserve(struct log *log, struct next_file *out)
{
    *out = (struct next_file){.name = SEGMENT_NEW, .is_unwritten = true};
    out->bytes = reserve_take(&log->reserve, RESERVE_WRITER, out->name);
    if (out->bytes == 0)
        out->bytes = reserve_take(&log->reserve, RESERVE_COLD, out->name);
    out->is_of_reserve = out->bytes != 0;
}

static int take_file_unthreaded(struct log *log, struct next_file *out)
{
    int rc = log->spare_count == 0 ? segment_prepare(log) : 0;

    if (rc == 0)
        pop_spare(log, out);
    else
        take_reserve(log, out);
    return out->bytes != 0 ? 0 : rc;
}

/* Wait for a spare file, or on a full disk for one of the reserve. Nothing is confirmed meanwhile. */
static int take_file(struct log *log, struct next_file *out)
{
    bool gives_up = false;

    pthread_mutex_lock(&log->mutex);
    log->wants_spare = true;
    pthread_cond_broadcast(&log->changed);
    while (log->spare_count == 0 && out->bytes == 0 && !gives_up) {
        if (log->is_space_low) {
            gives_up = log->is_ending || atomic_load(&log->is_stopping);
            log->room.lacks_file = true;
            pthread_mutex_unlock(&log->mutex);
            take_reserve(log, out);
            log->hooks->written(log);
            pthread_mutex_lock(&log->mutex);
        }
        if (log->spare_count == 0 && out->bytes == 0 && !gives_up)
            thread_wait_until(&log->changed, &log->mutex, clock_mono_ns() + ROOM_RETRY_NS);
    }
    log->room.lacks_file = false;
    if (out->bytes == 0 && log->spare_count > 0)
        pop_spare(log, out);
    pthread_mutex_unlock(&log->mutex);
    return out->bytes != 0 ? 0 : -ENOSPC;
}

/* Is the use of the disk near the bound of FORMAT.md, section 7? All that was written since the
 * newest checkpoint counts as live. A backlog that only grows never comes near, and neither does a
 * message that many queues share, since it is weighed once for each. Thread: under log->mutex. */
static bool is_crowded(const struct log *log)
{
    uint64_t each = log->settings.segment_bytes;
    uint64_t since = (log->position.segment - log->weighed_in + 1) * each;
    uint64_t use = log->spare_count * each;

    if (log->weighed_in == 0)
        return false;
    for (const struct segment *segment = log->segments; segment; segment = segment->next)
        use += segment->is_pinned ? 0 : segment->header.bytes; /* no cleaner frees a pinned one */
    return use > 2 * log->weight + MIN(since, 2 * log->settings.checkpoint_bytes) +
                     (RESERVE_SEGMENTS - 2) * each;
}

/* Writing is faster than cleaning: near the bound, wait a moment for a segment to be freed. */
static void wait_for_cleaner(struct log *log)
{
    uint64_t until = clock_mono_ns() + log->settings.segment_bytes * 1000 / CROWDED_RATE;
    bool has_time = true;

    if (!log->has_threads)
        return;
    pthread_mutex_lock(&log->mutex);
    while (has_time && !log->is_ending && !atomic_load(&log->is_stopping) && is_crowded(log))
        has_time = thread_wait_until(&log->changed, &log->mutex, until);
    pthread_mutex_unlock(&log->mutex);
}

/* The next checkpoint can free the segment that was just left, and must do so before the reserve is used up. */
static void note_use_of_reserve(struct log *log)
{
    room_note_change(log, false);
    if (!log_checkpoint_must_wait(log))
        log_ask_for_room(log);
}

int segment_roll(struct log *log)
{
    struct next_file next;
    uint32_t tries = 0;
    int rc;

    wait_for_cleaner(log);
    /* Somebody may have deleted the spare files. They held nothing, so a new one does as well. */
    do {
        next = (struct next_file){0};
        rc = log->has_threads ? take_file(log, &next) : take_file_unthreaded(log, &next);
        if (rc == 0)
            rc = begin_segment(log, next.name, next.bytes);
    } while (rc == -ENOENT && tries++ < ARRAY_LEN(log->spares));
    if (next.is_unwritten)
        log->zeroed_to = 0;
    if (rc == 0 && next.is_of_reserve)
        note_use_of_reserve(log);
    return rc;
}

/* ---- letting go ---- */

struct sweep {
    struct log *log;
    uint64_t keep_from;
    const struct log_ranges *live;
    const struct log_ranges *read;
};

static bool keep_part(void *context, const struct part_place *place)
{
    const struct sweep *sweep = context;
    struct segment *segment = sweep->log->slots[place->segment];

    if (!segment_is_before(sweep->log, segment, sweep->keep_from) ||
        live_parts_has(sweep->live, place->number) ||
        (sweep->read && live_parts_has(sweep->read, place->number)))
        return true;
    segment->parts--;
    return false;
}

void log_forget_parts(struct log *log, part_places_keep_fn keep, void *context)
{
    size_t capacity = 0;
    size_t at = 0;

    do {
        pthread_mutex_lock(&log->mutex);
        if (capacity != log->places.capacity)
            at = 0;
        capacity = log->places.capacity;
        at = part_places_sweep(&log->places, at, SWEEP_SLOTS, keep, context);
        if (at == capacity)
            part_places_shrink(&log->places);
        pthread_mutex_unlock(&log->mutex);
    } while (at < capacity);
}

static void recycle_file(struct log *log, const struct segment_header *header)
{
    char from[DISK_NAME_MAX];
    char to[DISK_NAME_MAX];
    bool is_wanted;

    segment_name(header->number, from);
    if (reserve_offer_segment(&log->reserve, from))
        return;
    pthread_mutex_lock(&log->mutex);
    /* The setting may have changed since. */
    is_wanted =
        log->spare_count < ARRAY_LEN(log->spares) && header->bytes == log->settings.segment_bytes;
    pthread_mutex_unlock(&log->mutex);
    if (!is_wanted) {
        segment_drop_file(log, from);
        return;
    }
    spare_name(++log->last_spare, to);
    if (disk_rename(log->disk, from, to) == 0)
        add_spare(log, log->last_spare);
    else
        segment_drop_file(log, from);
}

void segments_drop_spares(struct log *log)
{
    char name[DISK_NAME_MAX];

    for (;;) {
        uint32_t kept;
        uint64_t number = 0;

        pthread_mutex_lock(&log->mutex);
        kept = log->wants_spare || log->position.offset > segment_spare_offset(log) ? 1 : 0;
        if (log->spare_count > kept)
            number = log->spares[--log->spare_count];
        pthread_mutex_unlock(&log->mutex);
        if (number == 0)
            return;
        spare_name(number, name);
        segment_drop_file(log, name);
    }
}

/* Does the newest checkpoint name this segment? Its parts may have moved since; then the
 * next checkpoint frees it. */
static bool is_listed(const struct log *log, const struct segment *segment)
{
    return log->checkpoint != 0 && segment->listed_in == log->checkpoint;
}

/* Take out the segments without parts. One that a checkpoint names, or that is being read,
 * waits for the next checkpoint. */
static struct segment *take_empty(struct log *log, uint64_t keep_from)
{
    struct segment *gone = NULL;
    struct segment **at = &log->segments;

    pthread_mutex_lock(&log->mutex);
    while (*at) {
        struct segment *segment = *at;
        if (!segment_is_before(log, segment, keep_from) || segment->parts > 0 ||
            segment->is_pinned || is_listed(log, segment) ||
            !log->hooks->release_segment(log, segment)) {
            at = &segment->next;
            continue;
        }
        *at = segment->next;
        segment->next = gone;
        gone = segment;
        log->slots[segment->slot] = NULL;
    }
    pthread_mutex_unlock(&log->mutex);
    return gone;
}

void segments_recycle(struct log *log, uint64_t keep_from, const struct log_ranges *live,
                      const struct log_ranges *read)
{
    struct sweep sweep = {log, keep_from, live, read};
    struct segment *gone;

    log_forget_parts(log, keep_part, &sweep);
    gone = take_empty(log, keep_from);
    room_note_change(log, gone != NULL);
    while (gone) {
        struct segment *segment = gone;
        gone = segment->next;
        recycle_file(log, &segment->header);
        segment_free(segment);
    }
}
