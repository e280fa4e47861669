/* SPDX-License-Identifier: Apache-2.0 */
/* Messages that wait for their time: new ones with a delivery time, and those that came back and are to be tried
 * again later. */
#include "base/bug.h"
#include "base/mem.h"
#include "core/content.h"
#include "core/queue/classic/classic_internal.h"
#include "core/queue/lane/due.h"
#include "core/queue/lane/unconfirmed.h"
#include "core/queue/paging/relocate.h"

/* Releasing so many messages takes as long as one that expires (classic_expire.c). */
#define RELEASED_PER_WORK 8U
/* A message may be released so much after its time: its time to live begins then at the latest. */
#define LATE_MS 20U

/* ---- the delay lane ---- */

/* With priorities a message waits in its lane. Else in one of its own: among others that come and go each would keep a
 * page to itself. */
struct lane *classic_delay_lane(struct classic_queue *classic)
{
    if (classic->queue.delayed || classic->queue.lane_count > 1)
        return classic->queue.delayed;
    lane_write_deferred(&classic->first_lane, UINT64_MAX);
    classic->queue.delayed = mem_alloc_zero(sizeof *classic->queue.delayed);
    lane_init(classic->queue.delayed, &classic->queue, classic->first_lane.host,
              classic->first_lane.incarnation, classic->queue.lane_count);
    classic->queue.is_plain = false;
    return classic->queue.delayed;
}

/* ---- holding ---- */

static uint64_t body_bytes_of(const struct lane *lane, uint64_t number,
                              const struct entry_bits *entries)
{
    uint64_t base = number * ENTRIES_PER_CHUNK;
    const struct entry_page *page = entries_page(&lane->entries, base);
    uint64_t bytes = 0;

    if (page)
        return page_body_bytes(page, entries);
    for (uint32_t i = bits_next(entries, 0); i < ENTRIES_PER_CHUNK; i = bits_next(entries, i + 1))
        bytes += entries_at(&lane->entries, base + i)->body_bytes;
    return bytes;
}

void lane_hold(struct lane *lane, uint64_t position, uint64_t until_ms)
{
    const struct entry_bits one = bits_from(position, position + 1);

    entries_hold(&lane->entries, &lane->host->store, position, until_ms);
    lane->unacked++;
    lane->held++;
    lane->held_bytes += body_bytes_of(lane, position / ENTRIES_PER_CHUNK, &one);
}

/* A page that lacks its sizes gives estimates, whose errors end with the last held message. */
void lane_end_holds(struct lane *lane, uint64_t number, const struct entry_bits *entries)
{
    uint32_t count = bits_count(entries);

    entries_release(&lane->entries, &lane->host->store, number * ENTRIES_PER_CHUNK, entries);
    lane->held -= count;
    if (lane->held == 0)
        lane->held_bytes = 0;
    else if (count > 0)
        lane->held_bytes -= MIN(body_bytes_of(lane, number, entries), lane->held_bytes);
}

static uint64_t own_ttl(const struct message *message)
{
    struct content_props props;
    uint64_t ttl = 0;

    if (content_props_parse(message_properties(message), &props) != 0 ||
        !(props.flags & CONTENT_HAS_EXPIRATION))
        return QUEUE_NO_TTL;
    for (size_t i = 0; i < props.expiration.len; i++) /* its publisher was refused else */
        if (props.expiration.data[i] >= '0' && props.expiration.data[i] <= '9')
            ttl = ttl * 10 + (uint64_t)(props.expiration.data[i] - '0');
    return ttl;
}

uint64_t lane_expiry_after(const struct lane *lane, const struct message *message,
                           uint64_t until_ms)
{
    uint64_t ttl = MIN(own_ttl(message), lane->queue->settings.effective.ttl_ms);
    return ttl == QUEUE_NO_TTL ? 0 : until_ms + LATE_MS + ttl;
}

/* The record of the time comes before that of the message: so there is never a message without its time. */
lsn_t lane_append_held(struct lane *lane, struct message *message, uint64_t until_ms)
{
    uint64_t position = lane->entries.tail;

    if (is_kept(lane, message)) {
        struct queue_identity identity = identity_of(lane);
        reserve_log(lane, message, true);
        stage_hold(lane->host->stage, &identity, &(struct held_run){position, until_ms, 1, false});
    }
    message->state = MESSAGE_UNACKED;
    (void)entries_push(&lane->entries, &lane->host->store, message);
    lane->host->messages++;
    lane_hold(lane, position, until_ms);
    if (lane->next == position)
        lane->next++;
    else
        lane->has_gaps = true;
    if (message->flags & MESSAGE_IN_RECEIVE)
        lane_note_unmoved(lane, position);
    queue_mark_dirty(lane->queue); /* others may be too many now */
    return is_kept(lane, message) ? log_message(lane, position, message) : 0;
}

/* ---- messages that came back ---- */

bool lane_retries_later(const struct lane *lane, enum queue_settle_how how)
{
    const struct queue_effective *effective = &lane->queue->settings.effective;

    if (LIKELY(effective->retry_type == RETRY_AT_ONCE) || effective->retry_min_ms == 0)
        return false;
    if (how == QUEUE_SETTLE_FAILED)
        return effective->retry_type != RETRY_RETURNED_LATER;
    return (how == QUEUE_SETTLE_REQUEUE || how == QUEUE_SETTLE_RELEASE) &&
           effective->retry_type != RETRY_FAILED_LATER;
}

static uint64_t wait_ms(const struct lane *lane, uint64_t position)
{
    const struct queue_effective *effective = &lane->queue->settings.effective;
    uint64_t min_ms = effective->retry_min_ms;
    uint64_t max_ms = MAX(effective->retry_max_ms, min_ms);
    uint64_t returns = delivery_count_of(lane, lane_read_returns(lane, position));

    return returns > max_ms / min_ms ? max_ms : min_ms * MAX(returns, 1ULL);
}

void flush_held(struct lane *lane, struct held_run *run)
{
    struct queue_identity identity = identity_of(lane);

    if (run->count > 0 && lane_has_log(lane))
        stage_hold(lane->host->stage, &identity, run);
    lane_tell_edit(lane, LANE_HELD, run->first, run->count, run->until_ms);
    run->count = 0;
}

void lane_hold_returned(struct lane *lane, struct held_run *run, uint64_t position, bool is_kept,
                        uint64_t until_ms)
{
    if (until_ms == 0)
        until_ms = lane->host->shard->now_ms + 1 + wait_ms(lane, position);
    lane_hold(lane, position, until_ms);
    if (!is_kept && !lane->queue->copy)
        return;
    if (run->count > 0 && run->count < RECORD_RETURN_MAX && run->until_ms == until_ms &&
        run->first + run->count == position) {
        run->count++;
        return;
    }
    flush_held(lane, run);
    *run = (struct held_run){position, until_ms, 1, true};
}

/* ---- releasing ---- */

static void release_in_chunk(struct lane *lane, struct entry_chunk *chunk,
                             const struct entry_bits *entries)
{
    uint64_t base = chunk->number * ENTRIES_PER_CHUNK;

    for (uint32_t i = bits_next(entries, 0); i < ENTRIES_PER_CHUNK; i = bits_next(entries, i + 1)) {
        struct message *message = chunk_message(chunk, i);
        message->state = MESSAGE_READY;
        lane->ready_bytes += message->body_bytes;
        if (message->expires_ms != 0)
            start_entry_expiry(lane, base + i, message->expires_ms);
    }
}

static void release_in_page(struct lane *lane, struct entry_page *page,
                            const struct entry_bits *entries)
{
    uint64_t ready_bytes = page_ready_bytes(page);

    page->unacked = bits_without(&page->unacked, entries);
    lane->ready_bytes += page_ready_bytes(page) - ready_bytes;
    start_page_expiry(lane, page);
}

void lane_release(struct lane *lane, uint64_t number, const struct entry_bits *entries)
{
    uint64_t base = number * ENTRIES_PER_CHUNK;
    struct entry_page *page = entries_page(&lane->entries, base);
    uint32_t count = bits_count(entries);

    lane_end_holds(lane, number, entries);
    if (count == 0)
        return;
    if (page)
        release_in_page(lane, page, entries);
    else
        release_in_chunk(lane, entries_chunk(&lane->entries, base), entries);
    lane->unacked -= count;
    lane->ready += count;
    for (uint32_t i = 0, end; bits_next_run(entries, &i, &end); i = end)
        lane_put_back(lane, base + i, end - i);
    queue_mark_dirty(lane->queue);
}

void lane_release_range(struct lane *lane, uint64_t position, uint64_t end)
{
    struct entry_bits range = bits_from(position, end);
    struct entry_bits held = lane_held_in(lane, position / ENTRIES_PER_CHUNK);

    held = bits_and(&held, &range);
    if (bits_count(&held) > 0)
        lane_release(lane, position / ENTRIES_PER_CHUNK, &held);
}

static bool release_due(struct lane *lane, uint64_t number, uint64_t until_ms)
{
    const struct holds *holds = entries_holds(&lane->entries, number * ENTRIES_PER_CHUNK);
    struct entry_bits due;

    if (!holds)
        return true;
    due = holds_due(holds, until_ms);
    lane->host->due.work += bits_count(&due) / RELEASED_PER_WORK;
    lane_release(lane, number, &due);
    return true;
}

void lane_hold_due(struct timer *timer)
{
    static const struct due_ops ops = {DUE_RELEASE, HOLD_STEP_MS, release_due};
    struct holds *holds = CONTAINER_OF(timer, struct holds, timer);

    due_add(lane_of(holds->owner), &ops, holds->number);
}

void lane_release_all(struct lane *lane)
{
    struct entries *entries = &lane->entries;

    for (uint64_t p = entries_next_live(entries, 0); lane->held > 0 && p < entries->tail;
         p = entries_next_live(entries, (p / ENTRIES_PER_CHUNK + 1) * ENTRIES_PER_CHUNK)) {
        struct entry_bits held = lane_held_in(lane, p / ENTRIES_PER_CHUNK);
        if (bits_count(&held) > 0)
            lane_release(lane, p / ENTRIES_PER_CHUNK, &held);
    }
}

/* Of one look, so that others get their turn. */
#define HANDED_OVER_AT_ONCE 16384U

void classic_hand_over_due(struct classic_queue *classic)
{
    uint32_t budget = HANDED_OVER_AT_ONCE;
    struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(&classic->queue, i)); i++) {
        struct gone_run gone = {.kind = RECORD_SETTLE};
        uint64_t position;
        while (budget > 0 && first_ready(lane, &position)) {
            lane_give_up_first(lane, position, &gone, DEATH_DUE);
            budget--;
        }
        flush_gone(lane, &gone);
    }
    if (budget == 0)
        queue_mark_dirty(&classic->queue);
}

/* ---- after a start ---- */

void lane_restore_hold(struct lane *lane, uint64_t position, uint64_t until_ms, bool was_delivered)
{
    struct entry_page *page = entries_page(&lane->entries, position);
    struct message *message = entries_at(&lane->entries, position);
    uint32_t i = (uint32_t)(position % ENTRIES_PER_CHUNK);
    uint64_t ready_bytes;

    if (message ? message->state != MESSAGE_READY
                : !page || !bits_has(&page->live, i) || bits_has(&page->unacked, i))
        return;
    if (message) {
        message->state = MESSAGE_UNACKED;
        message->flags &= (uint8_t)~MESSAGE_REDELIVERED;
        message->flags |= was_delivered ? MESSAGE_REDELIVERED : 0;
        lane->ready_bytes -= message->body_bytes;
    } else {
        ready_bytes = page_ready_bytes(page);
        bits_set(&page->unacked, i);
        bits_clear(&page->redelivered, i);
        if (was_delivered)
            bits_set(&page->redelivered, i);
        lane->ready_bytes += page_ready_bytes(page) - ready_bytes;
    }
    lane->ready--;
    lane->has_gaps = true;
    lane_hold(lane, position, until_ms);
}
