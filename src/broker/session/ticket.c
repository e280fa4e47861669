/* SPDX-License-Identifier: Apache-2.0 */
/* A queue answers for a publish at once, when its commit source has it, or by giving its ticket back. */
#include "broker/session/ticket.h"

#include "broker/session/commit_waits.h"
#include "broker/session/deliver.h"
#include "broker/session/mail.h"
#include "broker/session/overflow.h"

static struct session_ref holder_of(const struct confirm_ticket *ticket)
{
    return (struct session_ref){ticket->shard, ticket->slot, ticket->generation};
}

static void answer_ticket(struct broker_shard *here, const struct confirm_ticket *ticket,
                          bool is_refused)
{
    struct session *session;

    if (ticket->shard != here->shard->id) {
        mail_confirm_later(here, holder_of(ticket), ticket->seq, is_refused);
        return;
    }
    session = session_find(here, ticket->slot, ticket->generation);
    if (session)
        session_answered(session, ticket->seq, 1, is_refused);
}

void ticket_confirmed(struct queue_host *host, const struct confirm_ticket *ticket, lsn_t lsn)
{
    if (LIKELY(lsn == 0))
        answer_ticket(broker_of(host->shard), ticket, false);
    else
        durable_confirm(host->commits, lsn, holder_of(ticket), ticket->seq);
}

HOT void enqueue_and_answer(struct broker_shard *here, struct queue_ref target,
                            struct message *message, struct session_ref session, uint64_t seq,
                            enum ticket_offer offer)
{
    const struct confirm_ticket ticket = {seq, session.slot, session.generation, session.shard,
                                          offer == TICKET_DEFERRABLE};
    struct queue *queue = queue_find(&here->queues, target);
    struct enqueue_result result;

    if (UNLIKELY(!queue) && take_otherwise(here, &target, message, &session, seq))
        return;
    if (offer == TICKET_NONE || !queue || queue->state != QUEUE_LIVE)
        result = enqueue_here(here, queue, message);
    else if (queue_enqueue_with_ticket(queue, message, &ticket, &result))
        return;
    if (seq == 0)
        return;
    if (UNLIKELY(result.is_full))
        overflow_tell(here, session, seq, queue->name);
    /* A queue that is gone counts as confirmed (reference, section 8). */
    if (result.lsn != 0 && !result.is_refused)
        confirm_when_safe(here, queue, result.lsn, session, seq);
    else
        answer_ticket(here, &ticket, result.is_refused);
}

HOT void publish_to_target(struct session *session, const struct queue_ref *target,
                           struct message *message, uint64_t seq, enum ticket_offer offer)
{
    struct broker_shard *here = session->broker;

    if (target->shard == here->shard->id) {
        enqueue_and_answer(here, *target, message, session->ref, seq, offer);
        return;
    }
    session->touched |= 1ULL << target->shard;
    mail_publish(here, &session->ref, *target, message, seq, offer);
}
