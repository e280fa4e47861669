/* SPDX-License-Identifier: Apache-2.0 */
/* Topics and filters are remembered by their hashes. */
#include "proto/mqtt/conn/retained_order.h"

#include "base/err.h"
#include "base/id_map.h"
#include "base/mem.h"
#include "broker/ops/operation_queue.h"
#include "proto/mqtt/conn/conn.h"

/* A copy that its queue has dropped never comes, so the state can last as long as the connection. This limits each map. */
#define ENTRIES_MAX 65536U

/* The values of both maps are delivery numbers on the heap. */
struct queue_order {
    struct id_map topics;  /* It has the last delivery of each topic with a retained message. */
    struct id_map filters; /* It has the backlog end of each filter that has made copies. */
    uint64_t delivered;
    uint64_t backlog_end;    /* This one is of the latest SUBSCRIBE. */
    uint64_t foreign_end;    /* Copies up to this delivery are of an earlier connection. */
    uint64_t copies_to_come; /* So many copies are published and not delivered. */
    bool is_counted;
};

/* Owner: the connection. Freed by: mqtt_order_end. */
struct mqtt_order {
    struct queue_order queues[MQTT_QUEUE_KINDS];
    enum mqtt_queue counting;
};

/* ---- numbers by name ---- */

static void put_number(struct id_map *map, uint64_t id, uint64_t number)
{
    uint64_t *place = id_map_find(map, id);

    if (!place && map->count == ENTRIES_MAX)
        return;
    if (!place) {
        place = mem_alloc(sizeof *place);
        id_map_add(map, id, place);
    }
    *place = number;
}

static bool has_newer_message(const struct mqtt_conn *conn, const struct queue_order *queue,
                              struct str topic, uint64_t backlog_end)
{
    const uint64_t *last = id_map_find(&queue->topics, mqtt_hash_name(conn, topic));

    return last && *last > backlog_end;
}

/* A subscription that has changed its QoS gets its new messages through another queue, where they overtake its earlier copies. */
static bool is_overtaken_elsewhere(const struct mqtt_conn *conn, const struct queue_order *queue,
                                   struct str filter_key, struct str topic)
{
    const struct mqtt_options *options = mqtt_filters_find(&conn->filters, filter_key);
    const struct queue_order *present =
        options ? &conn->order->queues[mqtt_queue_of(options)] : queue;

    return present != queue && has_newer_message(conn, present, topic, 0);
}

/* ---- subscribing ---- */

static void on_counted(struct operation *operation, struct broker_shard *here)
{
    uint64_t length = CONTAINER_OF(operation, struct queue_declare, operation)->message_count;
    struct mqtt_conn *conn = operation->context;
    struct queue_order *queue;

    (void)here;
    client_go_on(&conn->client);
    if (!conn->order) /* The connection is closing. */
        return;
    queue = &conn->order->queues[conn->order->counting];
    /* The loss of a queue ends the connection by itself, so a refusal only leaves the backlog unknown. */
    queue->backlog_end = operation->refusal.code == 0 ? queue->delivered + length : UINT64_MAX;
    if (!queue->is_counted)
        queue->foreign_end = queue->delivered + length;
    queue->is_counted = true;
}

int mqtt_order_count_backlog(struct mqtt_conn *conn, enum mqtt_queue kind)
{
    if (conn->request->counted_queues & 1U << kind)
        return 0;
    conn->request->counted_queues |= 1U << kind;
    if (!conn->order)
        conn->order = mem_alloc_zero(sizeof *conn->order);
    conn->order->counting = kind;
    mqtt_queue_count(conn, kind, on_counted);
    return ERR_AGAIN;
}

uint64_t mqtt_order_backlog_end(const struct mqtt_conn *conn, enum mqtt_queue kind)
{
    return conn->order->queues[kind].backlog_end;
}

/* ---- copies and deliveries ---- */

bool mqtt_order_admit_copy(struct mqtt_conn *conn, enum mqtt_queue kind, struct str filter_key,
                           uint64_t backlog_end, struct str topic)
{
    struct queue_order *queue = &conn->order->queues[kind];

    if (has_newer_message(conn, queue, topic, backlog_end))
        return false;
    put_number(&queue->filters, mqtt_hash_name(conn, filter_key), backlog_end);
    queue->copies_to_come++;
    return true;
}

bool mqtt_order_admit_delivery(struct mqtt_conn *conn, const struct mqtt_delivery *delivery)
{
    struct queue_order *queue = &conn->order->queues[mqtt_queue_of(&delivery->source->options)];
    struct str topic = delivery->publish.message.topic;
    const uint64_t *backlog_end;

    queue->delivered++;
    if (!queue->is_counted || queue->delivered <= queue->foreign_end)
        return true;
    if (delivery->marks.retained_for.len == 0) {
        if (delivery->is_wanted && retained_size(conn->client.broker, conn->channel.vhost,
                                                 message_routing_key(delivery->message)) > 0)
            put_number(&queue->topics, mqtt_hash_name(conn, topic), queue->delivered);
        return true;
    }
    if (queue->copies_to_come > 0 && --queue->copies_to_come == 0)
        mqtt_schedule(conn); /* That frees the state. */
    backlog_end = id_map_find(&queue->filters, mqtt_hash_name(conn, delivery->marks.retained_for));
    return !(backlog_end && has_newer_message(conn, queue, topic, *backlog_end)) &&
           !is_overtaken_elsewhere(conn, queue, delivery->marks.retained_for, topic);
}

/* ---- the end ---- */

void mqtt_order_end(struct mqtt_conn *conn)
{
    for (unsigned kind = 0; kind < MQTT_QUEUE_KINDS; kind++) {
        id_map_free_values(&conn->order->queues[kind].topics);
        id_map_free_values(&conn->order->queues[kind].filters);
    }
    mem_free(conn->order);
    conn->order = NULL;
}

void mqtt_order_end_if_done(struct mqtt_conn *conn)
{
    if (conn->request || conn->copies)
        return;
    for (unsigned kind = 0; kind < MQTT_QUEUE_KINDS; kind++)
        if (conn->order->queues[kind].copies_to_come > 0)
            return;
    mqtt_order_end(conn);
}
