/* SPDX-License-Identifier: Apache-2.0 */
/* What the receiving and the sending side of a WebSocket share. */
#ifndef TOKKI_IO_WEBSOCKET_INTERNAL_H
#define TOKKI_IO_WEBSOCKET_INTERNAL_H

#include "base/cursor.h"
#include "base/ring.h"
#include "io/transport.h"
#include "io/websocket.h"
#include "io/websocket_deflate.h"

#include <wslay/wslay.h>

/* Bytes on the heap, of which those before `start` are used up. All 0: none. */
struct websocket_buffer {
    uint8_t *data;
    size_t start;
    size_t end;
};

/* The end of an outgoing message, counted like stream.sent_total. */
struct websocket_mark {
    uint64_t end;
    bool is_text;
};

/* A run of received payload that waits to be decompressed or copied. */
struct websocket_run {
    uint32_t len;
    bool is_compressed;
    bool ends_message;
};

/* Owner: the stream. Thread: its shard's. Freed by: stream_close. */
struct websocket {
    struct transport transport;
    const struct websocket_rules *rules;
    wslay_event_context_ptr frames; /* NULL until the handshake has succeeded */
    const char *failure;
    struct websocket_buffer credentials;
    uint8_t window_bits; /* 0 without permessage-deflate */

    /* Receiving. */
    struct websocket_buffer request; /* the HTTP request so far; then frames that came with it */
    struct str encoded;              /* during a receive: what wslay has not read yet ... */
    struct writer decoded;           /* ... and the payload that it has found */
    uint64_t heard_ms;
    uint64_t pinged_ms;
    bool is_in_data_frame;
    bool has_ended; /* no more input follows */

    /* Compressed payload grows, so it cannot be decoded in place. It waits here, with all payload behind it. */
    struct websocket_buffer payload;
    struct ring runs;
    struct websocket_inflater inflater;
    bool is_in_compressed_message;
    bool is_in_final_frame;

    /* Sending. */
    bool is_compressing;            /* the current message, which has a frame for each part */
    uint8_t next_opcode;            /* of its next frame */
    struct websocket_buffer unsent; /* encoded, and not taken by the layer below */
    struct ring marks;
    uint64_t
        frame_left; /* payload that the current message still needs; no control frame may come between */
};

/* websocket_send.c */
void websocket_buffer_add(struct websocket_buffer *buffer, const void *data, size_t len);
/* `len` more bytes are used up; the memory goes with the last. */
void websocket_buffer_drop(struct websocket_buffer *buffer, size_t len);
ssize_t websocket_send(struct transport *transport, int fd, const struct iovec *runs, size_t count);
bool websocket_holds_output(const struct transport *transport);
void websocket_shutdown(struct transport *transport, int fd);

#endif
