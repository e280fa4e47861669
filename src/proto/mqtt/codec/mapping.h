/* SPDX-License-Identifier: Apache-2.0 */
/* The properties of an MQTT message as AMQP 0-9-1 properties, and back. */
#ifndef TOKKI_MQTT_MAPPING_H
#define TOKKI_MQTT_MAPPING_H

#include "core/content.h"
#include "proto/mqtt/codec/codec.h"
#include "proto/mqtt/codec/topic.h"

/* Queues hold AMQP 0-9-1 messages. docs/mqtt.md has the table of what becomes what. */

/* Limit for the properties of one message. As headers they must fit into a frame of the usual 128 KiB. */
#define MQTT_PROPERTIES_MAX (32U * 1024U)

/* What only MQTT subscribers need. It travels in hidden headers (core/content.h), and only in messages that need it. */
struct mqtt_marks {
    uint64_t qos2_token; /* not 0: published with QoS 2; identifies the message after a reconnect */
    struct str topic;    /* when the routing key does not translate back to it */
    struct str long_key; /* when the routing key is its short form; only written, not read */
    struct str publisher;    /* its session's key, when it has a subscription with No Local */
    struct str retained_for; /* a retained message: the key of the new subscription that gets it */
    bool retain;             /* the publisher's flag */
    /* This one is for consumers of other protocols, and becomes an ordinary header. */
    struct str client_id;
};

/* Bytes that mqtt_map_to_amqp needs in its writer, beside those of the texts in its marks. */
size_t mqtt_map_to_amqp_room(const struct mqtt_message *message);
/* Fill `out`, which borrows from `message` and `w`. The properties have passed mqtt_properties_check. */
void mqtt_map_to_amqp(const struct mqtt_message *message, const struct mqtt_marks *marks,
                      struct writer *w, struct content_props *out);

/* Turns the hidden headers of that result into ordinary ones, which nodes before peer protocol 9 expect. */
void mqtt_map_for_older_nodes(struct content_props *props);

/* Reads both forms. `out` borrows from `props`. */
void mqtt_marks_read(const struct content_props *props, struct mqtt_marks *out);

/* Bytes that mqtt_map_from_amqp writes at most. */
size_t mqtt_map_from_amqp_room(const struct content_props *props);
/* Write the properties for a subscriber, except the expiry. What MQTT cannot express is left out.
 * `exchange` is mqtt.exchange: only an address in it can be a response topic. */
void mqtt_map_from_amqp(const struct content_props *props, const char *exchange, struct writer *w);

#endif
