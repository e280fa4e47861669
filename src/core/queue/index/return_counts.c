/* SPDX-License-Identifier: Apache-2.0 */
/* The sorted table of chunks with messages that came back. */
#include "core/queue/index/return_counts.h"

#include "base/mem.h"
#include "core/queue/index/page.h"

#include <string.h>

#define CAPACITY_MIN 4U

/* The place of the first chunk with this number or a higher one. */
static uint32_t find(const struct return_counts *counts, uint64_t number)
{
    uint32_t low = 0;
    uint32_t high = counts ? counts->count : 0;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (counts->chunks[middle].number < number)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct returned_chunk *return_counts_next(const struct return_counts *counts, uint64_t number)
{
    uint32_t at = find(counts, number);
    return counts && at < counts->count ? &counts->chunks[at] : NULL;
}

uint32_t return_counts_get(const struct return_counts *counts, uint64_t position)
{
    uint64_t number = position / ENTRIES_PER_CHUNK;
    const struct returned_chunk *chunk = return_counts_next(counts, number);

    return chunk && chunk->number == number ? chunk->returns[position % ENTRIES_PER_CHUNK] : 0;
}

static struct return_counts *grow(struct return_counts *counts)
{
    uint32_t count = counts ? counts->count : 0;
    uint32_t capacity = MAX(2 * count, CAPACITY_MIN);

    if (counts && count < counts->capacity)
        return counts;
    counts = mem_resize(counts, sizeof *counts + capacity * sizeof counts->chunks[0]);
    counts->count = count;
    counts->capacity = capacity;
    if (count == 0)
        counts->annotated_chunks = counts->failed_chunks = counts->annotation_bytes = 0;
    return counts;
}

struct return_counts *return_counts_set(struct return_counts *counts, uint64_t position,
                                        uint32_t returns)
{
    uint64_t number = position / ENTRIES_PER_CHUNK;
    uint32_t at = find(counts, number);

    if (!counts || at == counts->count || counts->chunks[at].number != number) {
        counts = grow(counts);
        memmove(&counts->chunks[at + 1], &counts->chunks[at],
                (counts->count - at) * sizeof counts->chunks[0]);
        counts->chunks[at] = (struct returned_chunk){
            .number = number,
            .returns = mem_alloc_zero(ENTRIES_PER_CHUNK * sizeof *counts->chunks[0].returns)};
        counts->count++;
    }
    counts->chunks[at].returns[position % ENTRIES_PER_CHUNK] = returns;
    return counts;
}

uint32_t return_counts_failures(const struct return_counts *counts, uint64_t position)
{
    const struct returned_chunk *chunk = return_counts_next(counts, position / ENTRIES_PER_CHUNK);

    if (!chunk || !chunk->failures || chunk->number != position / ENTRIES_PER_CHUNK)
        return 0;
    return chunk->failures[position % ENTRIES_PER_CHUNK];
}

struct return_counts *return_counts_set_failures(struct return_counts *counts, uint64_t position,
                                                 uint32_t failures)
{
    struct returned_chunk *chunk;

    counts = return_counts_set(counts, position, return_counts_get(counts, position));
    chunk = &counts->chunks[find(counts, position / ENTRIES_PER_CHUNK)];
    if (!chunk->failures) {
        chunk->failures = mem_alloc_zero(ENTRIES_PER_CHUNK * sizeof *chunk->failures);
        counts->failed_chunks++;
    }
    chunk->failures[position % ENTRIES_PER_CHUNK] = failures;
    return counts;
}

struct str return_counts_annotations(const struct return_counts *counts, uint64_t position)
{
    const struct returned_chunk *chunk = return_counts_next(counts, position / ENTRIES_PER_CHUNK);

    if (!chunk || !chunk->annotations || chunk->number != position / ENTRIES_PER_CHUNK)
        return STR("");
    return chunk->annotations[position % ENTRIES_PER_CHUNK];
}

struct return_counts *return_counts_annotate(struct return_counts *counts, uint64_t position,
                                             struct str annotations)
{
    struct returned_chunk *chunk;
    struct str *kept;

    counts = return_counts_set(counts, position, return_counts_get(counts, position));
    chunk = &counts->chunks[find(counts, position / ENTRIES_PER_CHUNK)];
    if (!chunk->annotations) {
        chunk->annotations = mem_alloc_zero(ENTRIES_PER_CHUNK * sizeof *kept);
        counts->annotated_chunks++;
    }
    kept = &chunk->annotations[position % ENTRIES_PER_CHUNK];
    counts->annotation_bytes += annotations.len - kept->len;
    str_free(*kept);
    *kept = str_dup(annotations);
    return counts;
}

static void forget_in_chunk(struct return_counts *counts, struct returned_chunk *chunk,
                            uint64_t first, uint64_t end)
{
    uint64_t base = chunk->number * ENTRIES_PER_CHUNK;

    end = MIN(end, base + ENTRIES_PER_CHUNK);
    for (uint64_t p = MAX(first, base); chunk->annotations && p < end; p++) {
        struct str *kept = &chunk->annotations[p - base];
        counts->annotation_bytes -= kept->len;
        str_free(*kept);
        *kept = (struct str){0};
    }
}

void return_counts_forget_annotations(struct return_counts *counts, uint64_t first, uint64_t end)
{
    for (uint32_t at = find(counts, first / ENTRIES_PER_CHUNK);
         at < counts->count && counts->chunks[at].number * ENTRIES_PER_CHUNK < end; at++)
        forget_in_chunk(counts, &counts->chunks[at], first, end);
}

static void free_chunk(struct return_counts *counts, struct returned_chunk *chunk)
{
    forget_in_chunk(counts, chunk, 0, UINT64_MAX);
    counts->annotated_chunks -= chunk->annotations != NULL;
    counts->failed_chunks -= chunk->failures != NULL;
    mem_free(chunk->failures);
    mem_free(chunk->annotations);
    mem_free(chunk->returns);
}

struct return_counts *return_counts_drop(struct return_counts *counts, uint64_t number)
{
    uint32_t at = find(counts, number);

    if (!counts || at == counts->count || counts->chunks[at].number != number)
        return counts;
    free_chunk(counts, &counts->chunks[at]);
    counts->count--;
    memmove(&counts->chunks[at], &counts->chunks[at + 1],
            (counts->count - at) * sizeof counts->chunks[0]);
    if (counts->count > 0)
        return counts;
    mem_free(counts);
    return NULL;
}

size_t return_counts_bytes(const struct return_counts *counts)
{
    if (!counts)
        return 0;
    return counts->count * (sizeof counts->chunks[0] + ENTRIES_PER_CHUNK * sizeof(uint32_t)) +
           counts->annotated_chunks * ENTRIES_PER_CHUNK * sizeof(struct str) +
           counts->failed_chunks * ENTRIES_PER_CHUNK * sizeof(uint32_t) + counts->annotation_bytes;
}

void return_counts_free(struct return_counts *counts)
{
    for (uint32_t i = 0; counts && i < counts->count; i++)
        free_chunk(counts, &counts->chunks[i]);
    mem_free(counts);
}
