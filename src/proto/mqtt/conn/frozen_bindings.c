/* SPDX-License-Identifier: Apache-2.0 */
/* An abandoned key stays known after its binding is removed, because the queue may still have its messages. */
#include "proto/mqtt/conn/frozen_bindings.h"

#include "base/id_map.h"
#include "base/mem.h"
#include "broker/metadata/agreed.h"
#include "broker/ops/operation_exchange.h"
#include "broker/ops/operation_queue.h"
#include "proto/mqtt/conn/conn.h"

/* A connection with bindings to remove looks for the majority at this interval. */
#define POLL_MS 1000U

/* This is about one of the two usual queues. */
struct frozen_queue {
    struct mqtt_filters abandoned; /* Only their keys count. */
    /* This maps the hash of such a key to the number of the last delivery that it may bring. The numbers are on the heap. */
    struct id_map backlog_ends;
    uint64_t delivered;
    uint32_t removed; /* So many of the abandoned keys have no unused binding any more. */
};

/* Owner: the connection. Freed by: mqtt_frozen_end. */
struct mqtt_frozen {
    struct mqtt_conn *conn;
    struct timer timer;
    struct frozen_queue queues[MQTT_QUEUE_QOS1 + 1];
    enum mqtt_queue counting_kind; /* The connection waits for the length of this queue. */
    uint64_t counting_id;          /* That count is for the key with this hash. */
};

static bool has_bindings_to_remove(const struct frozen_queue *queue)
{
    return queue->removed < queue->abandoned.count;
}

static bool is_abandoned(const struct mqtt_conn *conn, struct str key, enum mqtt_queue kind)
{
    return conn->frozen && mqtt_filters_find(&conn->frozen->queues[kind].abandoned, key);
}

/* ---- changing subscriptions ---- */

bool mqtt_frozen_is_clean_in_outage(const struct mqtt_conn *conn)
{
    const struct agreed *agreed = conn->client.broker->node->agreed;

    return agreed && agreed_is_alone(agreed) && conn->session->record.expiry_s == 0 &&
           !mqtt_any_durable_queue(conn->session);
}

bool mqtt_frozen_has_key(const struct mqtt_conn *conn, struct str key)
{
    for (unsigned kind = MQTT_QUEUE_QOS0; kind <= MQTT_QUEUE_QOS1; kind++)
        if (is_abandoned(conn, key, kind) && has_bindings_to_remove(&conn->frozen->queues[kind]))
            return true;
    return mqtt_frozen_is_clean_in_outage(conn) && mqtt_has_usual_queue(conn->session);
}

bool mqtt_frozen_needs_spare(const struct mqtt_conn *conn, struct str key,
                             const struct mqtt_options *options)
{
    return is_abandoned(conn, key, mqtt_queue_of(options)) ||
           !mqtt_bindings_have(conn, key, options);
}

static void on_poll(struct timer *timer)
{
    mqtt_schedule(CONTAINER_OF(timer, struct mqtt_frozen, timer)->conn);
}

static void on_counted(struct operation *operation, struct broker_shard *here)
{
    struct mqtt_conn *conn = operation->context;
    struct frozen_queue *queue;
    uint64_t *backlog_end;

    (void)here;
    client_go_on(&conn->client);
    if (!conn->frozen) /* The connection is closing. */
        return;
    queue = &conn->frozen->queues[conn->frozen->counting_kind];
    backlog_end = id_map_find(&queue->backlog_ends, conn->frozen->counting_id);
    *backlog_end =
        queue->delivered + CONTAINER_OF(operation, struct queue_declare, operation)->message_count;
}

void mqtt_frozen_abandon(struct mqtt_conn *conn, struct str key, enum mqtt_queue kind)
{
    struct frozen_queue *queue;
    uint64_t id = mqtt_hash_name(conn, key);

    if (!conn->frozen) {
        conn->frozen = mem_alloc_zero(sizeof *conn->frozen);
        conn->frozen->conn = conn;
        timer_init(&conn->frozen->timer, on_poll);
    }
    queue = &conn->frozen->queues[kind];
    if (!is_abandoned(conn, key, kind))
        mqtt_filters_add(&queue->abandoned, key, MQTT_ANY_SPELLING, 0, (struct mqtt_options){0});
    if (!id_map_find(&queue->backlog_ends, id))
        id_map_add(&queue->backlog_ends, id, mem_alloc_zero(sizeof(uint64_t)));
    queue->removed = 0;
    conn->frozen->counting_kind = kind;
    conn->frozen->counting_id = id;
    mqtt_queue_count(conn, kind, on_counted);
}

/* The key was not frozen, so its queue has no binding left to remove. */
void mqtt_frozen_note_bound(struct mqtt_conn *conn, struct str key, enum mqtt_queue kind)
{
    struct frozen_queue *queue;

    if (!is_abandoned(conn, key, kind))
        return;
    queue = &conn->frozen->queues[kind];
    mqtt_filters_remove(&queue->abandoned, key, MQTT_ANY_SPELLING);
    mem_free(id_map_remove(&queue->backlog_ends, mqtt_hash_name(conn, key)));
    queue->removed = queue->abandoned.count;
}

/* ---- deliveries ---- */

struct delivery_match {
    const struct mqtt_conn *conn;
    enum mqtt_queue kind;
    bool is_abandoned;
    bool is_wanted;
};

static void match_abandoned(void *context, const struct mqtt_filter *filter)
{
    struct delivery_match *match = context;
    const struct frozen_queue *queue = &match->conn->frozen->queues[match->kind];
    const uint64_t *backlog_end =
        id_map_find(&queue->backlog_ends, mqtt_hash_name(match->conn, filter->key));

    match->is_abandoned = true;
    match->is_wanted |= !backlog_end || queue->delivered <= *backlog_end;
}

static void match_subscribed(void *context, const struct mqtt_filter *filter)
{
    struct delivery_match *match = context;

    match->is_wanted |= mqtt_queue_of(&filter->options) == match->kind;
}

bool mqtt_frozen_admit_delivery(struct mqtt_conn *conn, const struct mqtt_delivery *delivery)
{
    struct delivery_match match = {.conn = conn, .kind = mqtt_queue_of(&delivery->source->options)};
    struct str key = mqtt_delivery_key(delivery);
    struct frozen_queue *queue;

    if (delivery->source->options.is_spare)
        return true;
    queue = &conn->frozen->queues[match.kind];
    queue->delivered++;
    if (delivery->marks.retained_for.len > 0)
        return true;
    mqtt_filters_match(&queue->abandoned, key, match_abandoned, &match);
    if (!match.is_abandoned)
        return true;
    mqtt_filters_match(&conn->filters, key, match_subscribed, &match);
    return match.is_wanted;
}

/* ---- when the majority is back ---- */

/* After any refusal the next poll tries again. */
static void on_unbound(struct operation *operation, struct broker_shard *here)
{
    struct mqtt_conn *conn = operation->context;

    client_go_on(&conn->client);
    if (!conn->frozen)
        return;
    if (operation->refusal.code == 0)
        mqtt_schedule(conn);
    else
        timer_start(&here->shard->timers, &conn->frozen->timer, here->shard->now_ms + POLL_MS);
}

/* The connection waits, so that no new subscription can count on the binding meanwhile. */
static void unbind(struct mqtt_conn *conn, const struct binding *binding)
{
    const struct bind request = {
        .operation = {.by.connection = &conn->client.base, .done = on_unbound, .context = conn},
        .vhost = conn->channel.vhost,
        .source = binding->source,
        .destination = binding->destination,
        .routing_key = binding->routing_key,
        .arguments = binding->arguments,
        .is_unbind = true};

    client_wait(&conn->client);
    bind_start(conn->client.broker, &request);
}

void mqtt_frozen_continue(struct mqtt_conn *conn)
{
    struct mqtt_frozen *frozen = conn->frozen;
    struct shard *shard = conn->client.broker->shard;
    struct frozen_queue *queue = &frozen->queues[MQTT_QUEUE_QOS0];
    const struct binding *binding;

    if (!has_bindings_to_remove(queue))
        queue = &frozen->queues[MQTT_QUEUE_QOS1];
    if (!has_bindings_to_remove(queue) || timer_is_running(&frozen->timer))
        return;
    if (conn->request || client_is_waiting(&conn->client) ||
        agreed_lacks_majority(conn->client.broker->node)) {
        timer_start(&shard->timers, &frozen->timer, shard->now_ms + POLL_MS);
        return;
    }
    binding = mqtt_bindings_find_unused(conn, queue->abandoned.all[queue->removed].key);
    if (binding) {
        unbind(conn, binding);
    } else {
        queue->removed++;
        timer_start(&shard->timers, &frozen->timer,
                    shard->now_ms); /* The next key has a turn of its own. */
    }
}

void mqtt_frozen_end(struct mqtt_conn *conn)
{
    struct mqtt_frozen *frozen = conn->frozen;

    for (unsigned kind = MQTT_QUEUE_QOS0; kind <= MQTT_QUEUE_QOS1; kind++) {
        mqtt_filters_fini(&frozen->queues[kind].abandoned);
        id_map_free_values(&frozen->queues[kind].backlog_ends);
    }
    timer_stop(&conn->client.broker->shard->timers, &frozen->timer);
    mem_free(frozen);
    conn->frozen = NULL;
}
