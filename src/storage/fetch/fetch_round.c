/* SPDX-License-Identifier: Apache-2.0 */
/* A round of fetches: places become few reads, reads become answers. */
#include "base/err.h"
#include "storage/fetch/fetch_internal.h"
#include "storage/log/moved_part.h"

#include <stdlib.h>

/* The least guess how long a record is; one that is longer costs a second read. */
#define GUESS_MIN 512U

/* ---- from places to reads ---- */

static int compare_wants(const void *left, const void *right)
{
    const struct fetch_want *a = left;
    const struct fetch_want *b = right;
    uint64_t segment_a = a->segment->header.number;
    uint64_t segment_b = b->segment->header.number;

    if (segment_a != segment_b)
        return segment_a < segment_b ? -1 : 1;
    return (a->start > b->start) - (a->start < b->start);
}

/* Queues are mostly read in order, and then there is nothing to sort. */
static void sort_wants(struct fetch_round *round)
{
    for (size_t i = 1; i < round->count; i++) {
        if (compare_wants(&round->wants[i - 1], &round->wants[i]) > 0) {
            qsort(round->wants, round->count, sizeof *round->wants, compare_wants);
            return;
        }
    }
}

static uint32_t guess_record_size(const struct fetch_round *round, const struct log_fetch *fetch)
{
    if (fetch->expected_bytes == 0)
        return round->guess;
    return RECORD_HEADER_BYTES + MIN(fetch->expected_bytes, FETCH_GUESS_MAX);
}

/* Guess where each read has to end: the header that says how long a record is has not been read
 * yet. It surely ends before the next one begins. */
static void guess_ends(struct fetch_round *round)
{
    for (size_t i = 0; i < round->count; i++) {
        struct fetch_want *want = &round->wants[i];
        const struct fetch_want *next = i + 1 < round->count ? want + 1 : NULL;
        want->end = MIN(want->limit, want->last + guess_record_size(round, want->fetch));
        if (want->is_whole) {
            want->end = want->limit;
            continue;
        }
        if (next && next->segment == want->segment && next->start > want->last)
            want->end = MIN(want->end, next->start);
    }
}

/* Learn how long records are: a longer one raises the guess at once,
 * shorter ones lower it slowly. */
static void learn_record_size(struct fetch_round *round, uint32_t bytes)
{
    uint32_t whole = MIN(MAX(bytes, GUESS_MIN), FETCH_GUESS_MAX);

    if (whole > round->guess)
        round->guess = whole;
    else
        round->guess -= (round->guess - whole) / 64;
}

/* A read that answers wants[first..last). */
struct run {
    struct fetch_bytes *bytes;
    size_t first;
    size_t last;
    uint8_t *data;  /* the byte at `begin`, within `bytes` */
    uint64_t begin; /* in the segment */
    uint64_t end;
    uint64_t checked; /* part whose checksum was looked at last */
    int checked_rc;
    bool is_checked_moved;
    bool is_read;
};

/* Where at least half of a part is wanted all of it is read: one checksum of a part costs less
 * than those of its records. */
static void take_whole_parts(const struct fetch_round *round, struct run *run)
{
    const struct fetch_want *first = &round->wants[run->first];
    const struct fetch_want *last = &round->wants[run->last - 1];
    uint64_t begin = run->begin;
    uint64_t end = run->end;

    if (MIN(run->end, first->limit) - first->start >= (first->limit - first->part) / 2)
        begin = first->part;
    if (run->end - MAX(run->begin, last->part) >= (last->limit - last->part) / 2)
        end = MAX(run->end, last->limit);
    if (end - begin > FETCH_READ_BYTES || first->is_alone)
        return;
    run->begin = begin;
    run->end = end;
}

static struct run plan_run(const struct fetch_round *round, size_t first)
{
    const struct fetch_want *wants = round->wants;
    struct run run = {.first = first, .last = first + 1, .end = wants[first].end};
    uint64_t most = wants[first].segment->is_cached ? FETCH_CACHED_BYTES : FETCH_READ_BYTES;

    run.begin = wants[first].start;
    for (; run.last < round->count; run.last++) {
        const struct fetch_want *want = &wants[run.last];
        uint64_t end = MAX(run.end, want->end);
        if (want->segment != wants[first].segment || want->is_alone || wants[first].is_alone ||
            want->start > run.end + fetch_gap(want->segment) || end - run.begin > most)
            break;
        run.end = end;
    }
    take_whole_parts(round, &run);
    run.begin = run.begin / DISK_SECTOR * DISK_SECTOR;
    run.end = (run.end + DISK_SECTOR - 1) / DISK_SECTOR * DISK_SECTOR;
    return run;
}

/* The size of the whole blocks in which the run lies. */
static size_t block_bytes(const struct run *run)
{
    uint64_t blocks = (run->end + FORMAT_BLOCK - 1) / FORMAT_BLOCK - run->begin / FORMAT_BLOCK;

    return (size_t)blocks * FORMAT_BLOCK;
}

/* Plans the runs from wants[first] on that are read together, and gives them memory. Returns their number. */
static size_t plan_runs(struct fetcher *fetcher, size_t first, struct run runs[DISK_EXTENTS_MAX])
{
    const struct fetch_round *round = &fetcher->round;
    const struct segment *segment = round->wants[first].segment;
    size_t most = segment->is_cached || round->wants[first].is_alone ? 1 : DISK_EXTENTS_MAX;
    size_t count = 0;
    size_t bytes = 0;

    while (count < most && bytes < FETCH_READ_BYTES / 2 && first < round->count &&
           round->wants[first].segment == segment) {
        struct run *run = &runs[count++];

        *run = plan_run(round, first);
        run->bytes = fetch_bytes_new(&fetcher->pool, block_bytes(run));
        run->data = run->bytes->data + run->begin % FORMAT_BLOCK;
        bytes += block_bytes(run);
        first = run->last;
    }
    return count;
}

/* What this cannot read is left to read_run, which also finds out why. */
static void read_in_parallel(struct log *log, struct run *runs, size_t count)
{
    struct disk_extent extents[DISK_EXTENTS_MAX];
    struct disk_file *file;
    uint64_t bytes = 0;

    if (count < 2 || !log->disk->ops->read_many ||
        fetch_file(log, log->fetcher->round.wants[runs->first].segment, &file) != 0)
        return;
    for (size_t i = 0; i < count; i++)
        extents[i] = (struct disk_extent){.data = runs[i].data,
                                          .offset = runs[i].begin,
                                          .bytes = (size_t)(runs[i].end - runs[i].begin)};
    disk_read_many(file, extents, count);
    for (size_t i = 0; i < count; i++) {
        runs[i].is_read = extents[i].is_read;
        bytes += extents[i].is_read ? extents[i].bytes : 0;
    }
    atomic_fetch_add_explicit(&log->fetcher->bytes_read, bytes, memory_order_relaxed);
}

static int read_run(struct log *log, struct run *run)
{
    struct fetcher *fetcher = log->fetcher;
    size_t bytes = block_bytes(run);
    struct disk_file *file;
    size_t got = 0;
    int rc = fetch_file(log, fetcher->round.wants[run->first].segment, &file);

    run->begin -= run->begin % FORMAT_BLOCK;
    run->data = run->bytes->data;
    if (rc == 0)
        rc = disk_read(file, run->data, bytes, run->begin, &got);
    run->end = run->begin + got;
    atomic_fetch_add_explicit(&fetcher->bytes_read, got, memory_order_relaxed);
    return rc;
}

/* ---- from reads to answers ---- */

static uint64_t part_of(const struct fetch_want *want)
{
    return record_id_part(want->fetch->records[want->first].id);
}

/* Where the header of its `i`th record lies in the segment. */
static uint64_t record_start(const struct fetch_want *want, uint32_t i)
{
    return want->part + PART_HEADER_BYTES +
           record_id_offset(want->fetch->records[want->first + i].id);
}

/* Where the whole part was read its checksum is looked at, once. */
static int check_part(struct run *run, const struct fetch_want *want, bool *is_checked)
{
    uint64_t number = part_of(want);
    struct part_header header;

    *is_checked = want->part >= run->begin && want->limit <= run->end;
    if (!*is_checked)
        return want->is_whole ? ERR_CORRUPT : 0;
    if (run->checked == number)
        return run->checked_rc;
    run->checked = number;
    run->checked_rc =
        part_header_read(run->data + (want->part - run->begin), (size_t)(want->limit - want->part),
                         want->segment->seed, &header);
    if (run->checked_rc == 0 &&
        (header.number != number || want->is_packed != ((header.flags & PART_PACKED) != 0)))
        run->checked_rc = ERR_CORRUPT;
    run->is_checked_moved = run->checked_rc == 0 && (header.flags & PART_MOVED) != 0;
    return run->checked_rc;
}

/* All of its part was read. */
static int find_packed(const struct run *run, const struct fetch_want *want,
                       struct log_fetched *record)
{
    const uint8_t *records = run->data + (want->part - run->begin) + PART_HEADER_BYTES;
    return moved_part_find(records, (uint32_t)(want->limit - want->part - PART_HEADER_BYTES),
                           record_id_offset(record->id), &record->header, &record->payload);
}

/* Of a damaged part. */
static bool has_findable_records(const struct run *run, const struct fetch_want *want)
{
    return !want->is_packed ||
           (want->part >= run->begin && want->limit <= run->end &&
            moved_part_is_ordered(run->data + (want->part - run->begin) + PART_HEADER_BYTES,
                                  (uint32_t)(want->limit - want->part - PART_HEADER_BYTES)));
}

/* ERR_AGAIN: it is longer than what was read; want->end is where it ends. Only the last of a want
 * can be: the others end before the next begins. */
static int find_in_place(const struct run *run, struct fetch_want *want, struct log_fetched *record)
{
    struct record_header *header = &record->header;
    uint64_t start = want->part + PART_HEADER_BYTES + record_id_offset(record->id);
    const uint8_t *at = run->data + (start - run->begin);
    uint64_t end;

    if (start + RECORD_HEADER_BYTES > run->end)
        return ERR_CORRUPT; /* the file has become shorter */
    /* Zeros would be an empty record of no kind. */
    if (record_header_read(at, (size_t)(want->limit - start), header) != 0 || header->kind == 0 ||
        header->bytes > LOG_PART_BYTES - RECORD_HEADER_BYTES)
        return ERR_CORRUPT;
    end = start + RECORD_HEADER_BYTES + header->bytes;
    if (end > run->end) {
        if (start != want->last || want->end > run->end || want->end >= end)
            return ERR_CORRUPT;
        want->end = end;
        return ERR_AGAIN;
    }
    record->payload = at + RECORD_HEADER_BYTES;
    return 0;
}

/* The record is the asker's, for now or until it gives it back. */
static void hand_over(struct log_fetch *fetch, struct fetch_bytes *bytes, uint32_t i)
{
    if (!fetch->take) {
        fetch_hold(fetch, bytes);
        return;
    }
    fetch->take(fetch, i);
    fetch->records[i].payload = NULL;
}

/* Answer its records. Returns 1 when the last one must be read again, to its end:
 * that is what is left of it. */
static uint32_t answer_want(struct log *log, struct run *run, struct fetch_want *want, int rc)
{
    struct log_fetch *fetch = want->fetch;
    uint64_t bytes = 0;
    bool is_checked = false;

    if (rc == 0)
        rc = check_part(run, want, &is_checked);
    if (rc == ERR_CORRUPT && fetch->checks_records && has_findable_records(run, want)) {
        rc = 0;
        is_checked = false;
    }
    /* Programs before 0.12.0 may have moved a damaged record, so only its own checksum counts there. */
    is_checked &= !run->is_checked_moved;
    for (; want->count > 0; want->first++, want->count--) {
        struct log_fetched *record = &fetch->records[want->first];
        record->rc = rc;
        record->is_checked = is_checked;
        if (rc == 0)
            record->rc =
                want->is_packed ? find_packed(run, want, record) : find_in_place(run, want, record);
        if (record->rc == ERR_AGAIN)
            break;
        if (record->rc != 0)
            continue;
        bytes += RECORD_HEADER_BYTES + record->header.bytes;
        learn_record_size(&log->fetcher->round, RECORD_HEADER_BYTES + record->header.bytes);
        hand_over(fetch, run->bytes, want->first);
    }
    atomic_fetch_add_explicit(&log->fetcher->bytes_asked, bytes, memory_order_relaxed);
    want->start = want->last;
    return want->count;
}

/* ---- failed reads ---- */

/* The records of a want, which could not be read together with others, one by one. */
static void read_alone(struct fetch_round *round, struct fetch_want want)
{
    uint32_t count = want.is_whole ? 1 : want.count;

    want.is_alone = true;
    want.fetch->left += count - 1;
    for (uint32_t i = 0; i < count; i++) {
        struct fetch_want one = want;
        if (!want.is_whole) {
            one.first = want.first + i;
            one.count = 1;
            one.start = record_start(&want, i);
            one.last = one.start;
        }
        if (i + 1 < count)
            one.end = record_start(&want, i + 1);
        fetch_add_want(round, &one);
    }
}

/* After a failed read its records are read one by one, at the end of the round: only those in the
 * bad place of the disk are lost. */
static void split_run(struct log *log, struct run *run)
{
    struct fetch_round *round = &log->fetcher->round;

    for (size_t i = run->first; i < run->last; i++)
        read_alone(round, round->wants[i]);
    fetch_bytes_unref(&log->fetcher->pool, run->bytes);
}

/* Returns how many wants are left in front; those must be read again. */
static size_t answer_run(struct log *log, struct run *run, int rc, size_t left)
{
    struct fetch_round *round = &log->fetcher->round;
    bool is_cached = round->wants[run->first].segment->is_cached;

    for (size_t i = run->first; i < run->last; i++) {
        struct fetch_want *want = &round->wants[i];
        if (answer_want(log, run, want, rc) > 0)
            round->wants[left++] = *want;
        else if (--want->fetch->left == 0)
            fetch_answer(log, want->fetch);
    }
    fetch_bytes_unref(&log->fetcher->pool, run->bytes);
    /* Reads from the page cache are fast: it is enough to wake the
     * askers at the end of the round. */
    if (!is_cached)
        fetch_tell(log);
    return left;
}

void fetch_read(struct log *log)
{
    struct fetch_round *round = &log->fetcher->round;

    sort_wants(round);
    guess_ends(round);
    while (round->count > 0) {
        size_t left = 0;
        for (size_t at = 0; at < round->count;) {
            struct run runs[DISK_EXTENTS_MAX];
            size_t count = plan_runs(log->fetcher, at, runs);

            read_in_parallel(log, runs, count);
            for (struct run *run = runs; run < runs + count; run++) {
                int rc = run->is_read ? 0 : read_run(log, run);
                if (rc != 0 && !round->wants[at].is_alone)
                    split_run(log, run);
                else
                    left = answer_run(log, run, rc, left);
                at = run->last;
            }
        }
        round->count = left;
    }
    round->records = 0;
}
