/* SPDX-License-Identifier: Apache-2.0 */
/* A numbered publish does not fit in one entry of a mailbox, so it goes to another shard on the heap. */
#include "broker/remote/publish_numbered.h"

#include "base/mem.h"
#include "broker/remote/replicas.h"
#include "broker/session/commit_waits.h"
#include "broker/session/far.h"
#include "broker/session/mail.h"
#include "broker/session/overflow.h"
#include "broker/state/closed_queues.h"
#include "cluster/replica/numbered.h"
#include "core/queue/classic/classic.h"

/* A leader takes messages while its replicas agree on the queue's deletion, unless that was allowed only for an empty
 * queue. The sender then tries again until the queue is gone, which ends in a nack. */
static inline bool must_stay_empty(const struct broker_shard *here, struct queue *queue,
                                   const struct message *message)
{
    return UNLIKELY(replica_is_ending(replica_of(queue))) &&
           closed_queues_refuse(here->node, queue->ref.incarnation, message);
}

static HOT void enqueue(struct broker_shard *here, struct numbered_publish *publish)
{
    const struct publish_part part = {.session = publish->session, .seq = publish->seq};
    struct queue *queue = queue_find(&here->queues, publish->leader);
    enum numbered_outcome outcome = NUMBERED_SEND_AGAIN;
    lsn_t round = 0;

    /* A queue that is gone or on its way out drops the message, like any that comes too late. */
    if (UNLIKELY(!queue || queue->state == QUEUE_DELETING)) {
        publish_part_arrive(here, &part, &publish->leader, &publish->message);
        return;
    }
    /* The sender may have seen the group before this shard has. */
    if (UNLIKELY(!queue->copy || replica_of(queue)->group.epoch < publish->tag.epoch))
        replicas_update(here, queue);
    if (LIKELY(queue->copy != NULL && !must_stay_empty(here, queue, &publish->message)))
        outcome = replica_enqueue(replica_of(queue), &publish->message, &publish->tag, &round);
    else
        message_unref(here->shard, &here->queues.descriptors, &publish->message);
    if (LIKELY(outcome == NUMBERED_TAKEN || outcome == NUMBERED_DUPLICATE)) {
        durable_confirm(queue->commits, round, publish->session, publish->seq);
        return;
    }
    if (outcome != NUMBERED_SEND_AGAIN)
        overflow_tell(here, publish->session, publish->seq,
                      outcome == NUMBERED_FULL ? queue->name : STR(""));
    publish_part_answer(here, &part, true);
}

/* Also a queue that is not replicated takes these. The sender has seen no group of it if the epoch is 0. */
static COLD void enqueue_restored(struct broker_shard *here, struct numbered_publish *publish)
{
    const struct publish_part part = {.session = publish->session, .seq = publish->seq};
    struct queue *queue = queue_find(&here->queues, publish->leader);

    if (!queue_is_live(queue) || queue->lane_count == 0) {
        publish_part_drop(here, &part, &publish->message, true);
        return;
    }
    classic_set_restoring(queue, true);
    if (queue->copy || publish->tag.epoch != 0)
        enqueue(here, publish);
    else
        publish_part_enqueued(here, &part, queue,
                              classic_enqueue_numbered(queue, &publish->message, &publish->tag));
    classic_set_restoring(queue, false);
}

static void arrive(struct broker_shard *here, void *moving)
{
    struct numbered_publish *publish = moving;

    message_import(&here->queues.descriptors, &publish->message);
    publish_numbered(here, publish);
    mem_free(publish);
}

HOT void publish_numbered(struct broker_shard *here, struct numbered_publish *publish)
{
    struct numbered_publish *moving;

    if (publish->leader.shard != here->shard->id) {
        message_export(here->shard, &here->queues.descriptors, &publish->message);
        moving = mem_alloc(sizeof *moving);
        *moving = *publish;
        broker_move(here, publish->leader.shard, moving, arrive);
    } else if (far_is_here(here)) {
        here->far->ops->publish_numbered(here, publish);
    } else if (UNLIKELY(sender_restores(publish->tag.sender))) {
        enqueue_restored(here, publish);
    } else {
        enqueue(here, publish);
    }
}
