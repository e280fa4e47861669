/* SPDX-License-Identifier: Apache-2.0 */
/* The classic queue: ready messages expire, wherever in the queue they are. */
#include "core/queue/index/expiry.h"
#include "core/queue/classic/classic_internal.h"
#include "core/queue/lane/dead.h"
#include "core/queue/paging/load.h"

/* So many messages may expire in one turn, and a look at a chunk counts as so many of them. So a
 * million messages that expire together delay others by some hundred microseconds per turn. (All
 * their timers fire in the first turn, though.) */
#define WORK_PER_TURN 4096U
#define LOOK_WORK 8U
/* After a start, so many pages at a time are read for their expiry times. */
#define READS_AT_ONCE 64U
#define READ_AGAIN_MS 5U

void expire_head(struct lane *lane)
{
    struct gone_run gone = {.kind = RECORD_EXPIRE};
    uint64_t position;

    while (first_ready(lane, &position)) {
        struct message *message = entries_at(&lane->entries, position);
        if (!message || !is_expired(lane, message))
            break;
        take_first(lane, position, message);
        lane_give_up(lane, &gone, position, message, DEATH_EXPIRED);
        lane->queue->stats.expired++;
    }
    flush_gone(lane, &gone);
}

static void note_expired(struct lane *lane, uint64_t from, uint64_t end, uint64_t count)
{
    leave_ready(lane, from, end, count);
    lane->queue->stats.expired += count;
    queue_note_change(lane->queue);
    lane->host->expiry_work += (uint32_t)count;
}

/* ---- turns ---- */

/* Timers are started again so that the chunks are spread evenly over the next turns. */
bool lane_has_turn(struct lane *lane, struct timer *timer)
{
    struct queue_host *host = lane->host;
    struct shard *shard = host->shard;

    if (!queue_serves(lane->queue)) {
        if (lane->queue->copy)
            lane->queue->copy->missed_timers = true;
        return false;
    }
    if (host->expiry_turn != shard->turns) {
        host->expiry_turn = shard->turns;
        host->expiry_work = 0;
    }
    host->expiry_work += LOOK_WORK;
    if (host->expiry_work < WORK_PER_TURN)
        return true;
    timer_start(&shard->timers, timer, shard->now_ms + host->expiry_work / WORK_PER_TURN);
    return false;
}

/* ---- chunks in memory ---- */

/* Returns false when this was the last entry of the chunk, which is freed then. */
static bool expire_entry(struct lane *lane, struct gone_run *gone, struct entry_chunk *chunk,
                         uint64_t position, struct message *message)
{
    bool is_last = chunk->live == 1 && !has_dead_letters(lane);

    lane->ready_bytes -= message->body_bytes;
    lane_give_up(lane, gone, position, message, DEATH_EXPIRED);
    note_expired(lane, position, position + 1, 1);
    return !is_last;
}

static void expire_in_chunk(struct lane *lane, struct entry_chunk *chunk)
{
    struct gone_run gone = {.kind = RECORD_EXPIRE};
    uint64_t base = chunk->number * ENTRIES_PER_CHUNK;
    uint64_t end = MIN(lane->entries.tail, base + ENTRIES_PER_CHUNK);
    uint64_t next = UINT64_MAX;
    bool goes_on = true;

    for (uint64_t p = base + chunk->first; p < end && goes_on; p++) {
        struct message *message = chunk_message(chunk, (uint32_t)(p - base));
        if (message->state != MESSAGE_READY || message->expires_ms == 0)
            continue;
        if (is_expired(lane, message))
            goes_on = expire_entry(lane, &gone, chunk, p, message);
        else
            next = MIN(next, message->expires_ms);
    }
    flush_gone(lane, &gone);
    if (goes_on && next != UINT64_MAX)
        expiry_wake(&lane->host->store, &chunk->expiry, next);
}

/* ---- pages ---- */

/* The page was not read since the start, so its times are only in the log. */
static void read_times(struct lane *lane, struct page_expiry *expiry)
{
    struct shard *shard = lane->host->shard;

    if (lane->host->loads < READS_AT_ONCE)
        lane_load_message(lane, expiry->number * ENTRIES_PER_CHUNK, false);
    else
        timer_start(&shard->timers, &expiry->timer, shard->now_ms + READ_AGAIN_MS);
}

static void expire_in_page(struct lane *lane, struct page_expiry *expiry)
{
    struct gone_run gone = {.kind = RECORD_EXPIRE};
    uint64_t first = expiry->number * ENTRIES_PER_CHUNK;
    struct entry_page *page = entries_page(&lane->entries, first);
    struct entry_bits ready = bits_without(&page->live, &page->unacked);
    struct entry_bits due = page_expiry_due(expiry, &ready, lane->host->shard->now_ms);
    bool is_last = bits_count(&due) == bits_count(&page->live) && !has_dead_letters(lane);

    note_expired(lane, first, first + ENTRIES_PER_CHUNK, bits_count(&due));
    lane_give_up_in_page(lane, page, expiry->number, &due, &gone, DEATH_EXPIRED);
    flush_gone(lane, &gone);
    if (is_last)
        return;
    page->expires_ms = page_expiry_next(expiry, &page->live);
    start_page_expiry(lane, page);
}

/* ---- timers ---- */

/* A page that was not read may have an expired message from its earliest time on. */
static bool may_be_due(const struct lane *lane, uint64_t position)
{
    const struct entry_page *page = entries_page(&lane->entries, position);
    uint64_t now_ms = lane->host->shard->now_ms;
    struct entry_bits one = {0};

    if (!page)
        return is_expired(lane, entries_at(&lane->entries, position));
    if (!page->expiry)
        return false;
    if (page->expiry->kind == PAGE_EXPIRES_UNREAD)
        return page->expiry->from_ms <= now_ms;
    bits_set(&one, (uint32_t)(position % ENTRIES_PER_CHUNK));
    one = page_expiry_due(page->expiry, &one, now_ms);
    return bits_count(&one) > 0;
}

/* Timers fire in any order, but dead letters must keep that of their queue. So the timer of chunk `number` first lets the
 * expired messages at the head of the lane die. Returns false if it has been started again, because some remain. */
static bool expire_older(struct lane *lane, uint64_t number, struct timer *timer)
{
    struct shard *shard = lane->host->shard;
    uint64_t head;

    while (has_dead_letters(lane) && first_ready(lane, &head) &&
           head / ENTRIES_PER_CHUNK < number && may_be_due(lane, head)) {
        struct entry_page *page = entries_page(&lane->entries, head);

        if (page && page->expiry->kind == PAGE_EXPIRES_UNREAD) {
            timer_start(&shard->timers, timer, shard->now_ms + READ_AGAIN_MS);
            return false;
        }
        if (page)
            expire_in_page(lane, page->expiry);
        else
            expire_in_chunk(lane, entries_chunk(&lane->entries, head));
        if (!lane_has_turn(lane, timer))
            return false;
    }
    return true;
}

void lane_chunk_due(struct timer *timer)
{
    struct entry_chunk *chunk = CONTAINER_OF(timer, struct entry_chunk, expiry);
    struct lane *lane = lane_of(chunk->owner);

    if (lane_has_turn(lane, timer) && expire_older(lane, chunk->number, timer))
        expire_in_chunk(lane, chunk);
}

void lane_page_due(struct timer *timer)
{
    struct page_expiry *expiry = CONTAINER_OF(timer, struct page_expiry, timer);
    struct lane *lane = lane_of(expiry->owner);

    if (!lane_has_turn(lane, timer))
        return;
    if (expiry->kind == PAGE_EXPIRES_UNREAD)
        read_times(lane, expiry);
    else if (expire_older(lane, expiry->number, timer))
        expire_in_page(lane, expiry);
}
