/* SPDX-License-Identifier: Apache-2.0 */
/* Queues that leave memory and come back: what makes them do so, and what must be true of them. */
#include "torture.h"

#include "core/queue/index/expiry.h"
#include "core/queue/paging/load.h"
#include "core/queue/paging/paging.h"

/* ---- places ---- */

static const struct entries *entries_of(const struct queue *queue, uint64_t position)
{
    return &queue_lane(queue, lane_number(position))->entries;
}

struct entry_page *page_at(const struct queue *queue, uint64_t position)
{
    return entries_page(entries_of(queue, position), position & LANE_REST);
}

struct entry_chunk *chunk_at(const struct queue *queue, uint64_t position)
{
    return entries_chunk(entries_of(queue, position), position & LANE_REST);
}

struct message *entry_at(const struct queue *queue, uint64_t position)
{
    return entries_at(entries_of(queue, position), position & LANE_REST);
}

/* ---- what must be true ---- */

enum message_state queue_state_at(const struct queue *queue, uint64_t position)
{
    const struct entry_page *page = page_at(queue, position);
    const struct message *message = entry_at(queue, position);
    uint32_t i = (uint32_t)(position % ENTRIES_PER_CHUNK);

    if (message)
        return message->state;
    if (!page || !bits_has(&page->live, i))
        return MESSAGE_GONE;
    return bits_has(&page->unacked, i) ? MESSAGE_UNACKED : MESSAGE_READY;
}

static bool is_flagged(const struct queue *queue, uint64_t position)
{
    const struct message *message = entry_at(queue, position);

    if (message)
        return (message->flags & MESSAGE_REDELIVERED) != 0;
    return bits_has(&page_at(queue, position)->redelivered,
                    (uint32_t)(position % ENTRIES_PER_CHUNK));
}

/* Times of a page that lie closer than this are one. */
#define TOGETHER_MS 50U

/* A page knows when to look for what has expired. */
static bool knows_expiry(const struct queue *queue, const struct live_message *live)
{
    const struct entry_page *page = page_at(queue, live->position);

    return !page || live->expires_ms == 0 ||
           (page->expires_ms != 0 && page->expires_ms <= live->expires_ms + TOGETHER_MS);
}

/* Those that have expired since stand there, too. */
static uint64_t count_returned(const struct lane *lane)
{
    uint64_t count = 0;

    for (uint32_t i = 0; i < lane->returned.run_count; i++) {
        const struct position_run *run = &lane->returned.runs[i];
        for (uint64_t p = run->first; p < run->first + run->count; p++)
            count += queue_state_at(lane->queue, position_with_lane(lane, p)) == MESSAGE_READY;
    }
    return count;
}

/* A pass over due chunks may wait for a page or run out of its turn. It then goes on in the next millisecond, and so do
 * the timers of what has expired since it began. */
static bool awaits_pass(const struct sim *sim, const struct lane *lane, const struct timer *timer)
{
    const struct timer *next = lane->due[DUE_EXPIRY] ? &lane->host->due.resume_timer : timer;

    return next->due_ms == sim->now_ms + 1;
}

static bool may_be_late(const struct sim *sim, const struct queue *queue,
                        const struct live_message *live)
{
    const struct entry_page *page = page_at(queue, live->position);
    const struct timer *timer =
        page ? &page->expiry->timer : &chunk_at(queue, live->position)->expiry;

    if (page && page->expiry->kind == PAGE_EXPIRES_AT_ONCE &&
        page->expiry->from_ms + EXPIRY_STEP_MS > sim->now_ms)
        return page->expiry->from_ms <= live->expires_ms + TOGETHER_MS;
    return awaits_pass(sim, queue_lane(queue, lane_number(live->position)), timer);
}

void queue_look_at_times(const struct sim *sim, const struct sim_queue *at)
{
    for (size_t i = 0; i < at->count; i++) {
        const struct live_message *live = &at->messages[i];
        if (live->expires_ms == 0 || live->expires_ms + EXPIRY_STEP_MS > sim->now_ms ||
            queue_state_at(at->queue, live->position) != MESSAGE_READY)
            continue;
        CHECK(sim, may_be_late(sim, at->queue, live), "queue %u keeps %llu, which expired at %llu",
              at->name, (unsigned long long)live->position, (unsigned long long)live->expires_ms);
    }
}

void queue_check(const struct sim *sim, const struct sim_queue *at)
{
    const struct queue *queue = at->queue;
    uint64_t returned = 0; /* as the queue says, less as this program knows */
    uint64_t unacked = 0;
    uint64_t dead = 0;
    uint64_t live_count = 0;
    const struct lane *lane;

    if (sim->is_unreadable)
        return;
    for (size_t i = 0; i < at->count; i++) {
        const struct live_message *live = &at->messages[i];
        if (live->is_retired)
            continue;
        lane = queue_lane(queue, lane_number(live->position));
        unacked += live->is_unacked;
        dead += live->is_dead;
        returned -=
            !live->is_unacked && !live->is_dead && (live->position & LANE_REST) < lane->next;
        CHECK(sim, knows_expiry(queue, live),
              "queue %u: %llu expires at %llu, but its page says %llu", at->name,
              (unsigned long long)live->position, (unsigned long long)live->expires_ms,
              (unsigned long long)page_at(queue, live->position)->expires_ms);
        CHECK(sim, is_flagged(queue, live->position) == live->is_redelivered,
              "queue %u: message %u at %llu is %sflagged redelivered", at->name, live->number,
              (unsigned long long)live->position, live->is_redelivered ? "not " : "");
        CHECK(sim,
              return_counts_get(lane->entries.returns, live->position & LANE_REST) == live->returns,
              "queue %u: message %u at %llu came back %u times, and the queue does not know it",
              at->name, live->number, (unsigned long long)live->position, live->returns);
    }
    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++) {
        live_count += lane_check_sums(sim, lane);
        returned += count_returned(lane);
    }
    CHECK(sim, live_count == at->count, "queue %u has %llu messages instead of %zu", at->name,
          (unsigned long long)live_count, at->count);
    CHECK(sim, unacked == queue_count(queue).unacked,
          "queue %u has %llu unacknowledged instead of %llu", at->name,
          (unsigned long long)queue_count(queue).unacked, (unsigned long long)unacked);
    CHECK(sim, dead == queue_count(queue).dead, "queue %u has %llu dead messages instead of %llu",
          at->name, (unsigned long long)queue_count(queue).dead, (unsigned long long)dead);
    CHECK(sim, returned == 0, "queue %u: %lld more are noted than came back", at->name,
          (long long)returned);
    CHECK(sim, !queue->getters || queue->host->loads > 0 || sim->is_unreadable,
          "queue %u: a get waits for nothing", at->name);
}

/* Without pages the sum is that of the messages. */
static void look_at_bytes(const struct sim *sim, const struct sim_queue *at)
{
    uint64_t counted = queue_count(at->queue).ready_bytes;
    uint64_t bytes = 0;
    const struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(at->queue, i)); i++)
        if (lane->entries.page_count > 0)
            return;
    for (size_t i = 0; i < at->count; i++)
        bytes += at->messages[i].is_unacked || at->messages[i].is_dead || at->messages[i].is_retired
                     ? 0
                     : body_bytes(at->messages[i].number);
    CHECK(sim, bytes == counted, "queue %u: %llu octets are ready, counted %llu", at->name,
          (unsigned long long)bytes, (unsigned long long)counted);
}

static void look_at_host(const struct sim *sim, uint16_t shard)
{
    uint64_t messages = 0;

    if (sim->is_unreadable)
        return; /* the model knows nothing of what is set aside */
    for (int i = 0; i < SIM_QUEUES; i++) {
        if (!sim->queues[i].queue || sim->queues[i].queue->ref.shard != shard)
            continue;
        messages += sim->queues[i].count;
        look_at_bytes(sim, &sim->queues[i]);
    }
    for (enum past_reason reason = 0; reason < PAST_REASONS; reason++)
        if (sim->remains && sim->remains->ref.shard == shard)
            messages += queue_past_totals(sim->remains, reason).count;
    if (sim->remains && sim->remains->ref.shard == shard)
        messages += last_letters_left(sim);
    CHECK(sim, sim->shards[shard].host.messages == messages, "a shard has %llu messages, not %llu",
          (unsigned long long)sim->shards[shard].host.messages, (unsigned long long)messages);
}

/* ---- out ---- */

struct page_counts {
    uint64_t all;
    uint64_t spilled; /* something of it is in the spill */
    uint64_t mixed;
};

static void count_page(const struct entry_page *page, struct page_counts *counts)
{
    bool is_spilled = page->spilled_in.first <= page->spilled_in.last;

    counts->all++;
    counts->spilled += is_spilled;
    counts->mixed += is_spilled && !(page->id & SPILLED);
}

static void count_in_lane(const struct entries *entries, struct page_counts *counts)
{
    if (entries->page_count == 0)
        return;
    for (uint64_t p = 0; p < entries->tail; p += ENTRIES_PER_CHUNK)
        if (entries_page(entries, p))
            count_page(entries_page(entries, p), counts);
}

static struct page_counts count_pages(const struct sim *sim)
{
    struct page_counts counts = {0};
    const struct lane *lane;

    for (int i = 0; i < SIM_QUEUES; i++)
        for (uint32_t k = 0; sim->queues[i].queue && (lane = queue_lane(sim->queues[i].queue, k));
             k++)
            count_in_lane(&lane->entries, &counts);
    return counts;
}

void page_out_random(struct sim *sim)
{
    uint16_t shard = (uint16_t)roll(sim, sim->shard_count);
    struct sim_shard *at = &sim->shards[shard];
    uint64_t bytes = hits(sim, 1, 2) ? UINT64_MAX : 1 + roll(sim, 100000);
    struct page_counts before = count_pages(sim);
    struct page_counts after;

    shard_current = at->shard;
    shard_make_room(sim, shard);
    if (hits(sim, 3, 4))
        at->host.page_pause = 0;
    spill_begin(sim, shard);
    /* Memory is short from now on after some page-outs. No roll decides it, so that known seeds keep their steps. */
    at->host.load_budget.room_bytes = bytes % 2 == 0 ? 0 : UINT64_MAX;
    queue_host_page_out(&at->host, bytes);
    after = count_pages(sim);
    torture_counts.pages += after.all - before.all;
    torture_counts.spilled_pages += after.spilled - before.spilled;
    torture_counts.mixed_pages += after.mixed - before.mixed;
    say(sim, "shard %u lets go of %llu octets: %llu pages, %llu of them spilled", shard,
        (unsigned long long)bytes, (unsigned long long)(after.all - before.all),
        (unsigned long long)(after.spilled - before.spilled));
    shard_settled(sim, shard);
    for (int i = 0; i < SIM_QUEUES; i++)
        if (sim->queues[i].queue && sim->queues[i].queue->ref.shard == shard)
            queue_check(sim, &sim->queues[i]);
    look_at_host(sim, shard);
}

/* ---- in ---- */

void fetched(struct sim *sim)
{
    uint64_t before = count_pages(sim).all;

    sim->is_unreadable |=
        log_failure(sim->log) != 0 || (sim->spill.log && log_failure(sim->spill.log) != 0);
    for (uint16_t i = 0; i < sim->shard_count; i++) {
        shard_current = sim->shards[i].shard;
        queue_host_fetched(&sim->shards[i].host);
        look_at_host(sim, i);
    }
    torture_counts.loaded += before - count_pages(sim).all;
}

void on_loaded(struct queue *queue)
{
    struct sim_queue *at = queue->getters;
    uint32_t getters = at->getters;

    at->getters = 0;
    queue->getters = NULL;
    while (getters-- > 0)
        operation_get(at->sim, at);
}

/* The life ends, and the next one has all of it again. */
void on_set_aside(struct queue *queue, uint32_t count, uint64_t id, int rc)
{
    struct sim *sim = CONTAINER_OF(queue->host, struct sim_shard, host)->sim;
    bool is_excused = sim->has_failed_call || sim->spill.has_failed_call ||
                      disk_memory_is_cut(sim->disk) || sim->span.is_over ||
                      log_failure(sim->log) != 0;

    CHECK(sim, is_excused, "record %llx, for %u messages of queue %.*s, cannot be read: %d",
          (unsigned long long)id, count, STR_ARG(queue->name), rc);
    sim->is_unreadable = true;
}
