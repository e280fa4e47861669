/* SPDX-License-Identifier: Apache-2.0 */
/* The bytes of a queue's entries are counted while it has a gauge.
 *
 * An image that is read back from the disk may have another length than it had. So each chunk has its own sum, and what
 * is left of that sum goes with the chunk: errors cannot add up. */
#include "core/queue/index/entries.h"

void entries_recount(struct entries *entries, uint64_t old_bytes, uint64_t new_bytes)
{
    if (!entries->gauge)
        return;
    entries->bytes += new_bytes - old_bytes;
    gauge_note(entries->gauge, 0);
}

void entries_count_in(struct entry_chunk *chunk, const struct message *message)
{
    uint64_t bytes = entry_bytes(message);

    chunk->bytes += bytes;
    chunk->owner->bytes += bytes;
    gauge_note(chunk->owner->gauge, bytes);
}

void entries_count_out(struct entry_chunk *chunk, const struct message *message)
{
    uint64_t bytes = MIN(entry_bytes(message), chunk->bytes);

    chunk->bytes -= bytes;
    entries_recount(chunk->owner, bytes, 0);
}

uint64_t entries_sum_chunk(struct entry_chunk *chunk)
{
    uint64_t filled = chunk->owner->tail - chunk->number * ENTRIES_PER_CHUNK;

    chunk->bytes = 0;
    for (uint32_t i = chunk->first; i < MIN(filled, ENTRIES_PER_CHUNK); i++)
        if (chunk_message(chunk, i)->state != MESSAGE_GONE)
            chunk->bytes += entry_bytes(chunk_message(chunk, i));
    return chunk->bytes;
}

void entries_set_gauge(struct entries *entries, struct gauge *gauge)
{
    entries->gauge = gauge;
    entries->bytes = 0;
    if (!gauge)
        return;
    for (uint64_t p = entries_next_live(entries, 0); p < entries->tail;
         p = entries_next_live(entries, chunk_end(p))) {
        const struct entry_page *page = entries_page(entries, p);
        entries->bytes += page ? page_bytes(page) : entries_sum_chunk(entries_chunk(entries, p));
    }
}
