/* SPDX-License-Identifier: Apache-2.0 */
/* Streams in checkpoints: written, marked for the cleaner, and replayed with the log at a start. */
#ifndef TOKKI_CORE_STREAM_STATE_H
#define TOKKI_CORE_STREAM_STATE_H

#include "core/stream/stream.h"

/* Write the streams in the slots [*slot, slots), until there are about `max_items` records. True: all are written. */
bool streams_write_state(struct log_gather *gather, const struct queue_host *host, uint32_t *slot,
                         uint32_t slots, uint64_t max_items);
/* Writes a tape that belongs to no queue, as a stream that is not replicated. */
void streams_write_tape(struct log_gather *gather, const struct tape *tape);
/* The log_mark_fn of RECORD_STREAM_STATE. */
int streams_mark_state(struct log_marker *marker, struct str payload);

/* The records of all streams, kept until the catalog says which streams exist. NULL: there are none. */
struct stream_replay;

/* A RECORD_STREAM, or with `id` 0 a RECORD_STREAM_STATE. `*transaction` is the one that it names, or 0.
 * ERR_CORRUPT: it is malformed. */
MUST_CHECK int stream_replay_add(struct stream_replay **replay, uint64_t id, struct str payload,
                                 uint64_t *transaction);
/* The sequence number of the last record of this stream so far; or 0. */
uint64_t stream_replay_last_sequence(const struct stream_replay *replay, uint64_t incarnation);
/* The stream of record number `index`, from 0 on; 0: there are no more records. */
uint64_t stream_replay_incarnation_at(const struct stream_replay *replay, uint32_t index);
/* The commit record of a transaction has come. */
void stream_replay_commit(struct stream_replay *replay, uint64_t transaction);
/* The chunks of all transactions without a commit record are undone, at this point of the log. */
void stream_replay_undo(struct stream_replay *replay);
/* After log_replay: give a new stream what it had. Reads its fresh chunks from the log, and opens none of its files.
 * ERR_CORRUPT: records are damaged or missing; with --recover they are reported and left out. */
MUST_CHECK int stream_replay_restore(struct stream_replay *replay, struct stream_queue *stream,
                                     struct log *log, struct log_error *error);

/* A tape without a stage, and what it is called in errors. */
struct replayed_tape {
    struct tape *tape;
    struct str vhost;
    struct str name;
    uint64_t copy_id; /* a result */
    struct disk
        *files; /* with --recover: where chunks may be whole that the log has lost; or NULL */
};
/* The same for a tape that belongs to no queue. */
MUST_CHECK int stream_replay_tape(struct stream_replay *replay, struct replayed_tape *stream,
                                  struct log *log, struct log_error *error);
void stream_replay_free(struct stream_replay *replay);

#endif
