/* SPDX-License-Identifier: Apache-2.0 */
/* Moving: live records of the chosen segments are read and go to the writer as moved parts. */
#include "storage/clean/clean_internal.h"
#include "storage/log/moved_part.h"
#include "storage/log/cold_segment.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"

/* Bytes of live records that one step moves, however far apart they are. When steps were measured
 * by what was read, a gigabyte with 2 % live took 3 s. */
#define STEP_BYTES (256U * 1024U)
#define STEP_RECORDS 4096U
/* Their parts are read whole, for the checksums, and are in memory until the step ends. */
#define STEP_READ_BYTES (8U * 1024U * 1024U)
/* A pause behind each step, so that no more than this is moved per second. */
#define MOVE_RATE (32U * 1024U * 1024U)

static bool keep_live(void *context, const struct part_place *place);

/* ---- a step ---- */

/* Bytes that a live record of this segment takes, by the average. */
static uint64_t usual_bytes(const struct marked_segment *segment)
{
    return segment && segment->records > 0 ? segment->found / segment->records : 0;
}

/* The identities of whole parts, as many as one step moves. Returns how many. */
static size_t choose_ids(struct log *log)
{
    const struct log_marker *marker = &log->cleaner->marker;
    const uint64_t *ids = marker->ids + log->cleaner->next_id;
    size_t left = marker->id_count - log->cleaner->next_id;
    uint64_t bytes = 0;
    uint64_t read = 0;
    uint64_t each = 0;
    uint64_t part = 0;
    size_t n;

    pthread_mutex_lock(&log->mutex);
    for (n = 0; n < left; n++) {
        struct part_place place;
        if (record_id_part(ids[n]) != part) {
            if (bytes >= STEP_BYTES || n >= STEP_RECORDS || read >= STEP_READ_BYTES)
                break;
            part = record_id_part(ids[n]);
            each = 0;
            if (part_places_find(&log->places, part, &place)) {
                each = usual_bytes(marker_segment(marker, place.segment));
                read += place.bytes;
            }
        }
        bytes += each;
    }
    pthread_mutex_unlock(&log->mutex);
    return n;
}

/* The part cannot be read, or is too large since the segments became smaller: it stays
 * where it is, and its segment is not cleaned any more. When it is not found, a checkpoint
 * has dropped it meanwhile. */
static void keep_segment(struct log *log, uint64_t part, int rc)
{
    struct part_place place;
    struct log_error at;

    if (rc == ERR_NOT_FOUND)
        return;
    log_locate(log, record_id(part, 0), &at);
    pthread_mutex_lock(&log->mutex);
    if (part_places_find(&log->places, part, &place))
        log->slots[place.segment]->is_stuck = true;
    pthread_mutex_unlock(&log->mutex);
    log_warn("compaction: cannot move live records; their segment is kept. Check the disk",
             "file=%s offset=%llu error='%s'", at.file, (unsigned long long)at.offset,
             err_text(rc));
}

/* The records are all of one part. NULL: it stays where it is. */
static struct log_part *build_part(struct log *log, const struct log_fetched *records,
                                   uint32_t count)
{
    struct log_part *part = NULL;
    int rc = 0;

    for (uint32_t i = 0; i < count && rc == 0; i++)
        rc = records[i].rc;
    if (rc == 0)
        part = moved_part_new(records, count, log->part_bytes);
    if (!part)
        keep_segment(log, record_id_part(records[0].id), rc == 0 ? ERR_REFUSED : rc);
    return part;
}

/* What was read, as moved parts in a list. Returns their bytes. */
static uint64_t build_parts(struct log *log, const struct log_fetch *fetch, struct log_part **first)
{
    struct log_part **end = first;
    uint64_t bytes = 0;
    uint32_t at = 0;

    while (at < fetch->count) {
        uint64_t number = record_id_part(fetch->records[at].id);
        uint32_t next = at + 1;
        while (next < fetch->count && record_id_part(fetch->records[next].id) == number)
            next++;
        *end = build_part(log, &fetch->records[at], next - at);
        if (*end) {
            bytes += PART_HEADER_BYTES + (*end)->used;
            end = &(*end)->next;
        }
        at = next;
    }
    return bytes;
}

/* Returns 0, or what kept it from being written. */
static int move_all(struct log *log, const struct log_fetch *fetch, uint64_t *bytes)
{
    struct log_part *parts = NULL;
    int rc;

    *bytes = build_parts(log, fetch, &parts);
    rc = cold_segment_write(log, parts);
    parts_free(parts);
    return rc;
}

void clean_move(struct log *log)
{
    struct cleaner *cleaner = log->cleaner;
    size_t count = choose_ids(log);
    uint64_t bytes;
    int rc;

    if (count == 0) {
        clean_end_moves(log);
        return;
    }
    (void)marker_read(&cleaner->marker, cleaner->marker.ids + cleaner->next_id, (uint32_t)count,
                      false);
    rc = move_all(log, &cleaner->marker.fetch, &bytes);
    log_fetch_release(&cleaner->marker.fetch);
    if (rc != 0) {
        log_warn_rarely(
            "compaction: cannot write; the remaining segments are kept. Check the free disk space",
            "error='%s'", err_text(rc));
        log_forget_parts(log, keep_live, log); /* so that the emptied segments can go */
        clean_give_up(log);
        return;
    }
    cleaner->next_id += count;
    cleaner->moved += bytes;
    atomic_fetch_add_explicit(&cleaner->bytes_moved, bytes, memory_order_relaxed);
    if (!cleaner->is_urgent)
        cleaner->next_ns = clock_mono_ns() + bytes * 1000000000U / MOVE_RATE;
}

/* ---- the end of a round ---- */

static bool is_live(const struct log_marker *marker, uint64_t part)
{
    uint64_t first = record_id(part, 0);
    size_t low = 0;
    size_t high = marker->id_count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (marker->ids[middle] < first)
            low = middle + 1;
        else
            high = middle;
    }
    return low < marker->id_count && record_id_part(marker->ids[low]) == part;
}

/* Segments are compared by number: their slot may have been given to another since. */
static bool keep_live(void *context, const struct part_place *place)
{
    struct log *log = context;
    const struct log_marker *marker = &log->cleaner->marker;
    struct segment *segment = log->slots[place->segment];
    const struct marked_segment *marked = marker_segment(marker, place->segment);

    if (!marked || !marked->is_chosen || is_live(marker, place->number))
        return true;
    segment->parts--;
    return false;
}

void clean_end_moves(struct log *log)
{
    if (log->cleaner->chosen > 0)
        log_forget_parts(log, keep_live, log);
    clean_over(log);
}
