/* SPDX-License-Identifier: Apache-2.0 */
/* Deliveries are counted in advance, so that a crash counts for the delivery limit. */
#include "core/queue/lane/delivery_count.h"

#include "core/queue/lane/retired.h"

/* The delivery-count of AMQP 1.0 leaves releases out, also where they count for the limit. So the stored number of
 * such a queue has two parts: all returns in the low bits, and the releases among them above. Neither overflows. */
#define RELEASES_SHIFT 21U
#define PACKED_RETURNS_MAX ((1U << RELEASES_SHIFT) - 1)
#define PACKED_RELEASES_MAX (INT32_MAX >> RELEASES_SHIFT)
/* Where only failures count for the limit, they have the low bits to themselves: no number of other returns uses them up. */
#define FAILURE_BITS 16U
#define FAILURES_MAX ((1U << FAILURE_BITS) - 1)
#define OTHER_RETURNS_MAX (RETURNS_MAX / (FAILURES_MAX + 1) - 1)

/* The record of fewer deliveries is written at once: a message that crashes its node must not outrun its count. Larger
 * runs come from a steady load, where a write for each would cost throughput. */
#define URGENT_DELIVERIES_MAX 64U

/* ---- the number ---- */

static bool counts_releases(const struct lane *lane)
{
    return queue_quorum_rules(&lane->queue->settings)->counts_releases;
}

static bool limits_failures(const struct lane *lane)
{
    return queue_quorum_rules(&lane->queue->settings)->limits_failures;
}

/* A classic queue that was a quorum queue may still have packed numbers. Returns the bits that counted for the limit. */
static uint32_t plain_count_mask(const struct lane *lane)
{
    const struct quorum_rules *former =
        &compatibility_of(lane->queue->settings.alterations.highest_level)->quorum;

    if (former->limits_failures)
        return FAILURES_MAX;
    return former->counts_releases ? PACKED_RETURNS_MAX : UINT32_MAX;
}

struct returns lane_read_returns(const struct lane *lane, uint64_t position)
{
    uint32_t stored = return_counts_get(lane->entries.returns, position);

    if (stored > RETURNS_MAX)
        return (struct returns){.all = stored};
    if (!counts_releases(lane))
        return (struct returns){.all = stored & plain_count_mask(lane)};
    if (limits_failures(lane))
        return (struct returns){(stored & FAILURES_MAX) + (stored >> FAILURE_BITS),
                                stored >> FAILURE_BITS};
    return (struct returns){stored & PACKED_RETURNS_MAX, stored >> RELEASES_SHIFT};
}

static uint32_t two_counters_after(const struct lane *lane, struct returns count, bool has_failed)
{
    uint32_t failures = count.all - count.releases + has_failed;

    if (failures > lane->queue->settings.effective.delivery_limit)
        return RETURNS_TOO_MANY;
    return MIN(failures, FAILURES_MAX) | MIN(count.releases + !has_failed, OTHER_RETURNS_MAX)
                                             << FAILURE_BITS;
}

uint32_t lane_returns_after(const struct lane *lane, uint64_t position, enum queue_settle_how how)
{
    struct returns count = lane_read_returns(lane, position);

    if (limits_failures(lane) && count.all <= RETURNS_MAX)
        return two_counters_after(lane, count, how == QUEUE_SETTLE_FAILED);
    if (count.all < (counts_releases(lane) ? PACKED_RETURNS_MAX : RETURNS_MAX)) {
        count.all++;
        count.releases += how == QUEUE_SETTLE_RELEASE && counts_releases(lane) &&
                          count.releases < PACKED_RELEASES_MAX;
    }
    if (count.all > lane->queue->settings.effective.delivery_limit)
        return RETURNS_TOO_MANY;
    return count.all | count.releases << RELEASES_SHIFT;
}

/* ---- dead letters ---- */

static bool letters_tell_failures(const struct lane *lane)
{
    return queue_quorum_rules(&lane->queue->settings)->letters_tell_failures;
}

static uint32_t stored_failures(const struct lane *lane, uint64_t position)
{
    struct returns count = lane_read_returns(lane, position);

    return count.all <= RETURNS_MAX ? count.all - count.releases : failures_of_mark(count.all);
}

void lane_keep_failures(struct lane *lane, uint64_t position, bool has_failed)
{
    struct entries *entries = &lane->entries;

    if (!letters_tell_failures(lane) || entries_next_live(entries, position) != position)
        return;
    if (return_counts_get(entries->returns, position) > RETURNS_MAX &&
        stored_failures(lane, position) > 0)
        return; /* It died before a restart or a failover, and its mark has counted that delivery. */
    lane->host->store.returns_bytes -= return_counts_bytes(entries->returns);
    entries->returns = return_counts_set_failures(entries->returns, position,
                                                  stored_failures(lane, position) + has_failed);
    lane->host->store.returns_bytes += return_counts_bytes(entries->returns);
}

uint32_t lane_failures_of_dead(const struct lane *lane, uint64_t position)
{
    if (!letters_tell_failures(lane))
        return 0;
    return MAX(return_counts_failures(lane->entries.returns, position),
               stored_failures(lane, position));
}

/* Such a mark needs the same release as the hidden header that carries the number on. */
static uint32_t mark_if_allowed(const struct lane *lane, uint32_t mark, uint32_t failures)
{
    const struct queue_host_events *events = lane->host->events;

    return failures > 0 && events->allow_hidden_headers && events->allow_hidden_headers(lane->host)
               ? mark_with_failures(mark, failures)
               : mark;
}

uint32_t lane_mark_of_dead(const struct lane *lane, uint64_t position, uint32_t mark)
{
    return mark_if_allowed(lane, mark, lane_failures_of_dead(lane, position));
}

/* Returns the number to store while a consumer holds the message. An entry does not know its consumer, so a migrated
 * queue spares all last deliveries. The crash also ends `is_migrated`, so a poison message gains only one. */
static uint32_t returns_in_advance(const struct lane *lane, uint64_t position)
{
    uint32_t returns = lane_returns_after(lane, position, QUEUE_SETTLE_FAILED);

    if (returns == RETURNS_TOO_MANY && lane->queue->is_migrated)
        return return_counts_get(lane->entries.returns, position);
    if (returns != RETURNS_TOO_MANY || !letters_tell_failures(lane) ||
        !lane->queue->settings.effective.dead_letter_exchange.data)
        return returns;
    return mark_if_allowed(lane, returns, stored_failures(lane, position) + 1);
}

/* ---- which deliveries are counted in advance ---- */

/* The records of a replicated queue also go to its replicas, which take the number for their own. That would slow every
 * delivery down, so such a queue counts in advance only for a limit, and only from a message's second delivery on. A poison
 * message still reaches its limit, one delivery later.
 * Without claims, a mere move of the leader would count as a failure, and drop a message that is on its last delivery. */
static bool counts_in_advance(const struct queue *queue)
{
    uint64_t limit = queue->settings.effective.delivery_limit;
    const struct queue_host_events *events = queue->host->events;

    if (!queue->copy)
        return tells_returns(queue);
    return limit != QUEUE_NO_LIMIT && limit > 0 &&
           !(events->keeps_old_deliveries && events->keeps_old_deliveries(queue->host));
}

static bool is_counted(const struct lane *lane, bool is_stored, bool is_redelivered)
{
    return lane->queue->copy ? is_redelivered && lane->queue->state == QUEUE_LIVE : is_stored;
}

static bool is_entry_counted(const struct lane *lane, const struct message *message)
{
    return is_counted(lane, is_kept(lane, message), (message->flags & MESSAGE_REDELIVERED) != 0);
}

/* The unacknowledged entries of a chunk that are not delayed or retired, and whose deliveries are counted in advance. */
static struct entry_bits counted_in_chunk(const struct lane *lane, uint64_t first)
{
    const struct entry_page *page = entries_page(&lane->entries, first);
    const struct entry_chunk *chunk = page ? NULL : entries_chunk(&lane->entries, first);
    struct entry_bits held = lane_held_in(lane, first / ENTRIES_PER_CHUNK);
    struct entry_bits retired = lane_retired_in(lane, first / ENTRIES_PER_CHUNK);
    struct entry_bits counted = {{0, 0}};

    for (uint32_t i = page ? bits_next(&page->unacked, 0) : ENTRIES_PER_CHUNK;
         i < ENTRIES_PER_CHUNK; i = bits_next(&page->unacked, i + 1))
        if (is_counted(lane, lane_has_log(lane) && bits_has(&page->kept, i),
                       bits_has(&page->redelivered, i)))
            bits_set(&counted, i);
    for (uint32_t i = chunk ? chunk->first : ENTRIES_PER_CHUNK;
         i < ENTRIES_PER_CHUNK && first + i < MIN(lane->entries.tail, lane->deferred_from); i++)
        if (chunk_message(chunk, i)->state == MESSAGE_UNACKED &&
            is_entry_counted(lane, chunk_message(chunk, i)))
            bits_set(&counted, i);
    counted = bits_without(&counted, &held);
    return bits_without(&counted, &retired);
}

/* Dead messages, those that a job moves and those that are set aside are unacknowledged entries, too, and nothing in the
 * entry tells them from deliveries. While the lane has any, no entry is known to be delivered. */
bool lane_has_counted_deliveries(const struct lane *lane)
{
    return counts_in_advance(lane->queue) && lane->unacked > lane->held + lane->retired &&
           lane->dead == 0 && lane->set_aside.count == 0;
}

/* ---- records ---- */

void lane_stage_deliveries(struct lane *lane)
{
    if (lane->deliveries.count < URGENT_DELIVERIES_MAX && lane_has_log(lane) &&
        lane->queue->settings.effective.delivery_limit != QUEUE_NO_LIMIT)
        lane->host->stage->is_urgent = true;
    flush_returned(lane, &lane->deliveries);
}

void lane_count_in_advance(struct lane *lane, uint64_t position, const struct message *message)
{
    struct returned_run *run = &lane->deliveries;

    if (!is_entry_counted(lane, message) || !counts_in_advance(lane->queue))
        return;
    /* Without a table no message has ever come back, so all have the number of the run. */
    note_returned(lane, run, position,
                  LIKELY(!lane->entries.returns && run->count > 0)
                      ? run->returns
                      : returns_in_advance(lane, position));
}

/* Stores the counts of [first, end) again: in advance if `is_ahead`, else as they are in memory. */
static void store_again(struct lane *lane, uint64_t first, uint64_t end, bool is_ahead)
{
    const struct entries *entries = &lane->entries;

    for (uint64_t p = entries_next_live(entries, first); p < MIN(end, entries->tail);
         p = entries_next_live(entries, chunk_end(p))) {
        uint64_t base = p - p % ENTRIES_PER_CHUNK;
        struct entry_bits counted = counted_in_chunk(lane, base);

        for (uint32_t i = bits_next(&counted, (uint32_t)(p - base));
             i < ENTRIES_PER_CHUNK && base + i < end; i = bits_next(&counted, i + 1))
            note_returned(lane, &lane->deliveries, base + i,
                          is_ahead ? returns_in_advance(lane, base + i)
                                   : return_counts_get(entries->returns, base + i));
    }
    lane_flush_deliveries(lane);
}

void lane_uncount_deliveries(struct lane *lane, uint64_t first, uint64_t end)
{
    if (counts_in_advance(lane->queue))
        store_again(lane, first, end, false);
}

void lane_resume_delivery(struct lane *lane, uint64_t position)
{
    uint32_t stored = return_counts_get(lane->entries.returns, position);

    if (counts_in_advance(lane->queue) && stored <= RETURNS_MAX &&
        lane_read_returns(lane, position).all > lane_read_returns(lane, position).releases)
        entries_set_returns(&lane->entries, &lane->host->store, position, stored - 1);
}

static void resume_deliveries(struct lane *lane)
{
    for (const struct returned_chunk *chunk = return_counts_next(lane->entries.returns, 0); chunk;
         chunk = return_counts_next(lane->entries.returns, chunk->number + 1)) {
        uint64_t first = chunk->number * ENTRIES_PER_CHUNK;
        struct entry_bits counted = counted_in_chunk(lane, first);

        for (uint32_t i = bits_next(&counted, 0); i < ENTRIES_PER_CHUNK;
             i = bits_next(&counted, i + 1))
            lane_resume_delivery(lane, first + i);
    }
}

void queue_resume_deliveries(struct queue *queue)
{
    struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++)
        if (lane->unacked > lane->held + lane->retired)
            resume_deliveries(lane);
}

void queue_recount_deliveries(struct queue *queue)
{
    struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++)
        if (lane->unacked > lane->held + lane->retired)
            store_again(lane, 0, UINT64_MAX, lane_has_counted_deliveries(lane));
}

bool lane_counts_to_store(const struct lane *lane, uint64_t first,
                          uint32_t counts[ENTRIES_PER_CHUNK])
{
    struct entry_bits counted = counted_in_chunk(lane, first);

    if (bits_count(&counted) == 0)
        return false;
    for (uint32_t i = 0; i < ENTRIES_PER_CHUNK; i++)
        counts[i] = bits_has(&counted, i) ? returns_in_advance(lane, first + i)
                                          : return_counts_get(lane->entries.returns, first + i);
    return true;
}
