/* SPDX-License-Identifier: Apache-2.0 */
/* Deliveries: from the queue's consumer to the session's subscription, here or across shards. */
#include "broker/session/deliver.h"

#include "base/bug.h"
#include "base/mem.h"
#include "broker/session/far.h"
#include "broker/session/mail.h"
#include "broker/session/places.h"
#include "broker/state/drops.h"
#include "broker/state/names.h"
#include "broker/state/peers.h"
#include "core/queue/model/consumer.h"
#include "core/queue/replica/copy.h"
#include "core/stream/reader.h"
#include "core/stream/requests.h"
#include "broker/session/byte_window.h"

#include <stdio.h>

/* ---- one delivery ---- */

HOT void session_deliver(struct subscription *subscription, struct message *message,
                         uint64_t position)
{
    struct session *session = subscription->session;
    uint64_t tag = ++session->next_tag;

    if (UNLIKELY(message->flags & MESSAGE_REDELIVERED)) {
        session->counts.redelivered++;
        session_count_by_type(session, subscription->queue, COUNTER_REDELIVER, 1);
    }
    session_count_by_type(session, subscription->queue,
                          subscription->no_ack ? COUNTER_DELIVER_NO_ACK : COUNTER_DELIVER, 1);
    if (!subscription->no_ack) {
        session->counts.delivered_ack++;
        ledger_add(&session->ledger, tag, subscription->queue, subscription->consumer, position);
        places_take(session);
        if (UNLIKELY(subscription->tracker != NULL))
            session->broker->observer->tracked_delivery(subscription, message, tag);
    }
    session->events->deliver(subscription, message, tag);
}

/* It is kept out of its callers, so that deliveries of other queues need no stack frame for it. */
static __attribute__((noinline)) void deliver_named(struct subscription *subscription,
                                                    struct message *message, uint64_t position,
                                                    struct message_name name)
{
    subscription->delivered = name;
    if (name.epoch != 0)
        subscription->session->broker->observer->named_delivery(
            subscription, name, position, (message->flags & MESSAGE_REDELIVERED) != 0);
    session_deliver(subscription, message, position);
}

static __attribute__((noinline)) void deliver_replicated(struct consumer *consumer,
                                                         struct message *message, uint64_t position)
{
    deliver_named(consumer->owner.context, message, position,
                  queue_copy_name(consumer->queue, position));
}

static HOT void deliver_local(struct consumer *consumer, struct message *message, uint64_t position)
{
    if (UNLIKELY(consumer->queue->copy != NULL))
        deliver_replicated(consumer, message, position);
    else
        session_deliver(consumer->owner.context, message, position);
}

static void tell_lost(struct subscription *subscription, uint64_t next_offset)
{
    if (subscription->queue.type == QUEUE_STREAM && next_offset != STREAM_NONE) {
        subscription->next_offset = next_offset;
        subscription->has_next_offset = true;
    }
    subscription->session->broker->observer->consumer_lost(subscription);
}

static void cancelled_local(struct consumer *consumer)
{
    tell_lost(consumer->owner.context, consumer->next_offset);
}

static void ask_local(struct consumer *consumer)
{
    places_ask(consumer->owner.context, consumer->is_awaited);
}

void receive_activity(struct subscription *subscription, bool is_active)
{
    const struct session_events *events = subscription->session->events;

    subscription->activity = is_active ? ACTIVITY_ACTIVE : ACTIVITY_WAITING;
    if (events->activity_changed && subscription->context && !subscription->is_cancelling)
        events->activity_changed(subscription);
}

static void activity_local(struct consumer *consumer)
{
    receive_activity(consumer->owner.context, consumer_is_active(consumer));
}

const struct consumer_events local_consumer_events = {
    .deliver = deliver_local,
    .cancelled = cancelled_local,
    .ask = ask_local,
    .activity_changed = activity_local,
};

/* ---- across shards ---- */

static void deliver_remote(struct consumer *consumer, struct message *message, uint64_t position)
{
    const struct queue *queue = consumer->queue;

    mail_deliver(broker_of(queue->host->shard), &consumer->owner, message, position,
                 queue->copy ? queue_copy_name(queue, position) : (struct message_name){0});
    byte_window_count(consumer, message);
}

static void cancelled_remote(struct consumer *consumer)
{
    mail_cancelled(broker_of(shard_current), &consumer->owner, consumer->next_offset);
}

static void ask_remote(struct consumer *consumer)
{
    mail_ask(broker_of(shard_current), &consumer->owner, consumer->is_awaited);
}

static void activity_remote(struct consumer *consumer)
{
    mail_activity(broker_of(shard_current), &consumer->owner, consumer_is_active(consumer));
}

const struct consumer_events remote_consumer_events = {
    .deliver = deliver_remote,
    .cancelled = cancelled_remote,
    .ask = ask_remote,
    .activity_changed = activity_remote,
    .detached = byte_window_leave,
};

static struct subscription *find_by_id(struct broker_shard *here, uint32_t slot,
                                       uint32_t generation, uint32_t id)
{
    struct session *session = session_find(here, slot, generation);
    return session ? session_find_subscription_by_id(session, id) : NULL;
}

/* The consumer ends, and its client has not seen the message: it returns to its old place. */
static void give_back(struct subscription *subscription, uint64_t position)
{
    struct ledger_run run = {
        .position = position,
        .queue = subscription->queue,
        .consumer = subscription->consumer,
        .count = 1,
    };
    mail_settle(subscription->session->broker, &run, QUEUE_SETTLE_RETURN);
}

void receive_delivery(struct subscription *subscription, struct message *message, uint64_t position,
                      struct message_name name)
{
    bool is_closing = (subscription->session->gate & GATE_CLOSING) != 0;

    places_arrived(subscription, message);
    if (!subscription->no_ack && (subscription->is_cancelling || is_closing)) {
        give_back(subscription, position);
        return;
    }
    if (UNLIKELY(subscription->queue.type == QUEUE_STREAM) &&
        subscription->queue.shard == node_link_shard(subscription->session->broker->node)) {
        (void)stream_read_offsets(message, &subscription->next_offset);
        subscription->has_next_offset = subscription->next_offset > 0;
    }
    /* Without acks the queue has forgotten it: until the channel ends the client gets it. */
    if (!is_closing && UNLIKELY(name.epoch != 0))
        deliver_named(subscription, message, position, name);
    else if (!is_closing)
        session_deliver(subscription, message, position);
    places_refill(subscription);
}

void receive_cancel(struct broker_shard *here, uint32_t slot, uint32_t generation, uint32_t id,
                    uint64_t next_offset)
{
    struct subscription *subscription = find_by_id(here, slot, generation, id);

    /* The client has cancelled it at the same time: that operation ends it. */
    if (!subscription || subscription->is_cancelling)
        return;
    tell_lost(subscription, next_offset);
}

void session_offer_confirms(struct session *session)
{
    if (!list_is_linked(&session->confirming))
        list_push_back(&session->broker->confirming, &session->confirming);
}

void session_answered(struct session *session, uint64_t first, uint64_t count, bool is_refused)
{
    confirms_answer(&session->confirms, first, count, is_refused);
    session_offer_confirms(session);
}

/* ---- direct reply-to ---- */

struct str reply_address_format(const struct subscription *requester, char text[REPLY_TO_MAX])
{
    const struct session *session = requester->session;
    int n = snprintf(text, REPLY_TO_MAX, REPLY_TO_PREFIX "%04x%08x%08x%08x.%016llx",
                     session->ref.shard, session->ref.slot, session->ref.generation,
                     session->broker->node->home, (unsigned long long)requester->reply_token);
    return str_of(text, (size_t)n);
}

static bool parse_hex(struct str *rest, size_t digits, uint64_t *value)
{
    *value = 0;
    if (rest->len < digits)
        return false;
    for (size_t i = 0; i < digits; i++) {
        char c = rest->data[i];
        unsigned digit = c >= '0' && c <= '9'   ? (unsigned)(c - '0')
                         : c >= 'a' && c <= 'f' ? (unsigned)(c - 'a') + 10U
                                                : 16U;
        if (digit > 15)
            return false;
        *value = *value << 4 | digit;
    }
    *rest = str_of(rest->data + digits, rest->len - digits);
    return true;
}

bool reply_address_parse(struct str address, struct reply_address *out)
{
    struct str prefix = STR(REPLY_TO_PREFIX);
    struct str rest;
    uint64_t shard;
    uint64_t slot;
    uint64_t generation;
    uint64_t home;

    if (!str_starts_with(address, prefix))
        return false;
    rest = str_of(address.data + prefix.len, address.len - prefix.len);
    if (!parse_hex(&rest, 4, &shard) || !parse_hex(&rest, 8, &slot) ||
        !parse_hex(&rest, 8, &generation) || !parse_hex(&rest, 8, &home) || rest.len != 17 ||
        rest.data[0] != '.')
        return false;
    rest = str_of(rest.data + 1, 16);
    if (!parse_hex(&rest, 16, &out->token))
        return false;
    out->session = (struct session_ref){(uint16_t)shard, (uint32_t)slot, (uint32_t)generation};
    out->home = (uint32_t)home;
    out->sender_vhost = 0;
    return true;
}

bool reply_address_shard(const struct node *node, const struct reply_address *address,
                         uint16_t *shard)
{
    bool is_ours = address->home == node->home;

    *shard = is_ours ? address->session.shard : node_link_shard(node);
    return *shard < node->shards->count;
}

static bool is_of_other_vhost(const struct session *requester, const struct reply_address *address)
{
    return requester->vhost && address->sender_vhost != reply_vhost_number(requester->vhost) &&
           address->sender_vhost != 0 &&
           node_compatibility(requester->broker->node)->isolates_replies;
}

static struct subscription *find_requester(struct broker_shard *here,
                                           const struct reply_address *address)
{
    const struct session *session =
        session_find(here, address->session.slot, address->session.generation);

    if (!session || is_of_other_vhost(session, address))
        return NULL;
    if (session->reply && session->reply->reply_token == address->token)
        return session->reply;
    LIST_FOR_EACH (link, &session->subscriptions) {
        struct subscription *subscription = CONTAINER_OF(link, struct subscription, link);
        if (subscription->is_reply && subscription->reply_token == address->token)
            return subscription;
    }
    return NULL;
}

bool reply_address_lives(struct broker_shard *here, const struct reply_address *address)
{
    return find_requester(here, address) != NULL;
}

void deliver_reply(struct broker_shard *here, const struct reply_address *to,
                   struct message *message)
{
    struct subscription *requester;

    if (far_is_here(here)) {
        here->far->ops->reply(here, to, message);
        return;
    }
    requester = find_requester(here, to);
    if (requester && !(requester->session->gate & GATE_CLOSING))
        session_deliver(requester, message, 0);
    else
        drops_note(here->node, DROP_DIRECT_REPLY, STR(""), STR("the requester has gone"));
    message_unref(here->shard, &here->queues.descriptors, message);
}

/* ---- settles ---- */

void settle_here(struct broker_shard *here, const struct ledger_run *run, enum queue_settle_how how)
{
    struct queue *queue = queue_find(&here->queues, run->queue);
    struct consumer *consumer = consumer_find(&here->queues, run->consumer);

    if (queue)
        queue_settle(queue, run->position, run->count, how, consumer);
    else if (consumer)
        consumer_settled(&here->queues, consumer, run->count);
    else if (far_is_here(here))
        here->far->ops->settle(here, run, how);
}

struct subscription *session_subscribe_to_replies(struct session *session, struct str tag)
{
    session->reply = session_add_subscription(session, tag, STR(REPLY_TO_NAME), true);
    session->reply->is_reply = true;
    session->reply->reply_token = token_generate();
    return session->reply;
}

/* ---- the shard's turn ---- */

void broker_dispatch(struct broker_shard *broker)
{
    do {
        places_share(broker);
        queue_host_dispatch(&broker->queues);
    } while (UNLIKELY(!list_is_empty(&broker->sharing)));
}

bool broker_has_dispatch_work(const struct broker_shard *broker)
{
    return !list_is_empty(&broker->queues.dirty) || !list_is_empty(&broker->sharing);
}

static void tell_session(void *context, uint64_t tag, enum confirm_answer answer)
{
    struct session *session = context;
    if (UNLIKELY(answer == CONFIRM_REFUSED))
        confirm_spans_refuse(session, tag);
    session->events->confirm(session, tag, answer);
}

void broker_send_confirms(struct broker_shard *broker)
{
    struct list *link;
    while ((link = list_pop_front(&broker->confirming))) {
        struct session *session = CONTAINER_OF(link, struct session, confirming);
        if (LIKELY(!timer_is_running(&session->quota_timer)))
            confirms_flush(&session->confirms, tell_session, session);
    }
}

bool broker_has_confirms(const struct broker_shard *broker)
{
    return !list_is_empty(&broker->confirming);
}
