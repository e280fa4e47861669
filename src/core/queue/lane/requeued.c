/* SPDX-License-Identifier: Apache-2.0 */
/* Runs of requeued messages wait in a ring. A message that expires or is moved meanwhile is skipped at the front. */
#include "core/queue/lane/requeued.h"

#include "base/mem.h"
#include "core/queue/lane/ready.h"

/* Each lane may always record RUNS_OF_ANY_LANE runs of requeued messages. It gets room for more only while all lanes of
 * its shard together stay within RUNS_OF_SHARD, which takes 5 MiB. */
#define RUNS_OF_ANY_LANE 1024U
#define RUNS_OF_SHARD (128U * 1024U)

struct requeued_run {
    uint64_t first;
    uint64_t end;
    uint64_t own_tail;     /* of its lane at the requeue */
    uint64_t default_tail; /* of the default lane at that time */
    uint32_t number;       /* it orders the runs of all lanes, and may wrap */
};

static struct requeued_run *run_at(const struct lane *lane, uint32_t i)
{
    return RING_AT(lane->requeued, struct requeued_run, i);
}

void requeued_free(struct lane *lane)
{
    if (!lane->requeued)
        return;
    lane->host->requeued_runs -= lane->requeued->capacity;
    mem_free(lane->requeued->items);
    mem_free(lane->requeued);
    lane->requeued = NULL;
}

static bool continues(const struct requeued_run *last, const struct requeued_run *run)
{
    return last->end == run->first && last->own_tail == run->own_tail &&
           last->default_tail == run->default_tail && last->number + 1 == run->number;
}

/* The newer half of the ring becomes one run that spans their positions, and waits as long as the newest. Its messages
 * then come in the order of their positions. Merging a whole half keeps such runs few, because each takes a scan. */
static void merge_newer_half(struct lane *lane)
{
    struct ring *ring = lane->requeued;
    struct requeued_run merged = *run_at(lane, ring->count - 1);

    for (uint32_t i = ring->count / 2; i < ring->count; i++) {
        merged.first = MIN(merged.first, run_at(lane, i)->first);
        merged.end = MAX(merged.end, run_at(lane, i)->end);
    }
    ring->count /= 2;
    *RING_PUSH(ring, struct requeued_run) = merged;
}

static void push_run(struct lane *lane, const struct requeued_run *run)
{
    struct ring *ring = lane->requeued;
    uint32_t capacity = ring->capacity;

    if (ring->count == capacity && capacity >= RUNS_OF_ANY_LANE &&
        lane->host->requeued_runs + capacity > RUNS_OF_SHARD)
        merge_newer_half(lane);
    *RING_PUSH(ring, struct requeued_run) = *run;
    lane->host->requeued_runs += ring->capacity - capacity;
}

void lane_put_last(struct lane *lane, uint64_t first, uint64_t count)
{
    struct classic_queue *classic = classic_of(lane->queue);
    struct requeued_run *last = lane->requeued ? run_at(lane, lane->requeued->count - 1) : NULL;
    const struct requeued_run run = {.first = first,
                                     .end = first + count,
                                     .own_tail = lane->entries.tail,
                                     .default_tail = classic_default_lane(classic)->entries.tail,
                                     .number = classic->requeues + 1};

    /* A scheduler keeps the order within each group, and the other groups go on. */
    if (lane->queue->scheduler || run.end > lane->next) {
        lane_put_back(lane, first, count);
        return;
    }
    lane->has_gaps = true; /* first_ready looks at `requeued` only then */
    if (last && continues(last, &run)) {
        last->end = run.end;
        return;
    }
    if (!last)
        lane->requeued = mem_alloc_zero(sizeof *lane->requeued);
    push_run(lane, &run);
    classic->requeues++;
}

static void advance_oldest(struct lane *lane, uint64_t position)
{
    struct requeued_run *run = run_at(lane, 0);

    run->first = position;
    if (run->first == run->end)
        ring_pop(lane->requeued);
    if (lane->requeued->count == 0)
        requeued_free(lane);
}

void requeued_take_first(struct lane *lane)
{
    advance_oldest(lane, run_at(lane, 0)->first + 1);
}

/* Returns the oldest run, whose first message is ready then, or NULL. */
static const struct requeued_run *oldest_run(struct lane *lane)
{
    while (lane->requeued) {
        const struct requeued_run *run = run_at(lane, 0);
        uint64_t position = lane_next_ready_before(lane, run->first, run->end);

        if (position == run->first)
            return run;
        advance_oldest(lane, position);
    }
    return NULL;
}

/* Is a message below `end` still waiting for its first delivery? Moves `next` to the first such message. */
static bool has_undelivered(struct lane *lane, uint64_t end)
{
    lane->next = MIN(lane_next_ready(lane, lane->next), lane->entries.tail);
    return lane->next < MIN(end, lane->entries.tail);
}

static bool must_wait(struct lane *lane, const struct requeued_run *run)
{
    struct lane *usual = classic_default_lane(classic_of(lane->queue));
    const struct requeued_run *rival;

    if (has_undelivered(lane, run->own_tail))
        return true;
    if (lane->number <= usual->number)
        return false;
    rival = oldest_run(usual);
    return has_undelivered(usual, run->default_tail) ||
           (rival && (int32_t)(rival->number - run->number) < 0);
}

bool requeued_find_first(struct lane *lane, uint64_t *position)
{
    const struct requeued_run *run = oldest_run(lane);

    if (run && !must_wait(lane, run))
        *position = run->first;
    else if (has_undelivered(lane, UINT64_MAX))
        *position = lane->next;
    else
        return false;
    return true;
}

uint32_t requeued_list_scattered(const struct lane *lane, uint64_t position,
                                 uint64_t next[REQUEUED_AHEAD])
{
    uint32_t count = 0;
    bool jumps = false;

    if (LIKELY(!lane->requeued) || run_at(lane, 0)->first != position)
        return 0;
    for (uint32_t i = 0; i < lane->requeued->count && count < REQUEUED_AHEAD; i++) {
        const struct requeued_run *run = run_at(lane, i);

        jumps |= MAX(run->first, position) - MIN(run->first, position) > ENTRIES_PER_CHUNK;
        for (uint64_t p = run->first; p < run->end && count < REQUEUED_AHEAD; p++)
            next[count++] = p;
    }
    return jumps ? count : 0;
}

void requeued_restore_order(struct lane *lane)
{
    for (uint32_t i = 0; lane->requeued && i < lane->requeued->count; i++) {
        const struct requeued_run *run = run_at(lane, i);

        lane_add_returned(lane, run->first, run->end - run->first);
    }
    requeued_free(lane);
}
