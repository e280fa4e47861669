/* SPDX-License-Identifier: Apache-2.0 */
/* A stored chunk as a client of the stream protocol gets it. */
#ifndef TOKKI_CORE_STREAM_CLIENT_CHUNK_H
#define TOKKI_CORE_STREAM_CLIENT_CHUNK_H

#include "core/amqp10/private.h"
#include "storage/stream/chunk.h"

static inline bool client_entry_has_private_annotations(const struct chunk_entry *entry)
{
    return amqp10_may_have_annotations(entry->bytes) && !entry->is_batch &&
           amqp10_find_private_annotations(entry->bytes).len > 0;
}

/* Copies the next entry of `in` without its private annotations. */
void client_entry_copy(struct writer *w, struct cursor *in);

/* Writes the header and the entries, without private annotations (core/amqp10/private.h). `w` must have room for the
 * stored chunk. */
void client_chunk_write(struct writer *w, const uint8_t *chunk, const struct chunk_header *header);

#endif
