/* SPDX-License-Identifier: Apache-2.0 */
/* One run of samples for each object, thinned out when it is full. A counter has a column only once it was above 0, so
 * a queue that gets and delivers has 5 of all counters: 200 bytes at first, 10 KiB after an hour. */
#include "core/history.h"

#include "base/mem.h"

#include <string.h>

#define FIRST_CAPACITY 4U
/* With too little memory histories of objects that are idle for so long make room. */
#define SPARE_TICKS 12U

static const struct grain grains[] = {{1, 121}, {12, 732}, {120, 5880}, {360, 17280}};
static const uint32_t grain_counts[HISTORY_REACHES] = {1, 2, 4};

/* ---- rows ---- */

static uint32_t row_length(const struct history *history)
{
    return 1 + (uint32_t)__builtin_popcountll(history->columns);
}

static uint64_t *row_at(const struct history *history, uint32_t i)
{
    return history->rows + (size_t)i * row_length(history);
}

static void resize(struct history *history, uint32_t capacity)
{
    size_t row_bytes = row_length(history) * sizeof(uint64_t);

    history->store->bytes += capacity * row_bytes;
    history->store->bytes -= history->capacity * row_bytes;
    history->rows = mem_resize(history->rows, capacity * row_bytes);
    history->capacity = capacity;
}

/* More columns: they were 0 up to now. */
static void widen(struct history *history, counter_set more)
{
    struct history old = *history;
    size_t row_bytes;

    history->columns |= more;
    row_bytes = row_length(history) * sizeof(uint64_t);
    history->rows = mem_alloc_zero(history->capacity * row_bytes);
    history->store->bytes += history->capacity * row_bytes;
    history->store->bytes -= history->capacity * row_length(&old) * sizeof(uint64_t);
    for (uint32_t i = 0; i < old.count; i++) {
        const uint64_t *from = row_at(&old, i);
        uint64_t *to = row_at(history, i);
        to[0] = *from++;
        COUNTERS_FOR_EACH (counter, old.columns)
            to[1 + counter_place(history->columns, counter)] = *from++;
    }
    mem_free(old.rows);
}

static void keep_rows_from(struct history *history, uint32_t first)
{
    size_t row_bytes = row_length(history) * sizeof(uint64_t);

    history->count -= first;
    memmove(history->rows, row_at(history, first), history->count * row_bytes);
}

/* ---- thinning out ---- */

/* A configured retention leaves only the first of the usual grains, which rates and findings need. */
static uint32_t usual_grains(const struct history_store *store, uint32_t reach)
{
    return store->retention[reach].count > 0 ? 1 : grain_counts[reach];
}

/* 0: it is too old to be kept. */
static uint32_t step_at(const struct history *history, uint64_t age)
{
    const struct sample_retention *more = &history->store->retention[history->reach];
    uint32_t step = 0;

    for (uint32_t i = 0; step == 0 && i < usual_grains(history->store, history->reach); i++)
        if (age <= grains[i].reach)
            step = grains[i].step;
    for (uint32_t i = 0; i < more->count; i++)
        if (age <= more->grains[i].reach && (step == 0 || more->grains[i].step < step))
            step = more->grains[i].step;
    return step;
}

static uint32_t longest_age(const struct history_store *store, uint32_t reach)
{
    uint32_t age = grains[usual_grains(store, reach) - 1].reach;

    for (uint32_t i = 0; i < store->retention[reach].count; i++)
        age = MAX(age, store->retention[reach].grains[i].reach);
    return age;
}

/* A sample says how it was up to the next one. It is needed when a time that is kept lies in between. */
static bool is_needed(const struct history *history, uint32_t i, uint64_t now)
{
    uint64_t tick = row_at(history, i)[0];
    uint64_t next = row_at(history, i + 1)[0];
    uint64_t step = step_at(history, now - tick);

    if (step == 0)
        return step_at(history, now - next) != 0; /* how it was when the rest began */
    return (tick + step - 1) / step * step < next;
}

static void thin_out(struct history *history, uint64_t now)
{
    size_t row_bytes = row_length(history) * sizeof(uint64_t);
    uint32_t kept = 0;

    for (uint32_t i = 0; i < history->count; i++)
        if (i + 1 == history->count || is_needed(history, i, now))
            memmove(row_at(history, kept++), row_at(history, i), row_bytes);
    history->count = kept;
}

static void make_room(struct history *history, uint64_t now)
{
    uint32_t capacity = history->capacity;
    uint32_t more = MAX(capacity / 2, FIRST_CAPACITY);

    if (history->count < capacity)
        return;
    thin_out(history, now);
    if (capacity - history->count > capacity / 8)
        return;
    if (capacity < FIRST_CAPACITY ||
        history->store->bytes + more * row_length(history) * sizeof(uint64_t) <=
            history->store->limit_bytes)
        resize(history, capacity + more);
    else
        keep_rows_from(history, MAX(capacity / 4, 1U));
}

/* ---- the store ---- */

void history_store_init(struct history_store *store, uint64_t limit_bytes)
{
    *store = (struct history_store){.limit_bytes = limit_bytes};
    for (uint32_t i = 0; i < HISTORY_REACHES; i++)
        list_init(&store->histories[i]);
}

bool history_store_expire(struct history_store *store, uint64_t now)
{
    bool is_full = store->bytes > store->limit_bytes / 8 * 7;

    for (uint32_t i = 0; i < HISTORY_REACHES; i++) {
        uint64_t reach = is_full ? SPARE_TICKS : longest_age(store, i);
        struct history *history = CONTAINER_OF(store->histories[i].next, struct history, link);
        if (list_is_empty(&store->histories[i]) || now - history_last_tick(history) <= reach)
            continue;
        keep_rows_from(history, history->count - 1);
        resize(history, 1);
        list_remove(&history->link);
        return true;
    }
    return false;
}

/* ---- life ---- */

struct history *history_new(struct history_store *store, enum history_reach reach, uint64_t tick,
                            const struct counters *before)
{
    struct history *history = mem_alloc_zero(sizeof *history);

    history->reach = reach;
    history->columns = before ? counters_in_use(before) : 0;
    list_init(&history->link);
    history_enter(history, store);
    resize(history, FIRST_CAPACITY);
    history->rows[0] = tick;
    COUNTERS_FOR_EACH (counter, history->columns)
        history->rows[1 + counter_place(history->columns, counter)] = before->values[counter];
    history->count = 1;
    return history;
}

static uint64_t bytes_of(const struct history *history)
{
    return sizeof *history + history->capacity * row_length(history) * sizeof(uint64_t);
}

void history_enter(struct history *history, struct history_store *store)
{
    if (!history)
        return;
    history->store = store;
    store->bytes += bytes_of(history);
    if (history->count > 1)
        list_push_back(&store->histories[history->reach], &history->link);
}

void history_leave(struct history *history)
{
    if (!history)
        return;
    history->store->bytes -= bytes_of(history);
    list_remove(&history->link);
}

void history_free(struct history *history)
{
    if (!history)
        return;
    history_leave(history);
    mem_free(history->rows);
    mem_free(history);
}

/* ---- samples ---- */

static bool has_changed(const struct history *history, const struct counters *now)
{
    const uint64_t *last = row_at(history, history->count - 1);

    COUNTERS_FOR_EACH (counter, history->columns)
        if (*++last != now->values[counter])
            return true;
    return false;
}

bool history_add(struct history *history, uint64_t tick, const struct counters *now)
{
    counter_set more = counters_in_use(now) & ~history->columns;
    uint64_t *row;

    if (more != 0)
        widen(history, more);
    else if (!has_changed(history, now))
        return false;
    if (history_last_tick(history) != tick) {
        make_room(history, tick);
        history->count++;
    }
    row = row_at(history, history->count - 1);
    *row = tick;
    COUNTERS_FOR_EACH (counter, history->columns)
        *++row = now->values[counter];
    list_remove(&history->link);
    list_push_back(&history->store->histories[history->reach], &history->link);
    return true;
}

uint64_t history_last(const struct history *history, counter_set counter)
{
    if (!history || !(history->columns & COUNTER_BIT(counter)))
        return 0;
    return row_at(history, history->count - 1)[1 + counter_place(history->columns, counter)];
}

uint64_t history_last_tick(const struct history *history)
{
    return row_at(history, history->count - 1)[0];
}

uint64_t history_first_tick(const struct history *history)
{
    return row_at(history, 0)[0];
}

bool history_lacks_beginning(const struct history *history)
{
    COUNTERS_FOR_EACH (counter, history->columns & ~COUNTER_LEVELS)
        if (row_at(history, 0)[1 + counter_place(history->columns, counter)] != 0)
            return true;
    return false;
}

uint64_t history_value(const struct history *history, counter_set counter, uint64_t tick)
{
    if (!(history->columns & COUNTER_BIT(counter)))
        return 0;
    return history_at(history, tick)[counter_place(history->columns, counter)];
}

const uint64_t *history_at(const struct history *history, uint64_t tick)
{
    uint32_t low = 0; /* the answer is in [low, end) */
    uint32_t end = history->count;

    while (end - low > 1) {
        uint32_t middle = low + (end - low) / 2;
        if (row_at(history, middle)[0] <= tick)
            low = middle;
        else
            end = middle;
    }
    return row_at(history, low) + 1;
}

int64_t history_change(const struct history *history, counter_set counter)
{
    uint32_t place = 1 + counter_place(history->columns, counter);
    uint64_t now = row_at(history, history->count - 1)[place];
    uint64_t before = history->count > 1 ? row_at(history, history->count - 2)[place] : now;

    if (now < before && !(COUNTER_LEVELS & COUNTER_BIT(counter)))
        before = 0;
    return (int64_t)(now - before);
}
