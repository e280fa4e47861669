/* SPDX-License-Identifier: Apache-2.0 */
/* Unsettled deliveries as bits, in a sorted array of runs. */
#include "proto/amqp10/unsettled.h"

#include "base/mem.h"

#define RUN_MAX 64
#define CAPACITY_MIN 8U

struct unsettled_run {
    int64_t id;
    uint64_t tag;
    uint64_t open; /* bit i: the delivery id + i, with tag + i, is unsettled */
    uint32_t handle;
};

/* ---- the array ---- */

static void resize(struct unsettled *unsettled)
{
    *unsettled->counted_bytes -= unsettled->capacity * sizeof *unsettled->runs;
    unsettled->capacity = MAX(2 * unsettled->count, CAPACITY_MIN);
    *unsettled->counted_bytes += unsettled->capacity * sizeof *unsettled->runs;
    unsettled->runs = mem_resize(unsettled->runs, unsettled->capacity * sizeof *unsettled->runs);
}

void unsettled_fini(struct unsettled *unsettled)
{
    *unsettled->counted_bytes -= unsettled->capacity * sizeof *unsettled->runs;
    mem_free(unsettled->runs);
}

/* Compacts the array only when most runs are empty. That keeps the average cost per run constant. */
static void drop_empty_runs(struct unsettled *unsettled)
{
    uint32_t kept = 0;

    if (unsettled->empty <= unsettled->count / 2)
        return;
    for (uint32_t i = 0; i < unsettled->count; i++)
        if (unsettled->runs[i].open != 0)
            unsettled->runs[kept++] = unsettled->runs[i];
    unsettled->count = kept;
    unsettled->empty = 0;
    if (unsettled->capacity / 8 > MAX(kept, CAPACITY_MIN))
        resize(unsettled);
}

/* The last run that begins at `id` or before it; else the first. */
static uint32_t find_run(const struct unsettled *unsettled, int64_t id)
{
    uint32_t low = 0;
    uint32_t high = unsettled->count;

    while (high - low > 1) {
        uint32_t middle = low + (high - low) / 2;
        if (unsettled->runs[middle].id <= id)
            low = middle;
        else
            high = middle;
    }
    return low;
}

bool unsettled_find(struct unsettled *unsettled, uint64_t tag, uint32_t *id)
{
    for (uint32_t i = 0; i < unsettled->count; i++) {
        uint32_t at = (unsettled->found + i) % unsettled->count;
        const struct unsettled_run *run = &unsettled->runs[at];
        uint64_t bit = tag - run->tag;

        if (bit < RUN_MAX && (run->open >> bit & 1)) {
            unsettled->found = at;
            *id = (uint32_t)run->id + (uint32_t)bit;
            return true;
        }
    }
    return false;
}

/* ---- adding ---- */

static bool extend(struct unsettled_run *run, const struct unsettled_run *one)
{
    uint64_t bit = (uint64_t)(one->id - run->id);

    if (run->open == 0 || bit >= RUN_MAX || run->handle != one->handle ||
        run->tag + bit != one->tag)
        return false;
    run->open |= 1ULL << bit;
    return true;
}

uint32_t unsettled_add(struct unsettled *unsettled, uint32_t handle, uint64_t tag)
{
    const struct unsettled_run one = {
        .id = unsettled->next_id++, .tag = tag, .open = 1, .handle = handle};

    if (unsettled->count == 0 || !extend(&unsettled->runs[unsettled->count - 1], &one)) {
        if (unsettled->count == unsettled->capacity)
            resize(unsettled);
        unsettled->runs[unsettled->count++] = one;
    }
    return (uint32_t)one.id;
}

/* ---- taking out ---- */

static uint64_t bits_before(const struct unsettled_run *run, int64_t id)
{
    if (id <= run->id)
        return 0;
    return id - run->id >= RUN_MAX ? UINT64_MAX : (1ULL << (id - run->id)) - 1;
}

static void take_bits(struct unsettled *unsettled, struct unsettled_run *run, uint64_t bits,
                      unsettled_fn *taken, void *context)
{
    bits &= run->open;
    run->open &= ~bits;
    unsettled->empty += bits != 0 && run->open == 0;
    for (; bits != 0; bits &= bits - 1)
        taken(context, run->tag + (unsigned)__builtin_ctzll(bits));
}

static int64_t unwrap(const struct unsettled *unsettled, uint32_t id)
{
    uint32_t age = (uint32_t)unsettled->next_id - id;

    return unsettled->next_id - age;
}

uint32_t unsettled_clip(const struct unsettled *unsettled, uint32_t first, uint32_t count)
{
    int64_t start = unwrap(unsettled, first);
    uint32_t next = find_run(unsettled, start) + 1;

    return next < unsettled->count ? (uint32_t)MIN(unsettled->runs[next].id - start, (int64_t)count)
                                   : count;
}

uint32_t unsettled_take(struct unsettled *unsettled, uint32_t first, uint32_t count,
                        unsettled_fn *taken, void *context)
{
    int64_t start = unwrap(unsettled, first);
    int64_t end = start + count;
    uint32_t first_run = find_run(unsettled, start);
    uint32_t i = first_run;

    for (; i < unsettled->count && unsettled->runs[i].id < end; i++) {
        struct unsettled_run *run = &unsettled->runs[i];
        take_bits(unsettled, run, bits_before(run, end) & ~bits_before(run, start), taken, context);
    }
    drop_empty_runs(unsettled);
    return i - first_run;
}

uint32_t unsettled_take_link(struct unsettled *unsettled, uint32_t handle, unsettled_fn *taken,
                             void *context)
{
    uint32_t count = unsettled->count;

    for (uint32_t i = 0; i < count; i++)
        if (unsettled->runs[i].handle == handle)
            take_bits(unsettled, &unsettled->runs[i], UINT64_MAX, taken, context);
    drop_empty_runs(unsettled);
    return count;
}
