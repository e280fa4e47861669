/* SPDX-License-Identifier: Apache-2.0 */
/* A committed file only grows, as on a broker. Files with other chunks get numbers that no earlier file of the stream
 * had, so the committed state stays whole until the next one replaces it. */
#include "backup/standby/streams.h"

#include "base/err.h"
#include "core/stream/state.h"

static struct tape_segment *segment_at(const struct copied_stream *stream, uint32_t i)
{
    return RING_AT(&stream->segments, struct tape_segment, i);
}

/* Is each file of `stream` the beginning of the tape's file at the same place? */
static bool is_beginning_of(const struct copied_stream *stream, const struct tape *tape)
{
    bool fits = stream->segments.count <= tape->segments.count;

    for (uint32_t i = 0; fits && i < stream->segments.count; i++) {
        const struct tape_segment *own = segment_at(stream, i);
        const struct tape_segment *other = tape_segment(tape, i);

        fits = own->start == other->start && own->head_bytes == other->head_bytes &&
               own->end.position <= other->end.position;
    }
    return fits;
}

/* Returns the term that the tape has for the last chunk of `stream`; 0 if it has none. */
static uint64_t term_at_end(const struct copied_stream *stream, const struct tape *tape)
{
    uint32_t count = stream->segments.count;
    uint64_t end = count > 0 ? segment_at(stream, count - 1)->end.position : 0;

    for (uint32_t i = tape->terms.count; i-- > 0;)
        if (tape_term(tape, i)->position < end)
            return tape_term(tape, i)->term;
    return 0;
}

/* Two replicas that have the same term at a position have the same chunks up to there. */
static bool has_same_chunks(const struct copied_stream *stream, const struct tape *tape,
                            struct origin origin)
{
    return stream->origin == origin.id ||
           (origin.is_replica && stream->term != 0 && stream->term == term_at_end(stream, tape));
}

static int copy_bytes(const struct stream_copier *copier, const struct copy_end *from,
                      const struct copy_end *to, uint64_t offset, uint64_t end)
{
    return copy_more(copier->copier, from, to, &(struct backup_range){.offset = offset},
                     end - offset, copier->failure);
}

/* The target's file `number` has the chunks before `position`. */
static int extend_file(const struct stream_copier *copier, struct archive_file file,
                       uint64_t number, uint64_t position)
{
    char names[2][DISK_NAME_MAX];
    struct copy_end from = {NULL, "the backup", names[0]};
    struct copy_end to = {NULL, copier->target->settings.data_dir, names[1]};
    uint64_t offset = archive_file_offset(&file, position);
    int rc = target_keep_pace(copier->target, copier->failure);

    archive_file_name(&file, names[0]);
    file.number = number;
    archive_file_name(&file, names[1]);
    if (rc == 0)
        rc = copy_open(&from, copier->source, DISK_READ_ONLY, copier->failure);
    if (rc == 0)
        rc = copy_open(&to, target_stream_disk(copier->target), DISK_CREATE, copier->failure);
    if (rc == 0 && (rc = disk_truncate(to.file, offset)) != 0)
        (void)backup_fail(copier->failure, rc, "cannot write %s: %s", to.name, err_text(rc));
    if (rc == 0)
        rc = copy_bytes(copier, &from, &to, offset, archive_file_offset(&file, file.end));
    if (rc == 0)
        rc = copy_bytes(copier, &from, &to, 0, file.head_bytes);
    disk_close(from.file);
    return copy_finish(&to, rc, copier->failure);
}

int stream_copy(const struct stream_copier *copier, struct tape *tape, struct origin origin,
                struct copied_stream *stream)
{
    for (; stream->segments.count > 0 &&
           (!has_same_chunks(stream, tape, origin) || !is_beginning_of(stream, tape));
         stream->first_number++)
        ring_pop(&stream->segments);
    stream->origin = origin.id;
    for (uint32_t i = 0; i < tape->segments.count; i++) {
        struct tape_segment *segment = tape_segment(tape, i);
        bool is_new = i == stream->segments.count;
        uint64_t position = is_new ? segment->start : segment_at(stream, i)->end.position;
        int rc = position < segment->end.position ? extend_file(copier, tape_file(tape, segment),
                                                                stream->first_number + i, position)
                                                  : 0;

        if (rc != 0)
            return rc;
        segment->number = stream->first_number + i;
        *(is_new ? RING_PUSH(&stream->segments, struct tape_segment) : segment_at(stream, i)) =
            *segment;
        stream->term = origin.is_replica ? term_at_end(stream, tape) : 0;
    }
    tape->first_number = stream->first_number;
    /* A replay ignores these records, because their sequences are below that of any committed state. */
    tape->sequence = 0;
    tape_restage(tape, &copier->target->stage);
    tape->sequence = origin.id;
    streams_write_tape(&copier->target->state, tape);
    return tape->fresh.count > 0 ? target_keep_pace(copier->target, copier->failure) : 0;
}
