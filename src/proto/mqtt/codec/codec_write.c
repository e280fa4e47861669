/* SPDX-License-Identifier: Apache-2.0 */
/* Writing the packets that servers send. */
#include "proto/mqtt/codec/codec.h"

void mqtt_write_header(struct writer *w, enum mqtt_type type, unsigned flags, size_t body_bytes)
{
    writer_u8(w, (uint8_t)((unsigned)type << 4 | flags));
    mqtt_write_varint(w, body_bytes);
}

static size_t properties_bytes(enum mqtt_version version, struct str properties)
{
    return version == MQTT_5 ? mqtt_varint_bytes(properties.len) + properties.len : 0;
}

static void write_properties(struct writer *w, enum mqtt_version version, struct str properties)
{
    if (version != MQTT_5)
        return;
    mqtt_write_varint(w, properties.len);
    writer_str(w, properties);
}

/* MQTT 3.1.1, 3.2.2.3. */
static uint8_t return_code(enum mqtt_reason reason)
{
    static const uint8_t reasons[] = {MQTT_SUCCESS, MQTT_UNSUPPORTED_VERSION, MQTT_BAD_CLIENT_ID,
                                      MQTT_UNAVAILABLE, MQTT_BAD_CREDENTIALS};
    uint8_t code = 0;

    while (code < ARRAY_LEN(reasons) && reasons[code] != reason)
        code++;
    return code; /* all other reasons are 5, "not authorized" */
}

void mqtt_write_connack(struct writer *w, enum mqtt_version version, bool has_session,
                        enum mqtt_reason reason, struct str properties)
{
    mqtt_write_header(w, MQTT_CONNACK, 0, 2 + properties_bytes(version, properties));
    writer_u8(w, has_session);
    writer_u8(w, version == MQTT_5 ? (uint8_t)reason : return_code(reason));
    write_properties(w, version, properties);
}

void mqtt_write_ack(struct writer *w, enum mqtt_version version, enum mqtt_type type,
                    const struct mqtt_ack *ack)
{
    bool has_id = type != MQTT_DISCONNECT;
    bool has_reason = version == MQTT_5 && (ack->reason != MQTT_SUCCESS || ack->properties.len > 0);
    size_t rest = has_reason ? 1 + properties_bytes(version, ack->properties) : 0;

    mqtt_write_header(w, type, type == MQTT_PUBREL ? 2 : 0, (has_id ? 2 : 0) + rest);
    if (has_id)
        writer_u16(w, ack->id);
    if (!has_reason)
        return;
    writer_u8(w, ack->reason);
    write_properties(w, version, ack->properties);
}

void mqtt_write_suback(struct writer *w, enum mqtt_version version, enum mqtt_type type,
                       const struct mqtt_ack *ack, struct str reasons)
{
    size_t count = version == MQTT_5 || type == MQTT_SUBACK ? reasons.len : 0;
    uint8_t highest = version == MQTT_5 ? UINT8_MAX : MQTT_UNSPECIFIED;

    mqtt_write_header(w, type, 0, 2 + properties_bytes(version, ack->properties) + count);
    writer_u16(w, ack->id);
    write_properties(w, version, ack->properties);
    for (size_t i = 0; i < count; i++)
        writer_u8(w, (uint8_t)MIN((uint8_t)reasons.data[i], highest));
}

static size_t publish_body_bytes(enum mqtt_version version, const struct mqtt_message *message)
{
    return 2 + message->topic.len + (message->qos > 0 ? 2 : 0) +
           properties_bytes(version, message->properties) + message->payload.len;
}

size_t mqtt_publish_size(enum mqtt_version version, const struct mqtt_message *message)
{
    size_t body_bytes = publish_body_bytes(version, message);

    return 1 + mqtt_varint_bytes(body_bytes) + body_bytes;
}

HOT void mqtt_write_publish(struct writer *w, enum mqtt_version version,
                            const struct mqtt_publish *publish)
{
    const struct mqtt_message *message = &publish->message;
    unsigned flags =
        (publish->is_duplicate ? 8U : 0U) | (unsigned)message->qos << 1 | message->retain;

    mqtt_write_header(w, MQTT_PUBLISH, flags, publish_body_bytes(version, message));
    mqtt_write_binary(w, message->topic);
    if (message->qos > 0)
        writer_u16(w, publish->id);
    write_properties(w, version, message->properties);
}
