/* SPDX-License-Identifier: Apache-2.0 */
/* What the log does when the disk is full: it makes its next files ahead of time, says when it cannot, and tries again. */
#include "storage/log/room.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "storage/log/checkpoint_copy.h"

#include <time.h>

/* A segment takes at most this part of its volume, so that all the overhead of FORMAT.md, section 7, takes a quarter. */
#define SEGMENT_PART 64U
#define SEGMENT_MAX_BYTES (64ULL * 1024 * 1024)
/* The largest record fits, so compaction can move what was written with any other segment size. */
#define SEGMENT_MIN_BYTES (2ULL * LOG_PART_BYTES)
/* The reserve takes at most this part of a volume, if the configured segments are too large for that volume. */
#define RESERVE_PART 8U
#define PREPARE_RETRY_NS 500000000U

uint64_t log_segment_bytes_for(uint64_t volume_bytes)
{
    uint64_t bytes = SEGMENT_MAX_BYTES;

    while (volume_bytes != 0 && bytes > SEGMENT_MIN_BYTES && bytes > volume_bytes / SEGMENT_PART)
        bytes /= 2;
    return bytes;
}

void log_keep_reserve(struct log *log, uint64_t volume_bytes, bool is_transient)
{
    log->room.volume_bytes = volume_bytes;
    log->room.is_transient = is_transient;
    log->room.keeps_reserve = log->room.wants_fill = true;
    reserve_plan(&log->reserve, log_volume_bytes(log) / RESERVE_PART, !is_transient);
}

/* The writer keeps one segment for the acknowledgements that free room. */
bool log_make_room(struct log *log, int error)
{
    return is_out_of_room(error) && reserve_release(&log->reserve, 1);
}

uint64_t log_volume_bytes(const struct log *log)
{
    return log->room.volume_bytes != 0 ? log->room.volume_bytes : UINT64_MAX;
}

/* When the writer begins its last file but one, what is on its way fills half of that. */
uint64_t log_sure_room_bytes(struct log *log)
{
    bool is_low = false;

    if (reserve_count(&log->reserve, RESERVE_WRITER) < 2) {
        pthread_mutex_lock(&log->mutex);
        is_low = log->has_told_low;
        pthread_mutex_unlock(&log->mutex);
    }
    return is_low ? 0 : reserve_usual_bytes(&log->reserve, RESERVE_WRITER) / 2;
}

/* A batch that does not fit into a segment begins the next one, which wastes at most half of the two. */
uint64_t log_room_bytes(struct log *log, uint64_t free_bytes)
{
    uint64_t each = log->settings.segment_bytes;
    uint64_t usable = each - MIN(each / 2, (uint64_t)BATCH_BYTES);
    uint64_t bytes = log_sure_room_bytes(log);

    pthread_mutex_lock(&log->mutex);
    /* The reserve gets its file for compaction when the second segment begins. */
    if (log->position.segment <= 1)
        free_bytes -= MIN(free_bytes, each);
    bytes += (free_bytes / each + log->spare_count) * usable;
    if (log->current && log->current->header.bytes >= each)
        bytes += usable - MIN(usable, log->position.offset);
    pthread_mutex_unlock(&log->mutex);
    return bytes;
}

uint64_t log_unwritten_bytes(const struct log *log)
{
    uint64_t bytes = 0;

    for (uint16_t i = 0; i < log->settings.streams; i++)
        bytes += log_under_way(&log->streams[i]);
    return bytes;
}

void log_set_short_of_room(struct log *log, bool is_short)
{
    bool changed;

    pthread_mutex_lock(&log->mutex);
    changed = log->room.has_alarm != is_short;
    log->room.has_alarm = is_short;
    if (changed)
        pthread_cond_broadcast(&log->changed);
    pthread_mutex_unlock(&log->mutex);
    if (changed && !is_short)
        checkpoint_copy_request(log);
}

/* ---- the helper ---- */

static void set_space(struct log *log, int error)
{
    const struct log_events *events = &log->settings.events;
    bool is_low = error != 0;
    bool changed;

    pthread_mutex_lock(&log->mutex);
    changed = log->has_told_low != is_low;
    log->is_space_low = is_low;
    log->has_told_low = is_low;
    log->room.wants_fill |= is_low;
    log->room.retry_ns = is_low ? clock_mono_ns() + PREPARE_RETRY_NS : 0;
    pthread_cond_broadcast(&log->changed);
    pthread_mutex_unlock(&log->mutex);
    if (!changed)
        return;
    if (events
            ->space) /* This comes first, because the writer may already be using up the reserve. */
        events->space(events->context, is_low);
    if (is_low)
        log_warn("cannot preallocate the next segment of the message store: publishers are blocked "
                 "until this succeeds. Check the free disk space, the inodes and the permissions",
                 "error='%s'", err_text(error));
    else
        log_warn("the next segment of the message store is preallocated again", "%s", "");
    if (!is_low)
        checkpoint_copy_request(log);
}

static bool needs_spare(const struct log *log)
{
    return log->wants_spare && log->spare_count == 0;
}

bool room_is_due(const struct log *log, uint64_t *until)
{
    bool is_stopping = atomic_load(&log->is_stopping);

    if (atomic_load(&log->failure) != 0 || (is_stopping && log->is_space_low) ||
        !(needs_spare(log) || (log->room.wants_fill && !is_stopping)))
        return false;
    if (!log->has_threads || clock_mono_ns() >= log->room.retry_ns)
        return true;
    *until = MIN(*until, log->room.retry_ns);
    return false;
}

/* The reserve comes first: a spare segment only lets publishers fill the disk further. */
void room_prepare(struct log *log)
{
    bool may_compact;
    bool is_needed;
    int rc;

    pthread_mutex_lock(&log->mutex);
    log->room.wants_fill = false;
    may_compact = log->position.segment > 1;
    rc = log->room.write_error; /* what room there is belongs to a writer that waits for it */
    pthread_mutex_unlock(&log->mutex);
    if (rc == 0)
        rc = reserve_fill(&log->reserve, may_compact);
    pthread_mutex_lock(&log->mutex);
    is_needed = needs_spare(log);
    pthread_mutex_unlock(&log->mutex);
    if (is_needed && rc == 0)
        rc = segment_prepare(log);
    set_space(log, rc);
}

void room_note_change(struct log *log, bool has_freed)
{
    pthread_mutex_lock(&log->mutex);
    log->room.wants_fill |= log->room.keeps_reserve;
    if (has_freed)
        log->room.retry_ns = 0;
    pthread_cond_broadcast(&log->changed);
    pthread_mutex_unlock(&log->mutex);
}

/* ---- the writer ---- */

bool room_await(struct log *log, int rc)
{
    const struct timespec pause = {.tv_nsec = ROOM_RETRY_NS};
    bool is_ending;

    /* Only the writer changes write_error, so it may read that without the mutex. */
    if (LIKELY(!is_out_of_room(rc) && log->room.write_error == 0))
        return false;
    pthread_mutex_lock(&log->mutex);
    log->room.write_error = is_out_of_room(rc) ? rc : 0;
    log->room.wants_fill = true;
    is_ending = log->is_ending || atomic_load(&log->is_stopping);
    pthread_cond_broadcast(&log->changed);
    pthread_mutex_unlock(&log->mutex);
    if (!is_out_of_room(rc))
        return false;
    if (reserve_release(&log->reserve, 0))
        return true;
    if (!log->has_threads || is_ending)
        return false;
    (void)nanosleep(&pause, NULL);
    return true;
}

bool log_is_short_of_room(struct log *log)
{
    bool is_short;

    pthread_mutex_lock(&log->mutex);
    is_short = room_is_short(log);
    pthread_mutex_unlock(&log->mutex);
    return is_short;
}
