/* SPDX-License-Identifier: Apache-2.0 */
/* A copy changes its role. */
#include "core/queue/replica/copy.h"

#include "core/queue/classic/classic_internal.h"
#include "core/queue/index/expiry.h"
#include "core/queue/features/last_value.h"
#include "core/queue/features/steering.h"
#include "core/queue/lane/delivery_count.h"

/* The delay lane is made now, because a lane's span must be in the log before its first message. */
void queue_copy_attach(struct queue *queue, struct queue_copy *copy)
{
    if (queue->lane_count > 0)
        (void)classic_delay_lane(classic_of(queue));
    queue_commit_alone(queue);
    queue->copy = copy;
    queue->is_plain = false;
    queue->groups_records = true;
}

/* Returns a position behind all deliveries. Steering delivers out of order, and leaves gaps behind `next`. */
static uint64_t end_of_deliveries(const struct lane *lane)
{
    bool is_in_order = !classic_of(lane->queue)->policy && !(lane->has_gaps && lane->unacked > 0);

    return is_in_order ? lane->next : lane->entries.tail;
}

/* A span cuts off the receipts from its first sequence on. Those of a restore stay true if they name positions, and the
 * restore may be under way. */
static void begin_first_span(struct lane *lane, uint64_t term)
{
    struct receipts kept = {0};
    struct receipt receipt = {0};

    if (lane->spans.count == 0) {
        kept = lane->receipts;
        lane->receipts = (struct receipts){0};
    }
    lane_copy_begin_span(lane, term, 0, 0);
    while (receipts_next(&kept, receipt.end, &receipt))
        lane_copy_note_receipt(lane, &receipt, true);
    receipts_clear(&kept);
}

/* A queue that lived alone so far names its messages by their positions. Its mark is staged first, because a start trusts
 * the mark of a lane that has a span. */
static void lead_lane(struct lane *lane, uint64_t term, bool was_alone)
{
    if (was_alone) {
        lane_copy_mark(lane, end_of_deliveries(lane));
        begin_first_span(lane, term);
    } else {
        lane_copy_begin_span(lane, term, lane_copy_end(lane), lane->entries.tail);
    }
    lane->deliver_below = 0;
    lane->wanted_below = 0;
}

void queue_copy_lead(struct queue *queue, uint64_t term)
{
    struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++)
        lead_lane(lane, term, queue->state == QUEUE_LIVE);
    if (queue->lane_count > 0)
        classic_of(queue)->excess.is_known = false;
    if (queue->type_ops->lead)
        queue->type_ops->lead(queue, term);
    if (queue->state != QUEUE_LIVE) {
        queue->has_taken_over = true;
        queue_note_change(queue);
    }
    queue->state = QUEUE_LIVE;
    if (queue->copy->has_taken_counts)
        queue_resume_deliveries(queue);
    queue->copy->has_taken_counts = false;
    queue_attach(queue);
}

/* Unacknowledged messages stay so: their sessions will settle them. */
void queue_copy_follow(struct queue *queue)
{
    struct lane *lane;

    queue->state = QUEUE_FOLLOWING;
    queue->copy->missed_idle = false;
    queue->copy->wait = (struct consumer_wait){0};
    queue_note_change(queue); /* its messages leave this node's totals */
    queue->type_ops->follow(queue);
    queue->copy->awaits_claims = false;
    last_values_reset(queue);
    steering_reset(queue);
    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++) {
        requeued_restore_order(lane);
        lane_copy_flag(lane, lane->deliver_below);
    }
}

/* A timer that comes too early finds nothing due, and starts again for the right time. */
static void restart_timers(struct lane *lane)
{
    struct entries *entries = &lane->entries;
    uint64_t now_ms = lane->host->shard->now_ms;

    for (uint64_t p = entries_next_live(entries, 0); p < entries->tail;
         p = entries_next_live(entries, chunk_end(p))) {
        struct entry_page *page = entries_page(entries, p);
        struct holds *holds = entries_holds(entries, p);
        if (page)
            start_page_expiry(lane, page);
        else
            start_entry_expiry(lane, p, now_ms);
        if (holds)
            expiry_wake(&lane->host->store, &holds->timer, now_ms);
    }
}

void queue_copy_resume(struct queue *queue)
{
    struct queue_copy *copy = queue->copy;
    bool is_idle = copy->missed_idle && queue->consumer_count == 0;
    struct lane *lane;

    for (uint32_t i = 0; copy->missed_timers && (lane = queue_lane(queue, i)); i++)
        restart_timers(lane);
    if (copy->missed_timers && queue->settings.effective.expires_ms != QUEUE_NO_TTL &&
        (is_idle || timer_is_running(&queue->idle_timer))) {
        queue_delay_expiry(queue);
        is_idle = false;
    }
    copy->missed_timers = false;
    copy->missed_idle = false;
    queue_mark_dirty(queue);
    if (is_idle)
        queue->host->events->idle(queue);
}

void queue_copy_settle(struct queue *queue, uint64_t first, uint64_t count,
                       enum queue_settle_how how)
{
    struct lane *lane = queue_lane(queue, (uint32_t)(first >> LANE_SHIFT));

    if (queue->lane_count == 0)
        (void)queue->type_ops->settle(queue, first, count, how);
    if (!lane)
        return;
    if (how == QUEUE_SETTLE_DEAD)
        lane_settle_dead_of_copy(lane, first & LANE_REST, count);
    else
        (void)lane_settle(lane, first & LANE_REST, count,
                          queue->state == QUEUE_FOLLOWING ? QUEUE_SETTLE_RETURN : how);
}
