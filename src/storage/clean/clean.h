/* SPDX-License-Identifier: Apache-2.0 */
/* The cleaner: what survives in the emptiest segments is moved, so that they can be used again.
 *
 *   COUNT     the records of the newest checkpoint say what is live: bytes per segment
 *   COLLECT   the emptiest are chosen; the same records say which records of those are live
 *   MOVE      these are read and written again, some at a time, as moved parts (moved_part.h)
 *   (end)     parts of the chosen segments without a live record are forgotten; the next checkpoint
 *             lets go of the segments
 *
 * Checkpoints go on meanwhile, but until COLLECT is over none of them recycles: what is looked at
 * stays. */
#ifndef TOKKI_STORAGE_CLEAN_H
#define TOKKI_STORAGE_CLEAN_H

#include "storage/log/log.h"

/* ---- marking (clean_mark.c) ---- */

#define MARKS_PENDING 256U

/* What was found of a segment. */
struct marked_segment {
    uint64_t number;  /* 0: it is not looked at */
    uint64_t bytes;   /* of the file */
    uint64_t found;   /* bytes of records that were counted */
    uint64_t records; /* that were counted */
    uint64_t live;    /* marker_sum: about how many bytes of records are live */
    uint64_t *bits;   /* one per record, by a hash of its identity: a shared body is counted once */
    bool is_chosen;
    bool is_unknown; /* nobody can tell what lives in it: all of it does */
};

struct mark {
    uint64_t id;
    uint32_t bytes;
};

/* Owner: the cleaner. Thread: the helper's. */
struct log_marker {
    struct log *log;
    bool collects;                   /* identities in chosen segments, instead of bytes */
    struct marked_segment *segments; /* by their slots */
    uint32_t slot_count;
    uint64_t bit_count; /* of each */
    struct mark pending[MARKS_PENDING];
    uint32_t pending_count;
    struct log_ranges unknown; /* log_mark_unknown */
    uint64_t progress;         /* of the record that is looked at; the log_mark_fn's */
    uint64_t *ids;             /* collected */
    size_t id_count;
    size_t id_capacity;
    struct log_fetch fetch; /* of log_mark_read */
};

/* Look at the segments before `keep_from`. */
void marker_begin(struct log_marker *marker, struct log *log, uint64_t keep_from);
/* The segment in this slot; NULL when this round does not look at it, since it is a newer one.
 * Thread: under log->mutex. */
struct marked_segment *marker_segment(const struct log_marker *marker, uint32_t slot);
/* After the last log_mark of a pass. False: what lives in a chosen segment is unknown,
 * so it must not be touched. */
MUST_CHECK bool marker_end_pass(struct log_marker *marker);
/* Fill in what is live of each segment. Returns the sum. */
uint64_t marker_sum(struct log_marker *marker);
/* As log_mark_read. Without `checks_records` a record comes only if all of its part has the right checksum. */
const struct log_fetched *marker_read(struct log_marker *marker, const uint64_t *ids,
                                      uint32_t count, bool checks_records);
/* The identities, sorted, each once. */
void marker_sort(struct log_marker *marker);
void marker_free(struct log_marker *marker);

/* ---- cleaning (clean.c) ---- */

enum clean_phase { CLEAN_IDLE, CLEAN_COUNT, CLEAN_COLLECT, CLEAN_MOVE };

/* Owner: the log. Thread: the helper's, but for what is said. */
struct cleaner {
    enum clean_phase phase;
    struct log_checkpoint *checkpoint; /* that says what is live; NULL: not needed (any more) */
    const struct log_part *part;       /* of its records, the next to be looked at ... */
    uint32_t offset;                   /* ... and where in it */
    struct log_marker marker;
    uint32_t waited;  /* times that something was not there yet */
    size_t next_id;   /* to be moved */
    uint64_t next_ns; /* not before */
    uint64_t look_ns; /* when to look again for what was settled */
    double share;  /* live bytes by what the states say: bodies that queues share count for each */
    uint64_t old;  /* bytes of segments before the replay */
    uint64_t live; /* of them, when last counted */
    uint32_t chosen;    /* segments of this round */
    uint64_t moved;     /* bytes, in this round */
    bool has_counted;   /* since the start */
    bool was_passed;    /* a newer checkpoint was written during the round, and not used for it */
    uint64_t begun_old; /* as below, and ... */
    uint64_t begun_written; /* ... as further below, when the round began */
    uint64_t begun_settled;
    uint64_t begun_messages;
    bool is_urgent;            /* the bound is reached: no pauses */
    uint64_t messages;         /* live ones, in the newest checkpoint */
    uint64_t counted_messages; /* in that of the last count */
    uint64_t counted_settled;  /* by all streams, before it */

    bool is_tight;     /* the round began while the disk was short of room */
    bool has_given_up; /* the last round could not write */
    uint64_t cost; /* the old segments' sizes plus their written bytes; a useful round lowers it */
    uint64_t begun_cost;
    uint64_t begun_weight;

    /* Under log->mutex. */
    uint64_t checkpoint_began_ns; /* of the newest checkpoint, also of one that failed */
    uint64_t checkpoint_ended_ns;
    bool has_checkpoint_failed;
    bool was_checkpoint_tight; /* it began while the disk was short of room */
    uint64_t written;          /* bytes since the last count */
    uint64_t settled;          /* by all streams, when the newest checkpoint was begun */

    _Atomic uint64_t segments_cleaned;
    _Atomic uint64_t bytes_moved;
};

struct cleaner *cleaner_new(void);
void cleaner_free(struct cleaner *cleaner);
/* A checkpoint is about to be begun. Thread: under log->mutex. */
void clean_note_begin(struct log *log);
/* A checkpoint was written, or has failed with `rc`. Thread: under log->mutex. */
void clean_note_end(struct log *log, int rc);
/* The checkpoint is on the disk: let go of segments, and perhaps begin
 * a round with it. Takes it. */
void clean_take(struct log *log, struct log_checkpoint *checkpoint);
/* Can clean_step do something now? Else `*until` is lowered to when it can, if that is known
 * (monotonic ns). Thread: under log->mutex. */
bool clean_is_ready(struct log *log, uint64_t *until);
/* Some milliseconds of work. */
void clean_step(struct log *log);
/* Might a checkpoint free segments, or has the last one failed? Lowers `*until` as above.
 * Thread: under log->mutex. */
bool clean_wants_checkpoint(struct log *log, uint64_t *until);
#endif
