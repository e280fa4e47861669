/* SPDX-License-Identifier: Apache-2.0 */
/* A copy does to its messages what its leader has done. */
#include "core/queue/classic/classic_internal.h"
#include "core/queue/features/past.h"
#include "core/queue/lane/keys.h"
#include "core/queue/replica/copy.h"

/* Positions that a copy passes over cost room in the ring of chunks. For a wider gap it begins a span. */
#define GAP_MAX 65536U

/* ---- spans ---- */

static bool has_receipt_in(const struct lane *lane, const struct span *span)
{
    struct receipt receipt;

    return receipts_next(&lane->receipts, span->first, &receipt) && receipt.first < span->end;
}

/* Drop the messages between spans, and forget older spans that have no message, receipt or id left. */
static void tidy_spans(struct lane *lane)
{
    struct spans *spans = &lane->spans;
    uint64_t end = 0;
    uint32_t kept = 0;

    for (uint32_t i = 0; i < spans->count; i++) {
        const struct span span = spans->items[i];
        const struct lane_key *id = lane_next_id(lane, span.position);
        lane_drop(lane, end, span.position);
        end = span_position(&span, span_end(&span, lane->entries.tail));
        if (i + 1 == spans->count || entries_next_live(&lane->entries, span.position) < end ||
            has_receipt_in(lane, &span) || (id && id->position < end))
            spans->items[kept++] = span;
    }
    spans->count = kept;
}

/* The span's record comes first. Else, after a crash in between, messages that were cut off would look acknowledged. */
void lane_copy_begin_span(struct lane *lane, uint64_t term, uint64_t first, uint64_t position)
{
    struct queue_identity identity;

    lane->epoch = term;
    identity = identity_of(lane);
    if (lane_has_log(lane))
        stage_span(lane->host->stage, &identity, lane->queue->copy_id, first, position);
    lane_cut_keys(lane, spans_position_of(&lane->spans, first, position), position);
    spans_begin(&lane->spans, term, first, position);
    receipts_cut(&lane->receipts, first);
    tidy_spans(lane);
}

void lane_copy_cut(struct lane *lane, uint64_t sequence)
{
    if (sequence < lane_copy_end(lane))
        lane_copy_begin_span(lane, 0, sequence, lane->entries.tail);
    else
        tidy_spans(lane); /* a crash may have ended the last cut half way */
}

/* The record of the time comes before that of the message, as on the leader. */
static void append_held(struct lane *lane, const struct message *message, uint64_t until_ms)
{
    struct held_run run = {lane->entries.tail, until_ms, 1,
                           (message->flags & MESSAGE_REDELIVERED) != 0};

    if (is_kept(lane, message)) {
        reserve_log(lane, message, true);
        flush_held(lane, &run);
    }
    lane_append_copied(lane, message);
    lane_restore_hold(lane, run.first, until_ms, run.was_delivered);
}

static void skip_positions(struct lane *lane, uint64_t count)
{
    entries_skip_to(&lane->entries, &lane->host->store, lane->entries.tail + count);
    lane->has_gaps = true;
}

void lane_copy_skip(struct lane *lane, uint64_t term, uint64_t sequence)
{
    uint64_t gap = sequence - lane_copy_end(lane);

    if (UNLIKELY(lane->spans.count == 0 || spans_last(&lane->spans)->term != term ||
                 gap > GAP_MAX)) {
        lane_copy_begin_span(lane, term, sequence, lane->entries.tail);
    } else if (UNLIKELY(gap > 0)) {
        skip_positions(lane, gap);
    }
}

void lane_copy_note_receipt(struct lane *lane, const struct receipt *receipt, bool is_persistent)
{
    struct queue_identity identity = identity_of(lane);

    if (UNLIKELY(receipt->end > lane_copy_end(lane)))
        skip_positions(lane, receipt->end - lane_copy_end(lane));
    receipts_add(&lane->receipts, receipt);
    if ((is_persistent || classic_of(lane->queue)->stores_all) && lane_has_log(lane))
        stage_receipt(lane->host->stage, &identity, lane->entries.tail, receipt);
}

void lane_copy_add(struct lane *lane, uint64_t term, uint64_t sequence,
                   const struct message *message, uint64_t until_ms)
{
    struct message persistent;

    if (UNLIKELY(classic_of(lane->queue)->stores_all)) {
        persistent = *message;
        persistent.flags |= MESSAGE_PERSISTENT;
        message = &persistent;
    }
    lane_copy_skip(lane, term, sequence);
    if (UNLIKELY(until_ms != 0))
        append_held(lane, message, until_ms);
    else
        lane_append_copied(lane, message);
}

/* ---- messages that came back, or wait ---- */

/* A message that this copy delivered when it led is in `returned`, and would be there twice after its time. It stays ready:
 * if this copy leads again, that one retry comes early. */
static void hold(struct lane *lane, uint64_t position, uint64_t until_ms)
{
    struct held_run run = {position, until_ms, 1, position < lane->marked};

    if (position >= lane->next) {
        lane_release_range(lane, position, position + 1);
        lane_restore_hold(lane, position, until_ms, run.was_delivered);
    } else if (is_held(lane, position)) {
        struct entry_bits one = bits_from(position, position + 1);

        entries_release(&lane->entries, &lane->host->store, position, &one);
        entries_hold(&lane->entries, &lane->host->store, position, until_ms);
    } else {
        return;
    }
    flush_held(lane, &run);
}

void lane_copy_edit(struct lane *lane, const struct lane_edit *edit)
{
    const struct entries *entries = &lane->entries;

    if (edit->kind == LANE_DROPPED && edit->value != 0) {
        lane_retire_copied(lane, edit->first, edit->end, edit->value);
        return;
    }
    if (edit->kind == LANE_DROPPED) {
        lane_drop(lane, edit->first, edit->end);
        return;
    }
    lane->queue->copy->has_taken_counts |= edit->kind == LANE_RETURNED;
    for (uint64_t p = entries_next_live(entries, edit->first); p < edit->end;
         p = entries_next_live(entries, p + 1)) {
        if (edit->kind == LANE_RETURNED)
            lane_set_returns(lane, p, (uint32_t)edit->value);
        else
            hold(lane, p, edit->value);
    }
}

/* ---- what may have been delivered ---- */

void lane_copy_mark(struct lane *lane, uint64_t position)
{
    if (position <= lane->marked)
        return;
    lane->marked = position;
    if (lane_has_log(lane))
        stage_delivered(lane->host->stage, lane->incarnation, position);
}

/* Returns the position where it goes on. */
static uint64_t flag_some(struct lane *lane, uint64_t position, uint64_t end, bool is_redelivered)
{
    struct entry_page *page = entries_page(&lane->entries, position);
    struct entry_bits range;

    if (!page) {
        struct message *message = entries_at(&lane->entries, position);

        message->flags &= (uint8_t)~MESSAGE_REDELIVERED;
        message->flags |= is_redelivered ? MESSAGE_REDELIVERED : 0;
        return position + 1;
    }
    range = bits_from(position, end);
    page->redelivered = is_redelivered ? bits_or(&page->redelivered, &range)
                                       : bits_without(&page->redelivered, &range);
    return chunk_end(position);
}

static void flag_range(struct lane *lane, uint64_t first, uint64_t end, bool is_redelivered)
{
    uint64_t p = entries_next_live(&lane->entries, first);

    while (p < end)
        p = entries_next_live(&lane->entries, flag_some(lane, p, end, is_redelivered));
}

void lane_flag_redelivered(struct lane *lane, uint64_t first, uint64_t end)
{
    flag_range(lane, first, end, true);
}

void lane_copy_unflag(struct lane *lane, uint64_t first, uint64_t end)
{
    flag_range(lane, first, end, false);
    lane->flagged_below = MIN(lane->flagged_below, first);
}

void lane_copy_flag(struct lane *lane, uint64_t position)
{
    flag_range(lane, lane->flagged_below, position, true);
    lane->flagged_below = MAX(lane->flagged_below, position);
    lane_copy_mark(lane, position);
}
