/* SPDX-License-Identifier: Apache-2.0 */
/* Sets of positions: a min-heap of runs. */
#include "core/queue/index/positions.h"

#include "base/array.h"
#include "base/bug.h"
#include "base/mem.h"

static void swap_runs(struct position_run *a, struct position_run *b)
{
    struct position_run t = *a;
    *a = *b;
    *b = t;
}

static void sift_up(struct positions *set, uint32_t i)
{
    while (i > 0 && set->runs[i].first < set->runs[(i - 1) / 2].first) {
        swap_runs(&set->runs[i], &set->runs[(i - 1) / 2]);
        i = (i - 1) / 2;
    }
}

static void sift_down(struct positions *set, uint32_t i)
{
    for (;;) {
        uint32_t least = i;
        for (uint32_t child = 2 * i + 1; child <= 2 * i + 2 && child < set->run_count; child++)
            if (set->runs[child].first < set->runs[least].first)
                least = child;
        if (least == i)
            return;
        swap_runs(&set->runs[i], &set->runs[least]);
        i = least;
    }
}

void positions_add(struct positions *set, uint64_t first, uint64_t count)
{
    ARRAY_RESERVE(set->runs, set->capacity, set->run_count + 1, 8);
    set->runs[set->run_count++] = (struct position_run){first, count};
    set->count += count;
    sift_up(set, set->run_count - 1);
}

void positions_cut_lowest_run(struct positions *set, uint64_t end)
{
    struct position_run *top = set->runs;
    uint64_t count = MIN(end - top->first, top->count);

    set->count -= count;
    top->first += count;
    top->count -= count;
    if (top->count == 0)
        *top = set->runs[--set->run_count];
    sift_down(set, 0);
    if (set->run_count == 0)
        positions_fini(set);
}

void positions_take_lowest(struct positions *set)
{
    DEBUG_BUG_ON(set->count == 0, "took from an empty set of returned positions");
    positions_cut_lowest_run(set, positions_lowest(set) + 1);
}

void positions_fill_gaps(struct positions *set)
{
    uint64_t first = positions_lowest(set);
    uint64_t end = first;

    for (uint32_t i = 0; i < set->run_count; i++)
        end = MAX(end, set->runs[i].first + set->runs[i].count);
    positions_fini(set);
    positions_add(set, first, end - first);
}

void positions_fini(struct positions *set)
{
    mem_free(set->runs);
    *set = (struct positions){0};
}
