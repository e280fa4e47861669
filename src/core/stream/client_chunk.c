/* SPDX-License-Identifier: Apache-2.0 */
/* Most chunks are copied as they are. A chunk with private annotations gets new entries and a new checksum. */
#include "core/stream/client_chunk.h"

#include "base/bug.h"
#include "core/table.h"

static bool has_private_annotations(struct str entries)
{
    struct cursor in = cursor_of_str(entries);

    while (cursor_left(&in) > 0 && !in.failed) {
        struct chunk_entry entry = chunk_entry_read(&in);

        if (client_entry_has_private_annotations(&entry))
            return true;
    }
    return false;
}

void client_entry_copy(struct writer *w, struct cursor *in)
{
    const uint8_t *start = in->pos;
    struct chunk_entry entry = chunk_entry_read(in);

    if (entry.is_batch || in->failed) {
        writer_bytes(w, start, (size_t)(in->pos - start));
        return;
    }
    size_t size_mark = table_begin(w);
    amqp10_write_public(w, entry.bytes);
    table_end(w, size_mark);
}

void client_chunk_write(struct writer *w, const uint8_t *chunk, const struct chunk_header *header)
{
    struct str entries = chunk_entries(chunk, header);
    uint8_t *copy = w->pos;

    chunk_write_client_header(w, chunk);
    if (LIKELY(!has_private_annotations(entries))) {
        writer_str(w, entries);
        return;
    }
    struct cursor in = cursor_of_str(entries);
    while (cursor_left(&in) > 0 && !in.failed)
        client_entry_copy(w, &in);
    BUG_ON(w->failed, "a chunk for a client outgrew its %zu stored bytes", entries.len);
    chunk_update_client_header(copy, (uint32_t)(w->pos - copy) - CHUNK_HEADER_BYTES);
}
