/* SPDX-License-Identifier: Apache-2.0 */
/* Within a lane the order of positions is that of delivery (README.md, invariant 3). */
#include "core/queue/features/browse.h"
#include "core/queue/lane/keys.h"
#include "core/queue/lane/retired.h"

/* Both return the first position at or after `from` that is in the scope, or the tail, and fill `meant` for its chunk. */
static uint64_t find_retired(const struct lane *lane, const struct queue_scope *scope,
                             uint64_t from, struct entry_bits *meant)
{
    const struct ring *stamps;

    if (!lane->past)
        return lane->entries.tail;
    stamps = &lane->past->of[scope->reason].stamps;
    for (uint32_t i = stamps_find(stamps, from / ENTRIES_PER_CHUNK); i < stamps->count; i++) {
        const struct stamp *stamp = stamp_at(stamps, i);
        uint64_t base = stamp->number * ENTRIES_PER_CHUNK;
        uint32_t index;
        if (stamp->second < scope->from_s || stamp->second > scope->to_s)
            continue;
        *meant = stamps_between(stamps, stamp->number, scope->from_s, scope->to_s);
        index = bits_next(meant, (uint32_t)(MAX(from, base) - base));
        if (index < ENTRIES_PER_CHUNK)
            return base + index;
    }
    return lane->entries.tail;
}

static uint64_t find_current(const struct lane *lane, uint64_t from, struct entry_bits *meant)
{
    uint64_t position = lane_next_current(lane, from);
    const struct entry_page *page = entries_page(&lane->entries, position);
    struct entry_bits retired = lane_retired_in(lane, position / ENTRIES_PER_CHUNK);

    if (page)
        *meant = bits_without(&page->live, &retired);
    return position;
}

/* This is find_current for only the delayed messages, or only the others. */
static uint64_t find_by_delay(const struct lane *lane, bool wants_delayed, uint64_t from,
                              struct entry_bits *meant)
{
    uint64_t others = lane->ready + lane->unacked - lane->held;

    if ((wants_delayed ? lane->held : others) == 0)
        return lane->entries.tail;
    while ((from = find_current(lane, from, meant)) < lane->entries.tail) {
        struct entry_bits held = lane_held_in(lane, from / ENTRIES_PER_CHUNK);
        struct entry_bits rest = bits_from(from, UINT64_MAX);
        struct entry_bits wanted =
            wants_delayed ? bits_and(&rest, &held) : bits_without(&rest, &held);
        uint64_t skipped = bits_next(&wanted, 0) - from % ENTRIES_PER_CHUNK;

        *meant = bits_and(meant, &wanted);
        if (skipped == 0)
            break;
        from += skipped;
    }
    return from;
}

static uint64_t find_in_scope(const struct lane *lane, const struct queue_scope *scope,
                              uint64_t from, struct entry_bits *meant)
{
    if (scope->is_past)
        return find_retired(lane, scope, from, meant);
    if (scope->delayed == DELAYED_TOO)
        return find_current(lane, from, meant);
    return find_by_delay(lane, scope->delayed == DELAYED_ONLY, from, meant);
}

static bool look_in_lane(const struct lane *lane, const struct queue_scope *scope,
                         uint64_t *position, struct queue_sight *out)
{
    *out = (struct queue_sight){0};
    *position = find_in_scope(lane, scope, *position, &out->meant);
    while (scope->skips_outdated && lane_is_outdated(lane, *position))
        *position = find_in_scope(lane, scope, *position + 1, &out->meant);
    if (*position >= lane->entries.tail)
        return false;
    out->page = entries_page(&lane->entries, *position);
    if (out->page && scope->skips_outdated)
        lane_exclude_outdated(lane, *position / ENTRIES_PER_CHUNK, &out->meant);
    if (out->page)
        return true;
    out->entry = entries_at(&lane->entries, *position);
    if (out->entry->flags & MESSAGE_OUT)
        out->body = entries_body(&lane->entries, *position);
    return true;
}

bool queue_look_in(const struct queue *queue, const struct queue_scope *scope,
                   struct queue_place *place, struct queue_sight *out)
{
    uint32_t lanes = queue->lane_count + (scope->has_delay_lane && queue->delayed);

    if (place->lane >= lanes) {
        if (lanes == 0)
            return false;
        *place = (struct queue_place){lanes - 1, 0};
    }
    while (!look_in_lane(queue_lane(queue, place->lane), scope, &place->position, out)) {
        if (place->lane == 0)
            return false;
        *place = (struct queue_place){place->lane - 1, 0};
    }
    return true;
}

uint64_t queue_due_at(const struct queue *queue, struct queue_place place)
{
    const struct holds *holds =
        entries_holds(&queue_lane(queue, place.lane)->entries, place.position);
    uint32_t i = (uint32_t)(place.position % ENTRIES_PER_CHUNK);

    return holds && bits_has(&holds->held, i)
               ? stage_wall_ms(queue->host->stage, holds_until(holds, i))
               : 0;
}

struct str queue_annotations_at(const struct queue *queue, struct queue_place place)
{
    return return_counts_annotations(queue_lane(queue, place.lane)->entries.returns,
                                     place.position);
}

void queue_ends(const struct queue *queue, const struct queue_scope *scope,
                uint64_t ends[QUEUE_LANES_MAX])
{
    const struct lane *lane;

    for (uint32_t i = 0; i < QUEUE_LANES_MAX && (lane = queue_lane(queue, i)); i++)
        if (scope->is_past && scope->reason == PAST_PURGED && !queue_is_remains(queue))
            ends[i] = lane->past ? stamps_end(&lane->past->of[PAST_PURGED].stamps) : 0;
        else
            ends[i] = lane->entries.tail;
}
