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
#include "storage/format/one_bit.h"
#include "storage/log/last_write.h"
#include "storage/log/log_internal.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* How far a number that is made up for a part lies above all that were seen: the parts behind it have numbers in between. */
#define PARTS_APART (1U << 26)

struct replay {
    struct log *log;
    struct segment *segment;
    struct log_position at; /* of the next batch */
    int read_error;         /* of the disk: what it hides is not the end of the log */
    uint64_t last_part;     /* the number of the last whole one; or 0 */
    uint64_t lost_bytes;    /* of records in damaged parts that were left out */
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
    replay->log->has_gap = true;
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

static int note_part(struct replay *replay, const struct part_header *part, uint64_t offset)
{
    struct log *log = replay->log;

    if (!part_places_fits(part->number, 0, part->bytes))
        return ERR_CORRUPT;
    segment_add_part(log, replay->segment, part, (uint32_t)offset);
    if (part->number >= atomic_load(&log->next_part))
        atomic_store(&log->next_part, part->number + 1);
    return 0;
}

static int take_part(struct replay *replay, const struct part_header *part, uint64_t offset)
{
    struct log *log = replay->log;

    if (note_part(replay, part, offset) != 0)
        return ERR_CORRUPT;
    replay->last_part = part->number;
    /* Early programs wrote moved parts into the log itself. They change nothing. */
    if (part->flags & PART_MOVED)
        return 0;
    log->was_clean = false;
    /* The log cannot tell which of the records are vital. */
    if (log->vital_segment == 0)
        log->vital_segment = replay->segment->header.number;
    return part_walk(part->number, log->reader.data + offset + PART_HEADER_BYTES, part->bytes,
                     take_record, replay);
}

/* Does the part at `offset` have a wrong byte that could be corrected, also in the file? */
static bool repair_byte(struct replay *replay, uint64_t offset, uint64_t end)
{
    struct log *log = replay->log;
    uint32_t byte = salvage_repair(&log->salvage, log->reader.data + offset,
                                   (uint32_t)(end - offset), replay->segment->seed);

    if (byte == NO_BYTE)
        return false;
    replay->read_error = segment_reader_write_back(&log->reader, offset + byte);
    return replay->read_error == 0;
}

/* No whole part begins in [offset, end). */
static int take_damaged_parts(struct replay *replay, uint64_t offset, uint64_t end)
{
    struct log *log = replay->log;
    int rc = 0;

    log->was_clean = false;
    while (log->salvage.inspect && rc == 0 && replay->read_error == 0 &&
           offset + PART_HEADER_BYTES < end) {
        const uint8_t *at = log->reader.data + offset;
        uint64_t next_part = atomic_load(&log->next_part);
        struct damaged_part part;
        struct part_place known;

        (void)repair_byte(replay, offset, end);
        part = salvage_examine(&log->salvage, at, (uint32_t)(end - offset), replay->segment->seed,
                               replay->last_part != 0 ? replay->last_part : next_part);
        salvage_examine_end(&log->salvage, &part, at, (uint32_t)(end - offset), offset);
        if (part.header.number == 0 || part_places_find(&log->places, part.header.number, &known))
            part.header.number = next_part + PARTS_APART;
        if (part.has_records)
            rc = note_part(replay, &part.header, offset);
        if (rc == 0)
            rc = salvage_walk(&log->salvage, &part, at, &replay->lost_bytes, take_record, replay);
        offset += PART_HEADER_BYTES + part.header.bytes;
    }
    return rc;
}

/* The parts in [offset, end) of the segment. Only after damage is there something between the whole ones. The salt keeps it
 * from passing for one. */
static int walk_parts(struct replay *replay, uint64_t offset, uint64_t end)
{
    const uint8_t *bytes = replay->log->reader.data;
    int rc = 0;

    while (offset < end && rc == 0) {
        struct part_header part;
        uint64_t whole = offset;

        while (whole < end &&
               part_header_read(bytes + whole, end - whole, replay->segment->seed, &part) != 0)
            whole = MIN(whole + RECORD_ALIGN, end);
        if (whole > offset)
            rc = take_damaged_parts(replay, offset, whole);
        if (whole == end || rc != 0)
            break;
        rc = take_part(replay, &part, whole);
        offset = whole + PART_HEADER_BYTES + part.bytes;
    }
    return rc == ERR_CORRUPT ? report_damage(replay, replay->at.offset, "a record is malformed")
                             : rc;
}

static int walk_batch(struct replay *replay, const struct batch_header *batch)
{
    uint64_t first = replay->at.offset + BATCH_HEADER_BYTES;

    return walk_parts(replay, first, first + batch->bytes);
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

/* The next batch, when its header is there. Its parts are loaded, and may be damaged. */
static bool load_batch(struct replay *replay, struct batch_header *batch)
{
    uint64_t end;

    if (!header_at(replay, replay->at.offset, batch) || batch->sequence != replay->at.sequence)
        return false;
    end = replay->at.offset + BATCH_HEADER_BYTES + batch->bytes;
    return end <= replay->log->reader.size && load_until(replay, end);
}

/* The next batch, when it is there and whole. */
static bool next_batch(struct replay *replay, struct batch_header *batch)
{
    return load_batch(replay, batch) &&
           parts_are_whole(replay, batch,
                           replay->log->reader.data + replay->at.offset + BATCH_HEADER_BYTES);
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

/* A header that was made anew does not know where the segment before it ends (lost_header.h). */
static bool is_next_segment(const struct replay *replay, const struct segment *next)
{
    return next->header.number == replay->segment->header.number + 1 &&
           (next->header.previous_end == replay->at.offset || next->header.previous_end == 0) &&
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

static int report_break(struct replay *replay, const struct segment *next)
{
    uint64_t wanted = replay->segment->header.number + 1;
    char reason[DISK_NAME_MAX + 64];
    char name[DISK_NAME_MAX];

    if (next->header.number == wanted)
        return report_damage(replay, replay->at.offset,
                             "batches are missing between here and the next segment");
    segment_name(wanted, name);
    snprintf(reason, sizeof reason, "%s, which follows here, is missing", name);
    return report_damage(replay, replay->at.offset, reason);
}

static void step_over(struct replay *replay, const struct batch_header *batch)
{
    replay->at.offset += format_round_up(BATCH_HEADER_BYTES + batch->bytes, FORMAT_BLOCK);
    replay->at.sequence++;
}

/* --recover, at batches that were durable, because others follow them from `end` on. Only the first can have a header. */
static int take_damaged_batches(struct replay *replay, uint64_t end)
{
    struct batch_header batch;
    int rc = 0;

    if (load_batch(replay, &batch)) {
        rc = walk_batch(replay, &batch);
        step_over(replay, &batch);
    }
    end = MIN(end, replay->log->reader.size);
    if (rc != 0 || replay->at.offset >= end || !load_until(replay, end))
        return rc;
    return walk_parts(replay, replay->at.offset + BATCH_HEADER_BYTES, end);
}

/* Nothing valid follows the present place, and find_later has loaded the rest of the segment. What is left of a durable batch
 * cannot be told from the old bytes of the file, unless some of its header is there. */
static int pass_last_write(struct replay *replay, bool *done)
{
    bool was_durable = replay->at.sequence < replay->log->newest_batch.sequence;
    const struct segment_reader *reader = &replay->log->reader;
    uint64_t offset = MIN(replay->at.offset, reader->loaded);
    const uint8_t *at = reader->data + offset;
    size_t left = (size_t)(reader->loaded - offset);
    struct batch_header batch = {0};
    bool is_damaged = false;
    int rc;

    replay->log->old_end = offset + last_write_before_zeros(at, left);
    if (load_batch(replay, &batch)) {
        is_damaged = was_durable || last_write_is_damaged(at, left, replay->segment->seed, &batch);
        replay->log->dropped_bytes = is_damaged ? 0 : BATCH_HEADER_BYTES + batch.bytes;
    } else if (!header_at(replay, offset, &batch)) {
        batch.bytes = last_write_without_header(at, left, replay->segment->seed, &replay->at);
        is_damaged = batch.bytes > 0;
        replay->log->suspect_bytes = is_damaged ? 0 : last_write_extent(at, left);
        if (!was_durable && last_write_has_left(at, left, replay->log->suspect_bytes))
            last_write_note_found(replay->log);
    }
    if (!is_damaged && replay->log->settings.salvages_last_write) {
        *done = true;
        return walk_parts(replay, offset + BATCH_HEADER_BYTES,
                          offset + last_write_bytes(replay->log));
    }
    *done = !is_damaged;
    replay->log->has_lost_end |= !is_damaged && was_durable;
    if (!is_damaged && was_durable)
        return report_damage(replay, replay->at.offset,
                             "the last writes are missing, and with them the latest messages of "
                             "any queue");
    if (!is_damaged)
        return 0;
    rc = report_damage(replay, offset, "the last batch was written completely, and is damaged");
    if (rc == 0)
        rc = walk_batch(replay, &batch);
    step_over(replay, &batch);
    return rc;
}

/* No whole batch is here: end of the segment, end of the log, or damage. Sets *done at the end. */
static int pass_gap(struct replay *replay, bool *done)
{
    struct segment *next = in_order(replay->segment->next);
    struct batch_header later;
    uint64_t offset;
    int rc;

    if (next && is_next_segment(replay, next)) {
        next->header.previous_end = replay->at.offset;
        go_to_segment(replay, next);
        return 0;
    }
    if (find_later(replay, &offset, &later)) {
        rc = report_damage(replay, replay->at.offset, "a batch is damaged; intact ones follow it");
        if (rc == 0)
            rc = take_damaged_batches(replay, offset);
        replay->at.offset = offset;
        replay->at.sequence = later.sequence;
        return rc;
    }
    if (next) {
        rc = report_break(replay, next);
        if (rc == 0)
            rc = take_damaged_batches(replay,
                                      next->header.number == replay->segment->header.number + 1
                                          ? next->header.previous_end
                                          : 0);
        go_to_segment(replay, next);
        return rc;
    }
    if (replay->read_error != 0)
        return 0;
    return pass_last_write(replay, done);
}

static int segment_error(const struct replay *replay, int rc, uint64_t offset, const char *what)
{
    char name[DISK_NAME_MAX];

    segment_name(replay->segment->header.number, name);
    return log_error_set(replay->error, rc, name, offset, "cannot be %s: %s", what, err_text(rc));
}

/* ---- flipped bits ---- */

/* `bit` counts from `offset`. */
static bool keep_repair(struct replay *replay, uint64_t offset, uint64_t bit)
{
    if (bit == NO_BIT)
        return false;
    replay->read_error = segment_reader_write_back(&replay->log->reader, offset + bit / 8);
    return replay->read_error == 0;
}

/* A torn write passes for a wrong byte too easily, so in the last batch only a bit is looked for. */
static bool repair_parts(struct replay *replay, const struct batch_header *batch, bool is_last)
{
    uint64_t at = replay->at.offset + BATCH_HEADER_BYTES;
    uint64_t end = at + batch->bytes;
    uint32_t seed = replay->segment->seed;

    for (uint32_t i = 0; i < batch->parts;) {
        uint8_t *bytes = replay->log->reader.data + at;
        struct part_header part;

        if (part_header_read(bytes, end - at, seed, &part) == 0) {
            at += PART_HEADER_BYTES + part.bytes;
            i++;
        } else if (!keep_repair(
                       replay, at,
                       part_repair(bytes, end - at, seed, !replay->log->settings.recovers)) &&
                   (is_last || replay->read_error != 0 || !repair_byte(replay, at, end))) {
            return false;
        }
    }
    return true;
}

/* The next batch is not whole. Is it after a flipped bit in its header, and one in each part, is corrected? The last
 * batch needs no --recover for that: it may have been confirmed, and nobody would learn that it was dropped. */
static bool repair_batch(struct replay *replay, struct batch_header *batch)
{
    struct segment_reader *reader = &replay->log->reader;
    uint64_t offset = replay->at.offset;
    struct batch_header later;
    const struct log_settings *settings = &replay->log->settings;
    char name[DISK_NAME_MAX];
    struct log_error note;
    bool is_last;

    if (replay->read_error != 0 || offset + FORMAT_BLOCK > reader->loaded)
        return false;
    is_last = !in_order(replay->segment->next) && !find_later(replay, &(uint64_t){0}, &later);
    if (replay->read_error != 0 || !(settings->recovers || (is_last && !settings->is_read_only)))
        return false;
    if (!header_at(replay, offset, batch))
        (void)keep_repair(replay, offset,
                          batch_header_repair(reader->data + offset, replay->segment->seed));
    if (replay->read_error != 0 || !load_batch(replay, batch) ||
        !repair_parts(replay, batch, is_last) || !next_batch(replay, batch))
        return false;
    segment_name(replay->segment->header.number, name);
    log_error_set(&note, 0, name, offset, "a flipped bit or a wrong byte was repaired");
    /* The last batch need not be damaged: a power cut may have kept back a sector in which one bit was to change. */
    if (!is_last)
        log_report_repair(replay->log, &note);
    else if (!settings->is_read_only)
        log_warn("one wrong bit in the last write of the message store was repaired. Unless the "
                 "power was cut, check the disk",
                 "file=%s offset=%llu", name, (unsigned long long)offset);
    return true;
}

/* ---- all batches ---- */

static int replay_segments(struct replay *replay)
{
    struct log *log = replay->log;
    bool done = false;
    int rc = segment_reader_open(&log->reader, log, replay->segment->header.number);

    if (rc != 0)
        return segment_error(replay, rc, 0, "opened");
    segment_reader_keep_only(&log->reader, replay->at.offset, UINT64_MAX);
    while (!done && rc == 0) {
        struct batch_header batch;
        rc = segment_reader_open(&log->reader, log, replay->segment->header.number);
        if (rc != 0)
            return segment_error(replay, rc, 0, "opened");
        if (!next_batch(replay, &batch) && !repair_batch(replay, &batch)) {
            if (replay->read_error == 0)
                rc = pass_gap(replay, &done);
            if (replay->read_error != 0)
                return segment_error(replay, replay->read_error, log->reader.loaded, "read");
            continue;
        }
        rc = walk_batch(replay, &batch);
        if (!log->has_gap)
            log->whole_until_ms = batch.wall_ms;
        log->replayed = replay->at.offset;
        step_over(replay, &batch);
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
    log->has_gap = true;
    log_report(log, replay->error);
    if (first)
        go_to_segment(replay, first);
    return 0;
}

/* Is every batch there that this directory ever had? Not after a segment was used again, or after a restore. */
static bool has_whole_log(struct log *log, struct log_error *error)
{
    struct replay replay = {.log = log, .error = error};
    struct segment *next = in_order(log->segments);
    struct batch_header batch;
    uint64_t offset;

    if (!next || next->header.number != 1)
        return false;
    do {
        go_to_segment(&replay, next);
        if (segment_reader_open(&log->reader, log, next->header.number) != 0)
            return false;
        while (next_batch(&replay, &batch) || repair_batch(&replay, &batch))
            step_over(&replay, &batch);
        next = in_order(next->next);
    } while (next && is_next_segment(&replay, next));
    return !next && replay.at.sequence > 1 && !find_later(&replay, &offset, &batch) &&
           replay.read_error == 0;
}

static int read_checkpoint(struct log *log, log_replay_fn fn, void *context,
                           struct log_error *error)
{
    char name[DISK_NAME_MAX];
    int rc;

    if (log->checkpoint == 0)
        return 0;
    if (log->settings.recovers && checkpoint_choose_file(log) && has_whole_log(log, error)) {
        checkpoint_name(log->checkpoint, name);
        log_error_set(error, 0, name, 0,
                      "the checkpoint is damaged, so the queues were rebuilt from the segments");
        log_report_repair(log, error);
        return 0;
    }
    rc = checkpoint_read(log, fn, context, error);
    if (rc != ERR_CORRUPT || !log->settings.recovers)
        return rc;
    log->has_gap = true;
    log->whole_until_ms = 0;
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
    /* The queues are built next, and need the memory. The start still writes the last batch, and saves a dropped one. */
    if (rc == 0)
        segment_reader_keep_only(&log->reader, log->replayed ? log->replayed : replay.at.offset,
                                 replay.at.offset + last_write_bytes(log));
    return rc;
}
