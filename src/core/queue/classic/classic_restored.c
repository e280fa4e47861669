/* SPDX-License-Identifier: Apache-2.0 */
/* Messages from a backup are numbered publishes. Their receipts let a restore go on where it was interrupted, and tell the
 * length limit that the queue holds them. */
#include "core/queue/classic/classic_internal.h"

/* The record of its delay stands before the message. */
#define RECORDS_BESIDE_MESSAGE (1 + RECORDS_AFTER_MESSAGE)

/* A lane that was never replicated names its messages by their positions. */
static uint64_t sequence_at(const struct lane *lane, uint64_t position)
{
    return lane->spans.count > 0 ? spans_sequence_of(&lane->spans, position) : position;
}

void classic_set_restoring(struct queue *queue, bool is_restoring)
{
    classic_of(queue)->is_restoring = is_restoring;
    classic_of(queue)->excess.is_known = false;
}

void classic_forget_excess(struct queue *queue)
{
    classic_of(queue)->excess = (struct length_excess){.is_known = true};
}

/* A replicated queue has done this already, in a way that reaches its replicas (cluster/replica/restores.c). */
void lane_forget_restores(struct lane *lane, lsn_t *lsn)
{
    struct queue_identity identity = identity_of(lane);
    struct receipt end;

    while (receipts_end_a_restore(&lane->receipts, &end)) {
        if (!lane_has_log(lane))
            continue;
        lane_write_deferred(lane, UINT64_MAX);
        stage_receipt(lane->host->stage, &identity, lane->entries.tail, &end);
        *lsn = stage_all(lane->host->stage);
    }
}

bool classic_holds_restored(const struct queue *queue)
{
    const struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++)
        if (lane->receipts.count > 0 && sequence_at(lane, entries_next_live(&lane->entries, 0)) <
                                            receipts_end_of_restores(&lane->receipts))
            return true;
    return false;
}

/* The message and its receipt stand in one part of the log, so a crash leaves both or neither. */
struct enqueue_result classic_enqueue_numbered(struct queue *queue, const struct message *message,
                                               const struct publish_tag *tag)
{
    struct lane *lane = classic_lane_for(classic_of(queue), message);
    const uint64_t position = lane->entries.tail;
    const uint64_t sequence = sequence_at(lane, position);
    const struct receipt receipt = {tag->sender, tag->floor, tag->number, sequence, sequence + 1};
    const bool is_logged = is_kept(lane, message);
    struct stage *stage = lane->host->stage;
    struct enqueue_result result;
    struct queue_identity identity;

    if (receipts_look_up(&lane->receipts, tag->sender, tag->number) != NUMBER_NEW) {
        message_unref(lane->host->shard, &lane->host->descriptors, message);
        return (struct enqueue_result){.lsn = is_logged ? stage_all(stage) : 0};
    }
    if (is_logged) {
        lane_write_deferred(lane, position);
        stage_reserve(stage, message, RECORDS_BESIDE_MESSAGE);
    }
    result = queue_enqueue(queue, message);
    if (lane->entries.tail == position)
        return result; /* It was dropped, and would be dropped again. */
    receipts_add(&lane->receipts, &receipt);
    identity = identity_of(lane);
    if (is_logged) {
        stage_receipt(stage, &identity, lane->entries.tail, &receipt);
        result.lsn = stage_all(stage);
    }
    return result;
}
