/* SPDX-License-Identifier: Apache-2.0 */
/* A quorum queue of compatibility level 4.2 has a lane of high and one of normal priority. While both have messages,
 * two of high priority go for each normal one, so that neither starves. At level 4.3 priorities are strict,
 * except that what has come back goes first. */
#include "core/queue/classic/classic_internal.h"

#define HIGH_PER_NORMAL 2U
#define HIGH_PRIORITY_MIN 5U

enum { LANE_NORMAL, LANE_HIGH };

uint32_t weighted_lane_number(uint32_t priority)
{
    return priority >= HIGH_PRIORITY_MIN ? LANE_HIGH : LANE_NORMAL;
}

/* The identities of bodies rise with the log, so they tell the order of arrival, also after a restart. A message in a page
 * has none in memory. It counts as the older one, so the caller reads it back and then asks again. */
struct lane *weighted_older(struct classic_queue *classic, const uint64_t positions[2])
{
    uint64_t arrivals[2];

    for (uint32_t i = 0; i < ARRAY_LEN(arrivals); i++) {
        const struct entries *entries = &classic->queue.lane_table[i]->entries;
        if (!entries_at(entries, positions[i]))
            return classic->queue.lane_table[i];
        arrivals[i] = entries_body(entries, positions[i]);
    }
    return classic->queue
        .lane_table[arrivals[LANE_HIGH] < arrivals[LANE_NORMAL] ? LANE_HIGH : LANE_NORMAL];
}

static bool has_come_back(const struct lane *lane, uint64_t position)
{
    return position < lane->next && lane->returned.count > 0;
}

/* Both lanes have a ready message. As in RabbitMQ, what has come back goes first, and a normal message does not overtake an
 * older one of high priority. */
static struct lane *choose(struct classic_queue *classic, const uint64_t positions[2],
                           bool may_load)
{
    struct lane *normal = classic->queue.lane_table[LANE_NORMAL];
    struct lane *high = classic->queue.lane_table[LANE_HIGH];

    if (has_come_back(high, positions[LANE_HIGH]))
        return high;
    if (has_come_back(normal, positions[LANE_NORMAL]))
        return normal;
    if (classic->turn < HIGH_PER_NORMAL)
        return high;
    if (!may_load && !entries_at(&high->entries, positions[LANE_HIGH]))
        return normal;
    return weighted_older(classic, positions);
}

static struct lane *find_first(struct classic_queue *classic, uint64_t *position, bool may_load)
{
    struct lane *lane = NULL;
    uint64_t positions[2];

    for (uint32_t i = 0; i < ARRAY_LEN(positions); i++)
        if (first_ready(classic->queue.lane_table[i], &positions[i]))
            lane = lane ? choose(classic, positions, may_load) : classic->queue.lane_table[i];
    if (lane)
        *position = positions[lane->number];
    return lane;
}

struct lane *strict_next_returned(struct classic_queue *classic, uint64_t *position)
{
    for (uint32_t i = classic->queue.lane_count; i-- > 0;) {
        if (classic->queue.lane_table[i]->returned.count == 0)
            continue;
        expire_head(classic->queue.lane_table[i]);
        if (first_returned(classic->queue.lane_table[i], position))
            return classic->queue.lane_table[i];
    }
    return NULL;
}

struct lane *weighted_next(struct classic_queue *classic, uint64_t *position)
{
    expire_head(classic->queue.lane_table[LANE_HIGH]);
    expire_head(classic->queue.lane_table[LANE_NORMAL]);
    return find_first(classic, position, true);
}

struct lane *weighted_next_to_drop(struct classic_queue *classic, uint64_t *position)
{
    return find_first(classic, position, false);
}

bool weighted_is_mixed(const struct classic_queue *classic, const struct lane *lane)
{
    return lane->number == LANE_HIGH || classic->queue.lane_table[LANE_HIGH]->ready > 0;
}

void weighted_count(struct classic_queue *classic, const struct lane *lane, uint64_t position)
{
    if (!has_come_back(lane, position))
        classic->turn = classic->turn < HIGH_PER_NORMAL ? classic->turn + 1 : 0;
}
