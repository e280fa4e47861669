/* SPDX-License-Identifier: Apache-2.0 */
/* A stream's state is the changes that make its tape from nothing. Fresh chunks stay in the log. */
#include "core/stream/state.h"

struct state_writer {
    struct log_gather *gather;
    const struct tape *tape;
    uint64_t count;
};

static void put(struct state_writer *to, struct tape_change change)
{
    change.incarnation = to->tape->incarnation;
    change.sequence = to->tape->sequence;
    tape_change_write(log_gather_record(to->gather, RECORD_STREAM_STATE,
                                        tape_change_format(&change), tape_change_size(&change)),
                      &change);
    to->count++;
}

static void put_tracking(void *to, struct str trailer)
{
    put(to, (struct tape_change){.kind = CHANGE_TRACKING, .bytes = trailer});
}

static void put_reference(struct state_writer *to, const struct tape_record *record)
{
    put(to, (struct tape_change){.kind = CHANGE_REFERENCE,
                                 .numbers = {record->id, record->position, record->bytes}});
    if (record->id == 0)
        return;
    log_gather_live(to->gather, record_id_part(record->id), record_id_part(record->id));
    log_gather_weight(to->gather, 1, record->bytes);
}

/* The chunks up to `filed` count as stored, and unlogged ones are left out. A replay of the log has the same result. */
static void put_fresh_chunks(struct state_writer *to, uint64_t filed)
{
    const struct tape *tape = to->tape;
    const struct tape_point *end = NULL;
    uint32_t next = 0;

    for (uint32_t i = 0; i < tape->fresh.count; i++) {
        const struct fresh_chunk *chunk = tape_fresh(tape, i);
        if (chunk->end.position > tape_logged_end(tape))
            break;
        if (chunk->end.position <= filed) {
            put_tracking(to, fresh_chunk_trailer(chunk));
            continue;
        }
        end = &chunk->end;
        for (; next < tape->records.count; next++) {
            const struct tape_record *record = RING_AT(&tape->records, struct tape_record, next);
            if (record->position >= chunk->end.position)
                break;
            if (record->position >= filed)
                put_reference(to, record);
        }
        if (chunk->is_renumbered)
            put(to, (struct tape_change){.kind = CHANGE_RENUMBERED,
                                         .numbers = {fresh_chunk_first_offset(chunk)}});
    }
    if (end)
        put(to, (struct tape_change){.kind = CHANGE_END, .numbers = {end->position, end->offset}});
}

static void put_stream(struct state_writer *to, const struct tape *tape, uint64_t copy_id)
{
    uint64_t filed = tape->stored.position;

    to->tape = tape;
    put(to, (struct tape_change){.kind = CHANGE_RESET,
                                 .numbers = {tape->first_number, tape_start(tape)}});
    if (copy_id != 0)
        put(to, (struct tape_change){.kind = CHANGE_NAMED, .numbers = {copy_id}});
    for (uint32_t i = 0; i < tape->segments.count; i++)
        put(to, tape_segment_change(tape_segment(tape, i)));
    for (uint32_t i = 0; i < tape->filed.count; i++) {
        const struct tape_segment *segment = RING_AT(&tape->filed, struct tape_segment, i);

        put(to, tape_segment_change(segment));
        filed = segment->end.position;
    }
    for (uint32_t i = 0; i < tape->terms.count; i++) {
        const struct tape_term *term = tape_term(tape, i);
        if (term->position < filed)
            put(to,
                (struct tape_change){.kind = CHANGE_TERM, .numbers = {term->term, term->position}});
    }
    tracking_emit(&tape->stored_tracking, put_tracking, to);
    put_fresh_chunks(to, filed);
}

/* These records are vital: without them nobody knows what is in the files. */
bool streams_write_state(struct log_gather *gather, const struct queue_host *host, uint32_t *slot,
                         uint32_t slots, uint64_t max_items)
{
    struct state_writer to = {.gather = gather};

    gather->is_vital = true;
    for (; *slot < slots && to.count < max_items; ++*slot, to.count++) {
        const struct queue *queue = queue_table_get(host->table, *slot);
        const struct stream_queue *stream = queue ? stream_of(queue) : NULL;
        if (stream && stream->tape.sequence > 0)
            put_stream(&to, &stream->tape, stream->queue.copy_id);
    }
    gather->is_vital = false;
    return *slot >= slots;
}

void streams_write_tape(struct log_gather *gather, const struct tape *tape)
{
    gather->is_vital = true;
    put_stream(&(struct state_writer){.gather = gather}, tape, 0);
    gather->is_vital = false;
}

int streams_mark_state(struct log_marker *marker, struct str payload)
{
    struct tape_change change;
    int rc = tape_change_read(payload, &change);

    if (rc == 0 && change.kind == CHANGE_REFERENCE && change.numbers[0] != 0)
        log_mark(marker, change.numbers[0], (uint32_t)change.numbers[2]);
    return rc;
}
