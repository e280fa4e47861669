/* SPDX-License-Identifier: Apache-2.0 */
/* A cursor reads a tape chunk by chunk, from files or from memory. */
#ifndef TOKKI_CORE_STREAM_CURSOR_H
#define TOKKI_CORE_STREAM_CURSOR_H

#include "core/stream/stream.h"

struct cursor_read;

/* Begin with {.stream, .position}. When retention has removed the chunk at `position`, the cursor goes on with the oldest
 * one. Owner: a consumer, or the feed to another copy. Freed by: tape_cursor_close. */
struct tape_cursor {
    struct stream_queue *stream;
    uint64_t position;      /* of the next chunk; its owner moves it behind each chunk */
    enum archive_seek seek; /* by offset or time: the first read looks for `target` */
    uint64_t target;
    bool ignores_skipping;     /* Damage stops it, whatever stream-skip-damaged says. */
    uint32_t read_bytes;       /* of the last read; they grow while it keeps up */
    struct cursor_read *now;   /* chunks from a file; or NULL */
    struct cursor_read *ahead; /* those behind them, perhaps under way; or NULL */
};

enum tape_answer {
    TAPE_CHUNK,
    TAPE_WAIT, /* there is none yet, or it is being read; the stream becomes dirty when it is there */
    TAPE_UNREADABLE, /* the reason was logged */
};

/* Go to the committed chunk with this offset or time, or a little before it; else behind all committed ones. */
void tape_cursor_seek(struct tape_cursor *cursor, enum archive_seek seek, uint64_t target);
/* The chunk at the cursor, if it begins before `limit`. Borrowed until the next call, the next turn, or a change of the tape. */
enum tape_answer tape_cursor_peek(struct tape_cursor *cursor, uint64_t limit,
                                  const uint8_t **chunk);
/* Both cursors stand at the same place. If `from` has read ahead, `cursor` goes on with that, and `from` has nothing. */
void tape_cursor_take_reads(struct tape_cursor *cursor, struct tape_cursor *from);
void tape_cursor_close(struct tape_cursor *cursor);

#endif
