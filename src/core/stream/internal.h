/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of core/stream share. */
#ifndef TOKKI_CORE_STREAM_INTERNAL_H
#define TOKKI_CORE_STREAM_INTERNAL_H

#include "core/stream/cursor.h"
#include "core/stream/reader.h"

struct stream_group;

/* How far a chunk has been unpacked. */
struct chunk_place {
    uint64_t position; /* of the chunk of which it has got some entries; else STREAM_NONE */
    uint64_t offset;   /* of the next entry, ... */
    uint32_t entry_at; /* ... which begins here; of a batch ... */
    uint32_t batch_at; /* ... so many bytes ... */
    uint32_t records;  /* ... and records were delivered */
};

/* What a consumer of a stream has beside its struct consumer. Freed by: stream_reader_end. */
struct stream_reader {
    struct consumer *consumer;
    struct stream_group *group; /* NULL: it reads; else it only waits for its turn, ... */
    struct list member;         /* ... on the group's list */
    struct list paused; /* The reader is on host->paused_readers while its next chunk must wait. */
    uint64_t paused_bytes; /* That chunk has this size. */
    struct tape_cursor cursor;
    uint64_t last_offset;   /* where its last delivery began */
    uint64_t former_offset; /* The delivery before the last began here. */
    uint64_t from_offset;   /* it passes over earlier records ... */
    uint64_t from_ms;       /* ... and chunks */
    uint64_t mark;          /* This is the offset of STREAM_MARK, or STREAM_NONE. */
    bool wants_times;       /* Its deliveries have STREAM_WRITTEN_HEADER. */
    bool wants_chunks;
    bool is_unlisted;
    bool joins_data; /* amqp10_incoming.joins_data */
    struct chunk_place within;
    uint32_t filter_count; /* 0: it wants all chunks */
    uint64_t filters[];    /* chunk_filter_hash */
};

/* ---- host.c ---- */

/* NULL: it is gone. */
struct stream_queue *stream_host_find(const struct stream_host *host, struct queue_ref ref);
/* Commit the tape as it is now, when the log has it. */
void stream_host_await_log(struct stream_queue *stream);
/* Commits `round` and the chunks before `position` when all that is staged now is durable. */
void stream_host_await_round(struct stream_queue *stream, uint64_t round, uint64_t position);
/* Remove these files when all that is staged now is durable. */
void stream_host_remove(struct stream_host *host, struct archive_range files);
void stream_host_submit(struct stream_host *host, struct archive_job *job,
                        enum archive_job_kind kind);

/* ---- copying.c ---- */

/* The stream may have more committed chunks. */
void copying_note(struct stream_queue *stream);
bool copying_is_due(const struct stream_host *host);
void copying_begin(struct stream_host *host);
/* The copier has given host->pass back. */
void copying_end(struct stream_host *host);
/* If that pass had uncommitted chunks, it then waits for the log. Returns for which number, or 0. */
lsn_t copying_awaited_lsn(const struct stream_host *host);
/* That number is durable. */
void copying_finish(struct stream_host *host);
void copying_free(struct copy_pass *pass);

/* ---- bypass.c ---- */

void bypass_init(struct stream_host *host);
/* Returns true if it has put the chunk on the tape without logging it. */
MUST_CHECK bool bypass_append(struct stream_queue *stream, struct fresh_chunk *chunk);
/* A pass begins, with all chunks of the stream. */
void bypass_note_pass(struct stream_queue *stream);
/* That pass has filed them. It began at this round and position. */
void bypass_note_filed(struct stream_queue *stream, uint64_t round, uint64_t position);
/* These log all unlogged chunks. */
void bypass_end(struct stream_queue *stream);
void bypass_end_all(struct stream_host *host);

/* ---- cursor.c ---- */

void tape_cursor_answered(struct stream_host *host, struct archive_job *job);
/* Free the oldest read buffers while they take too much memory. */
void tape_cursors_evict(struct stream_host *host);
/* Give waiting reads to the archive. */
void tape_cursors_submit(struct stream_host *host);

/* ---- publish.c ---- */

struct enqueue_result stream_enqueue(struct queue *queue, const struct message *message);
void open_chunk_free(struct open_chunk *open);

/* ---- transaction.c ---- */

/* What is published from now on belongs to this transaction, or with 0 to none. */
void stream_enter_transaction(struct stream_queue *stream, uint64_t transaction);
/* Stages the record that says whose the next chunk is, if a start may have to undo that chunk. */
void stream_name_transaction(struct stream_queue *stream);
/* The position of the first chunk of an open transaction; UINT64_MAX: there is none. */
uint64_t stream_held_from(const struct stream_queue *stream);
void stream_drop_holds(struct stream_queue *stream);

/* ---- deliver.c ---- */

/* Deliver what the stream's consumers can take. May cancel some of them. */
void readers_dispatch(struct queue *queue);
/* Lets the readers go on whose next chunk is no longer paused (load_is_paused). */
void readers_resume(struct stream_host *host);
/* Ask only when there is something to deliver. False: the consumer is blocked now, until it has room. */
bool reader_is_ready(struct stream_reader *reader);
/* Takes the reference of `message`. */
void reader_deliver(struct stream_reader *reader, struct message *message, uint64_t position);

/* ---- group.c ---- */

void stream_group_join(struct stream_reader *reader, struct str name, uint64_t partition);
void stream_group_leave(struct stream_reader *reader);
void stream_group_dispatch(struct stream_reader *reader);
void stream_groups_end(struct stream_queue *stream);

#endif
