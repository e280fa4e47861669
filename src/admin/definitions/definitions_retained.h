/* SPDX-License-Identifier: Apache-2.0 */
/* Retained MQTT messages are part of the metadata, so the definitions that a node gives up include them. No export has them. */
#ifndef TOKKI_ADMIN_DEFINITIONS_RETAINED_H
#define TOKKI_ADMIN_DEFINITIONS_RETAINED_H

#include "admin/definitions/definitions_reader.h"

/* An entry of this section has "vhost", "topic", "qos", and "properties" and "payload" in base64. It may have "time_ms" and
 * "expires_ms", which are dates, and "sparkplug" if mqtt.sparkplug has changed the topic's routing key. */
#define DEFINITIONS_RETAINED "mqtt_retained_messages"

/* Returns the entries for the messages of `own` that `other` lacks or has replaced by earlier ones, sorted by vhost and
 * topic. The caller owns the array. Thread: a reader of both catalogs. */
json_t *definitions_describe_retained(const struct catalog *own, const struct catalog *other);
/* Reads one entry. */
void reader_read_retained(struct reader *reader);

#endif
