/* SPDX-License-Identifier: Apache-2.0 */
/* Neighbouring messages with the same change share one record. */
#include "core/queue/lane/records.h"

/* The messages [first, end) are gone. The lane has a table of returns. */
static void lane_forget_annotations(struct lane *lane, uint64_t first, uint64_t end)
{
    struct return_counts *counts = lane->entries.returns;
    size_t before = counts->annotation_bytes;

    if (before == 0)
        return;
    return_counts_forget_annotations(counts, first, end);
    lane->host->store.returns_bytes -= before - counts->annotation_bytes;
}

void flush_gone(struct lane *lane, struct gone_run *run)
{
    struct queue_identity identity = identity_of(lane);

    if (run->count == 0)
        return;
    if (lane_has_log(lane))
        run->lsn = stage_settle(lane->host->stage, &identity, run->kind, run->first, run->count);
    lane_tell_edit(lane, LANE_DROPPED, run->first, run->count, 0);
    if (UNLIKELY(lane->entries.returns != NULL))
        lane_forget_annotations(lane, run->first, run->first + run->count);
    run->count = 0;
}

void note_out_gone(const struct lane *lane, uint64_t position, const struct message *message)
{
    struct entry_chunk *chunk = entry_chunk_of(&lane->entries, position);

    /* A request that stayed behind would be counted for another message, which would then never be read. */
    bits_clear(&chunk->expected, (uint32_t)(position % ENTRIES_PER_CHUNK));
    chunk->out--;
    chunk->out_bytes -= MIN(chunk->out_bytes, queue_out_bytes(message));
}

void note_spilled_gone(struct lane *lane, uint64_t position)
{
    if (entries_body(&lane->entries, position) & SPILLED)
        log_settled(lane->host->spill->stream, 1);
}

void remove_from_page(struct lane *lane, struct entry_page *page, uint64_t number,
                      const struct entry_bits *gone, struct gone_run *run)
{
    uint64_t ready_bytes = page_ready_bytes(page);
    uint64_t bytes = page_bytes(page);
    struct entry_bits kept = bits_and(gone, &page->kept);

    for (uint32_t i = 0, end; bits_next_run(lane->queue->copy ? gone : &kept, &i, &end); i = end)
        note_gone_run(lane, run, number * ENTRIES_PER_CHUNK + i, end - i);
    if (lane->host->spill)
        log_settled(lane->host->spill->stream, bits_count(gone) - bits_count(&kept));
    lane->host->messages -= bits_count(gone);
    page_take(page, gone);
    entries_recount(&lane->entries, bytes, page_bytes(page));
    lane->ready_bytes += page_ready_bytes(page) - ready_bytes;
    if (bits_count(&page->live) == 0)
        entries_free_page(&lane->entries, &lane->host->store, number);
}

void flush_returned(struct lane *lane, struct returned_run *run)
{
    struct queue_identity identity = identity_of(lane);

    if (run->count > 0 && lane_has_log(lane))
        stage_return(lane->host->stage, &identity, run->first, run->count, run->returns);
    lane_tell_edit(lane, LANE_RETURNED, run->first, run->count, run->returns);
    run->count = 0;
}

void lane_set_returns(struct lane *lane, uint64_t position, uint32_t returns)
{
    struct returned_run run = {position, 1, returns};

    entries_set_returns(&lane->entries, &lane->host->store, position, returns);
    flush_returned(lane, &run);
}
