/* SPDX-License-Identifier: Apache-2.0 */
/* The classic queue: ready messages expire, wherever in the queue they are. */
#include "core/queue/index/expiry.h"
#include "core/queue/classic/classic_internal.h"
#include "core/queue/lane/dead.h"
#include "core/queue/lane/due.h"
#include "core/queue/paging/load.h"

/* After a start, so many pages at a time are read for their expiry times. */
#define READS_AT_ONCE 64U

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
    }
    flush_gone(lane, &gone);
}

static void note_expired(struct lane *lane, uint64_t from, uint64_t end, uint64_t count)
{
    leave_ready(lane, from, end, count);
    queue_note_change(lane->queue);
    lane->host->due.work += (uint32_t)count;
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

static void expire_in_chunk(struct lane *lane, struct entry_chunk *chunk, uint64_t until_ms)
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
        /* Expiry stops once the rest of the backlog fits the prefetch of a consumer whose socket is full (output_wait.h). */
        if (message->expires_ms <= until_ms && is_expired(lane, message))
            goes_on = expire_entry(lane, &gone, chunk, p, message);
        else
            next = MIN(next, message->expires_ms);
    }
    flush_gone(lane, &gone);
    if (goes_on && next != UINT64_MAX)
        expiry_wake(&lane->host->store, &chunk->expiry, next);
}

/* ---- pages ---- */

/* Returns true if the page must be read to find its expired messages. After a restart, only its earliest expiry is known. */
static bool needs_times(const struct entry_page *page, uint64_t until_ms)
{
    return page && page->expiry && page->expiry->kind == PAGE_EXPIRES_UNREAD &&
           page->expires_ms <= until_ms && bits_count(&page->live) > bits_count(&page->unacked);
}

/* Requests page `number` and the due pages after it together, so that expiry does not wait for the disk once per page. */
static void read_times(struct lane *lane, uint64_t number, uint64_t until_ms)
{
    for (uint64_t i = 0; i < READS_AT_ONCE && lane->host->loads < READS_AT_ONCE; i++) {
        uint64_t position = (number + i) * ENTRIES_PER_CHUNK;

        if (needs_times(entries_page(&lane->entries, position), until_ms))
            lane_load_message(lane, position, false);
    }
}

static void expire_in_page(struct lane *lane, struct page_expiry *expiry, uint64_t until_ms)
{
    struct gone_run gone = {.kind = RECORD_EXPIRE};
    uint64_t first = expiry->number * ENTRIES_PER_CHUNK;
    struct entry_page *page = entries_page(&lane->entries, first);
    struct entry_bits ready = bits_without(&page->live, &page->unacked);
    struct entry_bits due = page_expiry_due(expiry, &ready, until_ms);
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

static bool expire_due(struct lane *lane, uint64_t number, uint64_t until_ms)
{
    uint64_t first = number * ENTRIES_PER_CHUNK;
    struct entry_page *page = entries_page(&lane->entries, first);
    struct entry_chunk *chunk = page ? NULL : entries_chunk(&lane->entries, first);

    if (until_ms > lane_expiry_time(lane))
        return false;
    if (needs_times(page, until_ms)) {
        read_times(lane, number, until_ms);
        return false;
    }
    if (chunk)
        expire_in_chunk(lane, chunk, until_ms);
    else if (page && page->expiry && page->expiry->kind != PAGE_EXPIRES_UNREAD)
        expire_in_page(lane, page->expiry, until_ms);
    else if (page)
        start_page_expiry(lane, page);
    return true;
}

static const struct due_ops expiry_ops = {DUE_EXPIRY, EXPIRY_STEP_MS, expire_due};

void lane_chunk_due(struct timer *timer)
{
    struct entry_chunk *chunk = CONTAINER_OF(timer, struct entry_chunk, expiry);

    due_add(lane_of(chunk->owner), &expiry_ops, chunk->number);
}

void lane_page_due(struct timer *timer)
{
    struct page_expiry *expiry = CONTAINER_OF(timer, struct page_expiry, timer);

    due_add(lane_of(expiry->owner), &expiry_ops, expiry->number);
}
