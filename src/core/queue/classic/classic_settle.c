/* SPDX-License-Identifier: Apache-2.0 */
/* The classic queue: settle, purge and clear. Messages in memory go one by one, those in pages 128
 * at a time. */
#include "base/bug.h"
#include "base/mem.h"
#include "core/queue/classic/annotations.h"
#include "core/queue/classic/classic_internal.h"
#include "core/queue/lane/dead.h"
#include "core/queue/lane/due.h"
#include "core/queue/lane/keys.h"

/* ---- settling ---- */

struct settling {
    enum queue_settle_how how; /* a plain kind */
    bool counts_returns;
    enum queue_settle_how counted_as; /* QUEUE_SETTLE_FAILED or QUEUE_SETTLE_RELEASE */
    bool is_untried;
    bool goes_last;
    struct position_run back; /* positions that are ready again; mostly they are one run */
    struct gone_run gone;
    struct returned_run returned; /* of a queue that counts them */
    bool retries_later;           /* those that came back wait before they are ready again */
    uint64_t until_ms;            /* they wait until then; 0: as long as the queue's settings say */
    struct held_run held;
};

static void flush_back(struct lane *lane, const struct settling *settling)
{
    if (settling->goes_last)
        lane_put_last(lane, settling->back.first, settling->back.count);
    else
        lane_put_back(lane, settling->back.first, settling->back.count);
}

static void requeue_run(struct lane *lane, struct settling *settling, uint64_t first,
                        uint64_t count)
{
    struct position_run *back = &settling->back;

    lane->ready += count;
    if (back->count > 0 && back->first + back->count == first) {
        back->count += count;
        return;
    }
    if (back->count > 0)
        flush_back(lane, settling);
    *back = (struct position_run){first, count};
}

static bool was_delivered(enum queue_settle_how how)
{
    return how == QUEUE_SETTLE_REQUEUE || how == QUEUE_SETTLE_FAILED || how == QUEUE_SETTLE_RELEASE;
}

static bool is_marked(enum queue_settle_how how)
{
    return was_delivered(how) || how == QUEUE_SETTLE_OVERTAKEN;
}

static bool is_requeue(enum queue_settle_how how)
{
    return is_marked(how) || how == QUEUE_SETTLE_RETURN;
}

/* Until when do the messages of an unreachable consumer wait? 0: they do not. The next single active consumer needs them
 * at once, to get all in their order. */
static uint64_t disconnected_until_ms(const struct queue *queue)
{
    uint64_t wait_ms = queue->settings.effective.disconnected_timeout_ms;

    if (queue->ref.type != QUEUE_QUORUM || queue->settings.single_active_consumer)
        return 0;
    if (wait_ms == QUEUE_NO_LIMIT)
        wait_ms = queue->host->events->disconnected_timeout_ms(queue->host);
    return wait_ms > 0 ? queue->host->shard->now_ms + MIN(wait_ms, (uint64_t)HOLD_MAX_MS) : 0;
}

/* Decides what becomes of messages that a client had, and that come back in this way. */
static void plan_return(const struct lane *lane, struct settling *settling,
                        enum queue_settle_how how)
{
    const struct queue *queue = lane->queue;
    const struct quorum_rules *rules = queue_quorum_rules(&queue->settings);
    bool is_failure;

    if (how == QUEUE_SETTLE_UNREACHABLE) {
        settling->until_ms = MAX(settling->until_ms, disconnected_until_ms(queue));
        if (rules->limits_failures)
            settling->how = QUEUE_SETTLE_REQUEUE;
    }
    /* RabbitMQ takes basic.reject for a failure only since it has two counters. */
    is_failure = settling->how == QUEUE_SETTLE_FAILED &&
                 (how != QUEUE_SETTLE_FAILED_LAST || rules->limits_failures);
    settling->counted_as = is_failure ? QUEUE_SETTLE_FAILED : QUEUE_SETTLE_RELEASE;
    settling->retries_later = lane_retries_later(lane, settling->how);
    settling->counts_returns =
        settling->retries_later || how == QUEUE_SETTLE_FAILED_COUNTED ||
        (tells_returns(queue) && (settling->how != QUEUE_SETTLE_RELEASE || rules->counts_releases));
    settling->counts_returns &= !(how == QUEUE_SETTLE_UNREACHABLE && queue->is_migrated);
    settling->retries_later |= settling->until_ms != 0;
    /* A negative limit is none. A counted failure keeps its place, and so does a value that may be outdated. */
    settling->goes_last = !is_failure && how >= QUEUE_SETTLE_REQUEUE_LAST &&
                          how <= QUEUE_SETTLE_RELEASE_LAST && queue->ref.type == QUEUE_QUORUM &&
                          queue->settings.effective.delivery_limit > INT64_MAX &&
                          queue->settings.effective.last_value_header.len == 0;
}

static void count_rejection(struct lane *lane, const struct settling *settling, uint64_t position)
{
    if (lane->queue->ref.type == QUEUE_QUORUM && has_dead_letters(lane))
        lane_keep_failures(lane, position, !settling->is_untried);
}

static void settle_entry(struct lane *lane, struct settling *settling, uint64_t position)
{
    struct message *message = entries_at(&lane->entries, position);

    if (!message || message->state != MESSAGE_UNACKED || is_held(lane, position))
        return;
    lane->unacked--;
    if (settling->counts_returns &&
        !count_entry_return(lane, &settling->returned, position, message, settling->counted_as)) {
        lane_give_up(lane, &settling->gone, position, message, DEATH_DELIVERY_LIMIT);
        return;
    }
    if (is_requeue(settling->how)) {
        if (is_marked(settling->how))
            message->flags |= MESSAGE_REDELIVERED;
        if (UNLIKELY(settling->retries_later)) {
            lane_hold_returned(lane, &settling->held, position, is_kept(lane, message),
                               settling->until_ms);
            return;
        }
        message->state = MESSAGE_READY;
        lane->ready_bytes += message->body_bytes;
        requeue_run(lane, settling, position, 1);
        if (message->expires_ms != 0)
            start_entry_expiry(lane, position, message->expires_ms);
        return;
    }
    if (settling->how == QUEUE_SETTLE_DEAD) {
        lane->dead--;
        lane->queue->stats.buried++;
    } else if (settling->how == QUEUE_SETTLE_ACK) {
        lane->queue->stats.acked++;
    }
    if (settling->how == QUEUE_SETTLE_REJECT) {
        count_rejection(lane, settling, position);
        lane_give_up(lane, &settling->gone, position, message, DEATH_REJECTED);
        return;
    }
    note_gone(lane, &settling->gone, position, message);
    drop_entry(lane, position, message);
}

static void requeue_in_page(struct lane *lane, struct settling *settling, struct entry_page *page,
                            uint64_t number, const struct entry_bits *bits)
{
    uint64_t ready_bytes = page_ready_bytes(page);

    if (is_marked(settling->how))
        page->redelivered = bits_or(&page->redelivered, bits);
    page->unacked = bits_without(&page->unacked, bits);
    lane->ready_bytes += page_ready_bytes(page) - ready_bytes;
    start_page_expiry(lane, page);
    for (uint32_t i = 0, end; bits_next_run(bits, &i, &end); i = end)
        requeue_run(lane, settling, number * ENTRIES_PER_CHUNK + i, end - i);
}

static void hold_in_page(struct lane *lane, struct settling *settling, struct entry_page *page,
                         uint64_t number, const struct entry_bits *bits)
{
    bool has_log = stage_keeps(lane->host->stage);

    page->redelivered = bits_or(&page->redelivered, bits);
    for (uint32_t i = bits_next(bits, 0); i < ENTRIES_PER_CHUNK; i = bits_next(bits, i + 1))
        lane_hold_returned(lane, &settling->held, number * ENTRIES_PER_CHUNK + i,
                           has_log && bits_has(&page->kept, i), settling->until_ms);
}

static void requeue_counted(struct lane *lane, struct settling *settling, struct entry_page *page,
                            uint64_t number, const struct entry_bits *bits)
{
    struct entry_bits too_often =
        count_page_returns(lane, &settling->returned, page, number, bits, settling->counted_as);
    struct entry_bits others = bits_without(bits, &too_often);

    if (settling->retries_later)
        hold_in_page(lane, settling, page, number, &others);
    else
        requeue_in_page(lane, settling, page, number, &others);
    if (bits_count(&too_often) > 0)
        lane_give_up_in_page(lane, page, number, &too_often, &settling->gone, DEATH_DELIVERY_LIMIT);
}

/* Settle the part of [position, end) that is in the page. Returns the first position of the next
 * chunk. */
static uint64_t settle_in_page(struct lane *lane, struct settling *settling,
                               struct entry_page *page, uint64_t position, uint64_t end)
{
    uint64_t number = position / ENTRIES_PER_CHUNK;
    uint64_t base = number * ENTRIES_PER_CHUNK;
    struct entry_bits bits =
        bits_range((uint32_t)(position - base), (uint32_t)MIN(end - base, ENTRIES_PER_CHUNK));

    bits = bits_and(&bits, &page->unacked);
    if (UNLIKELY(page->holds != NULL))
        bits = bits_without(&bits, &page->holds->held);
    lane->unacked -= bits_count(&bits);
    if (settling->counts_returns) {
        requeue_counted(lane, settling, page, number, &bits);
    } else if (settling->retries_later) {
        hold_in_page(lane, settling, page, number, &bits);
    } else if (is_requeue(settling->how)) {
        requeue_in_page(lane, settling, page, number, &bits);
    } else if (settling->how == QUEUE_SETTLE_DEAD) {
        lane->dead -= bits_count(&bits);
        lane->queue->stats.buried += bits_count(&bits);
        remove_from_page(lane, page, number, &bits, &settling->gone);
    } else if (settling->how == QUEUE_SETTLE_REJECT) {
        for (uint32_t i = bits_next(&bits, 0); i < ENTRIES_PER_CHUNK; i = bits_next(&bits, i + 1))
            count_rejection(lane, settling, base + i);
        lane_give_up_in_page(lane, page, number, &bits, &settling->gone, DEATH_REJECTED);
    } else {
        lane->queue->stats.acked += bits_count(&bits);
        remove_from_page(lane, page, number, &bits, &settling->gone);
    }
    return base + ENTRIES_PER_CHUNK;
}

/* A classic queue drops what is too much before consumers get it. A session that ends returns its messages in several runs,
 * and the oldest may be in the last, so then the next dispatch does that. */
static void trim_after_return(struct queue *queue, enum queue_settle_how how)
{
    if (how == QUEUE_SETTLE_FAILED)
        classic_of(queue)->must_trim_returns = true;
    else
        classic_keep_length(classic_of(queue), true);
}

/* A value that was replaced while a consumer held it must not wait again or be dead-lettered, or it could follow its
 * successor. A follower keeps the value, because the consumer may claim it from the next leader. */
static COLD void drop_outdated(struct lane *lane, uint64_t first, uint64_t end)
{
    if (lane->queue->state == QUEUE_FOLLOWING)
        return;
    for (uint64_t position = first; position < end; position++) {
        if (!lane_is_outdated(lane, position) || lane_is_ready(lane, position) ||
            is_held(lane, position))
            continue;
        lane_secure_successor(lane, position);
        lane_drop(lane, position, position + 1);
    }
}

static lsn_t settle_alike(struct lane *lane, uint64_t first, uint64_t count,
                          enum queue_settle_how how, uint64_t until_ms)
{
    struct settling settling = {.how = how, .gone = {.kind = RECORD_SETTLE}};
    uint64_t end = first + count;

    if (how != QUEUE_SETTLE_ACK) {
        settling.how = settle_plain_kind(how);
        settling.until_ms = until_ms;
        settling.is_untried = how == QUEUE_SETTLE_REJECT_UNTRIED;
        lane_write_deferred(lane, end);
        if (was_delivered(settling.how))
            plan_return(lane, &settling, how);
        if (lane->keys && (is_requeue(settling.how) || settling.how == QUEUE_SETTLE_REJECT))
            drop_outdated(lane, first, end);
        if (is_requeue(settling.how) && !settling.counts_returns)
            lane_uncount_deliveries(lane, first, end);
    }
    for (uint64_t position = first; position < end;) {
        struct entry_page *page = entries_page(&lane->entries, position);
        if (UNLIKELY(page))
            position = settle_in_page(lane, &settling, page, position, end);
        else
            settle_entry(lane, &settling, position++);
    }
    flush_gone(lane, &settling.gone);
    if (UNLIKELY(settling.returned.count > 0))
        flush_returned(lane, &settling.returned);
    if (UNLIKELY(settling.held.count > 0))
        flush_held(lane, &settling.held);
    if (settling.back.count > 0) {
        flush_back(lane, &settling);
        queue_mark_dirty(lane->queue);
        if (UNLIKELY(!lane->queue->is_plain) && was_delivered(settling.how) &&
            lane->queue->ref.type == QUEUE_CLASSIC)
            trim_after_return(lane->queue, how);
    }
    return settling.gone.lsn;
}

/* The annotations of each message may say when it is to be tried again. */
static COLD lsn_t return_annotated(struct lane *lane, uint64_t first, uint64_t end,
                                   enum queue_settle_how how)
{
    lsn_t lsn = 0;

    for (uint64_t next; first < end; first = next) {
        uint64_t until_ms = lane_retry_time_ms(lane, first);

        next = first + 1;
        while (next < end && lane_retry_time_ms(lane, next) == until_ms)
            next++;
        lsn = MAX(lsn, settle_alike(lane, first, next - first, how, until_ms));
    }
    return lsn;
}

static inline lsn_t settle_current(struct lane *lane, uint64_t first, uint64_t count,
                                   enum queue_settle_how how)
{
    if (UNLIKELY(lane->entries.returns != NULL) && lane->entries.returns->annotation_bytes > 0 &&
        was_delivered(settle_plain_kind(how)))
        return return_annotated(lane, first, first + count, how);
    return settle_alike(lane, first, count, how, 0);
}

/* A settle may come from before a failover, and another leader may have retired its messages since. */
lsn_t lane_settle_around_retired(struct lane *lane, uint64_t first, uint64_t end,
                                 enum queue_settle_how how)
{
    lsn_t lsn = 0;

    for (uint64_t p = first; p < end; p = chunk_end(p)) {
        struct entry_bits retired = lane_retired_in(lane, p / ENTRIES_PER_CHUNK);
        struct entry_bits range = bits_from(p, end);
        retired = bits_and(&retired, &range);
        for (uint32_t i = 0, stop; bits_next_run(&retired, &i, &stop); i = stop) {
            uint64_t base = p - p % ENTRIES_PER_CHUNK;
            lsn = MAX(lsn, settle_current(lane, first, base + i - first, how));
            first = base + stop;
        }
    }
    return MAX(lsn, settle_current(lane, first, end - first, how));
}

lsn_t lane_settle(struct lane *lane, uint64_t first, uint64_t count, enum queue_settle_how how)
{
    const struct dispatch_policy *policy = classic_of(lane->queue)->policy;

    if (UNLIKELY(policy != NULL))
        return policy->settle(lane, first, count, how);
    if (UNLIKELY(lane->past != NULL))
        return lane_settle_around_retired(lane, first, first + count, how);
    return settle_current(lane, first, count, how);
}

/* ---- purging ---- */

static void purge_page(struct lane *lane, struct entry_page *page, uint64_t position,
                       struct gone_run *gone)
{
    uint64_t number = position / ENTRIES_PER_CHUNK;
    struct entry_bits bits = bits_without(&page->live, &page->unacked);

    lane->ready -= bits_count(&bits);
    remove_from_page(lane, page, number, &bits, gone);
}

static void purge_entry(struct lane *lane, uint64_t position, struct gone_run *gone)
{
    struct message *message = entries_at(&lane->entries, position);

    if (!message || message->state != MESSAGE_READY)
        return;
    lane->ready--;
    lane->ready_bytes -= message->body_bytes;
    note_gone(lane, gone, position, message);
    drop_entry(lane, position, message);
}

uint64_t lane_purge_unready(struct lane *lane, struct position_run run, enum queue_settle_how how,
                            lsn_t *lsn)
{
    uint64_t before = lane->unacked - lane->retired;

    (void)lane_keep_for_undo(lane, (struct undo_range){run.first, run.first + run.count, false},
                             lsn);
    /* This drops only what undo has not kept, but it frees the message groups of all of them. */
    *lsn = MAX(*lsn, lane_settle(lane, run.first, run.count, how));
    return before - (lane->unacked - lane->retired);
}

/* An undo can restore these messages once their file is repaired. Returns their number. */
static uint64_t lane_purge_set_aside(struct lane *lane, lsn_t *lsn)
{
    struct positions *set = &lane->set_aside;
    uint64_t purged = 0;

    for (uint32_t i = 0; i < set->run_count; i++)
        purged += lane_purge_unready(lane, set->runs[i], QUEUE_SETTLE_ACK, lsn);
    positions_fini(set);
    return purged;
}

/* Drop all ready messages. `position` is the lowest of them. */
static void purge_from(struct lane *lane, uint64_t position, struct gone_run *gone)
{
    struct entries *entries = &lane->entries;

    position = entries_next_live(entries, position);
    while (lane->ready > 0 && position < entries->tail) {
        struct entry_page *page = entries_page(entries, position);
        uint64_t next = position + 1;
        if (UNLIKELY(page)) {
            next = (position / ENTRIES_PER_CHUNK + 1) * ENTRIES_PER_CHUNK;
            purge_page(lane, page, position, gone);
        } else {
            purge_entry(lane, position, gone);
        }
        position = entries_next_live(entries, next);
    }
}

uint64_t lane_purge(struct lane *lane, lsn_t *lsn)
{
    struct gone_run gone = {.kind = RECORD_SETTLE};
    uint64_t purged;
    uint64_t position;

    lane_write_deferred(lane, UINT64_MAX);
    lane_release_all(lane);
    requeued_restore_order(lane);
    expire_head(lane);
    purged = lane->ready + lane_purge_set_aside(lane, lsn);
    if (first_ready(lane, &position) &&
        !lane_keep_for_undo(lane, (struct undo_range){position, lane->entries.tail, true}, lsn))
        purge_from(lane, position, &gone);
    BUG_ON(lane->ready != 0, "%llu messages are left by a purge", (unsigned long long)lane->ready);
    positions_fini(&lane->returned);
    lane->next = lane->entries.tail;
    flush_gone(lane, &gone);
    *lsn = MAX(*lsn, gone.lsn);
    return purged;
}

/* ---- the end ---- */

void lane_clear(struct lane *lane)
{
    struct entries *entries = &lane->entries;

    lane_free_unconfirmed(lane);
    lane_free_keys(lane);
    for (uint64_t p = entries_next_resident(entries, 0); p < entries->tail;
         p = entries_next_resident(entries, p + 1))
        drop_entry(lane, p, entries_at(entries, p));
    lane->host->messages -= entries_fini(entries, &lane->host->store);
    list_remove(&lane->unmoved);
    due_free(lane);
    lane_free_past(lane);
    requeued_free(lane);
    positions_fini(&lane->returned);
    positions_fini(&lane->set_aside);
    mem_free(lane->spans.items);
    lane->spans = (struct spans){0};
    receipts_clear(&lane->receipts);
}
