/* SPDX-License-Identifier: Apache-2.0 */
/* One queue's part of a publish, for which that queue answers by itself. */
#ifndef TOKKI_BROKER_TICKET_H
#define TOKKI_BROKER_TICKET_H

#include "broker/session/session.h"

/* What may make a persistent message safe (core/queue/lane/unconfirmed.h). */
enum ticket_offer {
    TICKET_NONE,       /* only the queue's commit source */
    TICKET_OFFERED,    /* its consumer's acknowledgement, too */
    TICKET_DEFERRABLE, /* the same, and its write may wait for that */
};

/* Both take the message's reference. Publish `seq` of the session has counted the target; 0: nobody waits. */

/* The target is on any shard. */
void publish_to_target(struct session *session, const struct queue_ref *target,
                       struct message *message, uint64_t seq, enum ticket_offer offer);
/* The target is on this shard, and the session on any. */
void enqueue_and_answer(struct broker_shard *here, struct queue_ref target, struct message *message,
                        struct session_ref session, uint64_t seq, enum ticket_offer offer);

/* queue_host_events.confirmed */
void ticket_confirmed(struct queue_host *host, const struct confirm_ticket *ticket, lsn_t lsn);

#endif
