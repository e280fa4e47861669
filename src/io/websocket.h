/* SPDX-License-Identifier: Apache-2.0 */
/* The server's side of a WebSocket (RFC 6455) as a transport: the protocol sees a stream of bytes. */
#ifndef TOKKI_IO_WEBSOCKET_H
#define TOKKI_IO_WEBSOCKET_H

#include "io/stream.h"
#include "io/websocket_handshake.h"

/* `lower` (taken) is TLS, or NULL for the bare socket. `rules` outlive the transport. */
struct transport *websocket_transport_new(struct transport *lower,
                                          const struct websocket_rules *rules);

/* The following do nothing, or find nothing, on other streams. */

/* What was written since the last call is one WebSocket message; a text message must be UTF-8. Output of a protocol
 * that never calls this leaves in binary messages of any length. */
void websocket_end_message(struct stream *stream, bool is_text);
/* "user:password" of the HTTP request with `uses_http_auth`; else its data is NULL. Borrowed until the stream closes. */
struct str websocket_credentials(const struct stream *stream);
/* Ping a peer that has been silent for long; silence before `since_ms` does not count. Returns when to call again, or
 * UINT64_MAX. A time that has come already means that the peer is dead. */
uint64_t websocket_keep_alive(struct stream *stream, uint64_t since_ms);

#endif
