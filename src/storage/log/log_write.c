/* SPDX-License-Identifier: Apache-2.0 */
/* Group commit: everything that was submitted becomes one batch, one write, one sync. */
#include "base/bug.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "storage/log/batch.h"

#include <errno.h>
#include <string.h>

#define ZERO_AHEAD_BYTES (128U * 1024U)
#define CACHED_PIECE_BYTES (512U * 1024U)

void log_fail(struct log *log, int error, const char *what)
{
    /* The next start empties a transient log, so what it cannot write at its stop is no loss. */
    bool is_harmless = log->room.is_transient && atomic_load(&log->is_stopping);
    int none = 0;
    char name[DISK_NAME_MAX];

    if (!atomic_compare_exchange_strong(&log->failure, &none, is_harmless ? ERR_STOPPED : error))
        return;
    segment_name(log->position.segment, name);
    if (!is_harmless)
        log_error(
            "the message store has failed: nothing is confirmed from now on, and the node stops. "
            "Check the disk",
            "what='%s' file=%s offset=%llu error='%s'", what, name,
            (unsigned long long)log->position.offset, err_text(error));
    pthread_mutex_lock(&log->mutex);
    pthread_cond_broadcast(&log->changed);
    pthread_mutex_unlock(&log->mutex);
    log->hooks->failed(log);
    if (log->settings.events.failed && !is_harmless)
        log->settings.events.failed(log->settings.events.context, error);
}

bool log_take_submitted(struct log *log)
{
    /* Acquire: the records behind the pointers. */
    struct log_part *newest = atomic_exchange_explicit(&log->submitted, NULL, memory_order_seq_cst);
    struct log_part *oldest = NULL;
    struct log_part *last = newest;

    while (newest) {
        struct log_part *next = newest->next;
        newest->next = oldest;
        oldest = newest;
        newest = next;
    }
    if (oldest) {
        if (log->last)
            log->last->next = oldest;
        else
            log->first = oldest;
        log->last = last;
    }
    return log->first != NULL;
}

/* ---- one batch ---- */

/* Without zeros in front of it, each sync of a small batch also writes metadata of the file system. A segment that has none
 * gets them here: the first one, the one that is continued after a start, and one that was prepared for large batches. The
 * stretch is short, since the batch waits for it. */
static uint64_t zero_ahead_bytes(const struct log *log, uint64_t end)
{
    if (LIKELY(end <= log->zeroed_to) || log->usual_batch >= LARGE_BATCH_BYTES)
        return 0;
    return MIN((uint64_t)ZERO_AHEAD_BYTES, log->current->header.bytes - end);
}

static int write_zeros_between(struct log *log, uint64_t from, uint64_t end)
{
    static const uint8_t zeros[ZERO_AHEAD_BYTES] __attribute__((aligned(DISK_ALIGN)));
    int rc = 0;

    for (; from < end && rc == 0; from += sizeof zeros)
        rc = disk_write(log->file, zeros, (size_t)MIN(end - from, (uint64_t)sizeof zeros), from);
    return rc;
}

static int zero_ahead(struct log *log, uint64_t end)
{
    uint64_t bytes = zero_ahead_bytes(log, end);

    if (bytes == 0)
        return 0;
    log->zeroed_to = end + bytes;
    return write_zeros_between(log, end, end + bytes);
}

/* A start takes a batch that only zeros follow to be written over zeros (last_write.c). So if this write reaches the last
 * old bytes of the file, zeros must be durable in its place first. That costs at most one sync for each segment. */
static int wipe_last_old_bytes(struct log *log, uint64_t end)
{
    uint64_t offset = log->position.offset;
    int rc;

    if (log->old_end <= offset || log->old_end > end + zero_ahead_bytes(log, end))
        return 0;
    do
        rc = write_zeros_between(log, offset, log->old_end);
    while (room_await(log, rc));
    log->old_end = 0;
    return rc == 0 ? disk_sync(log->file) : rc;
}

/* A pause that runs out is over, and log_resume reports that. Thread: under the mutex. */
static void sit_out_pause(struct log *log)
{
    while (UNLIKELY(log->paused_until_ns != 0))
        if (!thread_wait_until(&log->changed, &log->mutex, log->paused_until_ns) &&
            clock_mono_ns() >= log->paused_until_ns)
            log->paused_until_ns = 0;
}

/* After the sync: where the parts are, and where the next batch begins. */
static void note_places(struct log *log, const struct batch *batch)
{
    bool wants_spare;

    pthread_mutex_lock(&log->mutex);
    sit_out_pause(log);
    batch_note_places(batch, log, log->current, log->position.offset);
    log->position.offset += batch->whole;
    log->position.sequence++;
    log->since_checkpoint += batch->whole;
    log->usual_batch = log->usual_batch - log->usual_batch / 32 + batch->whole / 32;
    wants_spare = !log->wants_spare && log->spare_count == 0 &&
                  log->position.offset > segment_spare_offset(log);
    log->wants_spare |= wants_spare;
    /* Wake the helper only when there is something for it: two switches of threads
     * cost as much as the write. */
    if (wants_spare || log->pending)
        pthread_cond_broadcast(&log->changed);
    pthread_mutex_unlock(&log->mutex);
}

/* Tell the streams, and give the parts back. */
static void release_parts(struct log *log, const struct batch *batch)
{
    const struct log_events *events = &log->settings.events;
    uint64_t told = 0;

    while (log->first != batch->end) {
        struct log_part *part = log->first;
        struct log_stream *stream = part->stream;
        log->first = part->next;
        if (!log->first)
            log->last = NULL;
        told |= 1ULL << stream->id;
        atomic_fetch_sub_explicit(&stream->bytes_under_way, part->capacity, memory_order_relaxed);
        atomic_store_explicit(&stream->durable, part->number, memory_order_seq_cst);
        part_return(part);
    }
    for (; told != 0 && events->durable; told &= told - 1)
        events->durable(events->context, (uint16_t)__builtin_ctzll(told));
}

static void ask_for_checkpoint(struct log *log)
{
    bool is_due;

    pthread_mutex_lock(&log->mutex);
    is_due = (log->since_checkpoint > log->settings.checkpoint_bytes ||
              (log->vital_segment != 0 && log->vital_segment < log->position.segment)) &&
             !log->is_checkpoint_due && !log->is_checkpointing;
    log->is_checkpoint_due |= is_due;
    pthread_mutex_unlock(&log->mutex);
    if (is_due && log->settings.events.checkpoint_due)
        log->settings.events.checkpoint_due(log->settings.events.context);
}

/* Through the page cache in pieces: the disk writes one while the next is copied (1 KiB messages,
 * nobody consumes: 660 k/s instead of 570). */
static int write_bytes(struct log *log, uint32_t bytes)
{
    uint32_t piece = log->current->is_cached ? MIN(bytes, CACHED_PIECE_BYTES) : bytes;
    uint64_t offset = log->position.offset;
    int rc = 0;

    for (uint32_t done = 0; done < bytes && rc == 0; done += piece) {
        uint32_t n = MIN(piece, bytes - done);
        rc = disk_write(log->file, log->buffer.data + done, n, offset + done);
        if (rc == 0 && done + n < bytes)
            disk_start_sync(log->file, n, offset + done);
    }
    return rc;
}

/* A file system that copies on write can run out of room within a preallocated file. Nothing was synced yet, so the
 * whole batch may be written again. */
static int write_at_position(struct log *log, uint32_t bytes)
{
    int rc;

    do {
        rc = zero_ahead(log, log->position.offset + bytes);
        if (rc == 0)
            rc = write_bytes(log, bytes);
    } while (room_await(log, rc));
    return rc;
}

/* The reader opens segments by their names, so it cannot find what goes into a removed one. A durable log learns of
 * a removal from its sync, but the transient one has no syncs. */
static bool is_transient_segment_removed(struct log *log)
{
    struct disk_file *file = NULL;
    char name[DISK_NAME_MAX];
    int rc;

    if (!log->room.is_transient)
        return false;
    segment_name(log->position.segment, name);
    rc = disk_open(log->disk, name, DISK_READ_ONLY, &file);
    disk_close(file);
    return rc == -ENOENT;
}

/* A segment that is larger than the setting is left early, but only for a file that is ready. */
static bool must_roll(struct log *log, uint64_t end)
{
    bool has_spare;

    if (end > log->current->header.bytes || is_transient_segment_removed(log))
        return true;
    if (LIKELY(end <= log->settings.segment_bytes))
        return false;
    pthread_mutex_lock(&log->mutex);
    has_spare = log->spare_count > 0;
    pthread_mutex_unlock(&log->mutex);
    return has_spare;
}

static int raise_format(struct log *log)
{
    int rc;

    do
        rc = format_raise(log);
    while (room_await(log, rc));
    return rc;
}

const struct histogram_ranges log_sync_ranges = {12,
                                                 {100000, 250000, 500000, 1000000, 2500000, 5000000,
                                                  10000000, 25000000, 100000000, 250000000,
                                                  1000000000, UINT64_MAX}};

void log_sync_times(struct log *log, struct histogram_counts *out)
{
    histogram_read(&log->sync_times, out);
}

static int sync_file(struct log *log)
{
    uint64_t began_ns = clock_mono_ns();
    int rc = disk_sync(log->file);
    uint64_t took_ns = clock_mono_ns() - began_ns;

    histogram_add(&log->sync_times, &log_sync_ranges, took_ns, 1);
    atomic_store_explicit(&log->last_sync_ns, took_ns, memory_order_relaxed);
    return rc;
}

static void count_batch(struct log *log, const struct batch *batch)
{
    atomic_fetch_add_explicit(&log->syncs, 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&log->written_bytes, batch->whole, memory_order_relaxed);
}

struct log_write_counts log_write_counts(struct log *log)
{
    return (struct log_write_counts){
        .syncs = atomic_load_explicit(&log->syncs, memory_order_relaxed),
        .bytes = atomic_load_explicit(&log->written_bytes, memory_order_relaxed),
        .last_sync_ns = atomic_load_explicit(&log->last_sync_ns, memory_order_relaxed),
    };
}

uint64_t log_write_wait_ms(struct log *log)
{
    uint64_t since_ms = atomic_load_explicit(&log->writing_since_ms, memory_order_relaxed);
    uint64_t now_ms = clock_mono_ms();

    return since_ms == 0 ? 0 : now_ms - MIN(since_ms, now_ms);
}

int log_write_batch(struct log *log, bool seals)
{
    uint64_t limit = MIN((uint64_t)BATCH_BYTES,
                         log->settings.segment_bytes - SEGMENT_HEADER_BYTES - BATCH_HEADER_BYTES);
    struct batch batch = batch_choose(log->first, limit);
    const char *what = "write the format file";
    int rc = atomic_load(&log->failure);

    if (rc != 0 || (batch.parts == 0 && !seals))
        return rc;
    atomic_store_explicit(&log->writing_since_ms, clock_mono_ms(), memory_order_relaxed);
    rc = raise_format(log);
    if (rc == 0 && must_roll(log, log->position.offset + batch.whole)) {
        what = "begin a segment";
        rc = segment_roll(log);
    }
    if (rc == 0) {
        what = "wipe old bytes";
        rc = wipe_last_old_bytes(log, log->position.offset + batch.whole);
    }
    if (rc == 0) {
        batch_fill(&batch, log->current, log->position.sequence, log->buffer.data);
        what = "write";
        rc = write_at_position(log, batch.whole);
    }
    if (rc == 0) {
        what = "sync";
        rc = sync_file(log);
    }
    atomic_store_explicit(&log->writing_since_ms, 0, memory_order_relaxed);
    if (rc != 0) {
        /* Never tried again: after a failed sync the kernel may have dropped the pages
         * and call the next one good. */
        log_fail(log, rc, what);
        return rc;
    }
    log->is_sealed = batch.parts == 0;
    count_batch(log, &batch);
    note_places(log, &batch);
    release_parts(log, &batch);
    log->hooks->written(log);
    ask_for_checkpoint(log);
    return 0;
}
