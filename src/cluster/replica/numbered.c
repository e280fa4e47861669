/* SPDX-License-Identifier: Apache-2.0 */
/* The leader's side of numbered publishes: their order, duplicates, and a receipt for each that is taken. */
#include "cluster/replica/numbered.h"

#include "cluster/replica/replica_internal.h"
#include "core/queue/classic/classic.h"
#include "core/queue/features/keyed.h"
#include "core/queue/features/last_value.h"
#include "core/stream/senders.h"

/* The highest number of a sender that this leader has decided. Owner: leader->senders. */
struct sender_progress {
    struct sender_id id;
    uint64_t number;
};

static struct sender_progress *progress_of(struct leader *leader, struct sender_id id)
{
    struct sender_progress *progress = NULL;

    for (uint32_t i = 0; i < leader->senders.count && !progress; i++)
        if (RING_AT(&leader->senders, struct sender_progress, i)->id.source == id.source)
            progress = RING_AT(&leader->senders, struct sender_progress, i);
    if (LIKELY(progress && progress->id.token == id.token))
        return progress;
    if (!progress)
        progress = RING_PUSH(&leader->senders, struct sender_progress);
    *progress = (struct sender_progress){.id = id};
    return progress;
}

static enum numbered_outcome turn_away(struct replica *replica, const struct message *message,
                                       enum numbered_outcome outcome)
{
    struct queue_host *queues = replica->host->queues;

    message_unref(queues->shard, &queues->descriptors, message);
    return outcome;
}

/* Rule 51: an alteration may have changed the lane of a message between two tries of its sender. The receipts of a restore
 * also stand for all lower numbers, so they say nothing about other lanes. */
static bool is_taken_in_any_lane(const struct queue *queue, const struct publish_tag *tag)
{
    const struct lane *lane;

    for (uint32_t i = 0; !sender_restores(tag->sender) && (lane = queue_lane(queue, i)); i++)
        if (receipts_look_up(&lane->receipts, tag->sender, tag->number) == NUMBER_TAKEN)
            return true;
    return false;
}

static enum number_state look_up(struct replica *replica, const struct lane *lane,
                                 const struct publish_tag *tag)
{
    if (!OBEYS(replica, RULE_RECEIPT))
        return NUMBER_NEW;
    if (!lane)
        return stream_look_up_number(stream_of(replica->queue), tag);
    if (UNLIKELY(lane->queue->settings.alterations.count > 0) && OBEYS(replica, RULE_ANYLANE) &&
        is_taken_in_any_lane(lane->queue, tag))
        return NUMBER_TAKEN;
    return receipts_look_up(&lane->receipts, tag->sender, tag->number);
}

/* The queue stores a transient message that replaces a persistent one. Rule 35 then needs its receipt stored too. */
static bool has_persistent_value(const struct lane *lane, uint64_t sequence)
{
    const struct lane_key *key = lane_value_at(lane, lane_copy_position(lane, sequence));

    return key && (key->flags & LANE_KEY_PERSISTENT);
}

static struct enqueue_result enqueue_in_lane(struct lane *lane, const struct message *message,
                                             const struct publish_tag *tag)
{
    const uint64_t sequence = lane_copy_end(lane);
    const struct receipt receipt = {tag->sender, tag->floor, tag->number, sequence, sequence + 1};
    struct enqueue_result result = queue_enqueue(lane->queue, message);

    if (!result.is_refused)
        lane_copy_note_receipt(lane, &receipt,
                               (message->flags & MESSAGE_PERSISTENT) ||
                                   (lane->keys && has_persistent_value(lane, sequence)));
    return result;
}

static struct enqueue_result enqueue_in_stream(struct stream_queue *stream,
                                               const struct message *message,
                                               const struct publish_tag *tag)
{
    struct enqueue_result result;

    stream->tag = tag;
    result = queue_enqueue(&stream->queue, message);
    stream->tag = NULL;
    return result;
}

/* Returns the number under which `sender` has published this message, or 0 if it has no such receipt. */
static uint64_t number_of(struct last_value value, struct sender_id sender)
{
    uint64_t sequence = spans_sequence_of(&value.lane->spans, value.key->position);
    struct receipt receipt;

    if (!receipts_next(&value.lane->receipts, sequence, &receipt) || receipt.first != sequence ||
        receipt.sender.source != sender.source || receipt.sender.token != sender.token)
        return 0;
    return receipt.number;
}

/* Rule 64. Lanes are replicated one after the other, so a new leader may have a sender's later publish and lack an earlier
 * one. When both come again, the later one must still win. Returns the state that the publish counts as. */
static COLD enum number_state keep_order_of_key(struct lane *lane, const struct message *message,
                                                const struct publish_tag *tag,
                                                enum number_state state)
{
    const struct keyed_publish publish = keyed_read(lane->queue, message);
    const uint64_t end = lane_copy_end(lane);
    struct last_value newest = {0};
    uint64_t number;

    if (publish.replaces)
        newest = last_value_find(lane->queue, publish.last_value.word);
    if (!newest.key || !(newest.key->flags & LANE_KEY_REPLACES))
        return state;
    number = number_of(newest, tag->sender);
    if (state == NUMBER_TAKEN && publish.only_removes && number != 0 && number < tag->number)
        last_value_remove(lane->queue, publish.last_value.word);
    if (state != NUMBER_NEW || number <= tag->number)
        return state;
    lane_copy_note_receipt(lane,
                           &(struct receipt){tag->sender, tag->floor, tag->number, end, end + 1},
                           message->flags & MESSAGE_PERSISTENT);
    return NUMBER_TAKEN;
}

/* `lane` is NULL for a stream. */
static enum numbered_outcome decide(struct replica *replica, struct lane *lane,
                                    const struct message *message, const struct publish_tag *tag,
                                    lsn_t *round)
{
    enum number_state state = look_up(replica, lane, tag);
    struct enqueue_result result;

    if (lane && UNLIKELY(lane->queue->settings.effective.last_value_header.len > 0) &&
        OBEYS(replica, RULE_OVERTAKEN))
        state = keep_order_of_key(lane, message, tag, state);
    if (UNLIKELY(state == NUMBER_REFUSED))
        return turn_away(replica, message, NUMBERED_REFUSED);
    if (UNLIKELY(state == NUMBER_TAKEN)) {
        /* Rule 37: rounds commit in order, so the original is safe when the next round is. */
        *round = OBEYS(replica, RULE_DUPWAIT) ? leader_join_round(replica->leader) : 0;
        return turn_away(replica, message, NUMBERED_DUPLICATE);
    }
    result = lane ? enqueue_in_lane(lane, message, tag)
                  : enqueue_in_stream(stream_of(replica->queue), message, tag);
    *round = result.lsn;
    if (LIKELY(!result.is_refused))
        return NUMBERED_TAKEN;
    return result.is_full ? NUMBERED_FULL : NUMBERED_REFUSED;
}

HOT enum numbered_outcome replica_enqueue(struct replica *replica, const struct message *message,
                                          const struct publish_tag *tag, lsn_t *round)
{
    struct leader *leader = replica->leader;
    struct sender_progress *progress;
    enum numbered_outcome outcome;
    struct lane *lane;

    *round = 0;
    if (UNLIKELY(!leader || leader->handover == HANDOVER_CLOSED || tag->epoch != replica->epoch))
        return turn_away(replica, message, NUMBERED_SEND_AGAIN);
    if (UNLIKELY(leader->is_stuck))
        return turn_away(replica, message, NUMBERED_REFUSED);
    progress = progress_of(leader, tag->sender);
    if (UNLIKELY(tag->previous > progress->number) && OBEYS(replica, RULE_NOGAP)) /* rule 38 */
        return turn_away(replica, message, NUMBERED_SEND_AGAIN);
    lane = stream_of(replica->queue) ? NULL : classic_lane_for(classic_of(replica->queue), message);
    outcome = decide(replica, lane, message, tag, round);
    /* A stream keeps only the highest number. After a refusal it takes no later one until the sender knows of it. */
    if (lane || outcome != NUMBERED_REFUSED)
        progress->number = MAX(progress->number, tag->number);
    return outcome;
}

static bool has_node(void *context, uint32_t node)
{
    struct replica_host *host = context;

    return host->events->has_node(host, node);
}

/* Each node that has sent to an earlier leader had joined before this epoch began, so this node knows of it. */
void numbered_forget_lost_nodes(struct replica *replica)
{
    struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(replica->queue, i)); i++)
        receipts_keep_nodes(&lane->receipts, has_node, replica->host);
}
