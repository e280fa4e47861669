/* SPDX-License-Identifier: Apache-2.0 */
/* Finds out which records of the spill are still needed, by a walk over all queues as for a
 * checkpoint. */
#include "core/queue/paging/spill.h"

#include "base/bug.h"
#include "core/queue/lane/lane.h"

/* Bodies, and pages, in one SPILL_STATE record. */
#define ITEMS_MAX 1024U

/* A look at a chunk in memory takes as long as one at so many pages. */
#define CHUNK_ITEMS 16ULL

/* Bytes of a body's record beside its image, about. */
#define BODY_OVERHEAD 64U

struct spilled_body {
    uint64_t id;
    uint32_t image_len;
    uint32_t span;
};

struct spilled_page {
    uint64_t first; /* its first position */
    uint64_t id;
    struct entry_bits live; /* live entries whose bodies are in the spill */
    struct part_span in;    /* the parts that these bodies are in */
};

/* A SPILL_STATE that is being filled. */
struct spill_state {
    struct log_gather *gather;
    const struct queue_host *host;
    uint64_t incarnation;
    uint64_t items_left; /* until this call ends */
    uint32_t bodies;
    uint32_t pages;
    struct spilled_body body[ITEMS_MAX];
    struct spilled_page page[ITEMS_MAX];
};

/* ---- shared records ---- */

static bool has_record_up_to(const struct message *message, uint64_t sweep)
{
    return (message->flags & MESSAGE_SHARED) && message->shared->spilled_id != 0 &&
           message->shared->spilled_sweep == sweep;
}

bool spill_awaits_sweep(const struct queue_host *host, const struct message *message)
{
    return host->is_sweeping && has_record_up_to(message, host->sweeps - 1);
}

uint64_t spill_once(struct queue_host *host, struct message *message, uint32_t *span)
{
    struct message_shared *shared = message->flags & MESSAGE_SHARED ? message->shared : NULL;

    if (!shared)
        return stage_spill(host->spill, message, span);
    if (!has_record_up_to(message, host->sweeps)) {
        shared->spilled_id = stage_spill(host->spill, message, &shared->spilled_span);
        shared->spilled_sweep = host->sweeps;
    }
    *span = shared->spilled_span;
    return shared->spilled_id;
}

/* ---- writing ---- */

static void write_items(const struct spill_state *state, struct writer *w)
{
    for (uint32_t i = 0; i < state->bodies; i++) {
        writer_u64(w, state->body[i].id);
        writer_u32(w, state->body[i].image_len);
        writer_u32(w, state->body[i].span);
    }
    for (uint32_t i = 0; i < state->pages; i++) {
        writer_u64(w, state->page[i].first);
        writer_u64(w, state->page[i].id);
        writer_u64(w, state->page[i].live.word[0]);
        writer_u64(w, state->page[i].live.word[1]);
        writer_u64(w, state->page[i].in.first);
        writer_u64(w, state->page[i].in.last);
    }
}

static void write_state(struct spill_state *state)
{
    uint32_t bytes =
        RECORD_SPILL_FIXED + state->bodies * RECORD_SPILL_BODY + state->pages * RECORD_SPILL_PAGE;
    struct writer w;

    if (state->bodies + state->pages == 0)
        return;
    w = writer_of(log_gather_record(state->gather, RECORD_SPILL_STATE,
                                    record_versions[RECORD_SPILL_STATE], bytes),
                  bytes);
    writer_u64(&w, state->incarnation);
    writer_u32(&w, state->bodies);
    writer_u32(&w, state->pages);
    write_items(state, &w);
    BUG_ON(w.failed || w.pos != w.end, "spill state of %zu bytes", writer_len(&w));
    state->bodies = 0;
    state->pages = 0;
}

/* ---- collecting ---- */

static void add_body(struct spill_state *state, const struct message *message, uint64_t id,
                     uint32_t span)
{
    if (state->bodies == ITEMS_MAX)
        write_state(state);
    state->body[state->bodies++] = (struct spilled_body){id, message->length, span};
    log_gather_live(state->gather, record_first_part(id, span), record_id_part(id));
    log_gather_weight(state->gather, 1, BODY_OVERHEAD + MAX(message->length, message->body_bytes));
}

static void add_page(struct spill_state *state, const struct spilled_page *page)
{
    if (state->pages == ITEMS_MAX)
        write_state(state);
    state->page[state->pages++] = *page;
    log_gather_read(state->gather, record_id_part(page->id));
    log_gather_weight(state->gather, 0, record_page_size(ENTRIES_PER_CHUNK));
}

static void gather_page(struct spill_state *state, const struct entry_page *page, uint64_t first)
{
    struct entry_bits spilled = bits_without(&page->live, &page->kept);
    uint32_t count = bits_count(&spilled);

    if (count == 0)
        return;
    add_page(state, &(struct spilled_page){
                        first, page->id & SPILLED ? page->id & ~SPILLED : page->spilled_id, spilled,
                        page->spilled_in});
    log_gather_live(state->gather, page->spilled_in.first, page->spilled_in.last);
    log_gather_weight(state->gather, count,
                      (uint64_t)count * BODY_OVERHEAD +
                          page->body_bytes * count / bits_count(&page->live));
}

static void gather_entry(struct spill_state *state, const struct message *message, uint64_t body)
{
    if (body & SPILLED) {
        add_body(state, message, body & ~SPILLED, record_span(message, body & ~SPILLED));
    } else if (body == 0 && spill_awaits_sweep(state->host, message)) {
        struct message_shared *shared = message->shared;

        add_body(state, message, shared->spilled_id & ~SPILLED, shared->spilled_span);
        shared->spilled_sweep = state->host->sweeps;
    }
}

/* The chunk is in memory and its bodies are named one by one. So the page that it was before, if
 * any, is not needed any more, and may be gone when the chunk leaves memory again: forget it. The
 * cleaner counts it as so many messages. */
static void gather_chunk(struct spill_state *state, const struct entries *entries,
                         struct entry_chunk *chunk)
{
    uint64_t end = (chunk->number + 1) * ENTRIES_PER_CHUNK;
    uint64_t p = chunk->number * ENTRIES_PER_CHUNK;

    if ((chunk->page & SPILLED) || chunk->spilled_page != 0)
        log_settled(state->host->spill->stream, ENTRIES_PER_CHUNK);
    if (chunk->page & SPILLED)
        chunk->page = 0;
    chunk->spilled_page = 0;
    for (p = entries_next_live(entries, p); p < end && p < entries->tail;
         p = entries_next_live(entries, p + 1))
        gather_entry(state, entries_at(entries, p), entries_body(entries, p));
}

/* Go on at `walk`. When there is more, it is left in the middle of the queue. */
static void gather_lane(struct spill_state *state, const struct lane *lane, struct queue_walk *walk)
{
    const struct entries *entries = &lane->entries;
    bool goes_on = walk->incarnation == lane->incarnation;
    uint64_t p = entries_next_live(entries, goes_on ? walk->position : 0);

    state->incarnation = lane->incarnation;
    while (p < entries->tail && state->items_left > 0) {
        uint64_t first = p - p % ENTRIES_PER_CHUNK;
        const struct entry_page *page = entries_page(entries, p);
        if (page)
            gather_page(state, page, first);
        else
            gather_chunk(state, entries, entries_chunk(entries, p));
        state->items_left -= MIN(state->items_left, page ? 1ULL : CHUNK_ITEMS);
        p = entries_next_live(entries, first + ENTRIES_PER_CHUNK);
    }
    write_state(state);
    walk->incarnation = p < entries->tail ? lane->incarnation : 0;
    walk->position = p;
}

/* The lanes from that on in which the walk stopped. */
static void gather_queue(struct spill_state *state, const struct queue *queue,
                         struct queue_walk *walk)
{
    const struct lane *lane;

    for (uint32_t i = lane_of_walk(walk, queue); (lane = queue_lane(queue, i)); i++) {
        gather_lane(state, lane, walk);
        if (walk->incarnation != 0)
            return;
    }
}

bool queue_host_gather_spilled(struct queue_host *host, struct queue_walk *walk, uint32_t slots,
                               struct log_gather *gather, uint64_t max_items)
{
    struct spill_state state = {.gather = gather, .host = host, .items_left = max_items};

    if (!host->spill)
        return true; /* this shard has not spilled anything yet */
    host->sweeps += !host->is_sweeping;
    host->is_sweeping = true;
    while (walk->slot < slots) {
        struct queue *queue = queue_table_get(host->table, walk->slot);
        if (state.items_left == 0)
            return false;
        state.items_left--;
        if (queue)
            gather_queue(&state, queue, walk);
        else
            walk->incarnation = 0;
        walk->slot += walk->incarnation == 0;
    }
    host->is_sweeping = false;
    return true;
}
