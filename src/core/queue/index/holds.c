/* SPDX-License-Identifier: Apache-2.0 */
/* The times of held messages, packed. */
#include "core/queue/index/holds.h"

#include "base/bug.h"
#include "base/mem.h"
#include "core/queue/index/entries.h"

#include <string.h>

#define CAPACITY_MIN 4U

struct holds *holds_new(struct entry_store *store, struct entries *owner, uint64_t number)
{
    struct holds *holds = mem_alloc_zero(sizeof *holds);

    timer_init(&holds->timer, store->hold_due);
    holds->owner = owner;
    holds->number = number;
    store->holds_bytes += sizeof *holds;
    return holds;
}

void holds_free(struct holds *holds, struct entry_store *store)
{
    if (!holds)
        return;
    timer_stop(store->timers, &holds->timer);
    store->holds_bytes -= sizeof *holds + holds->capacity * sizeof *holds->until;
    mem_free(holds->until);
    mem_free(holds);
}

/* ---- times ---- */

/* How many entries before `i` are held: there its time is. */
static uint32_t rank_of(const struct holds *holds, uint32_t i)
{
    struct entry_bits before = bits_range(0, i);

    before = bits_and(&before, &holds->held);
    return bits_count(&before);
}

uint64_t holds_until(const struct holds *holds, uint32_t i)
{
    return held_time_ms(holds->until[rank_of(holds, i)]);
}

static void wake(struct holds *holds, const struct entry_store *store, uint64_t until_ms)
{
    uint64_t at = (until_ms + HOLD_STEP_MS - 1) / HOLD_STEP_MS * HOLD_STEP_MS;

    if (!timer_is_running(&holds->timer) || at < holds->timer.due_ms)
        timer_start(store->timers, &holds->timer, at);
}

static struct held_time held_time_of(uint64_t ms)
{
    return (struct held_time){(uint32_t)ms, (uint16_t)(ms >> 32)};
}

static void grow(struct holds *holds, struct entry_store *store)
{
    uint32_t capacity = MAX(2 * holds->capacity, CAPACITY_MIN);

    holds->until = mem_resize(holds->until, capacity * sizeof *holds->until);
    store->holds_bytes += (capacity - holds->capacity) * sizeof *holds->until;
    holds->capacity = capacity;
}

void holds_add(struct holds *holds, struct entry_store *store, uint32_t i, uint64_t until_ms)
{
    uint32_t count = bits_count(&holds->held);
    uint32_t rank = rank_of(holds, i);

    DEBUG_BUG_ON(bits_has(&holds->held, i), "entry %u is held twice", i);
    if (count == holds->capacity)
        grow(holds, store);
    memmove(&holds->until[rank + 1], &holds->until[rank], (count - rank) * sizeof *holds->until);
    holds->until[rank] = held_time_of(until_ms);
    bits_set(&holds->held, i);
    wake(holds, store, until_ms);
}

struct entry_bits holds_due(const struct holds *holds, uint64_t now_ms)
{
    struct entry_bits due = {{0, 0}};
    uint32_t rank = 0;

    for (uint32_t i = bits_next(&holds->held, 0); i < ENTRIES_PER_CHUNK;
         i = bits_next(&holds->held, i + 1))
        if (held_time_ms(holds->until[rank++]) <= now_ms)
            bits_set(&due, i);
    return due;
}

void holds_remove(struct holds *holds, const struct entry_store *store,
                  const struct entry_bits *entries)
{
    uint64_t next = UINT64_MAX;
    uint32_t rank = 0;
    uint32_t kept = 0;

    for (uint32_t i = bits_next(&holds->held, 0); i < ENTRIES_PER_CHUNK;
         i = bits_next(&holds->held, i + 1), rank++) {
        if (bits_has(entries, i))
            continue;
        next = MIN(next, held_time_ms(holds->until[rank]));
        holds->until[kept++] = holds->until[rank];
    }
    holds->held = bits_without(&holds->held, entries);
    holds->restored = bits_without(&holds->restored, entries);
    if (next != UINT64_MAX)
        wake(holds, store, next);
}

void holds_move_restored(struct holds *holds, const struct entry_store *store, int64_t by_ms)
{
    int64_t latest_ms = (int64_t)(store->timers->now_ms + HOLD_MAX_MS);
    uint32_t rank = 0;

    timer_stop(store->timers, &holds->timer);
    for (uint32_t i = bits_next(&holds->held, 0); i < ENTRIES_PER_CHUNK;
         i = bits_next(&holds->held, i + 1), rank++) {
        int64_t until_ms = (int64_t)held_time_ms(holds->until[rank]);
        if (bits_has(&holds->restored, i))
            until_ms = MAX(MIN(until_ms + by_ms, latest_ms), 1);
        holds->until[rank] = held_time_of((uint64_t)until_ms);
        wake(holds, store, (uint64_t)until_ms);
    }
}
