/* SPDX-License-Identifier: Apache-2.0 */
/* A stored chunk as a client of the stream protocol gets it. */
#ifndef TOKKI_CORE_STREAM_CLIENT_CHUNK_H
#define TOKKI_CORE_STREAM_CLIENT_CHUNK_H

#include "storage/stream/chunk.h"

/* Writes the header and the entries, without private annotations (core/amqp10/private.h). `w` must have room for the
 * stored chunk. */
void client_chunk_write(struct writer *w, const uint8_t *chunk, const struct chunk_header *header);

#endif
