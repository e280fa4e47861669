/* SPDX-License-Identifier: Apache-2.0 */
/* A subscriber does not get a retained message after a newer message of the same topic. */
#ifndef TOKKI_PROTO_MQTT_CONN_RETAINED_ORDER_H
#define TOKKI_PROTO_MQTT_CONN_RETAINED_ORDER_H

#include "proto/mqtt/conn/delivery.h"
#include "proto/mqtt/conn/queues.h"

/* A subscription is bound before its retained messages are copied (retained_copies.h), so a new message can enter the queue
 * before the copy of its topic. That copy is outdated, and is dropped.
 *
 * A message that was in the queue before the SUBSCRIBE may be older than the retained one, and must not replace it. So the
 * connection numbers the deliveries of each queue, and a SUBSCRIBE first asks for the queue's length. That gives its
 * *backlog end*, the number of the last delivery that is older than the subscription. If messages of the backlog expire,
 * that number is too high, which only keeps a copy that could have been dropped.
 *
 * The connection has this state (conn->order) from such a SUBSCRIBE until the last copy has come from the queue.
 * Thread: the connection's shard. */

/* This is a step (conn.h) before the binding is made. It finds the backlog end, once for each queue and packet. */
MUST_CHECK int mqtt_order_count_backlog(struct mqtt_conn *conn, enum mqtt_queue kind);

/* The functions below need a connection whose conn->order is not NULL. */

/* Returns the backlog end for the SUBSCRIBE in work. */
uint64_t mqtt_order_backlog_end(const struct mqtt_conn *conn, enum mqtt_queue kind);
/* Returns false if the copy of `topic` for `filter_key` is outdated already. Otherwise the caller must publish the copy. */
MUST_CHECK bool mqtt_order_admit_copy(struct mqtt_conn *conn, enum mqtt_queue kind,
                                      struct str filter_key, uint64_t backlog_end,
                                      struct str topic);
/* Call this once for each delivery of the session's own queues. Returns false for an outdated copy. */
MUST_CHECK bool mqtt_order_admit_delivery(struct mqtt_conn *conn,
                                          const struct mqtt_delivery *delivery);
/* Frees the state if no copy can come any more. */
void mqtt_order_end_if_done(struct mqtt_conn *conn);
void mqtt_order_end(struct mqtt_conn *conn);

#endif
