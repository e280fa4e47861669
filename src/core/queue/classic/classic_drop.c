/* SPDX-License-Identifier: Apache-2.0 */
/* Messages are dropped whatever state they have: ready, unacknowledged, held or retired. */
#include "core/queue/classic/classic_internal.h"

static void drop_in_page(struct lane *lane, struct entry_page *page, uint64_t position,
                         uint64_t end, struct gone_run *gone)
{
    struct entry_bits range = bits_from(position, end);
    struct entry_bits live = bits_and(&range, &page->live);
    struct entry_bits unacked = bits_and(&live, &page->unacked);

    lane->unacked -= bits_count(&unacked);
    lane->ready -= bits_count(&live) - bits_count(&unacked);
    remove_from_page(lane, page, position / ENTRIES_PER_CHUNK, &live, gone);
}

static void drop_in_chunk(struct lane *lane, uint64_t position, uint64_t end, struct gone_run *gone)
{
    for (end = MIN(end, chunk_end(position)); position < end; position++) {
        struct message *message = entries_at(&lane->entries, position);
        if (!message)
            continue;
        if (message->state == MESSAGE_READY) {
            lane->ready--;
            lane->ready_bytes -= message->body_bytes;
        } else {
            lane->unacked--;
        }
        note_gone(lane, gone, position, message);
        drop_entry(lane, position, message);
    }
}

/* A quarantined message leaves the set when it is dropped, as after another replica has delivered it. */
static void forget_dropped_set_aside(struct lane *lane)
{
    struct positions *set = &lane->set_aside;

    while (set->count > 0 &&
           entries_next_live(&lane->entries, positions_lowest(set)) != positions_lowest(set))
        positions_take_lowest(set);
}

void lane_drop(struct lane *lane, uint64_t first, uint64_t end)
{
    struct entries *entries = &lane->entries;
    struct gone_run gone = {.kind = RECORD_SETTLE};

    for (uint64_t p = entries_next_live(entries, first); p < end;
         p = entries_next_live(entries, chunk_end(p))) {
        struct entry_page *page = entries_page(entries, p);
        if (UNLIKELY(lane->held > 0))
            lane_release_range(lane, p, end);
        if (UNLIKELY(lane->past != NULL)) {
            struct entry_bits range = bits_from(p, end);
            lane_unstamp(lane, p / ENTRIES_PER_CHUNK, &range);
        }
        if (page)
            drop_in_page(lane, page, p, end, &gone);
        else
            drop_in_chunk(lane, p, end, &gone);
        lane->has_gaps = true;
    }
    flush_gone(lane, &gone);
    if (UNLIKELY(lane->set_aside.count > 0))
        forget_dropped_set_aside(lane);
}
