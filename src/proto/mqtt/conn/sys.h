/* SPDX-License-Identifier: Apache-2.0 */
/* The topics $SYS/broker/...: figures of the client's vhost on this node, sent with QoS 0 to who subscribes to them. */
#ifndef TOKKI_MQTT_SYS_H
#define TOKKI_MQTT_SYS_H

struct mqtt_conn;

/* The subscriptions have changed: send the figures now and from then on, if any of them asks for that. */
void mqtt_sys_watch(struct mqtt_conn *conn);
/* The connection ends. */
void mqtt_sys_end(struct mqtt_conn *conn);

#endif
