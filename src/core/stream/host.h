/* SPDX-License-Identifier: Apache-2.0 */
/* Stream host: what the streams of one shard share: waiting for the log, the copier's passes, removals. */
#ifndef TOKKI_CORE_STREAM_HOST_H
#define TOKKI_CORE_STREAM_HOST_H

#include "core/queue/model/host.h"
#include "core/stream/tape.h"

struct copy_pass;
struct shared_deliveries;

/* Owner: the broker's per-shard state. Thread: its shard. Freed by: stream_host_free. */
struct stream_host {
    struct queue_host *queues;
    struct archive *archive;
    struct archive_inbox inbox;
    struct tape_totals totals;
    uint64_t memory_max;              /* above it streams refuse publishes; its owner may set it */
    struct ring rounds;               /* of streams without other copies: they wait for the log */
    struct ring removals;             /* they wait for the log, too */
    struct list holds;                /* of open transactions (transaction.c) */
    struct list unstored;             /* streams with committed chunks that no pass has taken */
    struct list paused_readers;       /* readers_resume */
    struct copy_pass *pass;           /* NULL: the copier has nothing of this shard */
    uint64_t pass_bytes;              /* a pass begins when so much waits ... */
    struct timer pass_timer;          /* ... or this has run out */
    bool must_retry;                  /* the last pass has failed: only the timer counts */
    bool is_behind;                   /* too much is not copied yet: publishers wait */
    struct shared_deliveries *shared; /* sharing.c; NULL: there are none */
    struct {
        struct list waiting; /* for the archive to finish others */
        struct list done;    /* the oldest first */
        uint32_t under_way;
        uint64_t bytes; /* of their buffers */
    } reads;            /* cursor.c */
    struct {
        struct list streams;
        struct timer patience;
        bool is_copier_late; /* No chunk bypasses the log until the present pass has ended. */
    } bypass;
};

/* Sets queues->streams, and adds the type of streams to `queues`. The shard must have a log. */
void stream_host_new(struct queue_host *queues, struct archive *archive, uint64_t pass_bytes);
/* After archive_stop, when all streams are freed. */
void stream_host_free(struct stream_host *host);

/* Once a turn, before dispatch. `has_failed`: nothing becomes durable any more. */
void stream_host_turn(struct stream_host *host, bool has_failed);
/* Would another turn do something, though neither log nor archive has news? */
bool stream_host_has_work(const struct stream_host *host);

#endif
