/* SPDX-License-Identifier: Apache-2.0 */
/* The names of MQTT's queues and private headers, for the layers below the protocol. */
#ifndef TOKKI_CORE_MQTT_NAMES_H
#define TOKKI_CORE_MQTT_NAMES_H

#include "base/text.h"

#define MQTT_QUEUE_PREFIX "mqtt-subscription-"
#define MQTT_HEADER_PREFIX STR("x-mqtt-")
#define MQTT_SHARE_PREFIX "$share/"

/* Is `name` that of a session's queue for this QoS: "mqtt-subscription-IDqos2", perhaps with a suffix such as "-1"? */
bool mqtt_names_queue_of_qos(struct str name, unsigned qos);

/* The queue for QoS 2 holds the session's packet ids, and no messages of users. */
static inline bool mqtt_names_state_queue(struct str name)
{
    return mqtt_names_queue_of_qos(name, 2);
}

static inline bool mqtt_names_share_queue(struct str name)
{
    return str_starts_with(name, STR(MQTT_QUEUE_PREFIX MQTT_SHARE_PREFIX));
}

/* Before storage format 9, these were ordinary headers of any type but string. They still count in stored messages, so
 * publishers must not set them. */
static inline bool mqtt_names_private_header(struct str name)
{
    return text_skip(&name, MQTT_HEADER_PREFIX) && name.len > 0 &&
           str_has_word(STR("utf8 properties qos2 topic publisher retained-for retain"), name);
}

/* This quick search is false only if the encoded table or properties have no such header. */
bool mqtt_names_may_be_private(struct str encoded);

#endif
