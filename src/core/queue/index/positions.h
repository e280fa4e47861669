/* SPDX-License-Identifier: Apache-2.0 */
/* A set of positions of a queue, kept as runs; the lowest is found at once. */
#ifndef TOKKI_CORE_QUEUE_POSITIONS_H
#define TOKKI_CORE_QUEUE_POSITIONS_H

#include "base/attr.h"

#include <stdint.h>

struct position_run {
    uint64_t first;
    uint64_t count;
};

/* A binary min-heap of runs. Taking the lowest position shortens the top run. Where runs overlap, a position
 * is counted and found once for each.
 * Owner: the queue. Thread: its shard. Freed by: positions_fini. */
struct positions {
    struct position_run *runs;
    uint32_t run_count;
    uint32_t capacity;
    uint64_t count; /* positions in all runs */
};

/* Add positions [first, first + count). */
void positions_add(struct positions *set, uint64_t first, uint64_t count);
/* The lowest position. The set must not be empty. */
static inline uint64_t positions_lowest(const struct positions *set)
{
    return set->runs[0].first;
}
/* Remove the lowest position. */
void positions_take_lowest(struct positions *set);
/* Removes the positions below `end` from the run that has the lowest one. */
void positions_cut_lowest_run(struct positions *set, uint64_t end);
/* Replaces all runs by one, which also has the positions between them. The set must not be empty. */
void positions_fill_gaps(struct positions *set);
void positions_fini(struct positions *set);

#endif
