/* SPDX-License-Identifier: Apache-2.0 */
/* The queue type `stream`: publishers append to a tape, and each consumer reads it by itself. */
#ifndef TOKKI_CORE_STREAM_STREAM_H
#define TOKKI_CORE_STREAM_STREAM_H

#include "core/queue/model/queue.h"
#include "core/sender.h"
#include "core/stream/host.h"

struct open_chunk;

/* Owner, thread and end: as of its queue. */
struct stream_queue {
    struct queue queue;
    struct tape tape;
    struct open_chunk *open;   /* what was published since the last dispatch; or NULL */
    uint32_t last_chunk_bytes; /* the first size of the next open chunk */
    bool needs_round;          /* the next dispatch must start a commit */
    bool has_unreadable;       /* a cursor has stopped at a chunk that cannot be read */
    uint64_t round;            /* the last number of queue.commits, while it has no other copies */
    uint64_t term;             /* of new chunks */
    uint64_t planned_number;   /* passes may have made files below this number */
    struct list unstored;      /* on host->unstored */
    struct timer age_timer;    /* for its oldest segment */
    struct list groups;        /* group.c */
    uint32_t unlisted_readers; /* STREAM_UNLISTED */
    uint64_t transaction;      /* of the last publish, and so of the open chunk; 0: none */
    struct list holds;         /* of open transactions (transaction.c) */
    uint64_t safe_position;    /* how far it would be committed without these */
    uint64_t recovered_messages; /* that --recover has found whole */

    uint64_t awaited_round; /* Later rounds do not wait for the log yet, but for the copier. */
    struct list bypassing;  /* It is on host->bypass.streams while it has unlogged chunks. */
    uint32_t heavy_passes;  /* For so many more passes its chunks may bypass the log. */
    /* Chunks that bypass the log leave memory at their commit, before any reader has them. So from the first such pass
     * on, the files are written through the page cache. This is its position, or STREAM_NONE. */
    uint64_t cached_from;

    const struct publish_tag *tag; /* of the publish that is being enqueued; or NULL */
};

extern const struct queue_ops stream_queue_ops;

/* NULL: the queue is no stream. */
static inline struct stream_queue *stream_of(const struct queue *queue)
{
    return queue->ref.type == QUEUE_STREAM ? (struct stream_queue *)(uintptr_t)queue : NULL;
}

/* The consumers of any queue that users are told of. */
static inline uint32_t queue_listed_consumers(const struct queue *queue)
{
    const struct stream_queue *stream = stream_of(queue);

    return queue->consumer_count - (stream ? stream->unlisted_readers : 0);
}

static inline struct stream_host *stream_host_of(const struct stream_queue *stream)
{
    return stream->queue.host->streams;
}

/* The values tracked under `name` may be uncommitted: wait for stream_barrier before a client sees them. */
struct stream_facts stream_facts_of(const struct stream_queue *stream, struct str name);
/* About how many records its slowest reader is behind. */
uint64_t stream_max_lag(const struct stream_queue *stream);
/* Publishes nothing, and answers like a publish: behind all earlier ones. */
struct enqueue_result stream_barrier(struct stream_queue *stream);
/* Returns the date from which x-max-age counts back, or 0 while that is unknown. */
uint64_t stream_retention_date_ms(const struct stream_queue *stream);
/* "7D", "90s": RabbitMQ's notation, with Y, M, D, h, m or s. False: it is none. */
bool stream_parse_age(struct str text, uint64_t *ms);

/* ---- for replication ---- */

/* What was published becomes a chunk of the tape. */
void stream_close_chunk(struct stream_queue *stream);
/* tape_commit, as far as open transactions allow; readers and the copier go on. */
void stream_commit_to(struct stream_queue *stream, uint64_t position);
/* Drop the uncommitted chunks that end behind `position`. */
void stream_cut(struct stream_queue *stream, uint64_t position);
/* Drop all chunks and files, and cancel all consumers. The next chunk has `position`. */
void stream_reset(struct stream_queue *stream, uint64_t position);
/* Detaches the consumers that have reached the end of this replica, so that they can resume at the leader
 * (streams_can_resume). Those with unread messages stay. */
void stream_evict_idle_readers(struct stream_queue *stream);

#endif
