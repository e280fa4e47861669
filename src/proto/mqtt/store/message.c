/* SPDX-License-Identifier: Apache-2.0 */
/* Building images of MQTT messages; packing and unpacking them. */
#include "proto/mqtt/store/message.h"

#include "base/clock.h"
#include "base/mem.h"
#include "broker/state/peers.h"
#include "broker/state/hidden_headers.h"
#include "core/image.h"
#include "proto/mqtt/store/tokens.h"

/* Enough for most messages, which then need no allocation. */
#define STACK_BYTES 4096U

static void choose_form(const struct node *node, struct content_props *props)
{
    if (!hidden_headers_allow(node))
        mqtt_map_for_older_nodes(props);
}

HOT struct message mqtt_message_image(struct mqtt_shard *shard, const struct mqtt_message *message,
                                      struct str key, struct mqtt_marks *marks)
{
    struct message_draft draft = {
        .exchange = shard->exchange, .routing_key = key, .body = message->payload};
    struct str long_key =
        mqtt_key_is_shortened(key) ? mqtt_long_key(message->topic, key) : str_of(NULL, 0);
    /* A long key comes with its topic, which is no longer. */
    size_t room = mqtt_map_to_amqp_room(message) + marks->client_id.len + marks->retained_for.len +
                  2 * long_key.len;
    uint8_t stack[STACK_BYTES];
    uint8_t *bytes = 2 * room <= sizeof stack ? stack : mem_alloc(2 * room);
    struct writer values = writer_of(bytes, room);
    struct writer encoded = writer_of(bytes + room, room);
    struct content_props props;
    struct message image;

    marks->retain = message->retain;
    if (message->qos == 2 && marks->qos2_token == 0)
        marks->qos2_token = ++shard->last_token | TOKEN_BEGINS_BATCH;
    if (!mqtt_key_keeps_topic(message->topic))
        marks->topic = message->topic;
    marks->long_key = long_key;
    mqtt_map_to_amqp(message, marks, &values, &props);
    if (props.hidden.len > 0)
        choose_form(shard->broker->node, &props);
    if (props.flags & CONTENT_HAS_EXPIRATION) { /* AMQP consumers can then tell when it expires. */
        props.flags |= CONTENT_HAS_TIMESTAMP;
        props.timestamp = clock_wall_s();
    }
    content_props_write(&encoded, &props);
    BUG_ON(encoded.failed, "no room for headers of %zu bytes", props.headers.len);
    draft.properties = str_of(encoded.start, writer_len(&encoded));
    image = image_new(shard->broker->shard, &shard->broker->queues.descriptors, &draft);
    if (message->qos > 0)
        image.flags |= MESSAGE_PERSISTENT;
    if (UNLIKELY(long_key.data != NULL))
        str_free(long_key);
    if (bytes != stack)
        mem_free(bytes);
    return image;
}

struct str mqtt_message_pack(const struct mqtt_message *message)
{
    size_t size = 8 + message->topic.len + message->properties.len + message->payload.len;
    struct writer w = writer_of(mem_alloc(size), size);

    writer_u8(&w, message->qos);
    writer_u8(&w, message->retain);
    mqtt_write_binary(&w, message->topic);
    writer_longstr(&w, message->properties);
    writer_str(&w, message->payload);
    return str_of(w.start, size);
}

bool mqtt_message_unpack(struct str packed, struct mqtt_message *out)
{
    struct cursor in = cursor_of_str(packed);

    out->qos = cursor_u8(&in);
    out->retain = cursor_u8(&in);
    out->topic = mqtt_read_binary(&in);
    out->properties = cursor_longstr(&in);
    out->payload = cursor_str(&in, cursor_left(&in));
    return !in.failed;
}
