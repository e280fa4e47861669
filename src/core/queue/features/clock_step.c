/* SPDX-License-Identifier: Apache-2.0 */
/* Expiry and delivery times are kept by the shard's clock, so only those that the start has read must move at a step.
 * Stamps are kept by the wall clock, so only those of this run must move. */
#include "core/queue/features/clock_step.h"

#include "core/queue/features/past.h"
#include "core/queue/features/remains.h"
#include "core/queue/index/expiry.h"
#include "core/queue/index/holds.h"
#include "core/queue/lane/ready.h"
#include "core/queue/paging/load.h"

/* The refresh leaves most of the reader's time to consumers, and most of a turn to clients. */
#define READS_AT_ONCE 32U
#define LOOKS_PER_CALL 4096U

/* ---- expiry ---- */

/* The shard's time of the same date after the step. It is never 0, which would mean "never". */
static uint64_t same_date_ms(uint64_t shard_ms, int64_t step_ms)
{
    return (uint64_t)MAX((int64_t)shard_ms - step_ms, 1);
}

static void step_chunk(struct lane *lane, struct entry_chunk *chunk, int64_t step_ms)
{
    uint64_t base = chunk->number * ENTRIES_PER_CHUNK;
    bool has_durations = false;

    for (uint64_t p = base; p < MIN(chunk_end(base), lane->entries.tail); p++) {
        struct message *message = entries_at(&lane->entries, p);
        if (!message || message->expires_ms == 0)
            continue;
        if (p >= lane->dated_below) {
            has_durations = true;
            continue;
        }
        message->expires_ms = same_date_ms(message->expires_ms, step_ms);
        start_entry_expiry(lane, p, message->expires_ms);
    }
    if (has_durations)
        lane_disown_page(lane, chunk);
}

static void step_page(struct lane *lane, struct entry_page *page, uint64_t number, int64_t step_ms)
{
    struct entry_store *store = &lane->host->store;
    uint64_t base = number * ENTRIES_PER_CHUNK;
    bool has_durations = chunk_end(base) > lane->dated_below;
    int64_t lag_ms;

    if (page->expires_ms == 0)
        return;
    lag_ms = page->expiry->lag_ms + (has_durations ? step_ms : 0);
    if (base < lane->dated_below) {
        /* Only the record says which time belongs to which kind, so the page is read when the first may be due. */
        uint64_t moved_ms = same_date_ms(page->expires_ms, step_ms);
        page->expires_ms = has_durations ? MIN(page->expires_ms, moved_ms) : moved_ms;
        page_expiry_free(page->expiry, store);
        page->expiry = page_expiry_unread(store, &lane->entries, number, page->expires_ms);
        start_page_expiry(lane, page);
    }
    page->expiry->lag_ms = lag_ms;
    page->expiry->wants_refresh = lag_ms != 0 && bits_count(&page->kept) > 0;
}

/* ---- undo and history ---- */

/* The step is rounded up to seconds, so that nothing is forgotten early. */
static uint32_t same_age_s(const struct queue_host *host, uint32_t second, int64_t step_ms)
{
    int64_t step_s = step_ms > 0 ? (step_ms + 999) / 1000 : step_ms / 1000;

    return (uint32_t)MAX(MIN(second + step_s, (int64_t)past_now_s(host)), 1);
}

static void step_shelf(const struct lane *lane, struct past_shelf *shelf, int64_t step_ms)
{
    shelf->newest_s = 0;
    for (uint32_t i = 0; i < shelf->stamps.count; i++) {
        struct stamp *stamp = stamp_at(&shelf->stamps, i);
        if (!stamp->is_restored)
            stamp->second = same_age_s(lane->host, stamp->second, step_ms);
        shelf->newest_s = MAX(shelf->newest_s, stamp->second);
    }
}

/* ---- all queues ---- */

static void step_lane(struct lane *lane, int64_t step_ms)
{
    struct entries *entries = &lane->entries;

    /* A replica may have written its dates by a clock that was behind all along. Kept, they would make it drop messages
     * early when it leads, although the clock of their leader was right. */
    if (step_ms > 0 && lane->spans.count > 0)
        lane->dated_below = 0;
    for (uint64_t p = entries_next_live(entries, 0); p < entries->tail;
         p = entries_next_live(entries, chunk_end(p))) {
        struct entry_page *page = entries_page(entries, p);
        struct holds *holds = entries_holds(entries, p);
        if (page)
            step_page(lane, page, p / ENTRIES_PER_CHUNK, step_ms);
        else
            step_chunk(lane, entries_chunk(entries, p), step_ms);
        if (holds)
            holds_move_restored(holds, &lane->host->store, -step_ms);
    }
    for (enum past_reason reason = 0; lane->past && reason < PAST_REASONS; reason++)
        step_shelf(lane, &lane->past->of[reason], step_ms);
}

static void step_queue(struct queue *queue, int64_t step_ms)
{
    struct remains *remains = remains_of(queue);
    struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++)
        step_lane(lane, step_ms);
    if (remains && remains->deleted_s != 0 && !remains->is_restored)
        remains->deleted_s = same_age_s(queue->host, remains->deleted_s, step_ms);
}

void queue_host_step_clock(struct queue_host *host, uint32_t slots, int64_t step_ms)
{
    host->stage->wall_offset_ms += (uint64_t)step_ms;
    for (uint32_t slot = 0; slot < slots; slot++) {
        struct queue *queue = queue_table_get(host->table, slot);
        if (queue)
            step_queue(queue, step_ms);
    }
}

/* ---- outdated pages ---- */

/* Each page is requested once, so a page that cannot be read does not keep the checkpoint waiting. */
static bool refresh_page(struct lane *lane, struct entry_page *page, uint64_t position)
{
    if (!page || !page->expiry || page->expiry->lag_ms == 0)
        return false;
    if (page->expiry->wants_refresh)
        lane_load_message(lane, position, false);
    page->expiry->wants_refresh = false;
    return page->is_loading;
}

/* Returns false when this call's share of the work is used up before the lane's end. */
static bool refresh_lane(struct lane *lane, struct page_refresh *refresh, uint32_t *looks)
{
    const struct entries *entries = &lane->entries;

    for (uint64_t p = entries_next_live(entries, refresh->walk.position);
         entries->page_count > 0 && p < entries->tail;
         p = entries_next_live(entries, chunk_end(p))) {
        if (++*looks > LOOKS_PER_CALL || lane->host->loads >= READS_AT_ONCE) {
            refresh->walk.incarnation = lane->incarnation;
            refresh->walk.position = p;
            return false;
        }
        refresh->has_found |= refresh_page(lane, entries_page(entries, p), p);
    }
    refresh->walk.position = 0;
    return true;
}

static bool refresh_queue(const struct queue *queue, struct page_refresh *refresh, uint32_t *looks)
{
    uint32_t number = lane_of_walk(&refresh->walk, queue);
    struct lane *lane;

    if (refresh->walk.incarnation == 0)
        refresh->walk.position = 0;
    while ((lane = queue_lane(queue, number++)))
        if (!refresh_lane(lane, refresh, looks))
            return false;
    return true;
}

bool queue_host_refresh_pages(struct queue_host *host, uint32_t slots, struct page_refresh *refresh)
{
    struct queue_walk *walk = &refresh->walk;
    uint32_t looks = 0;
    bool is_done;

    while (walk->slot < slots) {
        const struct queue *queue = queue_table_get(host->table, walk->slot);
        if (++looks > LOOKS_PER_CALL ||
            (queue && queue->state != QUEUE_DELETING && !refresh_queue(queue, refresh, &looks)))
            return false;
        *walk = (struct queue_walk){.slot = walk->slot + 1};
    }
    is_done = !refresh->has_found;
    *refresh = (struct page_refresh){0};
    return is_done;
}
