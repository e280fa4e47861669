/* SPDX-License-Identifier: Apache-2.0 */
/* Replay: reading the log behind the newest checkpoint.
 *
 * A batch is written when the one before is durable. So where no whole batch is, one of two things
 * is true. Nothing valid follows: this is the end of the log, perhaps with a batch that a power cut
 * interrupted. Or something valid follows: then this is damage. It is named, and passed over only
 * with --recover. */
#include "base/bug.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "storage/log/log_internal.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

struct replay {
    struct log *log;
    struct segment *segment;
    struct log_position at; /* of the next batch */
    int read_error;         /* of the disk: what it hides is not the end of the log */
    log_replay_fn fn;
    void *context;
    struct log_error *error;
};

static int report_damage(struct replay *replay, uint64_t offset, const char *reason)
{
    char name[DISK_NAME_MAX];

    segment_name(replay->segment->header.number, name);
    log_error_set(replay->error, ERR_CORRUPT, name, offset, "%s", reason);
    if (!replay->log->settings.recovers)
        return ERR_CORRUPT;
    log_report(replay->log, replay->error);
    return 0;
}

/* ---- one batch ---- */

/* With --recover one record may be wrong because an earlier one is lost. The next ones may
 * be of other queues: go on. */
static int take_record(void *context, uint64_t id, const struct record_header *header,
                       const uint8_t *payload)
{
    struct replay *replay = context;
    int rc;

    log_need_format(replay->log,
                    header->version); /* --recover may have lost it with the format file */
    rc = replay->fn(replay->context, id, header, payload);

    if (rc != ERR_CORRUPT)
        return rc;
    return report_damage(replay, replay->at.offset,
                         "a record is malformed, or what it follows is missing");
}

static int walk_parts(struct replay *replay, const struct batch_header *batch, const uint8_t *bytes)
{
    struct log *log = replay->log;
    uint32_t at = 0;
    int rc = 0;

    for (uint32_t i = 0; i < batch->parts && rc == 0; i++) {
        struct part_header part;
        rc = part_header_read(bytes + at, batch->bytes - at, replay->segment->seed, &part);
        if (rc != 0)
            return rc; /* checked before: cannot be */
        if (!part_places_fits(part.number, 0, part.bytes))
            return ERR_CORRUPT;
        segment_add_part(log, replay->segment, &part,
                         (uint32_t)replay->at.offset + BATCH_HEADER_BYTES + at);
        if (part.number >= atomic_load(&log->next_part))
            atomic_store(&log->next_part, part.number + 1);
        /* Early programs wrote moved parts into the log itself. They change nothing. */
        if (!(part.flags & PART_MOVED)) {
            log->was_clean = false;
            rc = part_walk(part.number, bytes + at + PART_HEADER_BYTES, part.bytes, take_record,
                           replay);
        }
        at += PART_HEADER_BYTES + part.bytes;
    }
    return rc;
}

/* Are all parts whole? Before the first record is handed on: a batch counts
 * as a whole or not at all. */
static bool parts_are_whole(const struct replay *replay, const struct batch_header *batch,
                            const uint8_t *bytes)
{
    uint32_t at = 0;

    for (uint32_t i = 0; i < batch->parts; i++) {
        struct part_header part;
        if (part_header_read(bytes + at, batch->bytes - at, replay->segment->seed, &part) != 0)
            return false;
        at += PART_HEADER_BYTES + part.bytes;
    }
    return at == batch->bytes;
}

static bool load_until(struct replay *replay, uint64_t end)
{
    struct segment_reader *reader = &replay->log->reader;
    int rc = segment_reader_load(reader, end);

    if (rc != 0)
        replay->read_error = rc;
    return rc == 0 && end <= reader->loaded;
}

/* The header at `offset`, when it is one of this segment. */
static bool header_at(struct replay *replay, uint64_t offset, struct batch_header *batch)
{
    struct segment_reader *reader = &replay->log->reader;

    if (offset + BATCH_HEADER_BYTES > reader->size ||
        !load_until(replay, offset + BATCH_HEADER_BYTES))
        return false;
    return batch_header_read(reader->data + offset, replay->segment->seed, batch) == 0 &&
           batch->segment == replay->segment->header.number;
}

/* The next batch, when it is there and whole. */
static bool next_batch(struct replay *replay, struct batch_header *batch)
{
    struct segment_reader *reader = &replay->log->reader;
    uint64_t end;

    if (!header_at(replay, replay->at.offset, batch) || batch->sequence != replay->at.sequence)
        return false;
    end = replay->at.offset + BATCH_HEADER_BYTES + batch->bytes;
    if (end > reader->size || !load_until(replay, end))
        return false;
    return parts_are_whole(replay, batch, reader->data + replay->at.offset + BATCH_HEADER_BYTES);
}

/* ---- what follows the last whole batch of a segment ---- */

/* A valid batch behind the present place, in this segment. */
static bool find_later(struct replay *replay, uint64_t *offset, struct batch_header *batch)
{
    for (*offset = replay->at.offset; *offset < replay->log->reader.size; *offset += FORMAT_BLOCK)
        if (header_at(replay, *offset, batch) && batch->sequence > replay->at.sequence)
            return true;
    return false;
}

static bool is_next_segment(const struct replay *replay, const struct segment *next)
{
    return next->header.number == replay->segment->header.number + 1 &&
           next->header.previous_end == replay->at.offset &&
           next->header.first_sequence == replay->at.sequence;
}

static void go_to_segment(struct replay *replay, struct segment *next)
{
    replay->segment = next;
    replay->log->replayed = 0;
    replay->at = (struct log_position){next->header.number, SEGMENT_HEADER_BYTES,
                                       next->header.first_sequence};
}

/* Cold ones, which come last, are not of the log's order. */
static struct segment *in_order(struct segment *segment)
{
    return segment && segment_is_cold(segment) ? NULL : segment;
}

/* No whole batch is here: end of the segment, end of the log, or damage. Sets *done at the end. */
static int pass_gap(struct replay *replay, bool *done)
{
    struct segment *next = in_order(replay->segment->next);
    struct batch_header later;
    uint64_t offset;
    int rc;

    if (next && is_next_segment(replay, next)) {
        go_to_segment(replay, next);
        return 0;
    }
    if (find_later(replay, &offset, &later)) {
        rc = report_damage(replay, replay->at.offset, "a batch is damaged; intact ones follow it");
        replay->at.offset = offset;
        replay->at.sequence = later.sequence;
        return rc;
    }
    if (next) {
        rc = report_damage(replay, replay->at.offset,
                           "batches are missing between here and the next segment");
        go_to_segment(replay, next);
        return rc;
    }
    *done = true;
    return 0;
}

static int segment_error(const struct replay *replay, int rc, uint64_t offset, const char *what)
{
    char name[DISK_NAME_MAX];

    segment_name(replay->segment->header.number, name);
    return log_error_set(replay->error, rc, name, offset, "cannot be %s: %s", what, err_text(rc));
}

static int replay_segments(struct replay *replay)
{
    struct log *log = replay->log;
    bool done = false;
    int rc = 0;

    while (!done && rc == 0) {
        struct batch_header batch;
        rc = segment_reader_open(&log->reader, log, replay->segment->header.number);
        if (rc != 0)
            return segment_error(replay, rc, 0, "opened");
        if (!next_batch(replay, &batch)) {
            if (replay->read_error == 0)
                rc = pass_gap(replay, &done);
            if (replay->read_error != 0)
                return segment_error(replay, replay->read_error, log->reader.loaded, "read");
            continue;
        }
        rc = walk_parts(replay, &batch, log->reader.data + replay->at.offset + BATCH_HEADER_BYTES);
        if (rc == ERR_CORRUPT)
            rc = report_damage(replay, replay->at.offset, "a record is malformed");
        log->replayed = replay->at.offset;
        replay->at.offset += format_round_up(BATCH_HEADER_BYTES + batch.bytes, FORMAT_BLOCK);
        replay->at.sequence++;
    }
    return rc;
}

/* ---- where to begin ---- */

static int find_beginning(struct replay *replay)
{
    struct log *log = replay->log;
    struct segment *first = in_order(log->segments);
    char name[DISK_NAME_MAX];

    if (log->checkpoint != 0 && log->replay.segment != 0) {
        replay->at = log->replay;
        replay->segment = segment_find(log, log->replay.segment);
        if (replay->segment)
            return 0;
        segment_name(log->replay.segment, name);
        log_error_set(replay->error, ERR_CORRUPT, name, log->replay.offset,
                      "replay begins in this file, which is missing");
    } else if (first && first->header.number != 1) {
        segment_name(first->header.number, name);
        log_error_set(
            replay->error, ERR_CORRUPT, name, 0,
            "the message store begins with this file, and no checkpoint covers what came before");
    } else {
        if (first)
            go_to_segment(replay, first);
        return 0;
    }
    if (!log->settings.recovers)
        return ERR_CORRUPT;
    log_report(log, replay->error);
    if (first)
        go_to_segment(replay, first);
    return 0;
}

static int read_checkpoint(struct log *log, log_replay_fn fn, void *context,
                           struct log_error *error)
{
    int rc = log->checkpoint ? checkpoint_read(log, fn, context, error) : 0;

    if (rc != ERR_CORRUPT || !log->settings.recovers)
        return rc;
    log_report(log, error);
    return 0;
}

static int skip_record(void *context, uint64_t id, const struct record_header *header,
                       const uint8_t *payload)
{
    (void)context;
    (void)id;
    (void)header;
    (void)payload;
    return 0;
}

int log_replay(struct log *log, log_replay_fn fn, void *context, struct log_error *error)
{
    struct replay replay = {
        .log = log, .fn = fn ? fn : skip_record, .context = context, .error = error};
    int rc = read_checkpoint(log, replay.fn, context, error);

    if (rc == 0)
        rc = find_beginning(&replay);
    if (rc != 0 || !replay.segment)
        return rc;
    rc = replay_segments(&replay);
    log->position = replay.at;
    log->is_sealed = false;
    return rc;
}

/* ---- the report of --recover ---- */

void log_report(struct log *log, const struct log_error *error)
{
    char line[DISK_NAME_MAX + sizeof error->reason + 64];
    int n;

    if (atomic_load(&log->disk->shortage) != 0)
        return; /* It may be no damage, and log_start will refuse to go on. */
    log_warn("recovery dropped damaged data; see recover-report.txt in the data directory",
             "file=%s offset=%llu reason='%s'", error->file, (unsigned long long)error->offset,
             error->reason);
    if (!log->report) {
        snprintf(log->report_name, sizeof log->report_name, "recover-report.txt");
        if (disk_open(log->disk, log->report_name, DISK_CREATE, &log->report) != 0)
            return;
        if (disk_size(log->report, &log->report_end) != 0)
            log->report_end = 0;
    }
    n = snprintf(line, sizeof line, "%s offset %llu: %s\n", error->file,
                 (unsigned long long)error->offset, error->reason);
    if (disk_write(log->report, line, (size_t)n, log->report_end) == 0)
        log->report_end += (uint64_t)n;
}

const char *log_report_name(const struct log *log)
{
    return log->report ? log->report_name : NULL;
}
