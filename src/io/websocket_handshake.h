/* SPDX-License-Identifier: Apache-2.0 */
/* The HTTP request that opens a WebSocket, and its answer (RFC 6455, section 4.2). No I/O. */
#ifndef TOKKI_IO_WEBSOCKET_HANDSHAKE_H
#define TOKKI_IO_WEBSOCKET_HANDSHAKE_H

#include "base/str.h"

/* Browsers send all cookies of the host with the request. */
#define WEBSOCKET_REQUEST_MAX (16U * 1024U)

/* Limits of that request, in bytes or in lines. One that is 0 does not count. Long lines that these allow come on top of
 * WEBSOCKET_REQUEST_MAX. */
struct websocket_request_limits {
    uint32_t line;
    uint32_t headers;
    uint32_t header_name;
    uint32_t header_value;
};

/* What a listener accepts. Owner: who made it; the strings stay as long as its connections. */
struct websocket_rules {
    const char *path;         /* "/ws"; NULL: the listener has no WebSocket */
    const char *subprotocols; /* with spaces between, the best first */
    const char *origins;      /* likewise; NULL or "*": all */
    uint64_t message_max_bytes;
    uint64_t
        idle_ms; /* a silent client is pinged after half of this, then closed; UINT64_MAX: never */
    struct websocket_request_limits request;
    bool compresses; /* permessage-deflate is accepted */
    bool is_binary;  /* text messages are refused, and so are clients that name no subprotocol */
    bool uses_http_auth; /* Basic credentials of the request are kept for the login */
};

struct websocket_answer {
    const char *failure;    /* for the log; NULL: the answer is 101 */
    struct str credentials; /* of "Authorization: Basic", in base64; borrowed from the request */
    uint8_t window_bits;    /* of the messages that we compress; 0 without permessage-deflate */
    size_t len;
    char text[512];
};

/* Answer the request at the start of `input`. Returns the request's size, or 0 when more bytes are needed. */
size_t websocket_handshake(struct str input, const struct websocket_rules *rules,
                           struct websocket_answer *out);

#endif
