/* SPDX-License-Identifier: Apache-2.0 */
/* Nothing below the durable end of a segment is ever written again, and a checkpoint never is. So a state stays
 * whole as long as its files keep their names: take_empty passes over pinned segments, and name_file over the
 * pinned checkpoint. */
#include "storage/log/pin.h"

#include "base/bug.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/thread.h"
#include "storage/log/checkpoint_copy.h"

#include <string.h>

static void tell_whole_files(const struct log *log, log_extent_fn *each, void *context)
{
    char name[DISK_NAME_MAX];

    each(context, &(struct log_extent){.name = FORMAT_FILE});
    if (log->checkpoint == 0)
        return;
    checkpoint_name(log->checkpoint, name);
    each(context, &(struct log_extent){.name = name});
    if (log->copied_checkpoint == 0)
        return;
    checkpoint_copy_name(log, log->checkpoint, name);
    each(context, &(struct log_extent){.name = name});
}

static void tell_segment(const struct segment *segment, uint64_t from, uint64_t to,
                         log_extent_fn *each, void *context)
{
    char name[DISK_NAME_MAX];

    segment_name(segment->header.number, name);
    if (from < to)
        each(context, &(struct log_extent){name, segment->header.bytes, from, to - from});
}

/* ---- a running log ---- */

uint64_t log_ask_for_checkpoint(struct log *log)
{
    uint64_t number;

    pthread_mutex_lock(&log->mutex);
    number = log->checkpoint + 1 + log->is_checkpointing;
    pthread_mutex_unlock(&log->mutex);
    log_ask_for_room(log);
    return number;
}

bool log_has_checkpoint(struct log *log, uint64_t checkpoint)
{
    bool is_written;

    pthread_mutex_lock(&log->mutex);
    is_written = log->checkpoint >= checkpoint;
    pthread_mutex_unlock(&log->mutex);
    return is_written;
}

int log_await_checkpoint(struct log *log, uint64_t checkpoint, uint32_t wait_ms)
{
    uint64_t until_ns = clock_mono_ns() + wait_ms * 1000000ULL;
    bool has_time = true;
    bool is_ready;

    pthread_mutex_lock(&log->mutex);
    while (!(is_ready = !log->is_checkpointing && log->checkpoint >= checkpoint) && has_time)
        has_time = thread_wait_until(&log->changed, &log->mutex, until_ns);
    pthread_mutex_unlock(&log->mutex);
    return is_ready || log_failure(log) != 0 ? 0 : ERR_AGAIN;
}

/* A checkpoint may be under way. It lets go of files only when log->checkpoint is its own number, and never of one that
 * it needs. Thread: under log->mutex. */
static void pin_files(struct log *log, log_extent_fn *each, void *context)
{
    BUG_ON(log->pinned_checkpoint != 0, "a second pin at a time");
    log->pinned_checkpoint = log->checkpoint;
    tell_whole_files(log, each, context);
    for (struct segment *segment = log->segments; segment; segment = segment->next) {
        bool is_last = segment->header.number == log->position.segment;

        segment->is_pinned = true;
        tell_segment(segment, 0, is_last ? log->position.offset : segment->header.bytes, each,
                     context);
    }
}

int log_pin(struct log *log, uint32_t pause_ms, log_extent_fn *each, void *context, uint64_t *end)
{
    int rc;

    pthread_mutex_lock(&log->mutex);
    rc = log_failure(log);
    if (rc == 0)
        pin_files(log, each, context);
    if (rc == 0 && pause_ms > 0)
        log->paused_until_ns = clock_mono_ns() + pause_ms * 1000000ULL;
    *end = log->position.sequence;
    pthread_mutex_unlock(&log->mutex);
    return rc;
}

bool log_resume(struct log *log)
{
    bool was_paused;

    pthread_mutex_lock(&log->mutex);
    was_paused = log->paused_until_ns != 0;
    log->paused_until_ns = 0;
    pthread_cond_broadcast(&log->changed);
    pthread_mutex_unlock(&log->mutex);
    return was_paused;
}

bool log_is_paused(const struct log *log)
{
    uint64_t until_ns = log->paused_until_ns;

    return until_ns != 0 && clock_mono_ns() < until_ns;
}

void log_unpin_file(struct log *log, const char *name)
{
    char own[DISK_NAME_MAX];

    pthread_mutex_lock(&log->mutex);
    for (struct segment *segment = log->segments; segment; segment = segment->next) {
        if (!segment->is_pinned)
            continue;
        segment_name(segment->header.number, own);
        if (strcmp(own, name) == 0) {
            segment->is_pinned = false;
            break;
        }
    }
    pthread_mutex_unlock(&log->mutex);
}

void log_unpin(struct log *log)
{
    uint64_t old;

    pthread_mutex_lock(&log->mutex);
    for (struct segment *segment = log->segments; segment; segment = segment->next)
        segment->is_pinned = false;
    old = log->pinned_checkpoint == log->checkpoint ? 0 : log->pinned_checkpoint;
    log->pinned_checkpoint = 0;
    pthread_mutex_unlock(&log->mutex);
    if (old == 0)
        return;
    checkpoint_remove(log, old);
    log_ask_for_room(log); /* later checkpoints had to pass over the pinned segments */
}

/* ---- a replayed log ---- */

uint64_t log_end(const struct log *log)
{
    return log->position.sequence;
}

uint64_t log_end_offset(const struct log *log)
{
    return log->position.offset;
}

uint64_t log_directory_id(const struct log *log)
{
    return log->directory_id;
}

struct extent_walk {
    const struct log *log;
    const struct log_gather *parts;
    log_extent_fn *each;
    void *context;
};

static bool tell_part(void *context, const struct part_place *place)
{
    const struct extent_walk *walk = context;
    uint64_t end = (uint64_t)place->offset + PART_HEADER_BYTES + place->bytes;

    if (!walk->parts || live_parts_has(&walk->parts->live, place->number))
        tell_segment(walk->log->slots[place->segment], place->offset, end, walk->each,
                     walk->context);
    return true;
}

static bool is_replayed(const struct log *log, const struct segment *segment)
{
    return !segment_is_cold(segment) && segment->header.number >= log->replay.segment;
}

/* A replay that went well has found each segment's successor. */
static void tell_replayed(const struct log *log, const struct segment *segment, log_extent_fn *each,
                          void *context)
{
    uint64_t number = segment->header.number;
    uint64_t from = number == log->replay.segment ? log->replay.offset : SEGMENT_HEADER_BYTES;
    uint64_t to =
        number == log->position.segment ? log->position.offset : segment->next->header.previous_end;

    tell_segment(segment, from, to, each, context);
}

void log_each_extent(struct log *log, struct log_gather *parts, log_extent_fn *each, void *context)
{
    struct extent_walk walk = {log, parts, each, context};

    if (parts)
        live_parts_sort(parts);
    tell_whole_files(log, each, context);
    for (const struct segment *segment = log->segments; segment; segment = segment->next) {
        if (segment->parts > 0 || is_replayed(log, segment))
            tell_segment(segment, 0, SEGMENT_HEADER_BYTES, each, context);
        if (is_replayed(log, segment))
            tell_replayed(log, segment, each, context);
    }
    log_forget_parts(log, tell_part, &walk); /* it forgets none */
}
