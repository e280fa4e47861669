/* SPDX-License-Identifier: Apache-2.0 */
/* Chunks in memory are read entry by entry, pages by their sums. */
#include "core/queue/paging/measure.h"

#include "core/content.h"
#include "core/queue/lane/dead.h"
#include "core/queue/lane/retired.h"

/* Chunks of a step. */
#define STEP_CHUNKS 32U

static uint64_t timestamp_of(const struct message *message)
{
    struct content_props properties;

    if (content_props_parse(message_properties(message), &properties) != 0 ||
        !(properties.flags & CONTENT_HAS_TIMESTAMP))
        return 0;
    return properties.timestamp;
}

/* RabbitMQ takes the older one of the first ready message and the first that is unacknowledged. */
static void look_at_head(struct queue_measure *measure, const struct message *message)
{
    bool *saw = message->state == MESSAGE_READY ? &measure->saw_ready : &measure->saw_unacked;
    uint64_t timestamp;

    if (*saw)
        return;
    *saw = true;
    timestamp = message->flags & MESSAGE_OUT ? 0 : timestamp_of(message);
    if (timestamp != 0 && (measure->head_timestamp == 0 || timestamp < measure->head_timestamp))
        measure->head_timestamp = timestamp;
}

static void add_entry(struct queue_measure *measure, const struct queue *queue,
                      const struct message *message)
{
    bool is_ready = message->state == MESSAGE_READY;

    look_at_head(measure, message);
    if (is_ready)
        measure->ready_bytes += message->body_bytes;
    else
        measure->unacked_bytes += message->body_bytes;
    if (queue->settings.durable && (message->flags & MESSAGE_PERSISTENT)) {
        measure->persistent++;
        measure->persistent_bytes += message->body_bytes;
    }
    if (message->flags & MESSAGE_OUT)
        return;
    measure->ready_in_memory += is_ready;
    measure->unacked_in_memory += !is_ready;
    measure->bytes_in_memory += message->body_bytes;
    measure->memory += MAX(message->length, message->body_bytes); /* the image has small bodies */
}

static void add_chunk(struct queue_measure *measure, const struct queue *queue,
                      const struct entry_chunk *chunk, const struct entry_bits *retired)
{
    uint64_t filled = chunk->owner->tail - chunk->number * ENTRIES_PER_CHUNK;

    measure->memory += chunk_memory_bytes(chunk);
    for (uint32_t i = chunk->first; i < MIN(filled, ENTRIES_PER_CHUNK); i++)
        if (chunk_message(chunk, i)->state != MESSAGE_GONE && !bits_has(retired, i))
            add_entry(measure, queue, chunk_message(chunk, i));
}

static void add_page(struct queue_measure *measure, const struct entry_page *page)
{
    uint64_t ready_bytes = page_ready_bytes(page);
    uint32_t live = bits_count(&page->live);
    uint32_t unacked = bits_count(&page->unacked);
    struct entry_bits kept = bits_and(&page->live, &page->kept);

    measure->saw_ready |= live > unacked;
    measure->saw_unacked |= unacked > 0;
    measure->ready_bytes += ready_bytes;
    measure->unacked_bytes += page->body_bytes - ready_bytes;
    measure->persistent += bits_count(&kept);
    measure->persistent_bytes += page->body_bytes * bits_count(&kept) / live;
    measure->memory += sizeof *page;
}

/* The ready entries of the chunk at `position`, which may be a page. `marked` gets the redelivered ones. */
static struct entry_bits ready_bits(const struct entries *entries, uint64_t position,
                                    struct entry_bits *marked)
{
    const struct entry_page *page = entries_page(entries, position);
    uint64_t filled = entries->tail - position / ENTRIES_PER_CHUNK * ENTRIES_PER_CHUNK;
    const struct entry_chunk *chunk;
    struct entry_bits ready = {0};

    *marked = page ? page->redelivered : (struct entry_bits){0};
    if (page)
        return bits_without(&page->live, &page->unacked);
    chunk = entries_chunk(entries, position);
    for (uint32_t i = chunk->first; i < MIN(filled, ENTRIES_PER_CHUNK); i++) {
        if (chunk_message(chunk, i)->state != MESSAGE_READY)
            continue;
        bits_set(&ready, i);
        if (chunk_message(chunk, i)->flags & MESSAGE_REDELIVERED)
            bits_set(marked, i);
    }
    return ready;
}

/* A ready message below lane->next has come back. A scheduler delivers in an order of its own, so there only the mark
 * tells. Requeued messages at the back count as new ones, as in RabbitMQ. */
static void add_ready_by_kind(struct queue_measure *measure, const struct lane *lane,
                              uint64_t position)
{
    uint64_t base = position / ENTRIES_PER_CHUNK * ENTRIES_PER_CHUNK;
    struct entry_bits delivered;
    struct entry_bits ready = ready_bits(&lane->entries, position, &delivered);
    struct entry_bits back;
    uint32_t returned;

    if (!lane->queue->scheduler)
        delivered = lane->next > base && lane->returned.count > 0 ? bits_from(base, lane->next)
                                                                  : (struct entry_bits){0};
    back = bits_and(&ready, &delivered);
    returned = bits_count(&back);
    measure->ready_returned += returned;
    if (measure->by_priority)
        measure->by_priority[MIN(lane->number, STRICT_PRIORITIES - 1)] +=
            bits_count(&ready) - returned; /* A converted queue may have more lanes. */
    if (lane != lane->queue->delayed &&
        lane->number > classic_default_lane(classic_of(lane->queue))->number)
        measure->ready_high += bits_count(&ready) - returned;
    else
        measure->ready_normal += bits_count(&ready) - returned;
}

static void add_due_times(struct queue_measure *measure, const struct lane *lane, uint64_t position)
{
    const struct holds *holds = entries_holds(&lane->entries, position);

    if (!holds)
        return;
    for (uint32_t i = 0, count = bits_count(&holds->held); i < count; i++) {
        uint64_t due_ms = stage_wall_ms(lane->host->stage, held_time_ms(holds->until[i]));

        if (measure->next_due_ms == 0 || due_ms < measure->next_due_ms)
            measure->next_due_ms = due_ms;
        measure->last_due_ms = MAX(measure->last_due_ms, due_ms);
    }
}

/* False: this lane has no more. */
static bool add_next(struct queue_measure *measure, const struct queue *queue,
                     const struct lane *lane)
{
    const struct entries *entries = &lane->entries;
    uint64_t position = lane_next_current(lane, measure->position);
    struct entry_bits retired = lane_retired_in(lane, position / ENTRIES_PER_CHUNK);
    const struct entry_page *page;

    if (position >= entries->tail)
        return false;
    page = entries_page(entries, position);
    if (page) {
        struct entry_page current = *page;
        page_take(&current, &retired);
        add_page(measure, &current);
    } else {
        add_chunk(measure, queue, entries_chunk(entries, position), &retired);
    }
    if (queue->ref.type == QUEUE_QUORUM) {
        add_ready_by_kind(measure, lane, position);
        add_due_times(measure, lane, position);
    }
    measure->position = (position / ENTRIES_PER_CHUNK + 1) * ENTRIES_PER_CHUNK;
    return true;
}

/* A message in a page counts for an equal share of its bytes. */
static uint64_t bytes_at(const struct queue *queue, uint64_t position)
{
    const struct entries *entries = &queue_lane(queue, (uint32_t)(position >> LANE_SHIFT))->entries;
    const struct message *message = entries_at(entries, position & LANE_REST);
    const struct entry_page *page = entries_page(entries, position & LANE_REST);

    if (message)
        return message->body_bytes;
    return page ? page->body_bytes / bits_count(&page->live) : 0;
}

/* False: there are no more. */
static bool add_dead(struct queue_measure *measure, const struct queue *queue)
{
    for (uint32_t i = 0; i < STEP_CHUNKS * ENTRIES_PER_CHUNK; i++) {
        const struct dead_run *run = dead_run_at(queue, measure->dead_runs);
        if (!run)
            return false;
        if (measure->dead_done < run->count) {
            measure->dead_bytes += bytes_at(queue, run->first + measure->dead_done++);
        } else {
            measure->dead_runs++;
            measure->dead_done = 0;
        }
    }
    return true;
}

bool queue_measure(const struct queue *queue, struct queue_measure *measure)
{
    uint32_t count = queue->lane_count + (queue->delayed != NULL);
    uint32_t chunks = 0;

    while (measure->lanes < count && chunks < STEP_CHUNKS) {
        const struct lane *lane = queue_lane(queue, count - 1 - measure->lanes);
        if (add_next(measure, queue, lane)) {
            chunks++;
            continue;
        }
        measure->memory += sizeof *lane + lane->entries.ring_capacity *
                                              sizeof(struct entry_chunk *) *
                                              (lane->entries.pages ? 2 : 1);
        measure->lanes++;
        measure->position = 0;
    }
    if (measure->lanes < count || add_dead(measure, queue))
        return true;
    if (queue->ref.type == QUEUE_STREAM) {
        measure->persistent = queue_count(queue).ready;
        measure->persistent_bytes = measure->ready_bytes = queue_count(queue).ready_bytes;
    }
    measure->memory += sizeof(struct classic_queue);
    return false;
}
