/* SPDX-License-Identifier: Apache-2.0 */
/* A message of a queue as the PUBLISH that one subscriber gets. */
#ifndef TOKKI_MQTT_DELIVERY_H
#define TOKKI_MQTT_DELIVERY_H

#include "core/message.h"
#include "proto/mqtt/codec/mapping.h"

struct mqtt_conn;

/* The queue that it comes from. */
struct mqtt_source {
    struct mqtt_options options; /* of a shared subscription; else only those that tell the queue */
    uint32_t slashes;            /* of a shared subscription (mqtt_filter_slashes) */
    bool is_shared;
    bool takes_system; /* its filter begins with '$' */
};

/* Owner: the caller, on its stack. It borrows from the message and the source. */
struct mqtt_delivery {
    struct message *message;
    const struct mqtt_source *source;
    struct content_props props;
    struct mqtt_marks marks;
    struct mqtt_publish
        publish; /* the caller sets the id; no topic: MQTT cannot express the routing key */
    struct mqtt_name topic;
    bool is_wanted; /* false: by No Local, or a wildcard met a '$' */
};

void mqtt_delivery_read(const struct mqtt_conn *conn, const struct mqtt_source *source,
                        struct message *message, struct mqtt_delivery *out);
/* Returns the message's whole routing key. */
struct str mqtt_delivery_key(const struct mqtt_delivery *delivery);
/* False: it is not wanted, has no topic, or is too large for the client. */
bool mqtt_delivery_send(struct mqtt_conn *conn, struct mqtt_delivery *delivery);

#endif
