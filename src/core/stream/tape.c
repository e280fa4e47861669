/* SPDX-License-Identifier: Apache-2.0 */
/* The changes of a tape: each is staged, then made. */
#include "core/stream/tape.h"

#include "base/mem.h"

/* What a fresh chunk costs beside its bytes: here, in a pass and in checkpoints. */
#define FRESH_OVERHEAD 256U
/* Chunks with more bytes of trailers in one append go through the log. */
#define FILED_TRAILER_BYTES (32U * 1024U)

/* ---- fresh chunks ---- */

struct fresh_chunk *fresh_chunk_new(size_t bytes)
{
    struct fresh_chunk *chunk = mem_alloc(sizeof *chunk + bytes);

    *chunk = (struct fresh_chunk){.refs = 1, .bytes = (uint32_t)bytes};
    return chunk;
}

void fresh_chunk_unref(struct fresh_chunk *chunk)
{
    if (--chunk->refs == 0)
        mem_free(chunk);
}

uint64_t fresh_chunk_first_offset(const struct fresh_chunk *chunk)
{
    return chunk->end.offset - chunk_header_read(chunk->data).records;
}

static uint64_t memory_of(const struct fresh_chunk *chunk)
{
    return chunk->bytes + FRESH_OVERHEAD;
}

struct str fresh_chunk_trailer(const struct fresh_chunk *chunk)
{
    struct chunk_header header = chunk_header_read(chunk->data);
    return chunk_trailer(chunk->data, &header);
}

static void release(struct tape *tape, struct fresh_chunk *chunk)
{
    tape->totals->memory_bytes -= memory_of(chunk);
    fresh_chunk_unref(chunk);
}

/* An idle stream keeps no room for the burst that it once had. */
static void free_ring(struct ring *ring)
{
    mem_free(ring->items);
    *ring = (struct ring){0};
}

static uint64_t record_position(const struct tape *tape, uint32_t i)
{
    return RING_AT(&tape->records, struct tape_record, i)->position;
}

static void drop_fresh_before(struct tape *tape, uint64_t position)
{
    tape_commit(tape, position);
    while (tape->fresh.count > 0 && tape_fresh(tape, 0)->end.position <= position) {
        struct fresh_chunk *chunk = tape_fresh(tape, 0);
        tracking_apply(&tape->stored_tracking, fresh_chunk_trailer(chunk));
        tape->totals->unstored_bytes -= memory_of(chunk);
        tape->committed_count--;
        ring_pop(&tape->fresh);
        release(tape, chunk);
    }
    while (tape->records.count > 0 && record_position(tape, 0) < position)
        ring_pop(&tape->records);
    if (tape->fresh.count > 0)
        return;
    free_ring(&tape->fresh);
    free_ring(&tape->records);
}

uint64_t tape_first_offset(const struct tape *tape)
{
    if (tape->segments.count > 0)
        return tape_segment(tape, 0)->first_offset;
    return tape->committed_count > 0 ? fresh_chunk_first_offset(tape_fresh(tape, 0))
                                     : tape->committed.offset;
}

/* ---- records ---- */

uint64_t tape_stage(struct tape *tape, struct tape_change change)
{
    uint64_t id = 0;

    if (!tape->stage)
        return 0;
    change.incarnation = tape->incarnation;
    change.sequence = ++tape->sequence;
    tape_change_write(log_append(tape->stage->stream, RECORD_STREAM, tape_change_format(&change),
                                 tape_change_size(&change), &id),
                      &change);
    return id;
}

static void stage_pieces(struct tape *tape, const struct fresh_chunk *chunk, uint64_t position)
{
    struct tape_change piece = {.kind = CHANGE_PIECE, .numbers = {position, chunk->bytes}};
    uint32_t most = log_record_max(tape->stage->stream->log) - tape_change_size(&piece);

    for (uint32_t at = 0; at < chunk->bytes; at += most) {
        struct tape_record record = {.position = position, .bytes = MIN(most, chunk->bytes - at)};
        piece.numbers[2] = at;
        piece.bytes = str_of(chunk->data + at, record.bytes);
        record.id = tape_stage(tape, piece);
        *RING_PUSH(&tape->records, struct tape_record) = record;
    }
}

void tape_restage(struct tape *tape, struct stage *stage)
{
    tape->stage = stage;
    tape->records.count = 0;
    for (uint32_t i = 0; i < tape->fresh.count; i++) {
        struct fresh_chunk *chunk = tape_fresh(tape, i);
        uint64_t position = chunk->end.position - chunk->bytes;

        if (chunk_header_read(chunk->data).type == CHUNK_LOST)
            *RING_PUSH(&tape->records, struct tape_record) =
                (struct tape_record){0, position, chunk->bytes};
        else
            stage_pieces(tape, chunk, position);
        chunk->is_renumbered = false;
    }
    tape->stage = NULL;
}

struct tape_change tape_segment_change(const struct tape_segment *segment)
{
    const struct tape_point *end = &segment->end;

    return (struct tape_change){.kind = CHANGE_STORED,
                                .numbers = {segment->number, segment->start, segment->first_offset,
                                            segment->head_bytes, end->position, end->offset,
                                            end->time_ms, end->last_chunk}};
}

struct tape_segment tape_segment_of(const struct tape_change *change)
{
    const uint64_t *n = change->numbers;
    return (struct tape_segment){n[0], n[1], n[2], (uint32_t)n[3], {n[4], n[5], n[6], n[7]}};
}

/* ---- changes ---- */

static void note_term(struct tape *tape, uint64_t term)
{
    if (!tape_has_term(tape, term))
        *RING_PUSH(&tape->terms, struct tape_term) = (struct tape_term){term, tape->end.position};
}

static void move_end_behind(struct tape *tape, struct fresh_chunk *chunk,
                            const struct chunk_header *header)
{
    if (header->type != CHUNK_LOST) {
        tape->end.offset = header->offset + header->records;
        tape->end.time_ms = header->time_ms;
    }
    if (header->type == CHUNK_ENTRIES)
        tape->end.last_chunk = header->offset;
    tape->end.position += chunk->bytes;
    chunk->end = tape->end;
}

static void add_chunk(struct tape *tape, struct fresh_chunk *chunk)
{
    struct chunk_header header = chunk_header_read(chunk->data);

    if (header.type != CHUNK_LOST)
        note_term(tape, header.term);
    move_end_behind(tape, chunk, &header);
    *RING_PUSH(&tape->fresh, struct fresh_chunk *) = chunk;
    tape->totals->memory_bytes += memory_of(chunk);
    tracking_apply(&tape->tracking, chunk_trailer(chunk->data, &header));
    gauge_note(tape->gauge, chunk->bytes);
}

void tape_append(struct tape *tape, struct fresh_chunk *chunk)
{
    tape_log_rest(tape);
    if (tape->stage)
        stage_pieces(tape, chunk, tape->end.position);
    add_chunk(tape, chunk);
}

void tape_commit(struct tape *tape, uint64_t position)
{
    for (; tape->committed_count < tape->fresh.count; tape->committed_count++) {
        const struct fresh_chunk *chunk = tape_fresh(tape, tape->committed_count);
        if (chunk->end.position > position)
            return;
        tape->committed = chunk->end;
        tape->totals->unstored_bytes += memory_of(chunk);
    }
}

static void store_segment(struct tape *tape, const struct tape_segment *segment)
{
    if (segment->number == tape_files(tape).end)
        (void)RING_PUSH(&tape->segments, struct tape_segment);
    *tape_segment(tape, tape->segments.count - 1) = *segment;
    drop_fresh_before(tape, segment->end.position);
    tape->stored = segment->end;
    if (tape->fresh.count == 0) /* a start has never seen the chunks of older segments */
        tape->committed = tape->end = segment->end;
}

void tape_store(struct tape *tape, const struct tape_segment *segment)
{
    (void)tape_stage(tape, tape_segment_change(segment));
    store_segment(tape, segment);
}

void tape_trim(struct tape *tape, uint64_t first_number)
{
    (void)tape_stage(tape, (struct tape_change){.kind = CHANGE_TRIMMED, .numbers = {first_number}});
    for (; tape->first_number < first_number && tape->segments.count > 0; tape->first_number++)
        ring_pop(&tape->segments);
    while (tape->terms.count > 1 && tape_term(tape, 1)->position <= tape_start(tape))
        ring_pop(&tape->terms);
    gauge_note(tape->gauge, 0);
}

static void apply_to(void *tracking, struct str trailer)
{
    tracking_apply(tracking, trailer);
}

static void rebuild_tracking(struct tape *tape)
{
    tracking_clear(&tape->tracking);
    tracking_emit(&tape->stored_tracking, apply_to, &tape->tracking);
    for (uint32_t i = 0; i < tape->fresh.count; i++)
        tracking_apply(&tape->tracking, fresh_chunk_trailer(tape_fresh(tape, i)));
}

void tape_cut(struct tape *tape, uint64_t position)
{
    tape_log_rest(tape);
    while (tape->end.position > position && tape->fresh.count > tape->committed_count) {
        release(tape, tape_fresh(tape, tape->fresh.count - 1));
        tape->end =
            --tape->fresh.count > 0 ? tape_fresh(tape, tape->fresh.count - 1)->end : tape->stored;
    }
    position = tape->end.position;
    (void)tape_stage(tape, (struct tape_change){.kind = CHANGE_CUT, .numbers = {position}});
    while (tape->records.count > 0 && record_position(tape, tape->records.count - 1) >= position)
        tape->records.count--;
    while (tape->terms.count > 0 && tape_term(tape, tape->terms.count - 1)->position >= position)
        tape->terms.count--;
    rebuild_tracking(tape);
    gauge_note(tape->gauge, 0);
}

static void begin_at(struct tape *tape, uint64_t position)
{
    tape->stored = (struct tape_point){.position = position, .last_chunk = STREAM_NONE};
    tape->committed = tape->end = tape->stored;
}

void tape_reset(struct tape *tape, uint64_t first_number, uint64_t position)
{
    (void)tape_stage(
        tape, (struct tape_change){.kind = CHANGE_RESET, .numbers = {first_number, position}});
    tape_fini(tape);
    tape->first_number = first_number;
    begin_at(tape, position);
    gauge_note(tape->gauge, 0);
}

void tape_inherit(struct tape *tape, struct str trailer)
{
    (void)tape_stage(tape, (struct tape_change){.kind = CHANGE_TRACKING, .bytes = trailer});
    tracking_apply(&tape->stored_tracking, trailer);
    tracking_apply(&tape->tracking, trailer);
}

/* ---- past the log ---- */

static void set_unlogged(struct tape *tape, uint64_t bytes)
{
    tape->totals->unlogged_bytes += bytes - tape->unlogged_bytes;
    tape->unlogged_bytes = bytes;
}

static uint32_t first_unlogged(const struct tape *tape)
{
    uint32_t i = tape->fresh.count;

    while (i > 0 && tape_fresh(tape, i - 1)->end.position > tape_logged_end(tape))
        i--;
    return i;
}

void tape_append_unlogged(struct tape *tape, struct fresh_chunk *chunk)
{
    add_chunk(tape, chunk);
    set_unlogged(tape, tape->unlogged_bytes + chunk->bytes);
}

void tape_log_rest(struct tape *tape)
{
    if (LIKELY(tape->unlogged_bytes == 0))
        return;
    for (uint32_t i = first_unlogged(tape); i < tape->fresh.count; i++) {
        const struct fresh_chunk *chunk = tape_fresh(tape, i);

        stage_pieces(tape, chunk, chunk->end.position - chunk->bytes);
    }
    set_unlogged(tape, 0);
}

/* The trailers are in the same record, so a crash keeps a publisher's id exactly when it keeps the entry. */
void tape_stage_filed(struct tape *tape, const struct tape_segment *segment)
{
    struct tape_change change = tape_segment_change(segment);
    uint8_t trailers[FILED_TRAILER_BYTES];
    struct writer w = writer_of(trailers, sizeof trailers);

    change.kind = CHANGE_FILED;
    for (uint32_t i = first_unlogged(tape);
         i < tape->fresh.count && tape_fresh(tape, i)->end.position <= segment->end.position; i++) {
        writer_str(&w, fresh_chunk_trailer(tape_fresh(tape, i)));
        change.numbers[FILED_MESSAGES] += chunk_header_read(tape_fresh(tape, i)->data).records;
    }
    change.bytes = writer_text(&w);
    if (w.failed || tape_change_size(&change) > log_record_max(tape->stage->stream->log)) {
        tape_log_rest(tape);
        change = tape_segment_change(segment);
    }
    (void)tape_stage(tape, change);
    set_unlogged(tape, MIN(tape->unlogged_bytes, tape->end.position - segment->end.position));
    *RING_PUSH(&tape->filed, struct tape_segment) = *segment;
}

void tape_store_filed(struct tape *tape)
{
    for (uint32_t i = 0; i < tape->filed.count; i++)
        store_segment(tape, RING_AT(&tape->filed, struct tape_segment, i));
    free_ring(&tape->filed);
}

/* ---- during a start ---- */

static struct tape_point point_before(const struct tape *tape, uint32_t i)
{
    return i > 0 ? tape_fresh(tape, i - 1)->end : tape->stored;
}

/* The chunk begins at tape->end, which then moves behind it. */
static void renumber(struct tape *tape, struct fresh_chunk *chunk, uint64_t offset)
{
    struct chunk_header header = chunk_header_read(chunk->data);

    if (header.type != CHUNK_LOST) {
        header.offset = offset;
        chunk_seal(chunk->data, &header, tape->end.position);
        chunk->is_renumbered = true;
    }
    move_end_behind(tape, chunk, &header);
}

bool tape_renumber_last(struct tape *tape, uint64_t offset)
{
    if (tape->fresh.count == 0)
        return false;
    tape->end = point_before(tape, tape->fresh.count - 1);
    renumber(tape, tape_fresh(tape, tape->fresh.count - 1), offset);
    return true;
}

/* A checkpoint then has a gap in place of the chunk. Each of its pieces stands for the whole gap. */
static void forget_records(struct tape *tape, uint64_t position, uint64_t bytes)
{
    for (uint32_t i = tape->records.count; i-- > 0 && record_position(tape, i) >= position;)
        if (record_position(tape, i) == position)
            *RING_AT(&tape->records, struct tape_record, i) =
                (struct tape_record){0, position, bytes};
}

void tape_undo(struct tape *tape, uint64_t position)
{
    uint32_t at = tape->fresh.count;
    struct fresh_chunk *undone;
    uint32_t records;

    while (at > tape->committed_count && point_before(tape, at).position > position)
        at--;
    if (at == tape->fresh.count || point_before(tape, at).position != position)
        return;
    if (at == tape->fresh.count - 1) {
        tape_cut(tape, position);
        return;
    }
    undone = tape_fresh(tape, at);
    records = chunk_header_read(undone->data).records;
    chunk_write_lost(undone->data, undone->bytes, position);
    undone->is_renumbered = false;
    forget_records(tape, position, undone->bytes);
    for (tape->end = point_before(tape, at); at < tape->fresh.count; at++) {
        struct fresh_chunk *chunk = tape_fresh(tape, at);
        renumber(tape, chunk, chunk_header_read(chunk->data).offset - records);
    }
    rebuild_tracking(tape);
}

/* ---- life ---- */

void tape_init(struct tape *tape, uint64_t incarnation, struct stage *stage,
               struct tape_totals *totals)
{
    *tape = (struct tape){.incarnation = incarnation, .stage = stage, .totals = totals};
    tracking_init(&tape->tracking, &totals->memory_bytes);
    tracking_init(&tape->stored_tracking, &totals->memory_bytes);
    begin_at(tape, 0);
}

void tape_fini(struct tape *tape)
{
    drop_fresh_before(tape, UINT64_MAX);
    set_unlogged(tape, 0);
    free_ring(&tape->filed);
    free_ring(&tape->segments);
    free_ring(&tape->terms);
    tracking_clear(&tape->tracking);
    tracking_clear(&tape->stored_tracking);
}
