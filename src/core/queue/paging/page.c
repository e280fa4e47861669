/* SPDX-License-Identifier: Apache-2.0 */
/* Page-out: when waiting messages take too much memory, the oldest chunks leave it and become
 * pages. */
#include "core/queue/paging/paging.h"

#include "base/bug.h"
#include "core/queue/index/expiry.h"
#include "core/queue/lane/dead.h"
#include "core/queue/lane/unconfirmed.h"
#include "core/queue/paging/load_budget.h"
#include "core/queue/paging/sizes.h"
#include "core/queue/paging/spill.h"

/* The log has the bodies already: they were written when the messages were published. So leaving
 * memory costs one PAGE record per 128 messages, and nothing when the chunk was a page before.
 *
 *     entries with bytes ---> entries without bytes (MESSAGE_OUT) ---> page
 *                       drop_bytes                          make_page, for a full chunk
 *
 * All chunks in memory of a shard are in one list, oldest first. The oldest leave first. Chunks
 * that a consumer is about to need (load.h) stay, and so does one whose dead letters are next
 * (dead.h), but with no more bytes than the read-ahead may have. */

/* Chunks that one turn looks at. */
#define SCAN_MAX 1024U
/* When no chunk could leave, this many turns pass before the next try. */
#define PAUSE_TURNS 4U

/* ---- bytes leave memory ---- */

static uint32_t used_entries(const struct entry_chunk *chunk)
{
    uint64_t base = chunk->number * ENTRIES_PER_CHUNK;
    return (uint32_t)MIN(chunk->owner->tail - base, (uint64_t)ENTRIES_PER_CHUNK);
}

static bool is_live(const struct entry_chunk *chunk, uint32_t i)
{
    return i >= chunk->first && chunk_message(chunk, i)->state != MESSAGE_GONE;
}

/* Make sure that the log or the spill has the body of entry `i`. `*span` as in record.h. False: it
 * has to stay in memory. */
static bool ensure_copy(struct queue_host *host, struct entry_chunk *chunk, uint32_t i,
                        uint32_t *span)
{
    if (chunk->bodies && *chunk_body(chunk, i) != 0) {
        *span = record_span(chunk_message(chunk, i), *chunk_body(chunk, i) & ~SPILLED);
        return true;
    }
    if (!host->spill || spill_awaits_sweep(host, chunk_message(chunk, i)))
        return false;
    if (!chunk->bodies)
        entries_add_bodies(&host->store, chunk);
    lane_of(chunk->owner)->queue->stats.disk_writes++;
    *chunk_body(chunk, i) = spill_once(host, chunk_message(chunk, i), span);
    return true;
}

/* Messages of a chunk whose bytes are needed soon: the first of each kind stay, up to LOAD_AHEAD_BYTES. While memory
 * is short, fewer dead ones stay, because the letters of all queues may wait for a long time. */
struct needed {
    bool ready;     /* those that are ready, by a consumer */
    uint32_t dead;  /* from here on those that are not, for their dead letters */
    bool transient; /* all that the log lacks, because they are about to be stored */
};

/* The consumers of a paused vhost look ready, but cannot get the message. Each of their queues would keep one. */
static bool waits_for_vhost(const struct queue *queue, const struct message *message)
{
    return load_pause_of_vhost(queue) != PAUSE_NONE && load_is_paused(queue, message->body_bytes);
}

static bool is_needed(const struct needed *needed, const struct entry_chunk *chunk, uint32_t i)
{
    const struct message *message = chunk_message(chunk, i);

    if (message->state == MESSAGE_READY)
        return needed->ready && !waits_for_vhost(lane_of(chunk->owner)->queue, message);
    return message->state == MESSAGE_UNACKED && i >= needed->dead;
}

/* Free the bytes of the chunk's messages that are not needed. Returns the number of bytes. */
static uint64_t drop_bytes(struct queue_host *host, struct entry_chunk *chunk,
                           const struct needed *needed)
{
    uint32_t used = used_entries(chunk);
    uint64_t dropped = 0;
    uint64_t kept[2] = {0};

    for (uint32_t i = chunk->first; i < used; i++) {
        struct message *message = chunk_message(chunk, i);
        bool is_ready = message->state == MESSAGE_READY;
        uint32_t span;
        if (needed->transient && !(message->flags & MESSAGE_PERSISTENT))
            continue;
        if (kept[is_ready] < (is_ready ? LOAD_AHEAD_BYTES : load_window_bytes(host)) &&
            is_needed(needed, chunk, i)) {
            kept[is_ready] += queue_out_bytes(message);
            continue;
        }
        if (message->state == MESSAGE_GONE || (message->flags & MESSAGE_OUT) ||
            !ensure_copy(host, chunk, i, &span))
            continue;
        dropped += queue_out_bytes(message);
        message_unref(host->shard, &host->descriptors, message);
        message->offset = span;
        message->flags &= MESSAGE_PERSISTENT | MESSAGE_REDELIVERED;
        message->flags |= MESSAGE_OUT;
        message->block = NULL;
        message->spare = 0;
        chunk->out++;
    }
    chunk->out_bytes += dropped;
    return dropped;
}

/* ---- pages ---- */

/* Note in which parts the body of entry `i` and its chunks are. */
static void add_body_to_page(struct entry_page *page, uint32_t i, uint64_t body, uint32_t span)
{
    uint64_t part = record_id_part(body & ~SPILLED);
    struct part_span *in = body & SPILLED ? &page->spilled_in : &page->kept_in;

    if (!(body & SPILLED))
        bits_set(&page->kept, i);
    in->first = MIN(in->first, record_first_part(body & ~SPILLED, span));
    in->last = MAX(in->last, part);
}

/* The page keeps the expiry times, so that nothing must be read when messages expire. */
static void set_expiry(struct lane *lane, const struct entry_chunk *chunk, struct entry_page *page)
{
    uint64_t times[ENTRIES_PER_CHUNK];

    if (page->expires_ms == 0)
        return;
    for (uint32_t i = 0; i < ENTRIES_PER_CHUNK; i++)
        times[i] = bits_has(&page->live, i) ? chunk_message(chunk, i)->expires_ms : 0;
    page->expiry =
        page_expiry_new(&lane->host->store, &lane->entries, chunk->number, &page->live, times);
    start_page_expiry(lane, page);
}

/* Fill `page` and the `entries` of its record from a chunk whose messages are all MESSAGE_OUT. */
static void describe_chunk(const struct lane *lane, const struct entry_chunk *chunk,
                           struct entry_page *page, struct record_page_entry *entries)
{
    *page = (struct entry_page){.kept_in.first = UINT64_MAX, .spilled_in.first = UINT64_MAX};
    for (uint32_t i = 0; i < ENTRIES_PER_CHUNK; i++) {
        const struct message *message;
        entries[i] = (struct record_page_entry){0};
        if (!is_live(chunk, i))
            continue;
        message = chunk_message(chunk, i);
        entries[i].body = *chunk_body(chunk, i);
        entries[i].expires_ms = stage_wall_ms(lane->host->stage, message->expires_ms);
        entries[i].image_len = message->length;
        entries[i].body_bytes = message->body_bytes;
        entries[i].span = message->offset;
        bits_set(&page->live, i);
        if (message->state == MESSAGE_UNACKED)
            bits_set(&page->unacked, i);
        if (message->flags & MESSAGE_REDELIVERED)
            bits_set(&page->redelivered, i);
        page->body_bytes += message->body_bytes;
        page->head_bytes += (uint32_t)MIN(entry_bytes(message) - message->body_bytes,
                                          (uint64_t)UINT32_MAX / ENTRIES_PER_CHUNK);
        add_body_to_page(page, i, *chunk_body(chunk, i), message->offset);
        if (message->expires_ms != 0 &&
            (page->expires_ms == 0 || message->expires_ms < page->expires_ms))
            page->expires_ms = message->expires_ms;
    }
}

static uint64_t ready_bytes(const struct entry_chunk *chunk)
{
    uint64_t sum = 0;
    for (uint32_t i = chunk->first; i < ENTRIES_PER_CHUNK; i++)
        if (chunk_message(chunk, i)->state == MESSAGE_READY)
            sum += chunk_message(chunk, i)->body_bytes;
    return sum;
}

static uint64_t write_page(struct lane *lane, const struct entry_page *page, uint64_t number,
                           const struct record_page_entry *entries)
{
    bool is_kept = bits_count(&page->kept) > 0;
    struct stage *stage = is_kept ? lane->host->stage : lane->host->spill;
    uint64_t id = stage_page(stage, lane->incarnation, number * ENTRIES_PER_CHUNK, entries,
                             ENTRIES_PER_CHUNK);

    return is_kept ? id : id | SPILLED;
}

/* Is the page in the log, and some of its bodies are in the spill? */
static bool is_mixed(const struct entry_page *page)
{
    return !(page->id & SPILLED) && page->spilled_in.first <= page->spilled_in.last;
}

static uint64_t write_spilled_page(struct lane *lane, uint64_t number,
                                   const struct record_page_entry *entries)
{
    struct record_page_entry spilled[ENTRIES_PER_CHUNK];

    for (uint32_t i = 0; i < ENTRIES_PER_CHUNK; i++)
        spilled[i] = entries[i].body & SPILLED ? entries[i] : (struct record_page_entry){0};
    return stage_page(lane->host->spill, lane->incarnation, number * ENTRIES_PER_CHUNK, spilled,
                      ENTRIES_PER_CHUNK);
}

static void make_page(struct lane *lane, struct entry_chunk *chunk)
{
    struct record_page_entry entries[ENTRIES_PER_CHUNK];
    struct entry_page page;
    uint64_t number = chunk->number;

    describe_chunk(lane, chunk, &page, entries);
    set_expiry(lane, chunk, &page);
    page_note_sizes(lane, &page, entries);
    page.id = chunk->page ? chunk->page : write_page(lane, &page, number, entries);
    if (is_mixed(&page))
        page.spilled_id =
            chunk->spilled_page ? chunk->spilled_page : write_spilled_page(lane, number, entries);
    lane->ready_bytes += page_ready_bytes(&page) - ready_bytes(chunk);
    entries_set_page(&lane->entries, &lane->host->store, number, &page);
}

/* ---- who leaves ---- */

/* Not a chunk that is still being filled, and not one with a message that must stay in memory. */
static bool may_become_page(const struct entry_chunk *chunk)
{
    return chunk->out == chunk->live && used_entries(chunk) == ENTRIES_PER_CHUNK;
}

/* Returns the number of bytes that this has freed. */
static uint64_t page_out(struct queue_host *host, struct entry_chunk *chunk)
{
    struct lane *lane = lane_of(chunk->owner);
    struct needed needed;
    uint64_t freed;

    lane_write_deferred(lane, (chunk->number + 1) * ENTRIES_PER_CHUNK);
    if ((!chunk->bodies && !host->spill) ||
        (lane->queue->state == QUEUE_DELETING && !lane->queue->is_retained) ||
        (lane->queue->copy && lane->queue->copy->events->reads(lane, chunk->number)))
        return 0;
    needed =
        (struct needed){!load_give_up_read_ahead(lane) && lane_is_ahead(lane, chunk->number),
                        dead_next_in(lane, chunk->number),
                        chunk->number >= lane->storing_from && chunk->number < lane->storing_to};
    freed = drop_bytes(host, chunk, &needed);
    if (needed.ready || needed.dead < ENTRIES_PER_CHUNK || needed.transient)
        return freed;
    chunk->expected = (struct entry_bits){0}; /* answers to earlier requests are ignored */
    if (!may_become_page(chunk))
        return freed;
    freed += chunk_memory_bytes(chunk);
    make_page(lane, chunk);
    return freed;
}

void queue_host_page_out(struct queue_host *host, uint64_t bytes)
{
    uint64_t freed = 0;

    if (host->page_pause > 0) {
        host->page_pause--;
        return;
    }
    for (uint32_t i = 0; i < SCAN_MAX && freed < bytes && !list_is_empty(&host->store.resident);
         i++) {
        struct list *oldest = list_pop_front(&host->store.resident);
        list_push_back(&host->store.resident, oldest);
        freed += page_out(host, CONTAINER_OF(oldest, struct entry_chunk, resident));
    }
    if (freed == 0)
        host->page_pause = PAUSE_TURNS;
}
