/* SPDX-License-Identifier: Apache-2.0 */
/* Wills wait in memory for the queues that were down when they were published, and for a majority to retain them. */
#ifndef TOKKI_MQTT_LATE_WILLS_H
#define TOKKI_MQTT_LATE_WILLS_H

#include "proto/mqtt/conn/session.h"
#include "proto/mqtt/store/will.h"

void mqtt_late_wills_init(struct mqtt_shard *shard);
/* No thread runs any more. */
void mqtt_late_wills_free(struct mqtt_shard *shard);
/* Copies the session's will if `rest` is not empty, and takes `rest`. */
void mqtt_late_wills_add(const struct mqtt_session *session, struct will_rest rest);

#endif
