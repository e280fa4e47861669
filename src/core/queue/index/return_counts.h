/* SPDX-License-Identifier: Apache-2.0 */
/* How often messages came back to their queue, by position. */
#ifndef TOKKI_CORE_QUEUE_RETURN_COUNTS_H
#define TOKKI_CORE_QUEUE_RETURN_COUNTS_H

#include "base/str.h"

/* Only quorum queues count, and few of their messages ever come back. So the numbers are not in the entries, but
 * in a table beside them. It does not matter to it whether a chunk is in memory or a page. */
struct returned_chunk {
    uint64_t number;         /* position / ENTRIES_PER_CHUNK */
    uint32_t *returns;       /* heap: one for each position of the chunk */
    struct str *annotations; /* likewise, or NULL (annotations.h) */
    uint32_t *
        failures; /* likewise, or NULL: the failed deliveries of dead messages, which only a mark stores */
};

/* Sorted by number. NULL is an empty table. Owner: the entries, or the model of a queue that is recovered. Freed by:
 * the end of its last chunk, or return_counts_free. */
struct return_counts {
    uint32_t count;
    uint32_t capacity;
    size_t annotated_chunks; /* those with `annotations` */
    size_t failed_chunks;    /* those with `failures` */
    size_t annotation_bytes; /* the sum of their lengths */
    struct returned_chunk chunks[];
};

/* In place of a count: the message is a dead letter that must arrive (dead.h). */
#define RETURNS_REJECTED (UINT32_MAX - 1)
#define RETURNS_TOO_MANY UINT32_MAX
/* From storage format 9 on, each failed delivery of the dead letter lowers either mark by 2. */
#define MARKED_FAILURES_MAX 32766U
#define RETURNS_MAX (RETURNS_REJECTED - 2 * MARKED_FAILURES_MAX - 1)

static inline uint32_t mark_with_failures(uint32_t mark, uint32_t failures)
{
    return mark - 2 * MIN(failures, MARKED_FAILURES_MAX);
}

static inline uint32_t failures_of_mark(uint32_t mark)
{
    return (RETURNS_TOO_MANY - mark) / 2;
}

static inline bool is_mark_of_rejected(uint32_t returns)
{
    return returns > RETURNS_MAX && returns % 2 == RETURNS_REJECTED % 2;
}

/* Has message `i` of the chunk a count or annotations? */
static inline bool returned_chunk_has(const struct returned_chunk *chunk, uint32_t i)
{
    return chunk->returns[i] > 0 || (chunk->annotations && chunk->annotations[i].len > 0);
}

/* 0: the message never came back. */
uint32_t return_counts_get(const struct return_counts *counts, uint64_t position);
/* Returns the table, which may have moved. */
struct return_counts *return_counts_set(struct return_counts *counts, uint64_t position,
                                        uint32_t returns);
/* The same two for the failed deliveries of a dead message. */
uint32_t return_counts_failures(const struct return_counts *counts, uint64_t position);
struct return_counts *return_counts_set_failures(struct return_counts *counts, uint64_t position,
                                                 uint32_t failures);
struct str return_counts_annotations(const struct return_counts *counts, uint64_t position);
/* Keeps a copy. Returns the table, which may have moved. */
struct return_counts *return_counts_annotate(struct return_counts *counts, uint64_t position,
                                             struct str annotations);
/* Free the annotations of [first, end). The table does not move. */
void return_counts_forget_annotations(struct return_counts *counts, uint64_t first, uint64_t end);
/* Chunk `number` is gone. Returns the table, NULL when it is empty now. */
struct return_counts *return_counts_drop(struct return_counts *counts, uint64_t number);
/* The first chunk with this number or a higher one; NULL: there is none. */
const struct returned_chunk *return_counts_next(const struct return_counts *counts,
                                                uint64_t number);
/* Memory that the table takes. */
size_t return_counts_bytes(const struct return_counts *counts);
void return_counts_free(struct return_counts *counts);

#endif
