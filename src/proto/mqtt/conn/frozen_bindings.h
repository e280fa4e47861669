/* SPDX-License-Identifier: Apache-2.0 */
/* How a clean session changes its subscriptions while the bindings of its queues cannot change. */
#ifndef TOKKI_PROTO_MQTT_CONN_FROZEN_BINDINGS_H
#define TOKKI_PROTO_MQTT_CONN_FROZEN_BINDINGS_H

#include "proto/mqtt/conn/delivery.h"
#include "proto/mqtt/conn/queues.h"

/* Queues with the usual names are agreed through etcd, so their bindings are *frozen* without a majority.
 *
 * A new subscription then goes to a *spare* queue. That has a random name and needs no etcd (broker/metadata/ephemeral.h).
 * The subscription stays there until it ends. If filters on both queues match a message, the client gets it twice, as MQTT allows.
 *
 * The binding of a subscription that ends is *abandoned*. The connection still delivers what the queue has at that moment, and
 * drops the later messages that no other subscription wants. It removes the binding when the majority is back. Until then no
 * subscription may use that binding again, because an unbind that has timed out can still arrive.
 *
 * Thread: the connection's shard. */

/* Returns true if this node has no majority, and the session has no durable queue. */
bool mqtt_frozen_is_clean_in_outage(const struct mqtt_conn *conn);
/* Returns true if the bindings with this key on the session's usual queues must stay as they are. */
bool mqtt_frozen_has_key(const struct mqtt_conn *conn, struct str key);
/* Returns true if a new subscription with such a key needs a spare queue, because no frozen binding serves it. */
bool mqtt_frozen_needs_spare(const struct mqtt_conn *conn, struct str key,
                             const struct mqtt_options *options);
/* Abandons the binding with this key on a usual queue. The connection waits for the length of that queue. */
void mqtt_frozen_abandon(struct mqtt_conn *conn, struct str key, enum mqtt_queue kind);
/* A subscription has got a binding with this key on a usual queue while that was not frozen. */
void mqtt_frozen_note_bound(struct mqtt_conn *conn, struct str key, enum mqtt_queue kind);

/* The functions below need a connection whose conn->frozen is not NULL. */

/* Call this once for each delivery of the session's own queues. Returns false if only an abandoned binding has brought it. */
MUST_CHECK bool mqtt_frozen_admit_delivery(struct mqtt_conn *conn,
                                           const struct mqtt_delivery *delivery);
/* Removes the next abandoned binding if that is possible now. A queue's callback must not call this. */
void mqtt_frozen_continue(struct mqtt_conn *conn);
void mqtt_frozen_end(struct mqtt_conn *conn);

#endif
