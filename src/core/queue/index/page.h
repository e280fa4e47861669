/* SPDX-License-Identifier: Apache-2.0 */
/* A page: a chunk of a queue that has left memory. Its entries are a record in the log, their state
 * is here. */
#ifndef TOKKI_CORE_QUEUE_PAGE_H
#define TOKKI_CORE_QUEUE_PAGE_H

#include "base/attr.h"

#include <stdint.h>

/* These entries take 4 KiB, which a busy queue allocates only once per 128 messages. */
#define ENTRIES_PER_CHUNK 128U

/* The place behind all that a page or chunk has. */
static inline uint64_t chunk_end(uint64_t position)
{
    return (position / ENTRIES_PER_CHUNK + 1) * ENTRIES_PER_CHUNK;
}

/* One bit per entry of a chunk. */
struct entry_bits {
    uint64_t word[ENTRIES_PER_CHUNK / 64];
};

struct page_expiry;
struct holds;

/* Parts of a log from `first` to `last`, both included. Empty when first > last. */
struct part_span {
    uint64_t first;
    uint64_t last;
};

/* What a page knows of the size of each body (paging/sizes.h). */
enum page_sizing {
    PAGE_SIZES_UNKNOWN,    /* each entry counts for the average */
    PAGE_SIZES_UNREADABLE, /* the same, and the record cannot tell them either */
    PAGE_SIZES_KNOWN,
};

#define PAGE_SIZES_BYTES (ENTRIES_PER_CHUNK * sizeof(uint32_t))

/* What a queue knows of a chunk without reading it: 176 bytes per 128 messages, so 20 million
 * waiting messages take 28 MB. The record in the log has what never changes: ids of bodies, expiry
 * times, sizes. What changes is here, so messages are settled, requeued and purged without reading
 * anything.
 *
 * An entry is gone (not live), unacked, or ready.
 * Owner: the queue's entries. Thread: its shard. */
struct entry_page {
    uint64_t id; /* of the record; in the spill when none of the entries is in the log */
    /* A second record, in the spill, when the page is in the log and some of its bodies are in the
     * spill: the cleaner of the spill cannot read the log. Else 0. */
    uint64_t spilled_id;
    struct entry_bits live;
    struct entry_bits kept; /* their bodies are in the log: they survive a restart */
    struct entry_bits unacked;
    struct entry_bits redelivered;
    uint64_t body_bytes;         /* sum of the live entries */
    uint64_t expires_ms;         /* shard clock: no entry expires before this; 0: none ever does */
    struct part_span kept_in;    /* parts of the log that have bodies of these entries */
    struct part_span spilled_in; /* parts of the spill that have bodies of these entries */
    struct page_expiry *expiry;  /* when entries expire (expiry.h); NULL: never */
    struct holds *holds;         /* until when entries are held back (holds.h); NULL: none is */
    uint32_t *sizes;             /* heap: of each body; NULL if they are unknown or all equal */
    uint8_t sizing;              /* enum page_sizing */
    bool is_loading;             /* the record is being read */
    uint32_t head_bytes;         /* names and properties of the live entries, in equal shares */
};

static inline bool bits_has(const struct entry_bits *bits, uint32_t i)
{
    return bits->word[i / 64] >> (i % 64) & 1;
}

static inline void bits_set(struct entry_bits *bits, uint32_t i)
{
    bits->word[i / 64] |= 1ULL << (i % 64);
}

static inline void bits_clear(struct entry_bits *bits, uint32_t i)
{
    bits->word[i / 64] &= ~(1ULL << (i % 64));
}

static inline uint32_t bits_count(const struct entry_bits *bits)
{
    return (uint32_t)(__builtin_popcountll(bits->word[0]) + __builtin_popcountll(bits->word[1]));
}

static inline struct entry_bits bits_and(const struct entry_bits *a, const struct entry_bits *b)
{
    return (struct entry_bits){{a->word[0] & b->word[0], a->word[1] & b->word[1]}};
}

static inline struct entry_bits bits_without(const struct entry_bits *a, const struct entry_bits *b)
{
    return (struct entry_bits){{a->word[0] & ~b->word[0], a->word[1] & ~b->word[1]}};
}

static inline struct entry_bits bits_or(const struct entry_bits *a, const struct entry_bits *b)
{
    return (struct entry_bits){{a->word[0] | b->word[0], a->word[1] | b->word[1]}};
}

/* Bits [first, end). */
struct entry_bits bits_range(uint32_t first, uint32_t end);
/* The entries of [position, end) that are in the chunk of `position`. */
static inline struct entry_bits bits_from(uint64_t position, uint64_t end)
{
    uint64_t base = position - position % ENTRIES_PER_CHUNK;
    return bits_range((uint32_t)(position - base), (uint32_t)MIN(end - base, ENTRIES_PER_CHUNK));
}
/* The first set bit at or after `from`; ENTRIES_PER_CHUNK when there is none. */
uint32_t bits_next(const struct entry_bits *bits, uint32_t from);

/* Find the next run of set bits at or after `*from`: it is [*from, *end) then. False when there is
 * none. */
bool bits_next_run(const struct entry_bits *bits, uint32_t *from, uint32_t *end);

/* Returns the bytes of the bodies of `entries`, all of which are live. */
uint64_t page_body_bytes(const struct entry_page *page, const struct entry_bits *entries);

static inline uint64_t page_ready_bytes(const struct entry_page *page)
{
    const struct entry_bits ready = bits_without(&page->live, &page->unacked);

    return page_body_bytes(page, &ready);
}

/* What its live entries count for limits of bytes. */
static inline uint64_t page_bytes(const struct entry_page *page)
{
    return page->body_bytes + page->head_bytes;
}

/* Remove the entries `gone`, all of which are live, and their share of the bytes. */
void page_take(struct entry_page *page, const struct entry_bits *gone);

#endif
