/* SPDX-License-Identifier: Apache-2.0 */
/* A page gets its sizes when it is made. One that lacks them is read back, and gets them at its next page-out. */
#include "core/queue/paging/sizes.h"

#include "base/mem.h"
#include "core/queue/paging/load.h"

/* While the shard has so many requests, each lane reads only one page at a time. */
#define READS_AT_ONCE 64U

static bool needs_sizes(const struct queue *queue)
{
    return queue->settings.effective.max_bytes != QUEUE_NO_LIMIT;
}

void page_note_sizes(const struct lane *lane, struct entry_page *page,
                     const struct record_page_entry *entries)
{
    uint64_t largest = 0;

    if (!needs_sizes(lane->queue))
        return;
    page->sizing = PAGE_SIZES_KNOWN;
    for (uint32_t i = 0; i < ENTRIES_PER_CHUNK; i++)
        largest = MAX(largest, (uint64_t)entries[i].body_bytes);
    if (largest * bits_count(&page->live) == page->body_bytes)
        return;
    page->sizes = mem_alloc(PAGE_SIZES_BYTES);
    for (uint32_t i = 0; i < ENTRIES_PER_CHUNK; i++)
        page->sizes[i] = entries[i].body_bytes;
}

static bool lacks_sizes(const struct entries *entries, uint64_t position)
{
    const struct entry_page *page = entries_page(entries, position);

    return page && page->sizing == PAGE_SIZES_UNKNOWN;
}

static bool request_in_lane(struct lane *lane)
{
    struct entries *entries = &lane->entries;
    uint64_t position = entries_next_live(entries, entries->unsized_from);

    while (position < entries->unsized_to && !lacks_sizes(entries, position))
        position = entries_next_live(entries, chunk_end(position));
    entries->unsized_from = position;
    if (position >= entries->unsized_to) {
        entries->unsized_to = 0;
        return false;
    }
    for (uint32_t i = 0; i < READS_AT_ONCE && position < entries->unsized_to; i++) {
        if (lacks_sizes(entries, position))
            lane_load_message(lane, position, false);
        if (lane->host->loads >= READS_AT_ONCE)
            break;
        position = entries_next_live(entries, chunk_end(position));
    }
    return true;
}

bool queue_request_sizes(struct queue *queue)
{
    bool lacks_some = false;
    struct lane *lane;

    for (uint32_t i = 0; needs_sizes(queue) && (lane = queue_lane(queue, i)); i++)
        lacks_some |= lane->entries.unsized_to != 0 && request_in_lane(lane);
    return lacks_some;
}
