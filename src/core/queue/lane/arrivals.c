/* SPDX-License-Identifier: Apache-2.0 */
/* Marks of a lane: at this tick its tail was there. A message came by the first mark that is behind it. */
#include "core/queue/lane/arrivals.h"

#include "base/mem.h"
#include "core/queue/lane/retired.h"

#define MARKS_MAX 64U
#define MARKS_FIRST 2U

/* queue->waits_since of a queue whose messages were there at the node's start. */
#define SINCE_BEFORE_START 1U

struct mark {
    uint64_t tick;
    uint64_t tail;
};

struct arrivals {
    uint32_t count;
    uint32_t capacity;
    struct mark marks[]; /* rising */
};

/* ---- marks ---- */

static void remove_marks(struct arrivals *arrivals, uint32_t at, uint32_t count)
{
    arrivals->count -= count;
    memmove(&arrivals->marks[at], &arrivals->marks[at + count],
            (arrivals->count - at) * sizeof arrivals->marks[0]);
}

/* What came by a mark that goes counts as come by the next one. So a message that came right behind the mark before it is
 * off by the time between these two: the mark for which that is the smallest part of the age goes. */
static void remove_least(struct arrivals *arrivals, uint64_t now)
{
    double least = 2;
    uint32_t at = 1;

    for (uint32_t i = 1; i + 1 < arrivals->count; i++) {
        const struct mark *mark = &arrivals->marks[i];
        double error = (double)(mark[1].tick - mark[-1].tick) / (double)(now - mark[-1].tick);
        if (error < least) {
            least = error;
            at = i;
        }
    }
    remove_marks(arrivals, at, 1);
}

static struct arrivals *make_room(struct arrivals *arrivals, uint64_t now)
{
    uint32_t capacity = arrivals ? arrivals->capacity * 2 : MARKS_FIRST;

    if (arrivals && arrivals->count < arrivals->capacity)
        return arrivals;
    if (capacity > MARKS_MAX) {
        remove_least(arrivals, now);
        return arrivals;
    }
    if (!arrivals)
        arrivals = mem_alloc_zero(sizeof *arrivals);
    arrivals = mem_resize(arrivals, sizeof *arrivals + capacity * sizeof arrivals->marks[0]);
    arrivals->capacity = capacity;
    return arrivals;
}

static void sample_lane(struct lane *lane, uint64_t tick)
{
    struct arrivals *arrivals = lane->arrivals;
    uint64_t tail = lane->entries.tail;
    uint64_t first;
    uint32_t passed = 0;

    if (lane->ready + lane->unacked - lane->retired == 0) {
        mem_free(arrivals);
        lane->arrivals = NULL;
        return;
    }
    first = lane_next_current(lane, 0);
    while (arrivals && passed < arrivals->count && arrivals->marks[passed].tail <= first)
        passed++;
    if (passed > 0)
        remove_marks(arrivals, 0, passed);
    if (arrivals && arrivals->count > 0 && arrivals->marks[arrivals->count - 1].tail == tail)
        return;
    arrivals = lane->arrivals = make_room(arrivals, tick);
    arrivals->marks[arrivals->count++] = (struct mark){tick, tail};
}

/* ---- queues ---- */

static bool was_there_at_start(const struct queue *queue)
{
    for (uint32_t i = 0; i < queue->lane_count; i++) {
        const struct lane *lane = queue_lane(queue, i);
        if (lane->restored > 0 && lane_next_current(lane, 0) < lane->restored)
            return true;
    }
    return false;
}

void arrivals_sample(struct queue *queue, uint64_t tick)
{
    if (queue_count(queue).ready == 0)
        queue->waits_since = 0;
    else if (queue->waits_since == 0)
        queue->waits_since = was_there_at_start(queue) ? SINCE_BEFORE_START : tick;
    for (uint32_t i = 0; i < queue->lane_count; i++)
        sample_lane(queue_lane(queue, i), tick);
}

void arrivals_free(struct queue *queue)
{
    for (uint32_t i = 0; i < queue->lane_count; i++) {
        mem_free(queue->lane_table[i]->arrivals);
        queue->lane_table[i]->arrivals = NULL;
    }
}

static uint64_t oldest_of_lane(const struct lane *lane, uint64_t now)
{
    const struct arrivals *arrivals = lane->arrivals;
    uint64_t first = lane_next_current(lane, 0);

    if (first < lane->restored)
        return 0;
    for (uint32_t i = 0; arrivals && i < arrivals->count; i++)
        if (arrivals->marks[i].tail > first)
            return arrivals->marks[i].tick;
    return now;
}

uint64_t arrivals_oldest(const struct queue *queue, uint64_t now)
{
    uint64_t oldest = UINT64_MAX;

    for (uint32_t i = 0; i < queue->lane_count; i++) {
        const struct lane *lane = queue_lane(queue, i);
        if (lane->ready + lane->unacked - lane->retired > 0)
            oldest = MIN(oldest, oldest_of_lane(lane, now));
    }
    return oldest == UINT64_MAX ? 0 : oldest;
}

uint64_t arrivals_wait_since(const struct queue *queue, uint64_t now)
{
    if (queue_count(queue).ready == 0 || queue->waits_since == SINCE_BEFORE_START)
        return 0;
    if (queue->waits_since == 0) /* not sampled yet: a moment ago */
        return was_there_at_start(queue) ? 0 : now;
    return queue->waits_since;
}
