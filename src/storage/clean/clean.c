/* SPDX-License-Identifier: Apache-2.0 */
/* When to clean, what, and when that is over. FORMAT.md, section 7, says what it keeps to. */
#include "storage/clean/clean_internal.h"

#include "base/bug.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "storage/log/cold_segment.h"

#include <stdlib.h>

/* A round moves no more than this, since what it moves lies on the disk twice
 * until the next checkpoint. */
#define ROUND_SEGMENTS 2U
/* Records in a round: 8 bytes of memory for each identity, twice that while they are collected. */
#define ROUND_RECORDS 2000000U
/* A segment that is fuller than this stays: usually, and on a disk that is short of room. */
#define USUAL_LIVE_OF_24 16U
#define TIGHT_LIVE_OF_24 22U
/* How long to wait for records of the spill that are still being written. */
#define WAIT_NS 10000000ULL
#define WAITS_MAX 300U
/* How often to look at the number of settled messages, and which part of all
 * messages is worth a checkpoint. */
#define LOOK_NS 5000000000ULL
#define LOOK_PART 8U
#define LOOK_MIN 64U
/* A few messages can be most of the bytes, and only a checkpoint weighs them. So any settled message makes one due, but such
 * checkpoints take at most a hundredth of the time; on a disk that is short of room, a quarter. */
#define WEIGH_PAUSE_FACTOR 100U
#define TIGHT_PAUSE_FACTOR 3U
#define TIGHT_PAUSE_MIN_NS 250000000ULL

/* ---- life ---- */

struct cleaner *cleaner_new(void)
{
    struct cleaner *cleaner = mem_alloc_zero(sizeof *cleaner);

    cleaner->share = 1;
    return cleaner;
}

static void free_checkpoint(struct log_checkpoint **checkpoint)
{
    if (*checkpoint)
        checkpoint_free(*checkpoint);
    *checkpoint = NULL;
}

static void end_marking(struct cleaner *cleaner)
{
    free_checkpoint(&cleaner->checkpoint);
    cleaner->part = NULL;
}

static void end_round(struct cleaner *cleaner)
{
    end_marking(cleaner);
    marker_free(&cleaner->marker);
    cleaner->phase = CLEAN_IDLE;
}

void cleaner_free(struct cleaner *cleaner)
{
    end_round(cleaner);
    mem_free(cleaner);
}

struct log_clean_counts log_clean_counts(struct log *log)
{
    struct log_clean_counts counts = {
        .segments = atomic_load_explicit(&log->cleaner->segments_cleaned, memory_order_relaxed),
        .moved = atomic_load_explicit(&log->cleaner->bytes_moved, memory_order_relaxed),
    };

    pthread_mutex_lock(&log->mutex);
    for (const struct segment *segment = log->segments; segment; segment = segment->next)
        counts.total += segment->header.bytes;
    pthread_mutex_unlock(&log->mutex);
    return counts;
}

/* ---- when ---- */

static uint64_t all_settled(const struct log *log)
{
    uint64_t sum = 0;

    for (uint16_t i = 0; i < log->settings.streams; i++)
        sum += atomic_load_explicit(&log->streams[i].settled, memory_order_relaxed);
    return sum;
}

void clean_note_begin(struct log *log)
{
    log->cleaner->written += log->since_checkpoint;
    log->cleaner->settled = all_settled(log);
    log->cleaner->checkpoint_began_ns = clock_mono_ns();
    log->cleaner->was_checkpoint_tight = room_is_short(log);
}

void clean_note_end(struct log *log, int rc)
{
    log->cleaner->checkpoint_ended_ns = clock_mono_ns();
    log->cleaner->has_checkpoint_failed = rc != 0;
}

/* Bytes of the segments that may be cleaned. Thread: under log->mutex. */
static uint64_t bytes_before(const struct log *log, uint64_t keep_from)
{
    uint64_t sum = 0;

    for (const struct segment *segment = log->segments; segment; segment = segment->next)
        if (segment_is_before(log, segment, keep_from))
            sum += segment->header.bytes;
    return sum;
}

/* Would another round only repeat the last one? That wrote as many segments as it emptied, because
 * its records fill segments badly, and nothing has changed since. */
static bool was_in_vain(const struct log *log, uint64_t written, uint64_t settled)
{
    const struct cleaner *cleaner = log->cleaner;
    return settled == 0 && cleaner->old >= cleaner->begun_old &&
           written <= cleaner->moved + 2 * log->settings.segment_bytes;
}

/* The bytes of a segment without its unwritten tail, as far as that is known. Thread: under log->mutex. */
static uint64_t written_bytes(const struct segment *segment)
{
    const struct segment *next = segment->next;

    if (segment_is_cold(segment))
        return segment->cold_end != 0 ? segment->cold_end : segment->header.bytes;
    if (next && next->header.number == segment->header.number + 1)
        return next->header.previous_end;
    return segment->header.bytes;
}

/* A round gains something if it lowers this sum of the segments' sizes and their written bytes. The sizes alone would not do:
 * one round may turn dead records into a tail, and the next ones would still free room. Thread: under log->mutex. */
static uint64_t cost_before(const struct log *log, uint64_t keep_from)
{
    uint64_t sum = log->cold.segment ? 2 * log->cold.offset : 0;

    for (const struct segment *segment = log->segments; segment; segment = segment->next)
        if (segment_is_before(log, segment, keep_from))
            sum += segment->header.bytes + written_bytes(segment);
    return sum;
}

/* On a disk that is short of room, rounds go on while they gain something, or messages go. */
static bool wants_tight_round(const struct log *log, uint64_t weight, uint64_t settled)
{
    const struct cleaner *cleaner = log->cleaner;

    return cleaner->old > 0 &&
           (!cleaner->is_tight || cleaner->has_given_up || settled > 0 ||
            weight != cleaner->begun_weight || cleaner->cost < cleaner->begun_cost);
}

/* Is it worth looking for segments to empty? The states count a message once for each queue that
 * has it. The last exact count says by how much that is too much. It is out of date when much was
 * written or many messages have gone since, and unknown after a start. */
static bool wants_round(struct log *log, const struct log_checkpoint *checkpoint, bool is_tight)
{
    struct cleaner *cleaner = log->cleaner;
    uint64_t live = (uint64_t)((double)checkpoint->all.live_bytes * cleaner->share);
    uint64_t written;
    uint64_t settled;

    pthread_mutex_lock(&log->mutex);
    cleaner->old = bytes_before(log, checkpoint->replay.segment);
    cleaner->cost = cost_before(log, checkpoint->replay.segment);
    written = cleaner->written;
    settled = cleaner->settled - cleaner->counted_settled;
    pthread_mutex_unlock(&log->mutex);
    if (is_tight)
        return wants_tight_round(log, checkpoint->all.live_bytes, settled);
    if (cleaner->old <= log->settings.slack_bytes)
        return false;
    if (!cleaner->has_counted || cleaner->has_given_up)
        return true;
    if (was_in_vain(log, written, settled))
        return false;
    if (cleaner->old - log->settings.slack_bytes > live + live / 2)
        return true;
    /* Records die when messages are settled, not when others are written: without settles
     * there is nothing to find. */
    return (written > cleaner->old / 2 && settled > cleaner->counted_messages / 16) ||
           settled > cleaner->counted_messages / 3;
}

/* True: it was taken. */
static bool begin_round(struct log *log, struct log_checkpoint *checkpoint, bool is_tight)
{
    struct cleaner *cleaner = log->cleaner;

    if (!log->settings.mark || checkpoint->is_clean || cleaner->phase != CLEAN_IDLE ||
        !wants_round(log, checkpoint, is_tight))
        return false;
    cleaner->is_tight = is_tight;
    cleaner->has_given_up = false;
    cleaner->begun_cost = cleaner->cost;
    cleaner->begun_weight = checkpoint->all.live_bytes;
    pthread_mutex_lock(&log->mutex);
    cleaner->begun_old = cleaner->old;
    cleaner->begun_written = cleaner->written;
    cleaner->begun_settled = cleaner->settled;
    cleaner->begun_messages = cleaner->messages;
    pthread_mutex_unlock(&log->mutex);
    cleaner->checkpoint = checkpoint;
    cleaner->part = checkpoint->all.first;
    cleaner->offset = 0;
    cleaner->waited = 0;
    cleaner->chosen = 0;
    cleaner->was_passed = false;
    cleaner->moved = 0;
    cleaner->next_ns = 0;
    cleaner->phase = CLEAN_COUNT;
    marker_begin(&cleaner->marker, log, checkpoint->replay.segment);
    return true;
}

/* The open cold segment is never freed or cleaned. So it is closed when most of what was moved there must have gone. */
static void close_dead_cold_segment(struct log *log, uint64_t weight)
{
    if (log->cold.segment && log->cleaner->phase == CLEAN_IDLE &&
        (weight == 0 || 2 * weight + log->settings.segment_bytes / 4 < log->cold.offset))
        cold_segment_close(log);
}

void clean_take(struct log *log, struct log_checkpoint *checkpoint)
{
    struct cleaner *cleaner = log->cleaner;
    bool is_tight;

    cleaner->messages = checkpoint->all.messages;
    pthread_mutex_lock(&log->mutex);
    log->weight = checkpoint->all.live_bytes;
    log->weighed_in = checkpoint->replay.segment;
    is_tight = room_is_short(log);
    pthread_mutex_unlock(&log->mutex);
    if (is_tight)
        close_dead_cold_segment(log, checkpoint->all.live_bytes);
    cleaner->was_passed |= cleaner->phase != CLEAN_IDLE;
    checkpoint_recycle(checkpoint, cleaner->checkpoint);
    if (!begin_round(log, checkpoint, is_tight))
        checkpoint_free(checkpoint);
}

/* Has this time passed since the last checkpoint? Lowers `*until` if not. */
static bool has_paused(const struct log *log, uint64_t pause_ns, uint64_t *until)
{
    uint64_t due_ns = log->cleaner->checkpoint_ended_ns + pause_ns;

    if (clock_mono_ns() >= due_ns)
        return true;
    *until = MIN(*until, due_ns);
    return false;
}

static uint64_t last_checkpoint_ns(const struct cleaner *cleaner)
{
    return cleaner->checkpoint_ended_ns -
           MIN(cleaner->checkpoint_began_ns, cleaner->checkpoint_ended_ns);
}

/* Not all that frees a segment writes to the log: a backup ends, a read ends, the time for an undo runs out. So checkpoints
 * go on, slowly, also while nothing seems to change. */
static bool wants_tight_checkpoint(const struct log *log, uint64_t *until)
{
    const struct cleaner *cleaner = log->cleaner;
    bool has_changed = log->since_checkpoint > 0 || all_settled(log) != cleaner->settled;
    uint64_t pause_ns = MAX(TIGHT_PAUSE_FACTOR * last_checkpoint_ns(cleaner), TIGHT_PAUSE_MIN_NS);

    if (!cleaner->was_checkpoint_tight)
        return true;
    /* Nobody wakes the helper for a settled message. */
    *until = MIN(*until, clock_mono_ns() + TIGHT_PAUSE_MIN_NS);
    if (bytes_before(log, log->position.segment) == 0 && !log->cold.segment)
        return false;
    if (!log->has_threads)
        return has_changed;
    return has_paused(log, has_changed ? MIN(pause_ns, LOOK_NS) : MAX(pause_ns, LOOK_NS), until);
}

bool clean_wants_checkpoint(struct log *log, uint64_t *until)
{
    struct cleaner *cleaner = log->cleaner;
    uint64_t now = clock_mono_ns();
    uint64_t settled;

    if (!log->settings.mark || log->is_checkpointing || log->is_checkpoint_due)
        return false;
    if (room_is_short(log))
        return wants_tight_checkpoint(log, until);
    if (bytes_before(log, log->position.segment) <= log->settings.slack_bytes)
        return false;
    if (log->has_threads && now < cleaner->look_ns) {
        *until = MIN(*until, cleaner->look_ns);
        return false;
    }
    cleaner->look_ns = now + LOOK_NS;
    *until = MIN(*until, cleaner->look_ns);
    settled = all_settled(log) - cleaner->settled;
    if (settled > cleaner->messages / LOOK_PART + LOOK_MIN)
        return true;
    if (!log->has_threads)
        return false;
    return cleaner->has_checkpoint_failed || cleaner->has_given_up ||
           (settled > 0 &&
            has_paused(log, WEIGH_PAUSE_FACTOR * last_checkpoint_ns(cleaner), until));
}

/* ---- choosing ---- */

static int compare_segments(const void *left, const void *right)
{
    const struct marked_segment *a = *(struct marked_segment *const *)left;
    const struct marked_segment *b = *(struct marked_segment *const *)right;
    uint64_t a_share = a->live * b->bytes; /* segments differ in size */
    uint64_t b_share = b->live * a->bytes;

    return (a_share > b_share) - (a_share < b_share);
}

/* A segment ends early when the next batch does not fit. To win that tail, a disk alarm would rewrite a backlog of which
 * nothing has gone, and would end and begin again with each few segments. Thread: under log->mutex. */
static bool has_only_a_tail_to_give(const struct segment *segment, uint64_t live)
{
    return live > segment->header.bytes * USUAL_LIVE_OF_24 / 24 &&
           live > written_bytes(segment) * TIGHT_LIVE_OF_24 / 24;
}

/* Those that are worth a look, emptiest first. `*bytes`: of all that are still there. */
static struct marked_segment **sorted_segments(struct log *log, uint32_t *count, uint64_t *bytes)
{
    struct log_marker *marker = &log->cleaner->marker;
    struct marked_segment **sorted = mem_alloc(MAX(marker->slot_count, 1U) * sizeof *sorted);

    *count = 0;
    *bytes = 0;
    pthread_mutex_lock(&log->mutex);
    for (uint32_t i = 0; i < marker->slot_count; i++) {
        struct marked_segment *segment = marker_segment(marker, i);
        if (!segment)
            continue;
        *bytes += segment->bytes;
        if (!log->slots[i]->is_stuck && !has_only_a_tail_to_give(log->slots[i], segment->live))
            sorted[(*count)++] = segment;
    }
    pthread_mutex_unlock(&log->mutex);
    qsort(sorted, *count, sizeof *sorted, compare_segments);
    return sorted;
}

struct round_limits {
    uint64_t goal_bytes; /* that the segments may take afterwards */
    uint64_t move_bytes; /* that the round may move */
    uint64_t live_of_24; /* a segment that is fuller stays */
};

/* Usually the rest may hold 1.25 times what is live, and some slack. On a disk that is short of room nearly every gain is
 * worth its work, and a round moves no more than one file of the reserve takes. */
static struct round_limits limits_of_round(const struct log *log)
{
    uint64_t live = log->cleaner->live;
    uint64_t each = log->settings.segment_bytes;

    if (log->cleaner->is_tight)
        return (struct round_limits){live + live / 32, each / 8 * 7, TIGHT_LIVE_OF_24};
    return (struct round_limits){live + live / 4 + log->settings.slack_bytes / 2,
                                 ROUND_SEGMENTS * each, USUAL_LIVE_OF_24};
}

/* Choose segments within these limits, and all without anything live. The first one to move may exceed the bytes of a
 * round, since it may be larger than segments are now. Returns whether something must be moved. */
static bool choose_segments(struct log *log)
{
    struct cleaner *cleaner = log->cleaner;
    struct round_limits limits = limits_of_round(log);
    uint64_t left;
    uint64_t records = 0;
    uint64_t moves = 0;
    uint32_t count;
    struct marked_segment **sorted = sorted_segments(log, &count, &left);

    for (uint32_t i = 0; i < count; i++) {
        struct marked_segment *segment = sorted[i];
        uint64_t live = segment->live;
        moves += live;
        records += segment->records;
        if (live > 0 &&
            (left <= limits.goal_bytes || live > segment->bytes * limits.live_of_24 / 24 ||
             (moves > limits.move_bytes && moves > live) || records > ROUND_RECORDS))
            break;
        segment->is_chosen = true;
        left -= segment->bytes - live;
        cleaner->chosen++;
    }
    mem_free(sorted);
    return records > 0 && cleaner->chosen > 0;
}

/* All records were counted. */
static void end_count(struct log *log)
{
    struct cleaner *cleaner = log->cleaner;
    struct log_marker *marker = &cleaner->marker;
    uint64_t weight = cleaner->checkpoint->all.live_bytes;

    BUG_ON(!marker_end_pass(marker), "segments are chosen before they are counted");
    cleaner->live = marker_sum(marker);
    pthread_mutex_lock(&log->mutex);
    cleaner->has_counted = true;
    cleaner->written -= cleaner->begun_written;
    cleaner->counted_settled = cleaner->begun_settled;
    cleaner->counted_messages = cleaner->begun_messages;
    pthread_mutex_unlock(&log->mutex);
    if (weight > 0)
        cleaner->share = MIN((double)cleaner->live / (double)weight, 1.0);
    cleaner->is_urgent =
        cleaner->is_tight || cleaner->old > 2 * cleaner->live + 2 * log->settings.slack_bytes;
    if (choose_segments(log)) {
        marker->collects = true;
        cleaner->part = cleaner->checkpoint->all.first;
        cleaner->phase = CLEAN_COLLECT;
    } else {
        clean_end_moves(log);
    }
}

static void end_collect(struct log *log)
{
    struct cleaner *cleaner = log->cleaner;

    /* A record was readable in the first pass, and is not any more. */
    if (!marker_end_pass(&cleaner->marker)) {
        end_round(cleaner);
        return;
    }
    marker_sort(&cleaner->marker);
    end_marking(cleaner);
    cleaner->next_id = 0;
    cleaner->phase = CLEAN_MOVE;
}

/* ---- marking, a record of the checkpoint at a time ---- */

static int mark_next(struct log *log)
{
    struct cleaner *cleaner = log->cleaner;
    const struct log_part *part = cleaner->part;
    const uint8_t *at = part->data + cleaner->offset;
    struct record_header header;
    int rc = record_header_read(at, part->used - cleaner->offset, &header);

    if (rc == 0)
        rc = log->settings.mark(&cleaner->marker, &header, at + RECORD_HEADER_BYTES);
    if (rc == ERR_AGAIN)
        return 0;
    if (rc == ERR_NOT_YET)
        return rc;
    cleaner->marker.progress = 0;
    cleaner->offset += format_round_up(RECORD_HEADER_BYTES + header.bytes, RECORD_ALIGN);
    if (rc == 0 && cleaner->offset >= part->used) {
        cleaner->part = part->next;
        cleaner->offset = 0;
    }
    return rc;
}

static void mark_some(struct log *log)
{
    struct cleaner *cleaner = log->cleaner;
    int rc = cleaner->part ? mark_next(log) : 0;

    if (rc == ERR_NOT_YET && cleaner->waited++ < WAITS_MAX) {
        /* The helper, which is here, may be what the writer waits for. */
        cleaner->next_ns = clock_mono_ns() + WAIT_NS;
    } else if (rc != 0) {
        log_warn(
            "compaction: cannot read live records, so no disk space is reclaimed. Check the disk",
            "error='%s'", err_text(rc));
        end_round(cleaner);
    } else if (!cleaner->part) {
        if (cleaner->phase == CLEAN_COUNT)
            end_count(log);
        else
            end_collect(log);
    }
}

/* ---- steps ---- */

bool clean_is_ready(struct log *log, uint64_t *until)
{
    struct cleaner *cleaner = log->cleaner;

    if (cleaner->phase == CLEAN_IDLE)
        return false;
    if (!log->has_threads || clock_mono_ns() >= cleaner->next_ns)
        return true;
    *until = MIN(*until, cleaner->next_ns);
    return false;
}

void clean_step(struct log *log)
{
    if (log->cleaner->phase == CLEAN_COUNT || log->cleaner->phase == CLEAN_COLLECT)
        mark_some(log);
    else
        clean_move(log);
}

void clean_give_up(struct log *log)
{
    struct cleaner *cleaner = log->cleaner;

    cleaner->has_given_up = true;
    end_round(cleaner);
    if (cleaner->moved > 0)
        log_ask_for_room(log);
}

void clean_over(struct log *log)
{
    struct cleaner *cleaner = log->cleaner;

    log_debug("log cleaned", "segments=%u moved=%llu live=%llu total=%llu", cleaner->chosen,
              (unsigned long long)cleaner->moved, (unsigned long long)cleaner->live,
              (unsigned long long)cleaner->old);
    atomic_fetch_add_explicit(&cleaner->segments_cleaned, cleaner->chosen, memory_order_relaxed);
    end_round(cleaner);
    if (cleaner->chosen > 0 || cleaner->was_passed)
        log_ask_for_room(log);
}
