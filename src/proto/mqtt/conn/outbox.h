/* SPDX-License-Identifier: Apache-2.0 */
/* Deliveries to a client: its Receive Maximum, their order, their acknowledgements. */
#ifndef TOKKI_MQTT_OUTBOX_H
#define TOKKI_MQTT_OUTBOX_H

#include "broker/session/session.h"
#include "proto/mqtt/codec/codec.h"
#include "proto/mqtt/store/flights.h"

struct client;
struct mqtt_conn;

/* Most deliveries are written at once. The others wait here: for a place in the window, for a commit of QoS 2, or
 * because they must be settled, which a queue does not allow while it delivers. The prefetch bounds their number.
 *
 * Owner: the connection. Thread: its shard. Freed by: mqtt_outbox_fini, then mem_free. */
struct mqtt_outbox {
    struct ring waiting;
    uint32_t admitted;    /* so many of the first have their packet id, or need none */
    uint64_t progress_ms; /* At this time the first waiting delivery became the first. */
    struct flights flights;
    struct ring received; /* in a cluster: deliveries that are settled after a commit (qos2.h) */
};

/* The connection's outbox, which is made if it has none. */
struct mqtt_outbox *mqtt_outbox_open(struct mqtt_conn *conn);
/* session_events.deliver */
void mqtt_outbox_deliver(struct subscription *subscription, struct message *message, uint64_t tag);
void mqtt_outbox_flush(struct mqtt_conn *conn);
/* PUBACK, PUBREC or PUBCOMP. Unknown ids are ignored. */
void mqtt_outbox_on_ack(struct mqtt_conn *conn, enum mqtt_type type, const struct mqtt_ack *ack);
/* After CONNACK: repeat the PUBRELs of the last connection. */
void mqtt_outbox_resume(struct mqtt_conn *conn);
/* Returns the bytes of waiting deliveries if the client's window has been full for `for_ms`, and else 0. */
uint64_t mqtt_outbox_stalled_bytes(struct client *client, uint64_t for_ms);
/* Drops what the connection's outbox holds, if it has one. The struct stays. */
void mqtt_outbox_fini(struct mqtt_conn *conn);

#endif
