/* SPDX-License-Identifier: Apache-2.0 */
/* The queue type of all copies: a classic queue or a stream whose replies wait for the leader's rounds. */
#include "cluster/replica/replica_internal.h"

lsn_t leader_join_round(struct leader *leader)
{
    struct replica *replica = leader->replica;
    uint64_t transaction = replica->host->queues->stage->transaction;

    leader->is_changed = true;
    leader->changes++;
    replica_mark_dirty(replica);
    if (UNLIKELY(transaction != 0) && transaction != leader->transaction) {
        leader->transaction = transaction;
        replica->host->events->joined_transaction(replica, replica->round + 1);
    }
    return replica->round + 1;
}

lsn_t replica_commit_changes(struct replica *replica)
{
    return leader_join_round(replica->leader);
}

static COLD struct enqueue_result refuse_message(struct replica *replica,
                                                 const struct message *message)
{
    struct queue_host *queues = replica->host->queues;

    message_unref(queues->shard, &queues->descriptors, message);
    if (queues->stage->transaction != 0)
        replica->host->events->joined_transaction(replica, 0);
    return (struct enqueue_result){.is_refused = true};
}

/* The log is synced when the round is sealed. Other shards may wait for a shared body or a transaction, so these go at once. */
static struct enqueue_result enqueue_without_sync(struct queue *queue,
                                                  const struct message *message)
{
    struct stage *stage = queue->host->stage;
    bool is_urgent =
        stage->is_urgent || stage->transaction != 0 || (message->flags & MESSAGE_SHARED);
    struct enqueue_result result = queue->type_ops->enqueue(queue, message);

    stage->is_urgent &= is_urgent;
    return result;
}

static HOT struct enqueue_result replicated_enqueue(struct queue *queue,
                                                    const struct message *message)
{
    struct replica *replica = replica_of(queue);
    struct leader *leader = replica->leader;
    struct enqueue_result result;

    if (UNLIKELY(!leader || leader->is_stuck || leader->handover == HANDOVER_CLOSED))
        return refuse_message(replica, message);
    leader->changes += message->body_bytes / 4096; /* a large one is worth a round by itself */
    result = enqueue_without_sync(queue, message);
    result.lsn = leader_join_round(leader); /* a refused one may stay as a dead letter */
    leader->published_ms = host_now(replica->host);
    if (result.is_refused)
        result.lsn = 0;
    return result;
}

/* Rule 23. A delivery may be from an earlier time as the leader. If the copy was cut since, the message may be back at another
 * position, where its settle does not find it. */
static bool was_cut_off(const struct replica *replica, uint64_t position)
{
    const struct lane *lane = queue_lane(replica->queue, (uint32_t)(position >> LANE_SHIFT));
    const struct span *span = lane ? spans_at(&lane->spans, position & LANE_REST) : NULL;

    return (!span || span_sequence(span, position & LANE_REST) >= span->end) &&
           OBEYS(replica, RULE_NAMED);
}

static lsn_t replicated_settle(struct queue *queue, uint64_t first, uint64_t count,
                               enum queue_settle_how how)
{
    struct replica *replica = replica_of(queue);

    queue_copy_settle(queue, first, count, how);
    if (LIKELY(queue->host->stage->transaction == 0) || queue->state == QUEUE_DELETING ||
        stream_of(queue))
        return 0;
    if (replica->leader && !was_cut_off(replica, first) && !was_cut_off(replica, first + count - 1))
        return leader_join_round(replica->leader);
    replica->host->events->joined_transaction(replica, 0);
    return 0;
}

/* Afterwards a consumer may wait for a mark; and an answer of the disk may be for a feed. */
static void replicated_dispatch(struct queue *queue)
{
    queue->type_ops->dispatch(queue);
    if (queue->state == QUEUE_LIVE)
        replica_mark_dirty(replica_of(queue));
}

static enum queue_got replicated_get(struct queue *queue, bool no_ack, struct message *message,
                                     uint64_t *position)
{
    replica_mark_dirty(replica_of(queue));
    return queue->type_ops->get(queue, no_ack, message, position);
}

static uint64_t replicated_purge(struct queue *queue, lsn_t *lsn)
{
    uint64_t purged;

    (void)restores_end(queue); /* a restore may have gone on since replica_prepare_purge */
    purged = queue->type_ops->purge(queue, lsn);
    *lsn = leader_join_round(replica_of(queue)->leader);
    return purged;
}

static struct queue_counts replicated_count(const struct queue *queue)
{
    return queue->type_ops->count(queue);
}

static uint64_t replicated_length_of(const struct queue *queue, uint8_t priority)
{
    return queue->type_ops->length_of(queue, priority);
}

static void replicated_clear(struct queue *queue)
{
    replica_free(replica_of(queue));
    queue->type_ops->clear(queue);
}

/* Only who has asked queue_serves may get and purge. No queue is made as this type: it becomes one. */
const struct queue_ops replicated_queue_ops = {
    .enqueue = replicated_enqueue,
    .settle = replicated_settle,
    .dispatch = replicated_dispatch,
    .get = replicated_get,
    .purge = replicated_purge,
    .count = replicated_count,
    .length_of = replicated_length_of,
    .clear = replicated_clear,
};

/* ---- what the classic queue asks and tells ---- */

static bool on_serves(struct queue *queue)
{
    struct leader *leader = replica_of(queue)->leader;
    return leader && leader_serves(leader);
}

static void on_edited(struct lane *lane, const struct lane_edit *edit)
{
    struct leader *leader = replica_of(lane->queue)->leader;

    if (leader)
        leader_edited(leader, lane, edit);
}

static bool on_reads(const struct lane *lane, uint64_t number)
{
    const struct leader *leader = replica_of(lane->queue)->leader;
    const struct rescue *rescue = replica_of(lane->queue)->rescue;

    for (uint32_t i = 0; leader && i < leader->feed_count; i++)
        if (leader->feeds[i]->requests > 0 &&
            leader->feeds[i]->lanes[lane->number].next / ENTRIES_PER_CHUNK == number)
            return true;
    return rescue && rescue_reads(rescue, lane, number);
}

static uint64_t on_next_round(struct queue *queue)
{
    return replica_of(queue)->round + 1;
}

/* The readers of a follower go to the leader from now on (broker/ops/streams.c). */
static void on_unreadable(struct queue *stream)
{
    if (replica_of(stream)->leader)
        replica_note_unreadable(replica_of(stream));
}

static void on_lanes_added(struct queue *queue, uint32_t first)
{
    struct replica *replica = replica_of(queue);

    if (replica->leader)
        leader_add_lanes(replica->leader, first);
    else
        rescue_add_lanes(replica, first);
}

const struct queue_copy_events replicated_queue_events = {
    .serves = on_serves,
    .edited = on_edited,
    .reads = on_reads,
    .next_round = on_next_round,
    .unreadable = on_unreadable,
    .lanes_added = on_lanes_added,
};
