/* SPDX-License-Identifier: Apache-2.0 */
/* The few requests of the stream protocol that a move needs. Errors are kept in the wire. */
#ifndef TOKKI_TOOLS_CTL_MOVE_STREAM_SESSION_H
#define TOKKI_TOOLS_CTL_MOVE_STREAM_SESSION_H

#include "tools/ctl/move/wire.h"

/* Connects and logs in with the user of the URI. The session must be closed after an error too. */
void stream_session_open(struct wire *wire, const struct move *move, const struct side *side,
                         const char *vhost);
void stream_session_close(struct wire *wire);

/* Starts to read the stream from its first message. A session reads one stream. */
void stream_session_subscribe(struct wire *wire, const char *stream);
/* Returns the next chunk (storage/stream/chunk.h), which lasts until the next call. It is empty if none comes in time. */
struct str stream_session_read_chunk(struct wire *wire, int patience_ms);

/* False: the consumer has no stored offset. */
bool stream_session_query_offset(struct wire *wire, const char *stream, const char *consumer,
                                 uint64_t *offset);
/* Waits until the broker has the offset. */
void stream_session_store_offset(struct wire *wire, const char *stream, const char *consumer,
                                 uint64_t offset);

#endif
