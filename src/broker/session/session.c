/* SPDX-License-Identifier: Apache-2.0 */
/* Life of a session: its place in the shard's table, its subscriptions, its end. */
#include "broker/session/session.h"

#include "base/mem.h"
#include "broker/session/client_ack.h"
#include "broker/session/places.h"
#include "broker/session/published.h"
#include "broker/session/subscriptions.h"
#include "broker/state/usage.h"
#include "core/history.h"

/* ---- the table ---- */

void session_attach(struct session *session, struct broker_shard *broker)
{
    session->broker = broker;
    session->ref.shard = broker->shard->id;
    session->ref.slot = slot_table_add(&broker->session_slots, session);
    session->ref.generation = slot_table_generation(&broker->session_slots, session->ref.slot);
    if (session->connection) { /* else the broker publishes itself */
        broker->channel_count++;
        session->connection->session_count++;
        list_push_back(&session->connection->sessions, &session->link);
        session_note_activity(session);
    }
    broker->observer->attached(session);
}

void session_detach(struct session *session)
{
    struct broker_shard *broker = session->broker;

    list_remove(&session->confirming);
    if (timer_is_running(&session->quota_timer))
        timer_stop(&broker->shard->timers, &session->quota_timer);
    list_remove(&session->places.changed);
    list_remove(&session->link);
    list_remove(&session->active);
    history_leave(session->history);
    pair_counts_move(session->counts.pairs, NULL);
    slot_table_remove(&broker->session_slots, session->ref.slot);
    if (session->connection) {
        broker->channel_count--;
        session->connection->session_count--;
    }
}

struct session *session_find(struct broker_shard *broker, uint32_t slot, uint32_t generation)
{
    return slot_table_find(&broker->session_slots, slot, generation);
}

/* For the limits of its user and of the node. UINT32_MAX: one less. */
static void count_channel(const struct session *session, uint32_t more)
{
    if (!session->connection || session->events->is_channel_less)
        return;
    session->connection->channel_count += more;
    if (!session->connection->user_usage)
        return;
    usage_count_channel(session->broker->node->usage, session->connection->user_usage, more);
    atomic_fetch_add_explicit(&session->broker->node->open_channels, more, memory_order_relaxed);
}

/* What holds until its client says something else. */
static void set_prefetch(struct session *session, const struct limits *limits)
{
    session->prefetch =
        limits->channel_prefetch > 0 ? limits->channel_prefetch : limits->consumer_prefetch;
    places_set_limit(session, limits->channel_prefetch);
}

void session_open(struct session *session, struct broker_shard *broker,
                  struct connection *connection, struct vhost *vhost,
                  const struct identity *identity, const struct session_events *events)
{
    memset(session, 0, sizeof *session);
    session->events = events;
    session->vhost = vhost;
    session->identity = identity;
    session->connection = connection;
    session->opened_s = (uint32_t)(broker->shard->now_ms / 1000);
    list_init(&session->subscriptions);
    list_init(&session->confirming);
    list_init(&session->link);
    list_init(&session->active);
    list_init(&session->unsafe);
    list_init(&session->places.waiting);
    list_init(&session->places.awaited);
    list_init(&session->places.to_lend);
    list_init(&session->places.changed);
    confirms_init(&session->confirms);
    session_attach(session, broker);
    count_channel(session, 1);
    set_prefetch(session, node_limits(broker->node));
    if (connection)
        broker->observer->opened(session);
}

/* ---- subscriptions ---- */

bool session_has_room(const struct session *session)
{
    return session->subscription_count < node_limits(session->broker->node)->consumers_max;
}

struct subscription *session_add_subscription(struct session *session, struct str tag,
                                              struct str queue_name, bool no_ack)
{
    bool is_same = str_equals(tag, queue_name); /* as with MQTT */
    size_t names_len = tag.len + (is_same ? 0 : queue_name.len);
    struct subscription *subscription = mem_alloc_zero(sizeof *subscription + names_len);
    char *names = subscription->names;

    subscription->session = session;
    subscription->tag = str_place(tag, &names);
    subscription->queue_name = is_same ? subscription->tag : str_place(queue_name, &names);
    subscription->id = ++session->next_subscription;
    subscription->no_ack = no_ack;
    subscription->credit = NO_CREDIT;
    list_init(&subscription->waiting);
    list_init(&subscription->awaited);
    list_init(&subscription->to_lend);
    subscriptions_add(subscription);
    if (!no_ack && session->connection)
        client_note_consuming(session->connection);
    return subscription;
}

void session_free_subscription(struct subscription *subscription)
{
    if (subscription->session->reply == subscription)
        subscription->session->reply = NULL;
    if (subscription->queue.incarnation != 0)
        subscription->session->broker->observer->consumer_ending(subscription);
    places_leave(subscription);
    subscriptions_remove(subscription);
    if (subscription->overhead)
        *subscription->overhead -= subscription->overhead_bytes;
    mem_free((void *)(uintptr_t)subscription->arguments.data);
    mem_free(subscription->context);
    mem_free(subscription);
}

/* ---- the end ---- */

void session_end(struct session *session)
{
    count_channel(session, UINT32_MAX);
    session->broker->observer->ending(session);
    client_note_session_end(session);
    session_detach(session);
    ledger_fini(&session->ledger);
    confirms_fini(&session->confirms);
    published_forget(session);
    if (session->route) {
        confirm_spans_free(&session->route->spans);
        if (session->route->targets != &session->route->single)
            mem_free(session->route->targets);
        mem_free(session->route);
        session->route = NULL;
    }
}
