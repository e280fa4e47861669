/* SPDX-License-Identifier: Apache-2.0 */
/* The changes of a tape, as records of the log and of checkpoints. */
#ifndef TOKKI_CORE_STREAM_CHANGE_H
#define TOKKI_CORE_STREAM_CHANGE_H

#include "base/cursor.h"

/* RECORD_STREAM and RECORD_STREAM_STATE have the same layout:
 *
 *     incarnation:64 sequence:64 kind:8 number:64 ... bytes
 *
 * `sequence` counts a stream's records in the log from 1. A checkpoint has the changes that make the tape from nothing;
 * all of them have the sequence of the last record that they reflect. */
enum change_kind {
    CHANGE_PIECE = 1, /* position and size of a chunk, offset in it; bytes: this piece of it */
    CHANGE_STORED,    /* a segment is new or has grown: the fields of struct tape_segment */
    CHANGE_TRIMMED,   /* the number of the oldest segment that is left */
    CHANGE_CUT,       /* the position of the new end */
    CHANGE_RESET,     /* all is gone: the next segment's number, the next chunk's position */
    CHANGE_TRACKING,  /* bytes: a trailer (tracking.h) from before the first chunk in memory */
    CHANGE_NAMED,     /* queue->copy_id */
    /* In checkpoints only. */
    CHANGE_TERM,      /* the fields of struct tape_term */
    CHANGE_REFERENCE, /* the fields of struct tape_record */
    CHANGE_END,       /* position and offset behind the fresh chunks, for --recover */
    /* Since format 8. */
    CHANGE_TRANSACTION, /* a transaction, and the position of its chunk, which follows */
    CHANGE_RENUMBERED,  /* in checkpoints only: the first offset of the chunk before (tape_undo) */
    /* Since format 9. This is CHANGE_STORED for a segment with chunks that have bypassed the log. One more number
     * counts their messages, and the bytes are their trailers. */
    CHANGE_FILED,
    CHANGE_KINDS,
};

#define CHANGE_NUMBERS_MAX 9U
#define FILED_MESSAGES 8U

struct tape_change {
    enum change_kind kind;
    uint64_t numbers[CHANGE_NUMBERS_MAX];
    struct str bytes;
    uint64_t incarnation;
    uint64_t sequence;
};

/* The version for the header of its record. */
uint8_t tape_change_format(const struct tape_change *change);
uint32_t tape_change_size(const struct tape_change *change);
/* `payload` has tape_change_size bytes. */
void tape_change_write(uint8_t *payload, const struct tape_change *change);
/* `out->bytes` borrows. ERR_CORRUPT: it is malformed. */
MUST_CHECK int tape_change_read(struct str payload, struct tape_change *out);

#endif
