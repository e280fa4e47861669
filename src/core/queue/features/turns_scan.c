/* SPDX-License-Identifier: Apache-2.0 */
/* The scan finds the key of each ready message, and reads back those that have left memory. */
#include "core/content.h"
#include "core/queue/features/turns_internal.h"
#include "core/queue/classic/classic_internal.h"
#include "core/queue/paging/load_budget.h"
#include "core/table.h"

/* The scan stops at so many waiting messages, or keys: this bounds its memory. */
#define NOTED_MAX (1U << 20)
#define KEYS_MAX (1U << 18)
#define AHEAD_CHUNKS_MAX 32U
#define RETRY_MS 1000U

uint64_t turns_key_of(const struct turns *turns, const struct message *message)
{
    struct content_props props;
    struct table_value value;
    char text[256];
    struct str bytes;

    if (content_props_parse(message_properties(message), &props) != 0 ||
        !table_find(props.headers, key_header(&turns->queue->settings.effective), &value))
        return KEY_NONE;
    if (value.tag == 'S' || value.tag == 'x')
        bytes = value.bytes;
    else if (table_tag_is_integer(value.tag))
        bytes = str_of(&value.integer, sizeof value.integer);
    else
        bytes = str_of(text, table_value_text(&value, text, sizeof text));
    return str_hash(bytes, (uintptr_t)turns) | 1; /* clients cannot guess the seed */
}

/* ---- the disk ---- */

static struct message *find_or_request(struct lane *lane, uint64_t position)
{
    struct message *message = entries_at(&lane->entries, position);

    if (LIKELY(message && !(message->flags & MESSAGE_OUT)))
        return message;
    if (!load_must_wait(lane, LOAD_FOR_OTHERS))
        (void)lane_load_from(lane, position);
    return NULL;
}

struct message *turns_fetch(struct turns *turns, uint64_t rank)
{
    turns->wanted = rank;
    return find_or_request(lane_of_rank(turns, rank), rank & LANE_REST);
}

static uint64_t chunks_ahead(const struct lane *lane)
{
    return MIN(lane_chunks_ahead(lane), (uint64_t)AHEAD_CHUNKS_MAX);
}

static void read_ahead(struct lane *lane, uint64_t position)
{
    for (uint64_t i = 1; i < chunks_ahead(lane); i++) {
        position = chunk_end(position);
        if (lane_is_ready(lane, position))
            (void)find_or_request(lane, position);
    }
}

bool turns_reads(const struct queue_scheduler *scheduler, const struct lane *lane, uint64_t number)
{
    const struct turns *turns = CONTAINER_OF(scheduler, const struct turns, scheduler);
    uint64_t scanned = turns->scans[lane->number].next;
    const struct queue *queue = turns->queue;
    bool is_wanted =
        queue->consumer_count > 0 || queue->getters ||
        (queue->settings.effective.fair_header.len > 0 && scanned < lane->entries.tail);

    if (lane->ready == 0 || !is_wanted)
        return false;
    return turns->wanted - rank_of(lane, number * ENTRIES_PER_CHUNK) < ENTRIES_PER_CHUNK ||
           (scanned < lane->entries.tail &&
            number - scanned / ENTRIES_PER_CHUNK < chunks_ahead(lane));
}

/* ---- scanning ---- */

bool turns_scan_returned(struct turns *turns)
{
    for (; turns->returned.count > 0; positions_take_lowest(&turns->returned)) {
        uint64_t rank = positions_lowest(&turns->returned);
        const struct message *message;
        if (!lane_is_ready(lane_of_rank(turns, rank), rank & LANE_REST))
            continue;
        if (!(message = turns_fetch(turns, rank)))
            return false;
        turns_note(turns, turns_key_of(turns, message), rank);
    }
    return true;
}

static enum queue_got scan_lane(struct turns *turns, struct lane *lane)
{
    struct lane_scan *scan = &turns->scans[lane->number];
    const struct message *message;

    scan->next = lane_next_ready(lane, MAX(scan->next, lane->next));
    if (scan->next == lane->entries.tail)
        return QUEUE_GOT_NONE;
    message = find_or_request(lane, scan->next);
    if (!message) {
        read_ahead(lane, scan->next);
        return QUEUE_GOT_LATER;
    }
    turns_note(turns, turns_key_of(turns, message), rank_of(lane, scan->next));
    scan->next++;
    scan->end = MAX(scan->end, scan->next);
    return QUEUE_GOT_MESSAGE;
}

enum queue_got turns_scan(struct turns *turns)
{
    struct queue *queue = turns->queue;
    enum queue_got got = QUEUE_GOT_NONE;

    if (turns->noted >= NOTED_MAX || turns->keys.count >= KEYS_MAX)
        return QUEUE_GOT_NONE;
    /* Other queues may make room, and they do not wake this one. */
    if (!gauge_lets_grow(queue->gauge, GAUGE_LOOK_AHEAD)) {
        timer_start(&queue->host->shard->timers, &turns->retry,
                    queue->host->shard->now_ms + RETRY_MS);
        return QUEUE_GOT_NONE;
    }
    if (turns->budget == 0) {
        queue_mark_dirty(queue);
        return QUEUE_GOT_NONE;
    }
    turns->budget--;
    for (uint32_t i = queue->lane_count + (queue->delayed != NULL);
         i-- > 0 && got == QUEUE_GOT_NONE;)
        got = scan_lane(turns, queue_lane(queue, i));
    return got;
}
