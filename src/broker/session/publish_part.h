/* SPDX-License-Identifier: Apache-2.0 */
/* The way of a routed message to one of its queues, wherever that is, and the way of the answer back. */
#ifndef TOKKI_BROKER_PUBLISH_PART_H
#define TOKKI_BROKER_PUBLISH_PART_H

#include "broker/session/session.h"

/*     publish_part_send --- replicated queue ---> a sender, which numbers it (remote/senders.h)
 *            |
 *            | directly, or by mail to the queue's shard
 *            v
 *     publish_part_arrive -- no queue here -----> another node, the wait for a leader, or an exchange's memory
 *            |
 *            v
 *     publish_part_enqueued --------------------> publish_part_answer, at once or when the queue has committed
 *
 * There is one shortcut. If the queue is live and on the publisher's own shard, publish.c enqueues the message itself,
 * because it can then often do without counting a confirm. It joins this way at publish_part_enqueued.
 *
 * Each function that gets a message takes its reference. */

/* What may make a persistent message safe (core/queue/lane/unconfirmed.h). */
enum ticket_offer {
    TICKET_NONE,       /* only the queue's commit source */
    TICKET_OFFERED,    /* its consumer's acknowledgement, too */
    TICKET_DEFERRABLE, /* the same, and its write may wait for that */
};

/* One queue's part of a publish. The publish has counted that queue, and gets exactly one answer for it. */
struct publish_part {
    struct session_ref session; /* it may have ended */
    enum ticket_offer offer;
    uint64_t seq; /* of the publish in the session's confirms; 0 if nobody waits for the answer */
    /* The queue's vhost if the queue may be replicated, and otherwise NULL. */
    const struct vhost *replicated_in;
};

/* Does the message stay in this queue over a restart? */
static inline bool target_keeps(const struct queue_ref *target, const struct message *message)
{
    return (message->flags & MESSAGE_PERSISTENT) ? target->is_durable
                                                 : target->type != QUEUE_CLASSIC;
}

/* These two run on the session's shard. The second drops the message, and answers in the queue's place. */
void publish_part_send(struct broker_shard *here, const struct publish_part *part,
                       const struct queue_ref *target, struct message *message);
void publish_part_drop(struct broker_shard *here, const struct publish_part *part,
                       const struct message *message, bool is_refused);
/* Sends the message if its queue is replicated (remote/senders.h). Otherwise it returns false, and the caller keeps it. */
MUST_CHECK bool publish_part_send_numbered(struct broker_shard *here,
                                           const struct publish_part *part,
                                           const struct queue_ref *target, struct message *message);

/* The rest runs on the queue's shard, and the session may be on any. */
void publish_part_arrive(struct broker_shard *here, const struct publish_part *part,
                         const struct queue_ref *target, struct message *message);
/* `result` is what the queue has said to the message. `queue` is NULL if it is gone. */
void publish_part_enqueued(struct broker_shard *here, const struct publish_part *part,
                           struct queue *queue, struct enqueue_result result);
void publish_part_answer(struct broker_shard *here, const struct publish_part *part,
                         bool is_refused);

/* This is queue_host_events.confirmed: a queue gives back the ticket that it took with a message. */
void ticket_confirmed(struct queue_host *host, const struct confirm_ticket *ticket, lsn_t lsn);

#endif
