/* SPDX-License-Identifier: Apache-2.0 */
/* A delivery is admitted to the window, sent, and settled when the client has it. */
#include "proto/mqtt/conn/outbox.h"

#include "base/mem.h"
#include "broker/session/client_ack.h"
#include "proto/mqtt/conn/conn.h"
#include "proto/mqtt/conn/delivery.h"
#include "proto/mqtt/conn/frozen_bindings.h"
#include "proto/mqtt/conn/retained_order.h"

/* So many acknowledgements beyond a window may be on their way to a disk. */
#define RECENT_ACKS 128U

struct received {
    uint64_t tag;
    uint64_t commit; /* mqtt_qos2_needed */
};

struct outgoing {
    struct message message; /* one reference */
    struct mqtt_source source;
    uint64_t tag;
    uint64_t commit; /* mqtt_qos2_needed */
    uint16_t id;     /* from the admission on, like the two below */
    uint8_t qos;
    bool is_duplicate;
    bool is_repeat;  /* the client has had it */
    bool is_dropped; /* It is settled without being sent (must_drop). */
};

struct mqtt_outbox *mqtt_outbox_open(struct mqtt_conn *conn)
{
    if (UNLIKELY(!conn->outbox))
        conn->outbox = mem_alloc_zero(sizeof *conn->outbox);
    return conn->outbox;
}

static bool has_place(const struct mqtt_conn *conn)
{
    const struct flights *flights = &conn->outbox->flights;

    return flights->ring.count - flights->awaiting_message < MIN(conn->window, FLIGHTS_MAX);
}

static void settle(struct mqtt_conn *conn, uint64_t tag, enum queue_settle_how how)
{
    int rc = session_settle(&conn->channel, tag, false, how);

    BUG_ON(rc != 0, "delivery %llu is settled twice", (unsigned long long)tag);
}

static void acknowledge(struct mqtt_conn *conn, uint64_t tag)
{
    int rc = session_acknowledge(&conn->channel, tag, false);

    BUG_ON(rc != 0, "delivery %llu is acknowledged twice", (unsigned long long)tag);
}

/* ---- admitting ---- */

/* A queue delivers in order, so when a new message comes, those that have not come again have expired or were purged.
 * PUBREL frees their ids at the client. */
static void release_missing(struct mqtt_conn *conn)
{
    struct flights *flights = &conn->outbox->flights;

    for (uint32_t i = 0; flights->awaiting_message > 0; i++) {
        struct flight *flight = flight_at(flights, i);
        if (flight->state != FLIGHT_AWAITS_MESSAGE)
            continue;
        flights_set_state(flights, flight, FLIGHT_AWAITS_PUBCOMP);
        mqtt_acks_add(conn, MQTT_PUBREL, flight->id, MQTT_SUCCESS);
    }
}

static void admit_again(struct flights *flights, struct flight *flight, struct outgoing *outgoing)
{
    flights_set_state(flights, flight, FLIGHT_AWAITS_PUBREC);
    flight->tag = outgoing->tag;
    outgoing->id = flight->id;
    outgoing->qos = 2;
    outgoing->is_duplicate = true;
}

/* Returns false if it must wait: for the queue of QoS 2, or for the outcome of a message in flight that it repeats. */
static bool admit(struct mqtt_conn *conn, struct outgoing *outgoing)
{
    struct flights *flights = &conn->outbox->flights;
    struct mqtt_delivery delivery;
    struct flight flight = {.tag = outgoing->tag};
    struct flight *earlier;

    if (outgoing->is_dropped)
        return true;
    mqtt_delivery_read(conn, &outgoing->source, &outgoing->message, &delivery);
    if (delivery.publish.message.qos == 2 &&
        !mqtt_qos2_prepare_delivery(conn, &delivery.publish.message.qos))
        return false;
    flight.token = delivery.marks.qos2_token;
    if (delivery.publish.message.qos == 2 && mqtt_is_in_cluster(conn->shard)) {
        struct fingerprints fingerprints = repeats_fingerprints(&outgoing->message, flight.token);

        flight.fingerprint = fingerprints.current;
        outgoing->is_repeat = repeats_have(&mqtt_qos2_open(conn)->repeats, fingerprints);
        outgoing->commit = mqtt_qos2_needed(conn->qos2);
        if (outgoing->is_repeat || flights_have_fingerprint(flights, flight.fingerprint))
            return outgoing->is_repeat;
    }
    if (!outgoing->source.is_shared && (earlier = flights_find_awaiting(flights, flight.token))) {
        earlier->fingerprint = flight.fingerprint;
        admit_again(flights, earlier, outgoing);
        return true;
    }
    outgoing->qos = delivery.publish.message.qos;
    outgoing->is_duplicate = outgoing->qos == 1 && (outgoing->message.flags & MESSAGE_REDELIVERED);
    if (outgoing->qos == 2) {
        flight.state = FLIGHT_AWAITS_PUBREC;
        mqtt_qos2_note_change(conn);
        outgoing->commit = mqtt_qos2_needed(conn->qos2);
        release_missing(conn);
    }
    if (outgoing->qos > 0)
        outgoing->id = flights_add(flights, flight);
    return true;
}

/* ---- sending ---- */

static void send_outgoing(struct mqtt_conn *conn, struct outgoing *outgoing)
{
    struct flights *flights = &conn->outbox->flights;
    struct mqtt_delivery delivery;
    const struct flight *flight;
    bool is_sent;

    mqtt_delivery_read(conn, &outgoing->source, &outgoing->message, &delivery);
    delivery.publish.id = outgoing->id;
    delivery.publish.message.qos = outgoing->qos;
    delivery.publish.is_duplicate = outgoing->is_duplicate;
    is_sent = mqtt_delivery_send(conn, &delivery);
    if (outgoing->qos > 0) {
        flight = is_sent ? NULL : flights_find(flights, outgoing->id);
        /* A client that guesses ids may have acknowledged it already. */
        if (!flight || flight->tag != outgoing->tag || flight->state == FLIGHT_AWAITS_PUBCOMP)
            return;
        flights_remove(flights, flight);
    }
    settle(conn, outgoing->tag,
           is_sent || !delivery.is_wanted ? QUEUE_SETTLE_ACK : QUEUE_SETTLE_REJECT);
}

static struct outgoing *outgoing_at(struct mqtt_outbox *outbox, uint32_t i)
{
    return RING_AT(&outbox->waiting, struct outgoing, i);
}

static void hold(struct mqtt_conn *conn, struct outgoing outgoing)
{
    struct mqtt_outbox *outbox = mqtt_outbox_open(conn);

    if (outbox->waiting.count == 0)
        outbox->progress_ms = conn->client.broker->shard->now_ms;
    *RING_PUSH(&outbox->waiting, struct outgoing) = outgoing;
    conn->client.flow.held_output_bytes += outgoing.message.body_bytes;
    flow_count_output(&conn->client.flow);
}

/* A delivery that waits for our own commit is not the client's fault. */
uint64_t mqtt_outbox_stalled_bytes(struct client *client, uint64_t for_ms)
{
    const struct mqtt_outbox *outbox = mqtt_conn_of(client)->outbox;

    if (outbox->admitted > 0 || client->broker->shard->now_ms < outbox->progress_ms + for_ms)
        return 0;
    return client->flow.held_output_bytes;
}

static void drop_first(struct mqtt_conn *conn)
{
    struct mqtt_outbox *outbox = conn->outbox;
    struct broker_shard *here = conn->client.broker;

    outbox->progress_ms = here->shard->now_ms;
    conn->client.flow.held_output_bytes -= outgoing_at(outbox, 0)->message.body_bytes;
    flow_count_output(&conn->client.flow);
    message_unref(here->shard, &here->queues.descriptors, &outgoing_at(outbox, 0)->message);
    ring_pop(&outbox->waiting);
}

static void settle_received(struct mqtt_conn *conn)
{
    for (struct ring *all = &conn->outbox->received; all->count > 0; ring_pop(all)) {
        const struct received *first = RING_AT(all, struct received, 0);
        if (first->commit > mqtt_qos2_committed(conn->qos2))
            return;
        settle(conn, first->tag, QUEUE_SETTLE_ACK);
    }
}

void mqtt_outbox_flush(struct mqtt_conn *conn)
{
    struct mqtt_outbox *outbox = conn->outbox;

    if (!outbox || conn->client.holdings != HOLDS_CONSUMERS)
        return;
    settle_received(conn);
    for (;;) {
        while (outbox->admitted < outbox->waiting.count && has_place(conn) &&
               admit(conn, outgoing_at(outbox, outbox->admitted)))
            outbox->admitted++;
        if (outbox->admitted == 0 ||
            outgoing_at(outbox, 0)->commit > mqtt_qos2_committed(conn->qos2))
            return;
        if (outgoing_at(outbox, 0)->is_repeat || outgoing_at(outbox, 0)->is_dropped)
            settle(conn, outgoing_at(outbox, 0)->tag, QUEUE_SETTLE_ACK);
        else
            send_outgoing(conn, outgoing_at(outbox, 0));
        drop_first(conn);
        outbox->admitted--;
    }
}

/* The usual case of QoS 1. False: the delivery must wait. */
static bool send_at_once(struct mqtt_conn *conn, struct mqtt_delivery *delivery, uint64_t tag)
{
    struct mqtt_outbox *outbox = mqtt_outbox_open(conn);
    struct flights *flights = &outbox->flights;

    if (delivery->publish.message.qos != 1 || outbox->waiting.count > 0 ||
        flights->awaiting_message > 0 || !has_place(conn))
        return false;
    delivery->publish.id = flights_add(flights, (struct flight){.tag = tag});
    if (mqtt_delivery_send(conn, delivery))
        return true;
    flights_remove(flights, flights_find(flights, delivery->publish.id));
    return false;
}

/* Returns true for the message of an abandoned binding, and for an outdated retained one. Both checks count the delivery. */
static COLD bool must_drop(struct mqtt_conn *conn, struct mqtt_delivery *delivery)
{
    bool is_abandoned = conn->frozen && !mqtt_frozen_admit_delivery(conn, delivery);

    delivery->is_wanted &= !is_abandoned;
    return (conn->order && !mqtt_order_admit_delivery(conn, delivery)) || is_abandoned;
}

HOT void mqtt_outbox_deliver(struct subscription *subscription, struct message *message,
                             uint64_t tag)
{
    struct mqtt_conn *conn = mqtt_conn_of_channel(subscription->session);
    const struct mqtt_source *special = subscription->context; /* A shared or spare queue has it. */
    struct mqtt_source source = {.options.qos = !subscription->no_ack};
    struct mqtt_delivery delivery;
    bool is_dropped;

    if (special)
        source = *special;
    /* Its acknowledgement would wait behind held publishes, which may pass for that reason (held.c). */
    if (UNLIKELY(conn->client.flow.stops & STOP_ALARM) && !subscription->no_ack)
        client_schedule(&conn->client);
    mqtt_delivery_read(conn, &source, message, &delivery);
    is_dropped =
        UNLIKELY(conn->order || conn->frozen) && !source.is_shared && must_drop(conn, &delivery);
    if (subscription->no_ack) {
        if (!is_dropped)
            mqtt_delivery_send(conn, &delivery);
    } else if (is_dropped || !send_at_once(conn, &delivery, tag)) {
        hold(conn,
             (struct outgoing){.message = message_reference(conn->client.broker->shard, message),
                               .source = source,
                               .tag = tag,
                               .is_dropped = is_dropped});
        mqtt_schedule(conn);
    }
}

/* ---- acknowledgements ---- */

static void settle_after_commit(struct mqtt_conn *conn, const struct flight *flight)
{
    repeats_add(&mqtt_qos2_open(conn)->repeats, flight->fingerprint, flight->token,
                conn->window + RECENT_ACKS);
    *RING_PUSH(&conn->outbox->received, struct received) =
        (struct received){flight->tag, mqtt_qos2_needed(conn->qos2)};
}

static void on_received(struct mqtt_conn *conn, struct flight *flight, const struct mqtt_ack *ack)
{
    bool is_refused = ack->reason >= MQTT_UNSPECIFIED;

    if (flight && flight->state == FLIGHT_AWAITS_PUBREC) {
        mqtt_qos2_begin(conn);
        if (flight->fingerprint != 0 && !is_refused)
            settle_after_commit(conn, flight);
        else
            settle(conn, flight->tag, is_refused ? QUEUE_SETTLE_REJECT : QUEUE_SETTLE_ACK);
        flights_set_state(&conn->outbox->flights, flight, FLIGHT_AWAITS_PUBCOMP);
    }
    if (flight && flight->state != FLIGHT_AWAITS_PUBCOMP)
        return;
    if (!is_refused)
        mqtt_acks_add(conn, MQTT_PUBREL, ack->id, flight ? MQTT_SUCCESS : MQTT_ID_NOT_FOUND);
    else if (flight)
        flights_remove(&conn->outbox->flights, flight);
}

void mqtt_outbox_on_ack(struct mqtt_conn *conn, enum mqtt_type type, const struct mqtt_ack *ack)
{
    struct flight *flight = flights_find(&mqtt_outbox_open(conn)->flights, ack->id);

    if (type == MQTT_PUBREC) {
        on_received(conn, flight, ack);
        return;
    }
    if (!flight ||
        flight->state != (type == MQTT_PUBACK ? FLIGHT_AWAITS_PUBACK : FLIGHT_AWAITS_PUBCOMP))
        return;
    if (type != MQTT_PUBACK)
        mqtt_qos2_note_change(conn);
    else if (ack->reason < MQTT_UNSPECIFIED)
        acknowledge(conn, flight->tag);
    else
        settle(conn, flight->tag, QUEUE_SETTLE_REJECT);
    flights_remove(&conn->outbox->flights, flight);
}

void mqtt_outbox_resume(struct mqtt_conn *conn)
{
    const struct flights *flights = conn->outbox ? &conn->outbox->flights : NULL;

    for (uint32_t i = 0; flights && i < flights->ring.count; i++)
        if (flight_at(flights, i)->state == FLIGHT_AWAITS_PUBCOMP)
            mqtt_acks_add(conn, MQTT_PUBREL, flight_at(flights, i)->id, MQTT_SUCCESS);
}

void mqtt_outbox_fini(struct mqtt_conn *conn)
{
    struct mqtt_outbox *outbox = conn->outbox;

    if (!outbox)
        return;
    while (outbox->waiting.count > 0)
        drop_first(conn);
    mem_free(outbox->waiting.items);
    mem_free(outbox->received.items);
    mem_free(outbox->flights.ring.items);
    *outbox = (struct mqtt_outbox){0};
}
