/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes MQTT packets in all versions, and the mapping of properties in both directions. */
#include "base/bug.h"
#include "base/mem.h"
#include "core/table.h"
#include "proto/mqtt/codec/mapping.h"

/* Whatever the headers are, a subscriber gets valid properties. Returns their size. */
static size_t check_from_amqp(const struct content_props *props)
{
    size_t room = mqtt_map_from_amqp_room(props);
    struct writer w = writer_of(mem_alloc(room), room);
    size_t len;

    mqtt_map_from_amqp(props, "amq.topic", &w);
    len = writer_len(&w);
    BUG_ON(w.failed || mqtt_properties_check(str_of(w.start, len), MQTT_PUBLISH),
           "invalid properties");
    mem_free(w.start);
    return len;
}

static size_t forwarded_bytes(struct str list)
{
    struct mqtt_property found;

    return list.len - 5U * mqtt_property_find(list, MQTT_MESSAGE_EXPIRY, &found) -
           5U * mqtt_property_find(list, MQTT_WILL_DELAY, &found) -
           3U * mqtt_property_find(list, MQTT_TOPIC_ALIAS, &found);
}

static void check_mapping(const struct mqtt_message *message)
{
    size_t room = mqtt_map_to_amqp_room(message);
    struct writer w = writer_of(mem_alloc(room), room);
    struct mqtt_marks marks = {0};
    struct content_props props;

    mqtt_map_to_amqp(message, &marks, &w, &props);
    BUG_ON(table_validate(props.headers) != 0, "invalid headers");
    mqtt_marks_read(&props, &marks);
    BUG_ON(marks.qos2_token || marks.retain || marks.topic.len, "a user property became a mark");
    BUG_ON(check_from_amqp(&props) != forwarded_bytes(message->properties), "a property is lost");
    mem_free(w.start);
}

static void check_rewriting(const struct mqtt_publish *publish, enum mqtt_version version)
{
    size_t size = mqtt_publish_size(version, &publish->message);
    struct writer w = writer_of(mem_alloc(size), size);
    struct mqtt_publish again;
    struct mqtt_packet packet;

    mqtt_write_publish(&w, version, publish);
    writer_str(&w, publish->message.payload);
    BUG_ON(w.failed || writer_len(&w) != size, "the size is not %zu", size);
    BUG_ON(mqtt_read_packet(str_of(w.start, size), &packet) != 0 ||
               mqtt_read_publish(&packet, version, &again),
           "own output refused");
    BUG_ON(again.id != publish->id || !str_equals(again.message.payload, publish->message.payload),
           "it has changed");
    mem_free(w.start);
}

static void check_filters(const struct mqtt_subscribe *subscribe, enum mqtt_type type,
                          enum mqtt_version version)
{
    struct cursor in = cursor_of_str(subscribe->filters);
    struct mqtt_options options;
    struct mqtt_name key;
    struct mqtt_name topic;

    for (uint32_t i = 0; i < subscribe->count; i++) {
        struct str filter = mqtt_read_filter(&in, type, version, &options);
        (void)mqtt_shared_filter(filter);
        mqtt_topic_to_key(filter, true, &key);
        if (filter.len > 0 && mqtt_key_to_topic(mqtt_name_str(&key), true, &topic))
            BUG_ON(!mqtt_key_matches(mqtt_name_str(&key), mqtt_name_str(&key)),
                   "a key does not match itself");
    }
    BUG_ON(!cursor_is_done(&in), "filters are left");
}

static void check_packet(const struct mqtt_packet *packet, enum mqtt_version version)
{
    struct mqtt_subscribe subscribe;
    struct mqtt_connect connect;
    struct mqtt_publish publish;
    struct mqtt_ack ack;

    if (!mqtt_read_connect(packet, &connect))
        check_mapping(&connect.will);
    if (!mqtt_read_publish(packet, version, &publish)) {
        check_rewriting(&publish, version);
        check_mapping(&publish.message);
    }
    if (!mqtt_read_subscribe(packet, version, &subscribe))
        check_filters(&subscribe, packet->type, version);
    if (!mqtt_read_ack(packet, version, &ack))
        BUG_ON(version != MQTT_5 && ack.reason != 0, "a reason code before MQTT 5");
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str bytes = str_of(data, size);
    struct mqtt_packet packet;

    if (table_validate(bytes) == 0)
        check_from_amqp(&(struct content_props){.headers = bytes});
    if (mqtt_read_packet(bytes, &packet) == 0)
        for (unsigned version = MQTT_3_1; version <= MQTT_5; version++)
            check_packet(&packet, version);
    return 0;
}
