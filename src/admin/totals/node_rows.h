/* SPDX-License-Identifier: Apache-2.0 */
/* Listeners and alarms of the node, as rows: for its status and for health checks. */
#ifndef TOKKI_ADMIN_NODE_ROWS_H
#define TOKKI_ADMIN_NODE_ROWS_H

#include "admin/request/request.h"

/* Each with node, interface, port, protocol ("amqp", "http" ...) and purpose. The caller's. */
json_t *node_listener_rows(const struct request *request);
/* The same without those that are suspended, which RabbitMQ's tools go on listing. */
json_t *node_open_listener_rows(const struct request *request);
/* Each with node, type and resource ("memory", "disk", "disk_io", "file_descriptors"); empty: all is well. The caller's. */
json_t *node_alarm_rows(const struct request *request);
/* Likewise of the other nodes that are linked: their alarms block publishers here, too. */
json_t *node_peer_alarm_rows(const struct request *request);
/* Names of the nodes that this one is cut off from. */
json_t *node_partitions(const struct request *request);

/* The breakdown of "rabbitmqctl status": numbers of bytes by their use, "strategy", and "total" with rss and allocated. The
 * caller's. */
json_t *node_memory_row(const struct request *request);
/* Names of enabled plugins whose feature is there. The caller's. */
json_t *node_plugin_names(const struct request *request);

#endif
