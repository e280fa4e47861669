/* SPDX-License-Identifier: Apache-2.0 */
/* Where the chunks and pages of a queue are kept, and how the next live entry is found. */
#include "core/queue/index/entries.h"

#include "base/bug.h"
#include "base/mem.h"
#include "core/queue/index/expiry.h"

#include <string.h>

/* A ring up to this size is cheaper than a table of old chunks, and stays when it is empty. */
#define RING_SMALL 64U
#define RING_MIN 4U
/* The older half of a ring goes to the table rather than that the ring grows to more than so many
 * places for each of its chunks. A place in the table takes three times as much as one in the
 * ring. */
#define RING_SPARSE 8U
#define REST_BYTES (ENTRIES_PER_CHUNK * sizeof(struct message))
#define BODIES_BYTES (ENTRIES_PER_CHUNK * sizeof(uint64_t))

void entry_store_init(struct entry_store *store, struct timer_wheel *timers)
{
    *store = (struct entry_store){.timers = timers};
    pool_init(&store->chunks, sizeof(struct entry_chunk), 64);
    pool_init(&store->rests, REST_BYTES, 16);
    pool_init(&store->pages, sizeof(struct entry_page), 256);
    list_init(&store->resident);
}

void entry_store_fini(struct entry_store *store)
{
    pool_fini(&store->chunks);
    pool_fini(&store->rests);
    pool_fini(&store->pages);
}

/* ---- the ring ---- */

static uint64_t chunk_number(uint64_t position)
{
    return position / ENTRIES_PER_CHUNK;
}

/* What the ring has of chunk `number`. */
static struct old_chunk in_ring(const struct entries *entries, uint64_t number)
{
    uint64_t at = number & (entries->ring_capacity - 1);
    return (struct old_chunk){number, entries->ring[at],
                              entries->pages ? entries->pages[at] : NULL};
}

static void put_in_ring(const struct entries *entries, const struct old_chunk *chunk)
{
    uint64_t at = chunk->number & (entries->ring_capacity - 1);

    entries->ring[at] = chunk->chunk;
    if (entries->pages)
        entries->pages[at] = chunk->page;
}

static bool is_there(const struct entries *entries, uint64_t number)
{
    struct old_chunk found = in_ring(entries, number);
    return found.chunk || found.page;
}

static uint64_t ring_bytes(const struct entries *entries)
{
    uint64_t arrays = entries->pages ? 2 : 1;
    return entries->ring_capacity * arrays * sizeof(void *);
}

static void free_ring(const struct entries *entries, struct entry_store *store)
{
    store->index_bytes -= ring_bytes(entries);
    mem_free(entries->ring);
    mem_free(entries->pages);
}

/* All chunks of the ring must fit the new capacity. */
static COLD void resize_ring(struct entries *entries, struct entry_store *store, uint32_t capacity)
{
    struct entries before = *entries;
    uint64_t first = chunk_number(entries->head);

    entries->ring_capacity = capacity;
    entries->ring = mem_alloc_zero(capacity * sizeof(struct entry_chunk *));
    if (entries->pages)
        entries->pages = mem_alloc_zero(capacity * sizeof(struct entry_page *));
    store->index_bytes += ring_bytes(entries);
    for (uint64_t n = first; n < first + MIN(before.ring_capacity, capacity); n++) {
        struct old_chunk chunk = in_ring(&before, n);
        put_in_ring(entries, &chunk);
    }
    free_ring(&before, store);
}

/* There is no room for chunk `next`. If few chunks are in the older half of the ring, move them to
 * the table. */
static bool retire_half(struct entries *entries, struct entry_store *store, uint64_t next)
{
    uint64_t first = chunk_number(entries->head);
    uint64_t half = first + entries->ring_capacity / 2;
    uint32_t there = 0;

    if (entries->ring_capacity < RING_SMALL)
        return false;
    for (uint64_t n = first; n < half; n++)
        there += is_there(entries, n);
    if (there > (next - first) / 2 / RING_SPARSE)
        return false;
    for (uint64_t n = first; n < half; n++) {
        struct old_chunk chunk = in_ring(entries, n);
        if (!chunk.chunk && !chunk.page)
            continue;
        entries->old = old_chunks_add(entries->old, store, &chunk);
        put_in_ring(entries, &(struct old_chunk){.number = n});
    }
    while (half < first + entries->ring_capacity && !is_there(entries, half))
        half++;
    entries->head = ENTRIES_PER_CHUNK * (half < first + entries->ring_capacity ? half : next);
    return true;
}

/* Make the ring span all chunks from that of `head` to `next`. */
static void make_room(struct entries *entries, struct entry_store *store, uint64_t next)
{
    while (next - chunk_number(entries->head) >= entries->ring_capacity)
        if (!retire_half(entries, store, next))
            resize_ring(entries, store, MAX(entries->ring_capacity * 2, RING_MIN));
}

/* Move `head` to the first chunk that is left in the ring. A ring that is much too large
 * shrinks. */
static void advance_head(struct entries *entries, struct entry_store *store)
{
    uint64_t number = chunk_number(entries->head);
    uint64_t last = chunk_number(entries->tail);

    while (number < last && !is_there(entries, number))
        number++;
    if (number != chunk_number(entries->head))
        entries->head = number * ENTRIES_PER_CHUNK;
    if (number == last && (entries->tail % ENTRIES_PER_CHUNK == 0 || !is_there(entries, number)))
        entries->head = entries->tail;
    if (UNLIKELY(entries->ring_capacity > RING_SMALL) && last - number < entries->ring_capacity / 8)
        resize_ring(entries, store, entries->ring_capacity / 2);
}

/* ---- chunks and pages, wherever they are ---- */

COLD struct entry_chunk *entries_old_chunk(const struct entries *entries, uint64_t position)
{
    const struct old_chunk *old = old_chunks_find(entries->old, chunk_number(position));
    return old ? old->chunk : NULL;
}

COLD struct entry_page *entries_old_page(const struct entries *entries, uint64_t position)
{
    const struct old_chunk *old = old_chunks_find(entries->old, chunk_number(position));
    return old ? old->page : NULL;
}

static bool is_old(const struct entries *entries, uint64_t number)
{
    return number < chunk_number(entries->head);
}

/* From now on chunk `number` is this one, in memory or as a page. */
static void put_chunk(const struct entries *entries, uint64_t number, struct entry_chunk *chunk,
                      struct entry_page *page)
{
    struct old_chunk there = {number, chunk, page};

    if (is_old(entries, number))
        *old_chunks_find(entries->old, number) = there;
    else
        put_in_ring(entries, &there);
}

void entries_set_returns(struct entries *entries, struct entry_store *store, uint64_t position,
                         uint32_t returns)
{
    store->returns_bytes -= return_counts_bytes(entries->returns);
    entries->returns = return_counts_set(entries->returns, position, returns);
    store->returns_bytes += return_counts_bytes(entries->returns);
}

static COLD void forget_returns(struct entries *entries, struct entry_store *store, uint64_t number)
{
    store->returns_bytes -= return_counts_bytes(entries->returns);
    entries->returns = return_counts_drop(entries->returns, number);
    store->returns_bytes += return_counts_bytes(entries->returns);
}

void entries_set_key(struct entries *entries, struct entry_store *store, uint64_t position,
                     const struct message_key *key)
{
    store->returns_bytes -= message_keys_bytes(entries->keys);
    entries->keys = message_keys_set(entries->keys, position, key);
    store->returns_bytes += message_keys_bytes(entries->keys);
}

static COLD void forget_keys(struct entries *entries, struct entry_store *store, uint64_t number)
{
    store->returns_bytes -= message_keys_bytes(entries->keys);
    entries->keys = message_keys_drop(entries->keys, number);
    store->returns_bytes += message_keys_bytes(entries->keys);
}

static void remove_chunk(struct entries *entries, struct entry_store *store, uint64_t number)
{
    if (UNLIKELY(entries->returns))
        forget_returns(entries, store, number);
    if (UNLIKELY(entries->keys))
        forget_keys(entries, store, number);
    if (is_old(entries, number)) {
        entries->old = old_chunks_remove(entries->old, store, number);
        return;
    }
    put_in_ring(entries, &(struct old_chunk){.number = number});
    advance_head(entries, store);
}

/* ---- chunks in memory ---- */

static struct entry_chunk *new_chunk(struct entries *entries, struct entry_store *store,
                                     uint64_t number, uint32_t first)
{
    struct entry_chunk *chunk = pool_take(&store->chunks);

    list_init(&chunk->resident);
    list_push_back(&store->resident, &chunk->resident);
    timer_init(&chunk->expiry, store->chunk_due);
    chunk->owner = entries;
    chunk->number = number;
    chunk->page = 0;
    chunk->spilled_page = 0;
    chunk->out = 0;
    chunk->out_bytes = 0;
    chunk->bytes = 0;
    chunk->expected = (struct entry_bits){0};
    chunk->live = 0;
    chunk->first = first;
    chunk->rest_from = first + CHUNK_INLINE_ENTRIES;
    chunk->rest = NULL;
    chunk->bodies = NULL;
    chunk->holds = NULL;
    put_chunk(entries, number, chunk, NULL);
    return chunk;
}

uint64_t chunk_memory_bytes(const struct entry_chunk *chunk)
{
    if (!chunk->rest)
        return sizeof *chunk;
    return sizeof *chunk + REST_BYTES + (chunk->bodies ? BODIES_BYTES : 0);
}

static void forget_room(struct entries *entries)
{
    entries->room = entries->room_end = NULL;
    entries->filling = NULL;
}

static void free_chunk(struct entry_store *store, struct entry_chunk *chunk)
{
    entries_recount(chunk->owner, chunk->bytes, 0);
    list_remove(&chunk->resident);
    timer_stop(store->timers, &chunk->expiry);
    holds_free(chunk->holds, store);
    if (chunk == chunk->owner->filling)
        forget_room(chunk->owner);
    if (chunk->rest) {
        store->bodies_bytes -= chunk->bodies ? BODIES_BYTES : 0;
        mem_free(chunk->bodies);
        pool_give(&store->rests, chunk->rest);
    }
    pool_give(&store->chunks, chunk);
}

static struct entry_chunk *add_chunk(struct entries *entries, struct entry_store *store)
{
    uint64_t number = chunk_number(entries->tail);

    if (entries->head == entries->tail)
        entries->head = number * ENTRIES_PER_CHUNK;
    make_room(entries, store, number);
    return new_chunk(entries, store, number, (uint32_t)(entries->tail % ENTRIES_PER_CHUNK));
}

void entries_add_bodies(struct entry_store *store, struct entry_chunk *chunk)
{
    if (!chunk->rest) {
        chunk->bodies = memset(chunk->inline_bodies, 0, sizeof chunk->inline_bodies);
        chunk->body_mask = CHUNK_INLINE_ENTRIES - 1;
        return;
    }
    chunk->bodies = mem_alloc_zero(BODIES_BYTES);
    chunk->body_mask = ENTRIES_PER_CHUNK - 1;
    store->bodies_bytes += BODIES_BYTES;
}

/* Returns the place for the entry at `index`, and adds the chunk's `rest` if the place is there. */
static struct message *reserve_entry(struct entry_store *store, struct entry_chunk *chunk,
                                     uint32_t index)
{
    if (index < chunk->rest_from || chunk->rest)
        return chunk_message(chunk, index);
    chunk->rest = pool_take(&store->rests);
    if (chunk->bodies) {
        entries_add_bodies(store, chunk);
        for (uint32_t i = chunk->first; i < chunk->rest_from; i++)
            *chunk_body(chunk, i) = chunk->inline_bodies[i % CHUNK_INLINE_ENTRIES];
    }
    return chunk_message(chunk, index);
}

void entries_find_room(struct entries *entries, struct entry_store *store)
{
    uint32_t index = (uint32_t)(entries->tail % ENTRIES_PER_CHUNK);
    struct entry_chunk *chunk = NULL;
    uint32_t end = ENTRIES_PER_CHUNK;

    if (entries->ring_capacity && index != 0)
        chunk = *entries_slot(entries, entries->tail);
    if (!chunk)
        chunk = add_chunk(entries, store);
    if (index < chunk->rest_from)
        end = MIN(end, chunk->rest_from);
    entries->filling = chunk;
    entries->room = reserve_entry(store, chunk, index);
    entries->room_end = entries->room + (end - index);
}

/* Even the chunk that is being filled is freed. There are many idle queues, so an empty one should
 * keep no chunk, and taking it again costs a few ns. */
void entries_free_chunk(struct entries *entries, struct entry_store *store, uint64_t position)
{
    free_chunk(store, entries_chunk(entries, position));
    remove_chunk(entries, store, chunk_number(position));
}

/* The rest of the last chunk is marked as gone. The next chunk may begin in the middle. */
void entries_skip_to(struct entries *entries, struct entry_store *store, uint64_t position)
{
    struct entry_chunk *chunk = NULL;

    BUG_ON(position < entries->tail, "entries go back");
    forget_room(entries);
    if (entries->head == entries->tail) {
        entries->head = position;
        entries->tail = position;
        return;
    }
    if (entries->tail % ENTRIES_PER_CHUNK != 0)
        chunk = entries_chunk(entries, entries->tail - 1);
    while (entries->tail < position && entries->tail % ENTRIES_PER_CHUNK != 0) {
        if (chunk)
            reserve_entry(store, chunk, (uint32_t)(entries->tail % ENTRIES_PER_CHUNK))->state =
                MESSAGE_GONE;
        entries->tail++;
    }
    /* The ring always spans up to the chunk of the tail, so that no two chunks share a place. */
    make_room(entries, store, chunk_number(position));
    entries->tail = MAX(entries->tail, position);
    advance_head(entries, store);
}

/* ---- looking for live entries ---- */

/* The first live entry of a chunk at or after `index`, or ENTRIES_PER_CHUNK. The search ends at `tail`, which it may return:
 * an empty queue would else read all the rest of its last chunk. */
static uint32_t next_in_chunk(const struct old_chunk *at, uint32_t index, uint64_t tail)
{
    uint64_t end = MIN(tail - at->number * ENTRIES_PER_CHUNK, (uint64_t)ENTRIES_PER_CHUNK);

    if (!at->chunk)
        return at->page ? bits_next(&at->page->live, index) : ENTRIES_PER_CHUNK;
    for (index = MAX(index, at->chunk->first); index < end; index++)
        if (chunk_message(at->chunk, index)->state != MESSAGE_GONE)
            break;
    return index;
}

static uint64_t next_position(const struct entries *entries, uint64_t position, bool passes_pages)
{
    uint32_t index = ENTRIES_PER_CHUNK;

    while (index == ENTRIES_PER_CHUNK) {
        const struct old_chunk *old = NULL;
        struct old_chunk at;
        if (position < entries->head)
            old = old_chunks_next(entries->old, chunk_number(position));
        if (!old)
            position = MAX(position, entries->head);
        if (position >= entries->tail)
            break;
        at = old ? *old : in_ring(entries, chunk_number(position));
        position = MAX(position, at.number * ENTRIES_PER_CHUNK);
        if (!passes_pages || at.chunk)
            index = next_in_chunk(&at, (uint32_t)(position % ENTRIES_PER_CHUNK), entries->tail);
        position = at.number * ENTRIES_PER_CHUNK + index;
    }
    return MIN(position, entries->tail);
}

uint64_t entries_next_live(const struct entries *entries, uint64_t from)
{
    return next_position(entries, from, false);
}

uint64_t entries_next_resident(const struct entries *entries, uint64_t from)
{
    return next_position(entries, from, true);
}

/* ---- pages ---- */

void entries_set_page(struct entries *entries, struct entry_store *store, uint64_t number,
                      const struct entry_page *page)
{
    uint64_t first = number * ENTRIES_PER_CHUNK;
    struct entry_chunk *chunk = entries_chunk(entries, first);
    struct entry_page *copy = pool_take(&store->pages);

    BUG_ON(entries_page(entries, first), "a second page for chunk %llu",
           (unsigned long long)number);
    *copy = *page;
    if (chunk) {
        copy->holds = chunk->holds;
        chunk->holds = NULL;
    }
    if (!entries->pages) {
        entries->pages = mem_alloc_zero(entries->ring_capacity * sizeof(struct entry_page *));
        store->index_bytes += entries->ring_capacity * sizeof(struct entry_page *);
    }
    if (chunk)
        free_chunk(store, chunk);
    put_chunk(entries, number, NULL, copy);
    entries->page_count++;
    store->index_bytes += page->sizes ? PAGE_SIZES_BYTES : 0;
    if (page->sizing == PAGE_SIZES_UNKNOWN) {
        entries->unsized_from = entries->unsized_to ? MIN(entries->unsized_from, first) : first;
        entries->unsized_to = MAX(entries->unsized_to, chunk_end(first));
    }
    entries_recount(entries, 0, page_bytes(copy));
}

void entries_push_page(struct entries *entries, struct entry_store *store, uint64_t first,
                       const struct entry_page *page)
{
    BUG_ON(first % ENTRIES_PER_CHUNK != 0, "a page at %llu", (unsigned long long)first);
    entries_skip_to(entries, store, first);
    make_room(entries, store, chunk_number(first));
    entries->tail = first + ENTRIES_PER_CHUNK;
    entries_set_page(entries, store, chunk_number(first), page);
}

static void free_page(struct entries *entries, struct entry_store *store, struct entry_page *page)
{
    entries_recount(entries, page_bytes(page), 0);
    page_expiry_free(page->expiry, store);
    holds_free(page->holds, store);
    store->index_bytes -= page->sizes ? PAGE_SIZES_BYTES : 0;
    mem_free(page->sizes);
    pool_give(&store->pages, page);
    entries->page_count--;
}

struct entry_chunk *entries_unset_page(struct entries *entries, struct entry_store *store,
                                       uint64_t number)
{
    struct entry_page *page = entries_page(entries, number * ENTRIES_PER_CHUNK);
    struct entry_chunk *chunk = new_chunk(entries, store, number, 0);

    chunk->holds = page->holds;
    page->holds = NULL;
    free_page(entries, store, page);
    for (uint32_t i = 0; i < ENTRIES_PER_CHUNK; i++)
        reserve_entry(store, chunk, i)->state = MESSAGE_GONE;
    return chunk;
}

void entries_free_page(struct entries *entries, struct entry_store *store, uint64_t number)
{
    free_page(entries, store, entries_page(entries, number * ENTRIES_PER_CHUNK));
    remove_chunk(entries, store, number);
}

/* ---- held back ---- */

/* Where the chunk, in memory or as a page, has its holds. */
static struct holds **holds_place(const struct entries *entries, uint64_t position)
{
    struct entry_chunk *chunk = entries_chunk(entries, position);
    struct entry_page *page = chunk ? NULL : entries_page(entries, position);

    if (chunk)
        return &chunk->holds;
    return page ? &page->holds : NULL;
}

struct holds *entries_holds(const struct entries *entries, uint64_t position)
{
    struct holds **place = holds_place(entries, position);
    return place ? *place : NULL;
}

void entries_hold(struct entries *entries, struct entry_store *store, uint64_t position,
                  uint64_t until_ms)
{
    struct holds **place = holds_place(entries, position);

    BUG_ON(!place, "entry %llu is held, but gone", (unsigned long long)position);
    if (!*place)
        *place = holds_new(store, entries, chunk_number(position));
    holds_add(*place, store, (uint32_t)(position % ENTRIES_PER_CHUNK), until_ms);
}

void entries_release(struct entries *entries, struct entry_store *store, uint64_t position,
                     const struct entry_bits *released)
{
    struct holds **place = holds_place(entries, position);

    holds_remove(*place, store, released);
    if (bits_count(&(*place)->held) > 0)
        return;
    holds_free(*place, store);
    *place = NULL;
}

/* ---- the end ---- */

uint64_t entries_fini(struct entries *entries, struct entry_store *store)
{
    uint64_t paged = 0;
    uint64_t next;

    for (uint64_t p = entries_next_live(entries, 0); p < entries->tail;
         p = entries_next_live(entries, next)) {
        struct entry_page *page = entries_page(entries, p);
        next = (chunk_number(p) + 1) * ENTRIES_PER_CHUNK;
        if (page) {
            paged += bits_count(&page->live);
            free_page(entries, store, page);
        } else {
            free_chunk(store, entries_chunk(entries, p));
        }
    }
    free_ring(entries, store);
    old_chunks_free(entries->old, store);
    store->returns_bytes -= return_counts_bytes(entries->returns);
    return_counts_free(entries->returns);
    store->returns_bytes -= message_keys_bytes(entries->keys);
    message_keys_free(entries->keys);
    *entries = (struct entries){.gauge = entries->gauge};
    return paged;
}
