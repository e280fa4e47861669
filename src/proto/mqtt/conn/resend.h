/* SPDX-License-Identifier: Apache-2.0 */
/* An MQTT 3 client sends an unacknowledged message again only on a new connection, so the broker closes the old one. */
#ifndef TOKKI_PROTO_MQTT_CONN_RESEND_H
#define TOKKI_PROTO_MQTT_CONN_RESEND_H

#include "base/attr.h"

/* While a node is down, each resend would be refused again, and give all other subscribers one more copy. So the
 * connection stays until all nodes are up, or for half a minute. Thread: the connection's shard. */

struct mqtt_conn;

/* A queue that is unavailable has refused a message of this connection. */
void mqtt_resend_ask(struct mqtt_conn *conn);
/* Closes the connection, and returns an error, if it is time for the resend. A new message must not overtake that.
 * conn->resend is not NULL. */
MUST_CHECK int mqtt_resend_check(struct mqtt_conn *conn);
/* The connection ends. */
void mqtt_resend_end(struct mqtt_conn *conn);

#endif
