/* SPDX-License-Identifier: Apache-2.0 */
/* Free places of a session go to who waits longest, here or on another shard. */
#include "broker/session/places.h"

#include "base/mem.h"
#include "broker/session/mail.h"
#include "broker/session/subscriptions.h"
#include "core/queue/model/consumer.h"

/* A stream makes a new copy of each message for each consumer, and so does a protocol with credit. Their windows
 * shrink with the size of messages, which is stricter than byte_window.h and also works with older nodes. */
#define SIZED_WINDOW_BYTES (4U * 1024U * 1024U)
#define SIZED_WINDOW_MIN 2U
/* A sender with credit adds 1,024 messages in a turn. With REMOTE_WINDOW a receiver on another shard took a quarter of them. */
#define CREDIT_WINDOW 4096U
/* Lower priorities wait so long for an answer of another node, which may be frozen or cut off. */
#define PATIENCE_MS 1000U

/* The timer runs while a session has awaited consumers, and starts again when one gets its answer.
 * Owner: the session. Freed by: end_patience. */
struct places_patience {
    struct timer timer;
    struct session *session;
};

static bool is_full(const struct places *places)
{
    return places->limit > 0 && places->taken + places->lent >= places->limit;
}

static bool is_remote(const struct subscription *subscription)
{
    return !subscription->is_reply &&
           subscription->queue.shard != subscription->session->broker->shard->id;
}

static bool is_on_other_node(const struct subscription *subscription)
{
    return subscription->queue.shard == node_link_shard(subscription->session->broker->node);
}

void places_look(struct session *session)
{
    struct places *places = &session->places;

    if (places->remote_count == 0 && !(session->gate & GATE_SESSION_LIMIT) &&
        list_is_empty(&places->waiting))
        return;
    if (!list_is_linked(&places->changed))
        list_push_back(&session->broker->sharing, &places->changed);
}

static void end_patience(struct session *session)
{
    if (!session->places.patience)
        return;
    timer_stop(&session->broker->shard->timers, &session->places.patience->timer);
    mem_free(session->places.patience);
    session->places.patience = NULL;
}

static void stop_awaiting(struct subscription *subscription)
{
    struct session *session = subscription->session;
    struct places *places = &session->places;
    struct shard *shard = session->broker->shard;

    if (LIKELY(!list_is_linked(&subscription->awaited)))
        return;
    list_remove(&subscription->awaited);
    if (list_is_empty(&places->awaited))
        end_patience(session);
    else if (places->patience)
        timer_start(&shard->timers, &places->patience->timer, shard->now_ms + PATIENCE_MS);
}

/* ---- lending to other shards ---- */

/* Whatever lowers `lent`, or raises what may be lent, calls this or lends at once. */
static void lend_later(struct subscription *subscription)
{
    if (subscription->consumer.generation != 0 && is_remote(subscription) &&
        !list_is_linked(&subscription->to_lend))
        list_push_back(&subscription->session->places.to_lend, &subscription->to_lend);
}

/* What one consumer elsewhere may hold. */
static uint32_t share_of_one(const struct subscription *subscription)
{
    const struct places *places = &subscription->session->places;
    uint32_t share = places->limit == 0 ? subscription->window : places->limit / places->count;
    return MIN(MAX(share, 1U), subscription->window);
}

static bool has_sized_window(const struct subscription *subscription)
{
    return subscription->queue.type == QUEUE_STREAM || subscription->credit != NO_CREDIT;
}

static void adapt_window(struct subscription *subscription)
{
    const struct session *session = subscription->session;

    if (!is_on_other_node(subscription) || has_sized_window(subscription))
        return;
    if (subscription->pauses == session->places.pauses)
        subscription->window = MIN(2 * subscription->window, FAR_WINDOW);
    else
        subscription->window = REMOTE_WINDOW;
    subscription->pauses = session->places.pauses;
}

/* Some place is free. Lends when half of the share is used, so that not every message needs a mail. */
static void lend(struct subscription *subscription)
{
    struct session *session = subscription->session;
    struct places *places = &session->places;
    uint32_t share = share_of_one(subscription);
    uint32_t count;

    list_remove(&subscription->waiting);
    if (subscription->is_cancelling || share == 0 || 2 * subscription->lent > share ||
        subscription->lent >= subscription->credit)
        return;
    adapt_window(subscription);
    share = share_of_one(subscription);
    if (subscription->lent >= share)
        return;
    count = MIN(share, subscription->credit) - subscription->lent;
    if (places->limit > 0)
        count = (uint32_t)MIN((uint64_t)count, places->limit - places->taken - places->lent);
    subscription->lent += count;
    places->lent += count;
    stop_awaiting(subscription);
    mail_credit(session->broker, subscription->queue.shard, subscription->consumer, count,
                places->limit > 0);
}

/* The session has a limit. Its queue must learn that also if no place is free to be lent. */
static void keep_turn(const struct subscription *subscription)
{
    if (subscription->consumer.generation != 0 && is_remote(subscription) &&
        !subscription->is_cancelling && !(subscription->session->gate & GATE_RELAYING))
        mail_credit(subscription->session->broker, subscription->queue.shard,
                    subscription->consumer, 0, true);
}

static void recall(struct subscription *subscription)
{
    if (subscription->lent == 0 || subscription->is_recalled || subscription->is_cancelling)
        return;
    subscription->is_recalled = true;
    subscription->session->places.recalls++;
    mail_recall(subscription->session->broker, subscription->queue.shard, subscription->consumer);
}

void places_relay(struct subscription *subscription, uint32_t count, bool keeps_turn)
{
    struct session *session = subscription->session;

    if (subscription->is_cancelling)
        return;
    subscription->lent += count;
    session->places.lent += count;
    stop_awaiting(subscription);
    mail_credit(session->broker, subscription->queue.shard, subscription->consumer, count,
                keeps_turn);
}

/* Without a place there the answer is the same, and must come. */
void places_relay_recall(struct subscription *subscription)
{
    if (subscription->lent == 0 && !subscription->is_cancelling)
        subscription->session->events->returned(subscription, 0);
    else
        recall(subscription);
}

void places_go_last(struct subscription *subscription)
{
    list_remove(&subscription->link);
    list_push_back(&subscription->session->subscriptions, &subscription->link);
}

/* One after the other, each time another: most often the first has what is needed. */
static void recall_one(struct session *session)
{
    if (session->places.lent == 0)
        return;
    LIST_FOR_EACH (link, &session->subscriptions) {
        if (session->places.recalls > 0)
            return;
        recall(CONTAINER_OF(link, struct subscription, link));
        if (session->places.recalls > 0) {
            places_go_last(CONTAINER_OF(link, struct subscription, link));
            return;
        }
    }
}

void places_returned(struct subscription *subscription, uint32_t count)
{
    struct places *places = &subscription->session->places;

    subscription->lent -= count;
    places->lent -= count;
    subscription->is_recalled = false;
    places->recalls--;
    lend_later(subscription);
    if (subscription->lent > subscription->credit)
        recall(subscription);
    if (UNLIKELY(subscription->session->events->returned != NULL))
        subscription->session->events->returned(subscription, count);
    else
        places_look(subscription->session);
}

/* The window grows by one with each delivery, and shrinks at once with a large one. */
static void adapt_sized_window(struct subscription *subscription, const struct message *message)
{
    uint32_t near = subscription->queue.type == QUEUE_STREAM ? REMOTE_WINDOW : CREDIT_WINDOW;
    uint32_t most = is_on_other_node(subscription) ? FAR_WINDOW : near;
    uint32_t fitting = SIZED_WINDOW_BYTES / MAX(message->body_bytes, SIZED_WINDOW_BYTES / most);

    if (subscription->window > 0)
        subscription->window = MIN(subscription->window + 1, MAX(fitting, SIZED_WINDOW_MIN));
}

void places_arrived(struct subscription *subscription, const struct message *message)
{
    if (UNLIKELY(has_sized_window(subscription)))
        adapt_sized_window(subscription, message);
    subscription->lent--;
    subscription->session->places.lent--;
}

void places_refill(struct subscription *subscription)
{
    struct session *session = subscription->session;

    if (session->places.limit > 0)
        places_look(session);
    else if (session->gate != 0)
        lend_later(subscription);
    else if (2 * subscription->lent <= subscription->window)
        lend(subscription);
}

/* ---- sharing ---- */

/* Its queue has a turn now. Consumers of the session that wait at the same queue take part, so that their
 * order and priority are the queue's business. */
static void let_in(struct subscription *first)
{
    struct list *link = &first->peers;

    do {
        struct subscription *peer = CONTAINER_OF(link, struct subscription, peers);
        if (list_is_linked(&peer->waiting) && peer->local) {
            list_remove(&peer->waiting);
            stop_awaiting(peer);
            consumer_let_in(peer->local, 0);
        }
        link = link->next;
    } while (link != &first->peers);
    list_remove(&first->waiting);
    if (first->local && first->local->queue)
        first->local->queue->ops->dispatch(first->local->queue);
}

/* Under a limit the shares depend on each other, so all are looked at until the places are used up. */
static void lend_to_all(struct session *session)
{
    struct list *next;

    while (session->places.limit == 0 && (next = list_pop_front(&session->places.to_lend)))
        lend(CONTAINER_OF(next, struct subscription, to_lend));
    if (session->places.limit == 0 || session->places.remote_count == 0)
        return;
    LIST_FOR_EACH (link, &session->subscriptions) {
        struct subscription *subscription = CONTAINER_OF(link, struct subscription, link);
        if (is_full(&session->places))
            return;
        if (is_remote(subscription))
            lend(subscription);
    }
}

static void share(struct session *session)
{
    struct places *places = &session->places;

    if ((session->gate & ~(unsigned)GATE_SESSION_LIMIT) != 0)
        return; /* session_set_gate comes here again */
    while (!is_full(places) && !list_is_empty(&places->waiting)) {
        struct subscription *next =
            CONTAINER_OF(places->waiting.next, struct subscription, waiting);
        session->gate = 0;
        if (is_remote(next))
            lend(next);
        else
            let_in(next);
        if (session->gate & ~(unsigned)GATE_SESSION_LIMIT)
            return;
    }
    lend_to_all(session);
    session->gate = is_full(places) ? GATE_SESSION_LIMIT : 0;
    if (!list_is_empty(&places->waiting))
        recall_one(session);
}

/* ---- awaited consumers ---- */

void places_decline(struct subscription *subscription)
{
    stop_awaiting(subscription);
    if (subscription->local)
        consumer_decline(subscription->local);
    else if (is_remote(subscription))
        mail_decline(subscription->session->broker, subscription->queue.shard,
                     subscription->consumer);
}

static void on_patience_over(struct timer *timer)
{
    struct session *session = CONTAINER_OF(timer, struct places_patience, timer)->session;

    LIST_FOR_EACH_SAFE (link, &session->places.awaited)
        places_decline(CONTAINER_OF(link, struct subscription, awaited));
}

static void begin_patience(struct session *session)
{
    struct shard *shard = session->broker->shard;
    struct places_patience *patience = mem_alloc(sizeof *patience);

    patience->session = session;
    timer_init(&patience->timer, on_patience_over);
    timer_start(&shard->timers, &patience->timer, shard->now_ms + PATIENCE_MS);
    session->places.patience = patience;
}

/* Does the subscription wait for the answer to a recall, or for the node that lends its places? */
static bool expects_places(const struct subscription *subscription)
{
    const struct session *session = subscription->session;
    const struct places *places = &session->places;

    if (session->gate & GATE_RELAYING)
        return true;
    return list_is_linked(&subscription->waiting) && places->recalls > 0 &&
           places->taken < places->limit && (session->gate & ~(unsigned)GATE_SESSION_LIMIT) == 0;
}

/* The places are shared out, and these have got none. */
static void answer_awaited(struct session *session)
{
    LIST_FOR_EACH_SAFE (link, &session->places.awaited) {
        struct subscription *subscription = CONTAINER_OF(link, struct subscription, awaited);
        if (!expects_places(subscription))
            places_decline(subscription);
    }
    if (!list_is_empty(&session->places.awaited) && !session->places.patience)
        begin_patience(session);
}

/* ---- the turn, and asking ---- */

void places_share(struct broker_shard *broker)
{
    struct list *link;

    while ((link = list_pop_front(&broker->sharing))) {
        struct session *session = CONTAINER_OF(link, struct session, places.changed);
        share(session);
        if (UNLIKELY(!list_is_empty(&session->places.awaited)))
            answer_awaited(session);
    }
}

/* With places that it has not used, a credit is on its way to the queue, and is the answer. */
static void note_awaited(struct subscription *subscription)
{
    struct session *session = subscription->session;

    if (subscription->lent > 0 || list_is_linked(&subscription->awaited))
        return;
    list_push_back(&session->places.awaited, &subscription->awaited);
    places_look(session);
}

void places_ask(struct subscription *subscription, bool is_awaited)
{
    struct places *places = &subscription->session->places;

    if (UNLIKELY(is_awaited) &&
        (subscription->credit == 0 || (places->limit > 0 && places->taken >= places->limit))) {
        places_decline(subscription);
        is_awaited = false;
    }
    if (UNLIKELY(subscription->session->events->asked != NULL)) {
        if (is_awaited)
            note_awaited(subscription);
        subscription->session->events->asked(subscription);
        return;
    }
    if (subscription->credit == 0)
        return; /* places_set_credit answers */
    if (!list_is_linked(&subscription->waiting))
        list_push_back(&places->waiting, &subscription->waiting);
    if (UNLIKELY(is_awaited))
        note_awaited(subscription);
    if (!is_full(places) || (places->lent > 0 && places->recalls == 0))
        places_look(subscription->session);
}

/* ---- the limit, coming and going ---- */

void places_set_limit(struct session *session, uint32_t limit)
{
    struct places *places = &session->places;

    if (limit == places->limit)
        return;
    if (places->limit == 0)
        LIST_FOR_EACH (link, &session->subscriptions)
            keep_turn(CONTAINER_OF(link, struct subscription, link));
    places->limit = limit;
    LIST_FOR_EACH (link, &session->subscriptions)
        lend_later(CONTAINER_OF(link, struct subscription, link));
    if (is_full(places)) {
        session->gate |= GATE_SESSION_LIMIT;
        LIST_FOR_EACH (link, &session->subscriptions)
            recall(CONTAINER_OF(link, struct subscription, link));
    }
    if (!list_is_linked(&places->changed))
        list_push_back(&session->broker->sharing, &places->changed);
}

void places_set_credit(struct subscription *subscription, uint32_t credit)
{
    subscription->credit = MIN(credit, NO_CREDIT - 1);
    lend_later(subscription);
    if (subscription->local) {
        subscription->local->window = 0;
        consumer_let_in(subscription->local, subscription->credit);
    } else if (subscription->lent > subscription->credit) {
        recall(subscription);
    } else {
        places_look(subscription->session);
    }
}

/* A new consumer has made the shares smaller. Else it would miss its turns until the others had used their places up. */
static void recall_surplus(struct session *session)
{
    LIST_FOR_EACH (link, &session->subscriptions) {
        struct subscription *one = CONTAINER_OF(link, struct subscription, link);
        if (one->lent > share_of_one(one))
            recall(one);
    }
}

bool places_can_lend_ahead(const struct subscription *subscription, struct queue_ref queue)
{
    const struct session *session = subscription->session;

    return session->gate == 0 && session->places.limit == 0 && subscription->credit == NO_CREDIT &&
           queue.type != QUEUE_STREAM;
}

void places_join(struct subscription *subscription, uint32_t lent)
{
    struct session *session = subscription->session;

    subscription->lent += lent;
    session->places.lent += lent;
    session->places.count++;
    session->places.remote_count += is_remote(subscription);
    subscription->window =
        subscription->queue.type == QUEUE_STREAM ? SIZED_WINDOW_MIN : MAX(lent, REMOTE_WINDOW);
    if (subscription->credit != NO_CREDIT)
        places_set_credit(subscription, subscription->credit);
    lend_later(subscription);
    subscriptions_join_peers(subscription);
    if (session->places.limit > 0)
        keep_turn(subscription);
    if (session->places.limit > 0 && session->places.lent > 0)
        recall_surplus(session);
    places_look(session);
}

void places_leave(struct subscription *subscription)
{
    struct places *places = &subscription->session->places;

    list_remove(&subscription->waiting);
    stop_awaiting(subscription);
    list_remove(&subscription->to_lend);
    subscriptions_leave_peers(subscription);
    if (subscription->consumer.generation == 0)
        return;
    places->lent -= subscription->lent;
    places->recalls -= subscription->is_recalled;
    places->remote_count -= is_remote(subscription);
    places->count--;
    subscription->consumer = (struct consumer_ref){0};
    subscription->lent = 0;
    subscription->unanswered_steps = 0;
    subscription->unanswered_shared_steps = 0;
    subscription->window = 0; /* nothing is lent to it until it joins again */
    subscription->is_recalled = false;
    places_look(subscription->session);
}
