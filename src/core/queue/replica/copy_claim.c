/* SPDX-License-Identifier: Apache-2.0 */
/* A new leader hands messages back to the consumers that got them from an earlier one. */
#include "core/queue/classic/classic_internal.h"
#include "core/queue/features/turns.h"
#include "core/queue/lane/delivery_count.h"
#include "core/queue/lane/retired.h"
#include "core/queue/model/consumer.h"
#include "core/queue/replica/copy.h"

struct message_name queue_copy_name(const struct queue *queue, uint64_t position)
{
    const struct lane *lane = queue_lane(queue, (uint32_t)(position >> LANE_SHIFT));
    const struct span *span = lane ? spans_at(&lane->spans, position & LANE_REST) : NULL;

    if (!span)
        return (struct message_name){0};
    return (struct message_name){
        position_with_lane(lane, span_sequence(span, position & LANE_REST)),
        epoch_of_term(span->term)};
}

bool queue_copy_find(const struct queue *queue, uint64_t sequence, uint64_t *position)
{
    const struct lane *lane = queue_lane(queue, (uint32_t)(sequence >> LANE_SHIFT));
    uint64_t p;

    if (!lane)
        return false;
    p = lane_copy_position(lane, sequence & LANE_REST);
    *position = position_with_lane(lane, p);
    return p < lane->entries.tail && entries_next_live(&lane->entries, p) == p &&
           !lane_is_retired(lane, p) && queue_copy_name(queue, *position).sequence == sequence;
}

bool queue_copy_is_rejected(const struct queue *queue, uint64_t position)
{
    struct lane *lane = queue_lane(queue, (uint32_t)(position >> LANE_SHIFT));
    uint64_t p = position & LANE_REST;

    return is_mark_of_rejected(return_counts_get(lane->entries.returns, p)) &&
           !lane_is_ready(lane, p);
}

/* Dispatch takes the live messages from `next` on for ready. So `next` moves behind a claimed message, and the ready
 * messages that it passes count as returned. */
static void pass_claimed(struct lane *lane, uint64_t position)
{
    const struct entries *entries = &lane->entries;

    for (uint64_t p = entries_next_live(entries, lane->next); p < position;
         p = entries_next_live(entries, p + 1))
        if (lane_is_ready(lane, p))
            lane_add_returned(lane, p, 1);
    lane->next = MAX(lane->next, position + 1);
    lane->has_gaps = true;
}

bool queue_copy_claim(struct queue *queue, uint64_t position, struct consumer *consumer)
{
    struct lane *lane = queue_lane(queue, (uint32_t)(position >> LANE_SHIFT));
    struct turns *turns = classic_of(queue)->policy ? steering_of(queue)->turns : NULL;
    uint64_t p = position & LANE_REST;

    if (is_held(lane, p))
        lane_release_range(lane, p, p + 1); /* a follower's timers release nothing */
    if (!lane_take_ready(lane, p))
        return false;
    lane->unacked++;
    if (turns)
        turns_claimed(turns, lane, p, consumer);
    else
        pass_claimed(lane, p);
    /* A first delivery may be counted too, since a leader that took it over saw it as redelivered. */
    lane_resume_delivery(lane, p);
    if (consumer)
        consumer->unacked++;
    queue_note_change(queue);
    return true;
}
