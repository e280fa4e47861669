/* SPDX-License-Identifier: Apache-2.0 */
/* A queue answers for a publish at once, when its commit source has it, or by giving its ticket back. */
#include "broker/session/publish_part.h"

#include "broker/ops/publish_branches.h"
#include "broker/session/commit_waits.h"
#include "broker/session/deliver.h"
#include "broker/session/far.h"
#include "broker/session/mail.h"
#include "broker/session/outbox_confirms.h"
#include "broker/session/overflow.h"
#include "broker/state/closed_queues.h"

/* ---- the answer ---- */

HOT void publish_part_answer(struct broker_shard *here, const struct publish_part *part,
                             bool is_refused)
{
    struct session *session;

    if (part->seq == 0)
        return;
    if (part->session.shard != here->shard->id) {
        mail_confirm_later(here, part->session, part->seq, is_refused);
        return;
    }
    session = session_find(here, part->session.slot, part->session.generation);
    if (session)
        session_answered(session, part->seq, 1, is_refused);
}

/* A transaction's commit waits like a confirm. Returns true if the outbox has taken over the answer. */
static COLD bool wait_for_outbox(struct broker_shard *here, const struct publish_part *part,
                                 struct queue *outbox, lsn_t lsn)
{
    if (here->stage.transaction != 0) {
        const struct publish_part commit = publish_hold_commit(here);
        const struct session_ref *holder = &commit.session;
        const struct confirm_run run = {
            holder->shard, holder->slot, holder->generation, commit.seq, 1, false};

        outbox_hold_confirms(outbox, &run);
    }
    return outbox_note_publish(outbox, part, lsn);
}

/* A message for a queue that is gone counts as confirmed, as in RabbitMQ. */
HOT void publish_part_enqueued(struct broker_shard *here, const struct publish_part *part,
                               struct queue *queue, struct enqueue_result result)
{
    if (UNLIKELY(queue && queue->is_outbox) && queue_is_live(queue) && !result.is_refused &&
        wait_for_outbox(here, part, queue, result.lsn))
        return;
    if (part->seq == 0) {
        if (UNLIKELY(result.is_full))
            overflow_fail_transaction(here);
        return;
    }
    if (UNLIKELY(result.is_full))
        overflow_tell(here, part->session, part->seq, queue->name);
    if (result.lsn == 0 || result.is_refused)
        publish_part_answer(here, part, result.is_refused);
    else if (LIKELY(queue))
        durable_confirm(queue->commits, result.lsn, part->session, part->seq);
    else
        confirm_after_deletion(here, part->session, part->seq);
}

void ticket_confirmed(struct queue_host *host, const struct confirm_ticket *ticket, lsn_t lsn)
{
    const struct publish_part part = {.session = {ticket->shard, ticket->slot, ticket->generation},
                                      .seq = ticket->seq};

    if (LIKELY(lsn == 0))
        publish_part_answer(broker_of(host->shard), &part, false);
    else
        durable_confirm(host->commits, lsn, part.session, part.seq);
}

void publish_part_drop(struct broker_shard *here, const struct publish_part *part,
                       const struct message *message, bool is_refused)
{
    message_unref(here->shard, &here->queues.descriptors, message);
    publish_part_answer(here, part, is_refused);
}

/* ---- the way to the queue ---- */

static COLD void refuse_late(struct broker_shard *here, const struct publish_part *part,
                             const struct message *message)
{
    if (part->seq == 0)
        overflow_fail_transaction(here);
    publish_part_drop(here, part, message, true);
}

static void arrive_without_live_queue(struct broker_shard *here, const struct publish_part *part,
                                      const struct queue_ref *target, struct queue *queue,
                                      struct message *message)
{
    if (target->slot == MEMORY_SLOT || target->slot == LEADERLESS_SLOT)
        publish_to_stand_in(here, target, message, part->session, part->seq);
    else if (!queue && far_is_here(here))
        here->far->ops->publish(here, target, message, &part->session, part->seq);
    else if ((!queue || queue->state == QUEUE_DELETING) &&
             closed_queues_refuse(here->node, target->incarnation, message))
        refuse_late(here, part, message);
    else
        publish_part_enqueued(here, part, queue, enqueue_not_live(here, queue, message));
}

HOT void publish_part_arrive(struct broker_shard *here, const struct publish_part *part,
                             const struct queue_ref *target, struct message *message)
{
    const struct confirm_ticket ticket = {part->seq, part->session.slot, part->session.generation,
                                          part->session.shard, part->offer == TICKET_DEFERRABLE};
    struct queue *queue = queue_find(&here->queues, *target);
    struct enqueue_result result;

    if (UNLIKELY(!queue_is_live(queue))) {
        arrive_without_live_queue(here, part, target, queue, message);
        return;
    }
    if (part->offer == TICKET_NONE)
        result = queue_enqueue(queue, message);
    else if (queue_enqueue_with_ticket(queue, message, &ticket, &result))
        return;
    publish_part_enqueued(here, part, queue, result);
}

HOT bool publish_part_send_numbered(struct broker_shard *here, const struct publish_part *part,
                                    const struct queue_ref *target, struct message *message)
{
    return UNLIKELY(part->replicated_in) && publish_by_sender(here, part, target, message);
}

HOT void publish_part_send(struct broker_shard *here, const struct publish_part *part,
                           const struct queue_ref *target, struct message *message)
{
    struct session *session;

    if (publish_part_send_numbered(here, part, target, message))
        return;
    if (target->shard == here->shard->id) {
        publish_part_arrive(here, part, target, message);
        return;
    }
    session = session_find(here, part->session.slot, part->session.generation);
    if (session)
        session_note_target(session, target);
    mail_publish(here, part, target, message);
}
