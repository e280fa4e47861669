/* SPDX-License-Identifier: Apache-2.0 */
/* Publishing a will. Its connection is gone, so the caller checks the permission. */
#ifndef TOKKI_MQTT_WILL_H
#define TOKKI_MQTT_WILL_H

#include "proto/mqtt/store/service.h"

/* `client_id` and `packed` (message.h) are copied. `operation` ends when all queues have answered, and is never refused. */
void mqtt_will_publish(struct mqtt_shard *shard, struct vhost *vhost, struct str client_id,
                       struct str packed, const struct operation *operation);

#endif
