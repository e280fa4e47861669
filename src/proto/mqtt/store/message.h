/* SPDX-License-Identifier: Apache-2.0 */
/* An MQTT message for queues, and for the catalog. */
#ifndef TOKKI_MQTT_MESSAGE_H
#define TOKKI_MQTT_MESSAGE_H

#include "proto/mqtt/codec/mapping.h"
#include "proto/mqtt/store/service.h"

/* The message as queues take it, with one reference. `key` is that of its topic. Of `marks` the caller sets only
 * `publisher`, `client_id`, `retained_for` and perhaps `qos2_token`. */
struct message mqtt_message_image(struct mqtt_shard *shard, const struct mqtt_message *message,
                                  struct str key, struct mqtt_marks *marks);

/* Wills and retained messages are stored as:
 *
 *     qos u8 | retain u8 | topic u16, bytes | properties u32, bytes | payload
 *
 * The result is on the heap. */
MUST_CHECK struct str mqtt_message_pack(const struct mqtt_message *message);
/* `out` borrows from `packed`. False: these bytes are no message. */
MUST_CHECK bool mqtt_message_unpack(struct str packed, struct mqtt_message *out);

#endif
