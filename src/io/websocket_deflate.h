/* SPDX-License-Identifier: Apache-2.0 */
/* The WebSocket extension permessage-deflate (RFC 7692), on top of zlib. */
#ifndef TOKKI_IO_WEBSOCKET_DEFLATE_H
#define TOKKI_IO_WEBSOCKET_DEFLATE_H

#include "base/cursor.h"

/* The handshake forbids context takeover in both directions, so an idle connection holds none of zlib's memory. */

#define DEFLATE_PART_MAX 32768U
/* What the largest part can grow to. */
#define DEFLATE_ROOM (DEFLATE_PART_MAX + DEFLATE_PART_MAX / 4)

/* Compresses one part of a message, without reference to earlier parts. The result lies in `room`. */
struct str websocket_deflate(struct str part, bool is_last, int window_bits,
                             uint8_t room[DEFLATE_ROOM]);

/* The state of the message that is being received. All 0 between messages. */
struct websocket_inflater {
    struct z_stream_s *stream;
    uint64_t message_bytes; /* decompressed so far */
};

/* The receiver appends these bytes to each compressed message. */
#define DEFLATE_TAIL STR("\0\0\xff\xff")

/* Decompresses from the front of `input` until it is used up or `out` is full. If `out` is full, more output may follow
 * even without more input. Returns false for corrupt data. */
MUST_CHECK bool websocket_inflate(struct websocket_inflater *self, struct str *input,
                                  struct writer *out);
void websocket_inflater_reset(struct websocket_inflater *self);

#endif
