/* SPDX-License-Identifier: Apache-2.0 */
/* A pin: one consistent state of a running log, whose files stay as they are while somebody copies them. */
#ifndef TOKKI_STORAGE_PIN_H
#define TOKKI_STORAGE_PIN_H

#include "storage/log/log.h"

/* Some bytes of a file of the data directory. */
struct log_extent {
    const char *name;
    uint64_t file_bytes; /* the size that the file must have; 0: as it is on the disk */
    uint64_t offset;
    uint64_t bytes; /* 0: all of the file */
};

typedef void log_extent_fn(void *context, const struct log_extent *extent);

/* ---- of a running log; any thread that is neither a shard nor the log's ---- */

/* Asks for a checkpoint. Returns the number that the first one will have that begins from now on. */
uint64_t log_ask_for_checkpoint(struct log *log);
/* Returns whether that checkpoint or a later one is on the disk. */
bool log_has_checkpoint(struct log *log, uint64_t checkpoint);

/* ERR_AGAIN: within `wait_ms` there was no moment between two checkpoints, the first of which has at least the number
 * `checkpoint`. A log that has failed ends the wait. */
MUST_CHECK int log_await_checkpoint(struct log *log, uint64_t checkpoint, uint32_t wait_ms);

/* Pins the state that a power cut would leave now: the newest checkpoint, and all segments up to the durable end. `each`
 * gets every file of it, under the log's mutex. `*end` is what log_end says after a replay of these files.
 *
 * Then the log pauses until log_resume, but at most for `pause_ms`: nothing behind the pin is reported as durable, so nothing
 * is confirmed that the pin lacks. The error is the log's failure. One pin at a time. */
MUST_CHECK int log_pin(struct log *log, uint32_t pause_ms, log_extent_fn *each, void *context,
                       uint64_t *end);
/* Ends the pause. False: it had run out, and the log has gone on. */
MUST_CHECK bool log_resume(struct log *log);
/* Is it the pause, and not the disk, that keeps the log from moving? Shards may ask, too. */
bool log_is_paused(const struct log *log);
/* This file is not needed any more. A name that is no pinned segment's is fine. */
void log_unpin_file(struct log *log, const char *name);
void log_unpin(struct log *log);

/* ---- of a log that was replayed and not started ---- */

/* The sequence number of the next batch. */
uint64_t log_end(const struct log *log);
/* Where the replay has ended in the last segment. */
uint64_t log_end_offset(const struct log *log);
uint64_t log_directory_id(const struct log *log);

/* Calls `each` with all bytes that a start and its queues can read, in no order; they may overlap. Of the parts that the
 * replay does not read, only those in `parts` count, which this sorts; NULL: all. */
void log_each_extent(struct log *log, struct log_gather *parts, log_extent_fn *each, void *context);

#endif
