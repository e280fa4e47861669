/* SPDX-License-Identifier: Apache-2.0 */
/* A tape: the chunks of one stream on this node, the older ones in files and the newer ones in memory. */
#ifndef TOKKI_CORE_STREAM_TAPE_H
#define TOKKI_CORE_STREAM_TAPE_H

#include "core/queue/index/gauge.h"
#include "core/stage.h"
#include "core/stream/change.h"
#include "core/stream/tracking.h"
#include "storage/stream/archive.h"
#include "storage/stream/chunk.h"

/*     start                          stored              committed          end
 *       | segment | segment | segment  | fresh | fresh | fresh | fresh | fresh |
 *       '-------- in files ------------'------ in memory, and in the log ------'
 *
 * Readers get only committed chunks, and only these go to files. Only the others can be cut off.
 * The exception is a heavy load, under which the last chunks go to files in place of the log (bypass.c).
 * Each change stages its record, and a start calls the same functions again (replay.c). */

/* A place between two chunks. */
struct tape_point {
    uint64_t position;
    uint64_t offset;  /* of the next record */
    uint64_t time_ms; /* of the chunk before */
    uint64_t
        last_chunk; /* the first offset of the last chunk before with entries; or STREAM_NONE */
};

struct tape_segment {
    uint64_t number;
    uint64_t start; /* position */
    uint64_t first_offset;
    uint32_t head_bytes;
    struct tape_point end;
};

/* Its bytes never change once it is on a tape, except during a start. Freed by: the last fresh_chunk_unref. */
struct fresh_chunk {
    uint32_t refs; /* the tape, and a pass of the copier */
    uint32_t bytes;
    struct tape_point end;
    bool is_renumbered; /* its records in the log have another first offset (tape_undo) */
    uint8_t data[];
};

/* A record of the log with a piece of a fresh chunk. */
struct tape_record {
    uint64_t id;       /* 0: there is none, since --recover or tape_undo has made the chunk */
    uint64_t position; /* of the chunk */
    uint64_t bytes;
};

/* From `position` on the chunks have this term. */
struct tape_term {
    uint64_t term;
    uint64_t position;
};

/* Sums over the tapes of a shard. */
struct tape_totals {
    uint64_t memory_bytes;
    uint64_t unstored_bytes; /* the memory of committed, fresh chunks */
    uint64_t unlogged_bytes;
};

/* Owner: its stream. Thread: the stream's shard. Freed by: tape_fini. */
struct tape {
    uint64_t incarnation;
    struct stage *stage; /* NULL during a replay */
    struct tape_totals *totals;
    struct gauge *gauge; /* its stream's; or NULL */
    uint64_t sequence;   /* of its last record */
    struct tape_point stored;
    struct tape_point committed;
    struct tape_point end;
    uint64_t first_number;           /* of its oldest segment, or of the next one */
    struct ring segments;            /* of struct tape_segment */
    struct ring fresh;               /* of struct fresh_chunk *; so many of them ... */
    uint32_t committed_count;        /* ... are committed */
    struct ring records;             /* of struct tape_record */
    struct ring terms;               /* of struct tape_term */
    struct tracking tracking;        /* as it is at `end` */
    struct tracking stored_tracking; /* as it was at `stored` */

    uint64_t unlogged_bytes; /* The log knows nothing of so many bytes before `end`. */
    struct ring filed;       /* These are the segments whose CHANGE_FILED is not durable yet. */
};

static inline struct tape_segment *tape_segment(const struct tape *tape, uint32_t i)
{
    return RING_AT(&tape->segments, struct tape_segment, i);
}

static inline struct fresh_chunk *tape_fresh(const struct tape *tape, uint32_t i)
{
    return *RING_AT(&tape->fresh, struct fresh_chunk *, i);
}

static inline struct tape_term *tape_term(const struct tape *tape, uint32_t i)
{
    return RING_AT(&tape->terms, struct tape_term, i);
}

static inline uint64_t tape_start(const struct tape *tape)
{
    return tape->segments.count > 0 ? tape_segment(tape, 0)->start : tape->stored.position;
}

static inline struct archive_file tape_file(const struct tape *tape,
                                            const struct tape_segment *segment)
{
    return (struct archive_file){tape->incarnation, segment->number, segment->start,
                                 segment->end.position, segment->head_bytes};
}

static inline struct archive_range tape_files(const struct tape *tape)
{
    return (struct archive_range){tape->incarnation, tape->first_number,
                                  tape->first_number + tape->segments.count};
}

/* Is this the term of its last chunk? */
static inline bool tape_has_term(const struct tape *tape, uint64_t term)
{
    return tape->terms.count > 0 && tape_term(tape, tape->terms.count - 1)->term == term;
}

static inline uint64_t tape_logged_end(const struct tape *tape)
{
    return tape->end.position - tape->unlogged_bytes;
}

/* The offset of its oldest committed record; committed.offset when it has none. */
uint64_t tape_first_offset(const struct tape *tape);

/* With one reference. The caller fills `data`. */
MUST_CHECK struct fresh_chunk *fresh_chunk_new(size_t bytes);
void fresh_chunk_unref(struct fresh_chunk *chunk);
uint64_t fresh_chunk_first_offset(const struct fresh_chunk *chunk);
struct str fresh_chunk_trailer(const struct fresh_chunk *chunk);

void tape_init(struct tape *tape, uint64_t incarnation, struct stage *stage,
               struct tape_totals *totals);
void tape_fini(struct tape *tape);

/* ---- changes ---- */

/* `chunk` is sealed for the position end.position. Takes its reference. */
void tape_append(struct tape *tape, struct fresh_chunk *chunk);
/* The chunks that end at or before `position` are safe. Writes no record: a start finds that out anew. */
void tape_commit(struct tape *tape, uint64_t position);
/* The file of `segment`, the last or the next one, is synced up to its end. */
void tape_store(struct tape *tape, const struct tape_segment *segment);
/* Forget the segments before this one. */
void tape_trim(struct tape *tape, uint64_t first_number);
/* Drop the uncommitted chunks that end behind `position`. */
void tape_cut(struct tape *tape, uint64_t position);
/* Forget everything, and begin again with this segment, at this position. */
void tape_reset(struct tape *tape, uint64_t first_number, uint64_t position);
/* Learn the tracking of chunks that this tape never had. It has no fresh chunks. */
void tape_inherit(struct tape *tape, struct str trailer);

/* ---- past the log ---- */

/* This is tape_append without a record. The chunk has the term of the one before it. */
void tape_append_unlogged(struct tape *tape, struct fresh_chunk *chunk);
/* Stages the unlogged chunks after all. */
void tape_log_rest(struct tape *tape);
/* The file of `segment` is synced, but its chunks may be uncommitted. This only stages the record. */
void tape_stage_filed(struct tape *tape, const struct tape_segment *segment);
/* Those records are durable, so their chunks are committed and stored. */
void tape_store_filed(struct tape *tape);

/* ---- during a start ---- */

/* Takes back the chunk at `position`, which nobody has read. Later chunks keep their positions, so a CHUNK_LOST fills
 * its room; they move up to its offsets. Does nothing when no uncommitted chunk begins there. */
void tape_undo(struct tape *tape, uint64_t position);
/* Gives the last chunk another first offset. False: there is no fresh chunk. */
bool tape_renumber_last(struct tape *tape, uint64_t offset);

/* ---- records ---- */

/* Stage a record, unless this is a replay. Returns its id. */
uint64_t tape_stage(struct tape *tape, struct tape_change change);
/* Writes the fresh chunks of a replayed tape to another log, to which the tape refers from then on. */
void tape_restage(struct tape *tape, struct stage *stage);
struct tape_change tape_segment_change(const struct tape_segment *segment);
struct tape_segment tape_segment_of(const struct tape_change *change);

#endif
