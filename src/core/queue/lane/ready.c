/* SPDX-License-Identifier: Apache-2.0 */
/* The search for ready messages passes over gaps, in memory and in pages. */
#include "core/queue/lane/ready.h"

#include "core/queue/index/expiry.h"

#define RETURNED_RUNS_MAX 4096U

bool lane_is_ready(const struct lane *lane, uint64_t position)
{
    const struct message *message = entries_at(&lane->entries, position);
    const struct entry_page *page = message ? NULL : entries_page(&lane->entries, position);
    uint32_t i = (uint32_t)(position % ENTRIES_PER_CHUNK);

    if (message)
        return message->state == MESSAGE_READY;
    return page && bits_has(&page->live, i) && !bits_has(&page->unacked, i);
}

bool first_returned(struct lane *lane, uint64_t *position)
{
    while (lane->returned.count > 0) {
        const struct position_run lowest = lane->returned.runs[0];

        *position = lane_next_ready_before(lane, lowest.first, lowest.first + lowest.count);
        if (*position == lowest.first)
            return true;
        positions_cut_lowest_run(&lane->returned, *position);
    }
    return false;
}

/* first_returned passes over what is not ready, so filling the gaps keeps the order of the returned messages. It only
 * lets requeued ones between them (requeued.h) come early, once. */
void lane_add_returned(struct lane *lane, uint64_t first, uint64_t count)
{
    if (lane->returned.run_count >= RETURNED_RUNS_MAX)
        positions_fill_gaps(&lane->returned);
    positions_add(&lane->returned, first, count);
}

/* The first position after `position` that may be ready: in a page all others are passed at once. */
static uint64_t pass_unready(const struct lane *lane, uint64_t position)
{
    const struct entry_page *page = entries_page(&lane->entries, position);
    struct entry_bits ready;

    if (!page)
        return entries_next_live(&lane->entries, position + 1);
    ready = bits_without(&page->live, &page->unacked);
    position +=
        bits_next(&ready, (uint32_t)(position % ENTRIES_PER_CHUNK)) - position % ENTRIES_PER_CHUNK;
    return entries_next_live(&lane->entries, position);
}

uint64_t lane_next_ready(const struct lane *lane, uint64_t from)
{
    while (from < lane->entries.tail && !lane_is_ready(lane, from))
        from = pass_unready(lane, from);
    return from;
}

/* Short ranges go step by step, since many of them may lie before the same long gap. */
uint64_t lane_next_ready_before(const struct lane *lane, uint64_t from, uint64_t end)
{
    while (from < end && !lane_is_ready(lane, from))
        from = end - from > ENTRIES_PER_CHUNK && from < lane->entries.tail
                   ? pass_unready(lane, from)
                   : from + 1;
    return MIN(from, end);
}

void skip_gaps(struct lane *lane)
{
    lane->next = entries_next_live(&lane->entries, lane->next);
    while (UNLIKELY(lane->set_aside.count + lane->dead + lane->held + lane->retired > 0 ||
                    lane->queue->scheduler) &&
           !lane_is_ready(lane, lane->next))
        lane->next = pass_unready(lane, lane->next);
}

void leave_ready(struct lane *lane, uint64_t from, uint64_t end, uint64_t count)
{
    lane->ready -= count;
    if (lane->next == from && count == end - from)
        lane->next = end;
    else if (end > lane->next)
        lane->has_gaps = true;
}

/* ---- expiry timers ---- */

void start_entry_expiry(struct lane *lane, uint64_t position, uint64_t expires_ms)
{
    if (expires_ms < lane->host->shard->now_ms + PAUSE_SAFE_TTL_MS)
        gauge_exempt(lane->queue->gauge, expires_ms);
    expiry_wake(&lane->host->store, &entries_chunk(&lane->entries, position)->expiry, expires_ms);
}

void start_page_expiry(struct lane *lane, struct entry_page *page)
{
    struct entry_bits ready = bits_without(&page->live, &page->unacked);
    uint64_t next;

    if (!page->expiry)
        return;
    next = page->expiry->kind == PAGE_EXPIRES_UNREAD ? page->expires_ms
                                                     : page_expiry_next(page->expiry, &ready);
    if (next != 0 && bits_count(&ready) > 0)
        expiry_wake(&lane->host->store, &page->expiry->timer, next);
}
