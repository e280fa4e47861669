/* SPDX-License-Identifier: Apache-2.0 */
/* What a copy has, for comparing it with another one. */
#include "core/queue/lane/ready.h"
#include "core/queue/lane/retired.h"
#include "core/queue/replica/copy.h"

/* The first position after the live `position` that is not live, or `end`. Full pages cost one step. */
static uint64_t end_of_run(const struct lane *lane, uint64_t position, uint64_t end)
{
    while (position < end && lane_next_current(lane, position) == position) {
        const struct entry_page *page = entries_page(&lane->entries, position);
        struct entry_bits retired = lane_retired_in(lane, position / ENTRIES_PER_CHUNK);
        position = page && bits_count(&page->live) - bits_count(&retired) == ENTRIES_PER_CHUNK
                       ? chunk_end(position)
                       : position + 1;
    }
    return MIN(position, end);
}

bool lane_copy_next_run(const struct lane *lane, uint64_t *position, struct sequence_run *out)
{
    const struct entries *entries = &lane->entries;

    for (uint64_t p = lane_next_current(lane, *position); p < entries->tail;
         p = lane_next_current(lane, p + 1)) {
        const struct span *span = spans_at(&lane->spans, p);
        uint64_t end = span ? span_position(span, span_end(span, entries->tail)) : 0;
        if (p >= end)
            continue; /* it was cut off just before a crash */
        *position = end_of_run(lane, p, end);
        *out = (struct sequence_run){span_sequence(span, p), span_sequence(span, *position)};
        return true;
    }
    return false;
}

uint64_t lane_copy_newest_timed(const struct lane *lane)
{
    const struct entries *entries = &lane->entries;
    uint64_t newest = entries->tail;

    for (uint64_t p = entries_next_resident(entries, 0); p < entries->tail;
         p = entries_next_resident(entries, p + 1))
        if ((entries_at(entries, p)->expires_ms != 0 || lane == lane->queue->delayed) &&
            !lane_is_retired(lane, p))
            newest = p;
    return newest;
}

uint64_t lane_copy_time_left_ms(const struct lane *lane, uint64_t position)
{
    const struct entries *entries = &lane->entries;
    uint32_t i = (uint32_t)(position % ENTRIES_PER_CHUNK);
    uint64_t now_ms = lane->host->shard->now_ms;
    const struct entry_page *page;
    const struct holds *holds;
    uint64_t due_ms;

    if (position >= entries->tail || entries_next_live(entries, position) != position)
        return 0;
    page = entries_page(entries, position);
    holds = entries_holds(entries, position);
    due_ms = page ? page->expires_ms : entries_at(entries, position)->expires_ms;
    if (due_ms == 0 && lane == lane->queue->delayed && holds && bits_has(&holds->held, i))
        due_ms = holds_until(holds, i);
    return due_ms - MIN(due_ms, now_ms);
}

/* Returns the live entries of the chunk at `position` that a consumer has, or may have had. */
static struct entry_bits delivered_in(const struct lane *lane, uint64_t position)
{
    const struct entry_page *page = entries_page(&lane->entries, position);
    const struct entry_bits held = lane_held_in(lane, position / ENTRIES_PER_CHUNK);
    struct entry_bits delivered = {0};

    if (page) {
        delivered = bits_without(&page->unacked, &held);
        delivered = bits_or(&delivered, &page->redelivered);
        return bits_and(&delivered, &page->live);
    }
    for (uint64_t p = position; p < MIN(chunk_end(position), lane->entries.tail);
         p = entries_next_live(&lane->entries, p + 1)) {
        const struct message *message = entries_at(&lane->entries, p);
        uint32_t i = (uint32_t)(p % ENTRIES_PER_CHUNK);

        if ((message->flags & MESSAGE_REDELIVERED) ||
            (message->state != MESSAGE_READY && !bits_has(&held, i)))
            bits_set(&delivered, i);
    }
    return delivered;
}

/* Returns the first live position in [from, end) whose message was delivered, or was not; `end` if there is none. */
static uint64_t find_next(const struct lane *lane, uint64_t from, uint64_t end, bool was_delivered)
{
    uint64_t p = entries_next_live(&lane->entries, from);

    while (p < end) {
        const struct entry_bits delivered = delivered_in(lane, p);
        const struct entry_bits rest = bits_from(p, end);
        const struct entry_bits wanted =
            was_delivered ? bits_and(&rest, &delivered) : bits_without(&rest, &delivered);
        uint64_t base = p - p % ENTRIES_PER_CHUNK;

        for (uint32_t i = bits_next(&wanted, 0); i < ENTRIES_PER_CHUNK;
             i = bits_next(&wanted, i + 1))
            if (entries_next_live(&lane->entries, base + i) == base + i)
                return base + i;
        p = entries_next_live(&lane->entries, chunk_end(p));
    }
    return end;
}

bool lane_copy_next_undelivered(const struct lane *lane, uint64_t *position,
                                struct sequence_run *out)
{
    uint64_t end = MIN(lane->marked, lane->entries.tail);
    uint64_t first = find_next(lane, lane_next_current(lane, *position), end, false);

    if (first == end)
        return false;
    *position = find_next(lane, first, end, true);
    *out = (struct sequence_run){spans_sequence_of(&lane->spans, first),
                                 spans_sequence_of(&lane->spans, *position)};
    return true;
}
