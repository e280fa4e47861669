/* SPDX-License-Identifier: Apache-2.0 */
/* A client reader decides when the socket of a link's source is read.
 *
 * A short pause just leaves the socket unread. But RabbitMQ closes a connection that takes none of its output for 30 s,
 * which deletes exclusive and auto-delete queues, and counts a delivery for each prefetched message. So during a longer
 * pause the socket is read into a spool, whose frames the client gets afterwards.
 *
 * A spool stays small until that close is near, and serves only to notice failures. A large one draws the whole prefetch
 * from the queue, which takes disk space and brings a slow link closer to the consumer timeout. */
#ifndef TOKKI_LINKS_CLIENT_CLIENT_READER_H
#define TOKKI_LINKS_CLIENT_CLIENT_READER_H

#include "io/input.h"
#include "links/client/frame_spool.h"

/* The buffers of an unread socket hold at most about this much. */
#define CLIENT_READER_SOCKET_BYTES ((uint64_t)8 << 20)

struct client_reader;

/* Each may pause or stop the reader. */
struct client_reader_events {
    /* The client handles these whole frames from the spool. They are borrowed for the call. */
    void (*replay)(struct client_reader *reader, struct str frames);
    void (*failed)(struct client_reader *reader, const char *reason);
};

/* Owner: a client. Thread: its shard. Freed by: client_reader_stop. */
struct client_reader {
    const struct client_reader_events *events;
    struct stream *stream;
    struct spool_account account;
    struct str title;
    struct frame_spool *spool; /* While it exists, the client adds its new frames to it. */
    struct timer check;
    struct timer replay;
    uint64_t received_at_check;
    uint64_t progress_ms;          /* The socket had last been read enough at this time, ... */
    uint64_t received_at_progress; /* ... and had received this much. */
    uint32_t full_checks;          /* So many checks in a row have found no room in the spool. */
    bool is_paused;
    bool is_resting;
    bool fills_spool;
    bool is_timeout_near; /* This stays set until the spool is dropped. */
    bool is_stopped;

    /* The client or its owner may set these two. */
    bool stays_small;     /* The server has no send timeout. */
    bool has_only_copies; /* A failure would lose the spool's messages. */
};

/* `title` names the link in the log, and is borrowed until the stop. */
void client_reader_init(struct client_reader *reader, struct stream *stream,
                        struct spool_account account, struct str title,
                        const struct client_reader_events *events);
/* Call this when the connection closes. It discards the spooled frames, and the reader no longer pauses or resumes the socket. */
void client_reader_stop(struct client_reader *reader);

/* Frames that were read already may still come during a pause. */
void client_reader_pause(struct client_reader *reader, bool is_paused);
/* Leaves the socket unread for some milliseconds, which never begins a spool. */
void client_reader_rest(struct client_reader *reader, bool is_resting);
/* Call this instead of input_settle, when the frames of one read have been handled or spooled. */
void client_reader_end_read(struct client_reader *reader, struct input *input);

static inline uint64_t client_reader_spooled_bytes(const struct client_reader *reader)
{
    return reader->spool ? frame_spool_bytes(reader->spool) : 0;
}

#endif
