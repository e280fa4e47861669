/* SPDX-License-Identifier: Apache-2.0 */
/* Operations on the sets of entries of a chunk, and on the descriptor of a page. */
#include "core/queue/index/page.h"

static uint64_t word_range(uint32_t first, uint32_t end)
{
    uint64_t below_end = end >= 64 ? UINT64_MAX : (1ULL << end) - 1;
    return first >= 64 ? 0 : below_end & ~((1ULL << first) - 1);
}

struct entry_bits bits_range(uint32_t first, uint32_t end)
{
    return (struct entry_bits){
        {word_range(first, end), word_range(first < 64 ? 0 : first - 64, end < 64 ? 0 : end - 64)}};
}

uint32_t bits_next(const struct entry_bits *bits, uint32_t from)
{
    while (from < ENTRIES_PER_CHUNK) {
        uint64_t rest = bits->word[from / 64] >> (from % 64);
        if (rest != 0)
            return from + (uint32_t)__builtin_ctzll(rest);
        from = (from / 64 + 1) * 64;
    }
    return ENTRIES_PER_CHUNK;
}

bool bits_next_run(const struct entry_bits *bits, uint32_t *from, uint32_t *end)
{
    *from = bits_next(bits, *from);
    for (*end = *from; *end < ENTRIES_PER_CHUNK && bits_has(bits, *end); ++*end)
        ;
    return *from < ENTRIES_PER_CHUNK;
}

uint64_t page_body_bytes(const struct entry_page *page, const struct entry_bits *entries)
{
    const uint32_t live = bits_count(&page->live);
    const uint32_t count = bits_count(entries);
    uint64_t sum = 0;

    if (count == 0)
        return 0;
    if (count >= live)
        return page->body_bytes;
    if (!page->sizes)
        return page->body_bytes * count / live;
    for (uint32_t i = bits_next(entries, 0); i < ENTRIES_PER_CHUNK; i = bits_next(entries, i + 1))
        sum += page->sizes[i];
    return sum;
}

/* The last live entry takes all that is left, so that the sums of a queue end at 0. */
void page_take(struct entry_page *page, const struct entry_bits *gone)
{
    uint32_t live = bits_count(&page->live);
    uint64_t share = page_body_bytes(page, gone);

    page->live = bits_without(&page->live, gone);
    page->unacked = bits_without(&page->unacked, gone);
    page->body_bytes -= share;
    page->head_bytes -= live ? (uint32_t)((uint64_t)page->head_bytes * bits_count(gone) / live) : 0;
}
