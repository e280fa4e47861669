/* SPDX-License-Identifier: Apache-2.0 */
/* The counters of a lane, its chunks and its pages are compared with what they have. */
#include "shared.h"

#include "core/queue/paging/load.h"

/* Sums over what a lane has in memory and in pages. */
struct sums {
    uint64_t live;
    uint64_t unacked;
    uint64_t ready_bytes;
};

static void look_at_chunk(const struct sim *sim, const struct entries *entries,
                          const struct entry_chunk *chunk, struct sums *sums)
{
    uint64_t base = chunk->number * ENTRIES_PER_CHUNK;
    uint64_t out_bytes = 0;
    uint32_t live = 0;
    uint32_t out = 0;

    for (uint32_t i = 0; i < ENTRIES_PER_CHUNK; i++) {
        const struct message *message = entries_at(entries, base + i);
        if (!message)
            continue;
        live++;
        sums->unacked += message->state == MESSAGE_UNACKED;
        if (message->state == MESSAGE_READY)
            sums->ready_bytes += message->body_bytes;
        if (!(message->flags & MESSAGE_OUT))
            continue;
        out++;
        out_bytes += queue_out_bytes(message);
        CHECK(sim, chunk->bodies && *chunk_body(chunk, i) != 0,
              "%llu is out, and nobody knows where", (unsigned long long)base + i);
    }
    CHECK(sim, live == chunk->live && live > 0, "chunk of %u, counted %u", live, chunk->live);
    CHECK(sim, out == chunk->out, "%u of a chunk are out, counted %u", out, chunk->out);
    CHECK(sim, out_bytes == chunk->out_bytes, "%llu octets of a chunk are out, counted %llu",
          (unsigned long long)out_bytes, (unsigned long long)chunk->out_bytes);
    sums->live += live;
}

static void look_at_page(const struct sim *sim, const struct queue *queue,
                         const struct entry_page *page, struct sums *sums)
{
    struct entry_bits lost = bits_without(&page->unacked, &page->live);

    CHECK(sim, bits_count(&page->live) > 0, "a page of nothing");
    CHECK(sim, bits_count(&lost) == 0, "a page with unacknowledged ones that are gone");
    CHECK(sim, !page->is_loading || queue->host->loads > 0, "a page waits for nothing");
    sums->live += bits_count(&page->live);
    sums->unacked += bits_count(&page->unacked);
    sums->ready_bytes += page_ready_bytes(page);
}

static void add_up(const struct sim *sim, const struct lane *lane, struct sums *sums)
{
    const struct entries *entries = &lane->entries;
    uint32_t pages = 0;

    for (uint64_t p = 0; p < entries->tail; p++) {
        const struct entry_page *page = entries_page(entries, p);
        const struct entry_chunk *chunk = entries_chunk(entries, p);
        CHECK(sim, !page || !chunk, "a chunk and a page");
        p |= ENTRIES_PER_CHUNK - 1;
        pages += page != NULL;
        if (page)
            look_at_page(sim, lane->queue, page, sums);
        else if (chunk)
            look_at_chunk(sim, entries, chunk, sums);
    }
    CHECK(sim, pages == entries->page_count, "%u pages, counted %u", pages, entries->page_count);
}

uint64_t lane_check_sums(const struct sim *sim, const struct lane *lane)
{
    struct sums sums = {0};

    add_up(sim, lane, &sums);
    CHECK(sim, sums.unacked == lane->unacked,
          "queue %.*s, lane %u has %llu unacknowledged, counted %llu", STR_ARG(lane->queue->name),
          lane->number, (unsigned long long)sums.unacked, (unsigned long long)lane->unacked);
    CHECK(sim, sums.live - sums.unacked == lane->ready,
          "queue %.*s, lane %u has %llu ready, counted %llu", STR_ARG(lane->queue->name),
          lane->number, (unsigned long long)(sums.live - sums.unacked),
          (unsigned long long)lane->ready);
    CHECK(sim, sums.ready_bytes == lane->ready_bytes,
          "queue %.*s, lane %u has %llu octets ready, counted %llu", STR_ARG(lane->queue->name),
          lane->number, (unsigned long long)sums.ready_bytes,
          (unsigned long long)lane->ready_bytes);
    return sums.live;
}
