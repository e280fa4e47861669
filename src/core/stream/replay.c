/* SPDX-License-Identifier: Apache-2.0 */
/* At a start each stream gets its records again: those of the checkpoint, then those of the log. */
#include "base/err.h"
#include "base/mem.h"
#include "base/shortage.h"
#include "core/stream/files.h"
#include "core/stream/host.h"
#include "core/stream/state.h"
#include "storage/stream/mend.h"

#include <stdio.h>
#include <stdlib.h>

struct kept_record {
    uint64_t incarnation;
    uint64_t sequence;  /* This outlives the payload, which is freed when it is applied. */
    uint64_t id;        /* of the record; of a reference: of the record that it names */
    struct str payload; /* heap; of a reference, later, that of the named record */
    uint32_t order;
    bool is_state;
    bool is_undo; /* the payload is a CHANGE_TRANSACTION whose transaction was never committed */
};

/* A CHANGE_TRANSACTION without a commit record so far. */
struct open_chunk_record {
    uint64_t transaction;
    uint32_t index; /* in `records` */
};

struct stream_replay {
    struct ring records; /* of struct kept_record; nothing is popped, so it is an array */
    struct ring open;    /* of struct open_chunk_record, in the order of the log */
    bool is_sorted;
};

/* One stream, while it is restored. */
struct restoring {
    struct replayed_tape *stream;
    struct tape *tape;
    struct log *log;
    struct log_error *error;
    struct fresh_chunk *chunk; /* of which so many ... */
    uint32_t pieces;           /* ... pieces ... */
    uint64_t bytes;            /* ... and bytes have come */
    uint64_t state_sequence;   /* the checkpoint reflects the records up to this one */
    bool has_complained;
};

/* ---- keeping ---- */

int stream_replay_add(struct stream_replay **replay, uint64_t id, struct str payload,
                      uint64_t *transaction)
{
    struct tape_change change;
    struct kept_record *record;

    if (tape_change_read(payload, &change) != 0)
        return ERR_CORRUPT;
    if (!*replay)
        *replay = mem_alloc_zero(sizeof **replay);
    record = RING_PUSH(&(*replay)->records, struct kept_record);
    *record = (struct kept_record){.incarnation = change.incarnation,
                                   .sequence = change.sequence,
                                   .id = change.kind == CHANGE_REFERENCE ? change.numbers[0] : id,
                                   .payload = str_dup(payload),
                                   .order = (*replay)->records.count,
                                   .is_state = id == 0};
    *transaction = change.kind == CHANGE_TRANSACTION ? change.numbers[0] : 0;
    if (*transaction != 0)
        *RING_PUSH(&(*replay)->open, struct open_chunk_record) =
            (struct open_chunk_record){*transaction, (*replay)->records.count - 1};
    return 0;
}

static struct kept_record *record_at(const struct stream_replay *replay, uint32_t i)
{
    return RING_AT(&replay->records, struct kept_record, i);
}

static struct open_chunk_record *open_at(const struct stream_replay *replay, uint32_t i)
{
    return RING_AT(&replay->open, struct open_chunk_record, i);
}

uint64_t stream_replay_last_sequence(const struct stream_replay *replay, uint64_t incarnation)
{
    for (uint32_t i = replay ? replay->records.count : 0; i-- > 0;) {
        const struct kept_record *record = record_at(replay, i);

        if (record->incarnation == incarnation && !record->is_undo)
            return record->sequence;
    }
    return 0;
}

uint64_t stream_replay_incarnation_at(const struct stream_replay *replay, uint32_t index)
{
    return replay && index < replay->records.count ? record_at(replay, index)->incarnation : 0;
}

void stream_replay_commit(struct stream_replay *replay, uint64_t transaction)
{
    uint32_t kept = 0;

    if (!replay)
        return;
    for (uint32_t i = 0; i < replay->open.count; i++)
        if (open_at(replay, i)->transaction != transaction)
            *open_at(replay, kept++) = *open_at(replay, i);
    replay->open.count = kept;
}

/* The last chunk comes first, so that chunks at the end of a tape leave no gap. */
void stream_replay_undo(struct stream_replay *replay)
{
    for (; replay && replay->open.count > 0; replay->open.count--) {
        struct kept_record undo =
            *record_at(replay, open_at(replay, replay->open.count - 1)->index);

        undo.payload = str_dup(undo.payload);
        undo.order = replay->records.count + 1;
        undo.is_undo = true;
        *RING_PUSH(&replay->records, struct kept_record) = undo;
    }
}

void stream_replay_free(struct stream_replay *replay)
{
    if (!replay)
        return;
    for (uint32_t i = 0; i < replay->records.count; i++)
        str_free(record_at(replay, i)->payload);
    mem_free(replay->records.items);
    mem_free(replay->open.items);
    mem_free(replay);
}

static int by_id(const void *left, const void *right)
{
    const struct kept_record *a = left;
    const struct kept_record *b = right;

    return (a->id > b->id) - (a->id < b->id);
}

static int by_stream(const void *left, const void *right)
{
    const struct kept_record *a = left;
    const struct kept_record *b = right;

    if (a->incarnation != b->incarnation)
        return a->incarnation > b->incarnation ? 1 : -1;
    return (a->order > b->order) - (a->order < b->order);
}

/* The record's part may be damaged elsewhere. A chunk has its own checksum, but nothing covers the numbers in front of it. */
static bool fits_reference(struct str reference, struct str payload)
{
    struct tape_change named;
    struct tape_change change;

    return tape_change_read(reference, &named) == 0 && tape_change_read(payload, &change) == 0 &&
           change.kind == CHANGE_PIECE && change.incarnation == named.incarnation &&
           change.sequence <= named.sequence;
}

/* Replace a reference by the record that it names. If that cannot be read, apply reports the damage. Returns an error
 * only for a shortage, which is no damage. */
static int resolve(struct kept_record *record, struct log *log, struct log_error *error)
{
    struct record_header header;
    struct log_error why;
    const uint8_t *payload;
    int rc = log_read_unchecked(log, record->id, &header, &payload, &why);

    if (err_is_shortage(rc)) {
        *error = why;
        return rc;
    }
    if (rc == 0 && header.kind == RECORD_STREAM &&
        fits_reference(record->payload, str_of(payload, header.bytes))) {
        str_free(record->payload);
        record->payload = str_dup(str_of(payload, header.bytes));
    }
    return 0;
}

/* References are read in the order of the log, for all streams at once: else each would read most of it. */
static int sort(struct stream_replay *replay, struct log *log, struct log_error *error)
{
    int rc = 0;

    qsort(record_at(replay, 0), replay->records.count, sizeof(struct kept_record), by_id);
    for (uint32_t i = 0; i < replay->records.count && rc == 0; i++)
        if (record_at(replay, i)->is_state && record_at(replay, i)->id != 0)
            rc = resolve(record_at(replay, i), log, error);
    qsort(record_at(replay, 0), replay->records.count, sizeof(struct kept_record), by_stream);
    replay->is_sorted = true;
    return rc;
}

static uint32_t find_first(const struct stream_replay *replay, uint64_t incarnation)
{
    uint32_t low = 0;

    for (uint32_t high = replay->records.count; low < high;) {
        uint32_t middle = low + (high - low) / 2;
        if (record_at(replay, middle)->incarnation < incarnation)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* ---- chunks ---- */

/* Drop a chunk of which a crash has left only the first pieces. It was never confirmed. */
static void drop_unfinished(struct restoring *r)
{
    if (r->chunk)
        fresh_chunk_unref(r->chunk);
    r->tape->records.count -= r->pieces;
    r->chunk = NULL;
    r->pieces = 0;
    r->bytes = 0;
}

/* Chunks that --recover has dropped keep their room, so that those behind them keep their positions. */
static bool fill_up_to(struct tape *tape, uint64_t position)
{
    uint64_t bytes = position - tape->end.position;
    struct fresh_chunk *chunk;

    if (bytes < CHUNK_HEADER_BYTES || bytes > CHUNK_BYTES_MAX)
        return bytes == 0;
    chunk = fresh_chunk_new(bytes);
    chunk_write_lost(chunk->data, bytes, tape->end.position);
    *RING_PUSH(&tape->records, struct tape_record) =
        (struct tape_record){0, tape->end.position, bytes};
    tape_append(tape, chunk);
    return true;
}

static void begin_chunk(struct restoring *r, uint64_t position, uint64_t bytes)
{
    drop_unfinished(r);
    if (bytes <= CHUNK_BYTES_MAX && fill_up_to(r->tape, position))
        r->chunk = fresh_chunk_new(bytes);
}

static bool end_chunk(struct restoring *r)
{
    struct str bytes = str_of(r->chunk->data, r->chunk->bytes);

    if (chunk_claimed_bytes(bytes) != bytes.len || !chunk_is_whole(bytes, r->tape->end.position))
        return false;
    tape_append(r->tape, r->chunk);
    r->chunk = NULL;
    r->pieces = 0;
    return true;
}

static bool add_piece(struct restoring *r, const struct tape_change *piece, uint64_t id)
{
    uint64_t position = piece->numbers[0];
    uint64_t at = piece->numbers[2];

    if (at == 0)
        begin_chunk(r, position, piece->numbers[1]);
    if (!r->chunk || at != r->bytes || piece->bytes.len > r->chunk->bytes - at)
        return false;
    memcpy(r->chunk->data + at, piece->bytes.data, piece->bytes.len);
    *RING_PUSH(&r->tape->records, struct tape_record) =
        (struct tape_record){id, position, piece->bytes.len};
    r->pieces++;
    r->bytes += piece->bytes.len;
    return r->bytes < r->chunk->bytes || end_chunk(r);
}

/* ---- other changes ---- */

/* If --recover has dropped the last chunks, their offsets must not be given again: consumers may have seen them. */
static bool end_at(struct tape *tape, uint64_t position, uint64_t offset)
{
    if (!fill_up_to(tape, position) || tape->fresh.count == 0)
        return false;
    tape->end.offset = MAX(tape->end.offset, offset);
    tape_fresh(tape, tape->fresh.count - 1)->end = tape->end;
    return true;
}

/* One CHUNK_LOST may stand for several chunks, of which the file has the first ones. Keep only the rest, or the copier
 * would put all later chunks in the wrong place. */
static void shorten_lost(struct tape *tape)
{
    struct fresh_chunk *chunk = tape_fresh(tape, 0);
    uint64_t bytes = chunk->end.position - tape->stored.position;

    if (bytes == chunk->bytes || bytes < CHUNK_HEADER_BYTES)
        return;
    tape->totals->memory_bytes -= chunk->bytes - bytes;
    tape->committed = tape->stored;
    chunk->end.offset = MAX(chunk->end.offset, tape->stored.offset);
    chunk->end.time_ms = tape->stored.time_ms;
    chunk->end.last_chunk = tape->stored.last_chunk;
    chunk->bytes = (uint32_t)bytes;
    chunk_write_lost(chunk->data, bytes, tape->stored.position);
}

/* False: the segment does not continue the files. Its chunks stay fresh then, and are copied again. */
static bool store(struct tape *tape, struct tape_segment segment)
{
    uint64_t next = tape_files(tape).end;
    bool is_last = tape->segments.count > 0 && segment.number == next - 1;
    uint64_t start =
        is_last ? tape_segment(tape, tape->segments.count - 1)->start : tape->stored.position;

    if ((!is_last && segment.number != next) || segment.start != start ||
        segment.end.position <= tape->stored.position)
        return false;
    tape_store(tape, &segment);
    if (tape->fresh.count > 0)
        shorten_lost(tape);
    return true;
}

/* False: it does not fit the tape. */
static bool apply(struct restoring *r, const struct tape_change *change, uint64_t id)
{
    const uint64_t *n = change->numbers;

    if (change->kind != CHANGE_PIECE)
        drop_unfinished(r);
    switch (change->kind) {
    case CHANGE_PIECE:
        return add_piece(r, change, id);
    case CHANGE_REFERENCE:
        return id == 0 && fill_up_to(r->tape, n[1] + n[2]);
    case CHANGE_END:
        return end_at(r->tape, n[0], n[1]);
    case CHANGE_STORED:
        return store(r->tape, tape_segment_of(change));
    case CHANGE_FILED:
        if (!store(r->tape, tape_segment_of(change)))
            return false;
        tape_inherit(r->tape, change->bytes);
        return true;
    case CHANGE_TRIMMED:
        tape_trim(r->tape, n[0]);
        return true;
    case CHANGE_CUT:
        tape_cut(r->tape, n[0]);
        return true;
    case CHANGE_RESET:
        tape_reset(r->tape, n[0], n[1]);
        return true;
    case CHANGE_TRACKING:
        tape_inherit(r->tape, change->bytes);
        return true;
    case CHANGE_NAMED:
        r->stream->copy_id = n[0];
        return true;
    case CHANGE_TERM:
        *RING_PUSH(&r->tape->terms, struct tape_term) = (struct tape_term){n[0], n[1]};
        return true;
    case CHANGE_TRANSACTION:
        return true;
    case CHANGE_RENUMBERED:
        return tape_renumber_last(r->tape, n[0]);
    case CHANGE_KINDS:
        break;
    }
    return false;
}

/* ---- files whose records are lost ---- */

/* Stores the whole chunks that the file of `segment` has behind its end. `*has_grown`: there were some. */
static int adopt_file(struct restoring *r, struct tape_segment segment, bool *has_grown)
{
    struct archive_surplus surplus = {tape_file(r->tape, &segment), segment.end.offset,
                                      segment.first_offset, segment.end.time_ms,
                                      segment.end.last_chunk};
    int rc = archive_find_surplus(r->stream->files, &surplus);

    segment.first_offset = surplus.first_offset;
    segment.head_bytes = surplus.file.head_bytes;
    segment.end = (struct tape_point){surplus.file.end, surplus.end_offset, surplus.time_ms,
                                      surplus.last_chunk};
    *has_grown = rc == 0 && store(r->tape, segment);
    if (*has_grown) /* a checkpoint leaves out a stream that has never had a record */
        r->tape->sequence = MAX(r->tape->sequence, (uint64_t)1);
    if (rc != 0) {
        *r->error = (struct log_error){0};
        archive_file_name(&surplus.file, r->error->file);
    }
    return rc;
}

/* No chunk in a file is ever taken back. So what is whole there counts, also if the log has lost its records. */
static int adopt_files(struct restoring *r)
{
    struct tape *tape = r->tape;
    bool has_grown;
    int rc = 0;

    if (tape->segments.count > 0)
        rc = adopt_file(r, *tape_segment(tape, tape->segments.count - 1), &has_grown);
    for (has_grown = true; rc == 0 && has_grown;)
        rc = adopt_file(r,
                        (struct tape_segment){.number = tape_files(tape).end,
                                              .start = tape->stored.position,
                                              .end = tape->stored},
                        &has_grown);
    return rc;
}

/* ---- one stream ---- */

static int complain(struct restoring *r, const struct kept_record *record, const char *what)
{
    log_locate(r->log, record->id, r->error);
    snprintf(r->error->reason, sizeof r->error->reason,
             "stream '%.*s' in vhost '%.*s': %s near offset %llu", STR_ARG(r->stream->name),
             STR_ARG(r->stream->vhost), what, (unsigned long long)r->tape->end.offset);
    if (!log_recovers(r->log))
        return ERR_CORRUPT;
    log_report(r->log, r->error);
    r->has_complained = true;
    return 0;
}

/* The offsets that are not in files yet, and that no chunk has. */
static void report_lost(struct restoring *r)
{
    const struct tape *tape = r->tape;
    uint64_t lost = tape->end.offset - tape->stored.offset;

    for (uint32_t i = 0; i < tape->fresh.count; i++)
        lost -= MIN(lost, (uint64_t)chunk_header_read(tape_fresh(tape, i)->data).records);
    *r->error = (struct log_error){0};
    snprintf(r->error->reason, sizeof r->error->reason,
             "stream '%.*s' in vhost '%.*s': %llu messages are lost", STR_ARG(r->stream->name),
             STR_ARG(r->stream->vhost), (unsigned long long)lost);
    log_report(r->log, r->error);
}

static int take(struct restoring *r, const struct kept_record *record)
{
    struct tape_change change;
    int rc = 0;

    if (tape_change_read(record->payload, &change) != 0)
        return complain(r, record, "a record is malformed");
    if (record->is_state)
        r->state_sequence = change.sequence;
    if (record->is_undo) {
        drop_unfinished(r);
        if (change.sequence > r->state_sequence) /* else the checkpoint has the outcome */
            tape_undo(r->tape, change.numbers[1]);
        return 0;
    }
    if (!record->is_state && change.sequence <= r->tape->sequence)
        return 0; /* the checkpoint has it */
    if (!record->is_state && change.sequence != r->tape->sequence + 1)
        rc = complain(r, record, "records are missing");
    r->tape->sequence = MAX(r->tape->sequence, change.sequence);
    if (rc == 0 && !apply(r, &change, record->id))
        rc = complain(r, record, "a record is damaged");
    return rc;
}

int stream_replay_tape(struct stream_replay *replay, struct replayed_tape *stream, struct log *log,
                       struct log_error *error)
{
    struct restoring r = {.stream = stream, .tape = stream->tape, .log = log, .error = error};
    int rc = 0;

    if (!replay)
        return stream->files && log_has_dropped(log) ? adopt_files(&r) : 0;
    if (!replay->is_sorted)
        rc = sort(replay, log, error);
    for (uint32_t i = find_first(replay, r.tape->incarnation); rc == 0 && i < replay->records.count;
         i++) {
        struct kept_record *record = record_at(replay, i);
        if (record->incarnation != r.tape->incarnation)
            break;
        rc = take(&r, record);
        str_free(record->payload);
        record->payload = (struct str){0};
    }
    drop_unfinished(&r);
    if (rc == 0 && stream->files && log_has_dropped(log))
        rc = adopt_files(&r);
    if (rc == 0 && r.has_complained)
        report_lost(&r);
    return rc;
}

int stream_replay_restore(struct stream_replay *replay, struct stream_queue *stream,
                          struct log *log, struct log_error *error)
{
    struct queue *queue = &stream->queue;
    struct replayed_tape replayed = {&stream->tape, queue->vhost, queue->name, queue->copy_id,
                                     NULL};
    int rc;

    if (!replay && !log_recovers(log))
        return 0;
    if (log_recovers(log))
        replayed.files = archive_disk(stream_host_of(stream)->archive);
    stream->tape.stage = NULL;
    rc = stream_replay_tape(replay, &replayed, log, error);
    queue->copy_id = replayed.copy_id;
    stream->tape.stage = queue->host->stage;
    stream->needs_round = true;
    return rc == 0 ? stream_check_files(stream, log, error) : rc;
}
