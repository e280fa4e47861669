/* SPDX-License-Identifier: Apache-2.0 */
/* Keys and past messages are in the queue's only lane, and claims in its delay lane. */
#include "core/queue/features/memory_queue.h"

#include "core/memory_record.h"
#include "core/queue/classic/classic_internal.h"
#include "core/queue/features/last_value.h"
#include "core/queue/index/header_key.h"

/* A lower limit takes effect in steps of so many records, so that no turn becomes long. */
#define DROPPED_AT_ONCE 4096U

static void drop_record(struct queue *queue, const struct message *message)
{
    message_unref(queue->host->shard, &queue->host->descriptors, message);
}

/* The answer comes when all that was staged so far is durable. */
static struct enqueue_result accept(const struct queue *queue)
{
    struct stage *stage = queue->host->stage;

    return (struct enqueue_result){.lsn = stage_keeps(stage) ? stage_all(stage) : 0};
}

static void drop_oldest(struct lane *lane, uint64_t limit)
{
    uint64_t position;

    for (uint32_t i = 0; i < DROPPED_AT_ONCE && lane->ready > limit && first_ready(lane, &position);
         i++)
        lane_drop(lane, position, position + 1);
}

static struct enqueue_result append(struct queue *queue, const struct message *message,
                                    uint64_t limit)
{
    lane_append_copied(queue->lane_table[0], message);
    drop_oldest(queue->lane_table[0], limit);
    return accept(queue);
}

static struct enqueue_result replace_value(struct queue *queue, const struct message *message,
                                           uint64_t limit)
{
    const struct message_key key = memory_value_key(message_routing_key(message));
    struct lane *lane = queue->lane_table[0];

    lane_append_copied(lane, message);
    last_value_add(lane, key.word, LANE_KEY_PERSISTENT | LANE_KEY_REPLACES);
    if (lane->ready > limit)
        drop_oldest(lane, limit + classic_of(queue)->replaced.messages);
    return accept(queue);
}

/* ---- claims ---- */

static bool find_claim(const struct queue *queue, const struct message_key *key, uint64_t *position)
{
    return queue->delayed && lane_find_key(queue->delayed, key, position);
}

/* A node that is down will never end its claim, and its publishers are about to send their messages through other nodes.
 * The holder of a claim that has left memory is not known. Such a claim keeps out all others, but a release ends it, because
 * only a node that was granted the claim sends one. */
static bool is_held_by_other(const struct queue *queue, uint64_t position,
                             const struct memory_record *asking)
{
    const struct message *claim = entries_at(&queue->delayed->entries, position);
    struct memory_record record;

    if (!claim || (claim->flags & MESSAGE_OUT) || !memory_record_read(claim, &record))
        return asking->kind != MEMORY_RELEASE;
    return record.node != asking->node && queue->host->events->hears_node(queue->host, record.node);
}

static struct enqueue_result take_claim(struct queue *queue, const struct message *message,
                                        const struct message_key *key,
                                        const struct memory_record *record)
{
    struct lane *claims = classic_delay_lane(classic_of(queue));
    struct message claim = *message;
    uint64_t position;
    bool is_known = lane_find_key(queue->lane_table[0], key, &position);
    bool is_claimed = !is_known && find_claim(queue, key, &position);

    if (is_known || (is_claimed && is_held_by_other(queue, position, record))) {
        drop_record(queue, message);
        return (struct enqueue_result){.is_refused = true, .is_full = is_known};
    }
    if (is_claimed)
        lane_drop(claims, position, position + 1);
    position = claims->entries.tail;
    claim.flags &= (uint8_t)~MESSAGE_DELAYED;
    claim.expires_ms = 0;
    (void)classic_note_key(claims, position, key,
                           lane_append_held(claims, &claim, message->expires_ms));
    return accept(queue);
}

/* The record is a MEMORY_KEY or a MEMORY_RELEASE. */
static struct enqueue_result end_claim(struct queue *queue, const struct message *message,
                                       const struct message_key *key,
                                       const struct memory_record *record)
{
    uint64_t position;

    if (find_claim(queue, key, &position) &&
        (record->kind == MEMORY_KEY || !is_held_by_other(queue, position, record)))
        lane_drop(queue->delayed, position, position + 1);
    if (record->kind == MEMORY_KEY && !lane_find_key(queue->lane_table[0], key, &position))
        return append(queue, message, record->limit);
    drop_record(queue, message);
    return accept(queue);
}

/* ---- the queue's operations ---- */

struct enqueue_result memory_queue_enqueue(struct queue *queue, const struct message *message)
{
    struct memory_record record;
    struct message_key key;
    bool is_record = memory_record_read(message, &record);

    if (is_record && record.kind == MEMORY_PAST)
        return append(queue, message, record.limit);
    if (is_record && record.kind == MEMORY_VALUE)
        return replace_value(queue, message, record.limit);
    if (is_record && record.kind == MEMORY_BARRIER) {
        drop_record(queue, message);
        return accept(queue);
    }
    if (!is_record || !message_key_read(message, &key)) {
        drop_record(queue, message);
        return (struct enqueue_result){.is_refused = true};
    }
    if (record.kind == MEMORY_CLAIM)
        return take_claim(queue, message, &key, &record);
    return end_claim(queue, message, &key, &record);
}

/* A claim becomes ready when its lease ends. */
void memory_queue_dispatch(struct queue *queue)
{
    if (!queue->delayed || queue->delayed->ready == 0 || !queue_serves(queue))
        return;
    drop_oldest(queue->delayed, 0);
    if (queue->delayed->ready > 0)
        queue_mark_dirty(queue);
}
