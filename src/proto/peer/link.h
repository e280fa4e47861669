/* SPDX-License-Identifier: Apache-2.0 */
/* Link: one end of a connection between two nodes: frames in and out, the greeting, signs of life. */
#ifndef TOKKI_PROTO_PEER_LINK_H
#define TOKKI_PROTO_PEER_LINK_H

#include "broker/state/node.h"
#include "io/input.h"
#include "proto/peer/frames.h"

struct peer_link;
struct peer_links;
struct transport;

enum link_progress {
    LINK_TAKEN,
    LINK_WAITS,  /* it cannot be handled yet: link_go_on comes back to it */
    LINK_BROKEN, /* no peer sends this */
};

/* What the two ends differ in; all set. Neither `frame` nor `greeted` closes the link: they say that it is broken. */
struct link_end {
    /* The other side has said who it is. */
    enum link_progress (*greeted)(struct peer_link *link, const struct peer_hello *hello);
    enum link_progress (*frame)(struct peer_link *link, enum peer_frame type, struct cursor *in);
    /* It is closed; called once. */
    void (*lost)(struct peer_link *link);
};

/* Parts of a large message that have come before it. */
struct link_pieces {
    struct message_chunk *chunks; /* heap: of the body */
    uint32_t chunk_count;
    uint32_t chunk_capacity;
    uint64_t body_bytes;
    struct block *image; /* or NULL */
};

/* Owner: who embeds it. Thread: the link shard's. Freed by: link_close, then the owner at the end of the turn. */
struct peer_link {
    const struct link_end *end;
    struct peer_links *links;
    struct stream stream;
    struct input input;
    struct link_pieces pieces;
    bool has_said_hello;
    bool was_turned_away; /* The remote node is stopped, as by stop_app. */
    bool is_greeted;      /* the other side has said it */
    bool is_waiting;      /* for link_go_on */
    bool is_parsing;
    bool is_broken;
    uint16_t version; /* the highest that both nodes speak */
    uint32_t home;    /* of the other node (peer_hello) ... */
    uint64_t start;   /* ... and its start */
};

/* Take the connected socket and greet. Errors: -errno; the socket is closed, and `lost` is not called. */
MUST_CHECK int link_open(struct peer_link *link, struct peer_links *links, int fd,
                         struct transport *transport, const struct link_end *end);
/* Safe to call twice. Calls `lost` the first time. */
void link_close(struct peer_link *link, const char *why);
static inline bool link_is_open(const struct peer_link *link)
{
    return link->end != NULL;
}

/* Handle what waits in the input. */
void link_go_on(struct peer_link *link);
/* Once a second: a sign of life, and the end when there was none for too long. */
void link_look(struct peer_link *link);
/* Have several signs of life been missed? Also for a link that has just been lost. */
bool link_is_silent(const struct peer_link *link);

void link_send_note(struct peer_link *link, enum peer_frame type, const struct peer_note *note);
/* A frame with a message (borrowed): `head` stands before it. `left_ms` as in peer_message. */
void link_send_message(struct peer_link *link, enum peer_frame type, struct str head,
                       struct message *message, uint64_t left_ms);

/* Images up to this size are copied into the output, as for clients (amqp091/deliver.c). */
#define LINK_COPY_MAX (8U * 1024U)

static inline bool link_message_is_large(const struct message *message)
{
    return message_image_len(message) > LINK_COPY_MAX || (message->flags & MESSAGE_CHAINED);
}

/* These two together do what link_send_message does, on an open link. The first sends a chained body, or else the image,
 * in pieces. A REPEAT frame can take its place (repeats.h). */
void link_send_content(struct peer_link *link, struct message *message);
void link_send_after_content(struct peer_link *link, enum peer_frame type, struct str head,
                             struct message *message, uint64_t left_ms);

/* Releases the blocks, and leaves `pieces` empty. */
void link_pieces_free(struct shard *shard, struct link_pieces *pieces);
/* A part of a message that follows. */
enum link_progress link_add_piece(struct peer_link *link, struct cursor *in);
/* The message behind `in`, with its pieces: fills `out`, which the caller owns. ERR_CORRUPT: they do not fit together. */
MUST_CHECK int link_take_message(struct peer_link *link, const struct peer_message *in,
                                 struct message *out);

#endif
