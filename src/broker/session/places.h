/* SPDX-License-Identifier: Apache-2.0 */
/* Places: how many deliveries a session takes, and which of its consumers gets the next. */
#ifndef TOKKI_BROKER_PLACES_H
#define TOKKI_BROKER_PLACES_H

#include "broker/session/session.h"

/* A session may limit the unsettled deliveries of all its consumers together (basic.qos with global=true).
 * Each takes a place; without a free one the gate is closed. A consumer that is passed over for want of a
 * place waits in line, and settling lets the first in line have its turn, with all consumers of its queue.
 *
 * A queue on another shard cannot see the gate. Places are lent to it: it delivers as many messages, and
 * asks when it needs more. Without a limit that is a window, of what may be on its way between the shards.
 * With one, places that it does not use are called back when somebody waits.
 *
 * So a consumer without a place may still have room, and consumer priorities must not depend on where places are. Its queue
 * awaits it: lower priorities get nothing until the session lends a place, or declines. The session answers at once, or when
 * a recall has come back. It never waits for a client, and only for a second for another node. Under a limit, a
 * short queue also awaits a consumer whose turn it is among those of equal priority.
 *
 * Thread: the session's shard. */

/* 256 entries of 64 bytes cross in one mailbox publish; half of it is lent again when it was used. */
#define REMOTE_WINDOW 256U
/* More is on its way over a link to another node: with publishers on the same link and a window of 2,048 a consumer got 40,000
 * small messages a second, with this ten times as many. So much waits here for a client that is too slow for it, and messages
 * may be large: the window doubles from the usual one on, and begins anew when the client's output was full. */
#define FAR_WINDOW 16384U
#define FAR_FIRST_WINDOW (2 * REMOTE_WINDOW)

/* 0: no limit. */
void places_set_limit(struct session *session, uint32_t limit);

/* A subscription that was started with consume.needs_credit gets at most `credit` more deliveries, settled or not. Its
 * session must have no limit. When the credit shrinks, up to `lent` deliveries may still arrive. */
void places_set_credit(struct subscription *subscription, uint32_t credit);
/* Its protocol calls this for each delivery, so that others need no test for it. */
static inline void places_use_credit(struct subscription *subscription)
{
    subscription->credit -= subscription->credit > 0;
}

/* When the gate opens again, the other subscriptions of its session are served first. */
void places_go_last(struct subscription *subscription);

/* May the request for a new consumer on another node lend it FAR_FIRST_WINDOW places? Places that are lent after the answer
 * would reach the queue later than messages that are published after it, and the consumer would miss its turns. */
bool places_can_lend_ahead(const struct subscription *subscription, struct queue_ref queue);
/* A subscription has its consumer, which has taken `lent` places ahead. */
void places_join(struct subscription *subscription, uint32_t lent);
/* A subscription ends. */
void places_leave(struct subscription *subscription);

/* A message was there for the subscription, and no place. `is_awaited`: consumer.is_awaited. */
void places_ask(struct subscription *subscription, bool is_awaited);
/* The subscription gets no place now, so its queue need not await it. */
void places_decline(struct subscription *subscription);
/* Its queue, on another shard, answers a recall: it did not need so many. */
void places_returned(struct subscription *subscription, uint32_t count);

/* A delivery came from another shard; then, when it was handled. */
void places_arrived(struct subscription *subscription, const struct message *message);
void places_refill(struct subscription *subscription);

/* For a session with GATE_RELAYING, which lends nothing by itself: another node lends its consumer `count` places / wants those
 * back that it does not need. */
void places_relay(struct subscription *subscription, uint32_t count, bool keeps_turn);
void places_relay_recall(struct subscription *subscription);

/* Have the session looked at before the next dispatch, when somebody may need that. */
void places_look(struct session *session);
/* Look at those sessions. */
void places_share(struct broker_shard *broker);

/* A delivery to a consumer waits for its acknowledgement. */
static inline void places_take(struct session *session)
{
    struct places *places = &session->places;
    places->taken++;
    if (UNLIKELY(places->limit > 0 && places->taken + places->lent >= places->limit))
        session->gate |= GATE_SESSION_LIMIT;
}

/* These deliveries are settled. */
static inline void places_free(struct session *session, const struct ledger_run *run)
{
    if (run->consumer.generation != 0)
        session->places.taken -= run->count;
    if (UNLIKELY(session->places.limit > 0))
        places_look(session);
}

#endif
