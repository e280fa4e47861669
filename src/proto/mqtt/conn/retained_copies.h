/* SPDX-License-Identifier: Apache-2.0 */
/* A new subscription gets copies of the retained messages that match it. */
#ifndef TOKKI_PROTO_MQTT_CONN_RETAINED_COPIES_H
#define TOKKI_PROTO_MQTT_CONN_RETAINED_COPIES_H

#include "base/str.h"
#include "core/refusal.h"
#include "proto/mqtt/conn/queues.h"

#include <stdint.h>

/* The copies go through the session's queue, so they get its flow control and durability. A subscriber binds and then reads
 * the messages; a publisher stores and then routes. So the subscriber never misses the newest one.
 *
 * Usually all copies are made while the SUBSCRIBE is handled. But they must not fill the vhost's max-bytes: that would block
 * the subscriber's own publishes, and the acknowledgements behind them. So they take only a part of the free room at a
 * time. The rest is copied in the background, whenever the client has acknowledged the earlier copies and the node has no alarm.
 * The connection handles its later packets meanwhile.
 *
 * Thread: the connection's shard. */

struct mqtt_conn;

/* A connection keeps this from one filter to the next, or many small ones would fill the limit together. */
struct mqtt_copy_pace {
    uint64_t budget_bytes; /* This much may be copied before the client has caught up again. */
    uint64_t last_tag;     /* The newest copy will have at least this delivery tag. */
    uint64_t copied_ms;    /* The newest copy was made at this time. */
    uint64_t alarm_bytes;  /* This much was copied during the present alarm. */
};

/* Refuses a further filter if too many wait for their copies. */
MUST_CHECK int mqtt_copies_check_room(const struct mqtt_conn *conn, struct refusal *refusal);
/* The subscription with this key and spelling (filters.h) is bound to that queue, and wants its retained messages.
 * The queue's backlog is counted (retained_order.h). */
void mqtt_copies_add(struct mqtt_conn *conn, struct str key, uint64_t spelling,
                     enum mqtt_queue kind);
/* This is a step (conn.h). It ends when all is copied, or when the rest must be left to the background. */
MUST_CHECK int mqtt_copies_make(struct mqtt_conn *conn);

/* Returns whether the node has an alarm that pauses the copies. A full vhost only slows them down. */
bool mqtt_copies_meet_alarm(const struct mqtt_conn *conn);

/* The functions below need a connection that has copies left, so conn->copies is not NULL. */

/* Sends this SUBACK, which is on the heap and taken, after all copies that are due now. */
void mqtt_copies_hold_answer(struct mqtt_conn *conn, struct str answer);
/* Makes the next copies if they are due. A queue's callback must not call this. */
void mqtt_copies_continue(struct mqtt_conn *conn);
/* Drops the copies that are left. */
void mqtt_copies_end(struct mqtt_conn *conn);

#endif
