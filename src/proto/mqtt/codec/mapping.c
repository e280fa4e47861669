/* SPDX-License-Identifier: Apache-2.0 */
/* RabbitMQ's mapping of properties, and headers for what that mapping would lose. */
#include "proto/mqtt/codec/mapping.h"

#include "base/bug.h"
#include "base/mem.h"
#include "base/percent.h"
#include "base/text.h"
#include "core/amqp10/convert.h"
#include "core/amqp10/original.h"
#include "core/table.h"
#include "proto/mqtt/codec/long_topic.h"

#include <stdio.h>

#define IS_UTF8 STR("x-mqtt-utf8")
/* The properties in their wire form, when the other headers cannot hold all of them. */
#define ORIGINAL STR("x-mqtt-properties")
#define QOS2_TOKEN STR("x-mqtt-qos2")
#define TOPIC STR("x-mqtt-topic")
#define PUBLISHER STR("x-mqtt-publisher")
#define RETAINED_FOR STR("x-mqtt-retained-for")
#define RETAIN STR("x-mqtt-retain")
#define CLIENT_ID STR("x-opt-mqtt-client-id")

/* The content type of a payload that is sections of AMQP 1.0. */
#define ENCODED_SECTIONS STR("message/vnd.rabbitmq.amqp")

/* The length of its name, its type and its value. */
#define BOOL_ENTRY_BYTES 3U
#define SEARCHED_BYTES_MAX 512U
#define NUMBER_TEXT_MAX 32U
/* Three names of 255 bytes, and the names of all headers above. */
#define FIXED_ROOM 1200U
/* Ten years: the highest expiration that AMQP takes. */
#define EXPIRY_MAX_S 315360000U

/* Headers that mean something to the broker are no user properties. */
static bool is_reserved(struct str name)
{
    return str_equals(name, STR("CC")) || str_equals(name, STR("BCC")) ||
           str_equals(name, HEADER_REPLY_TOPIC) || mqtt_names_private_header(name);
}

/* ---- to AMQP ---- */

static void put_bytes(struct writer *w, struct str name, struct str bytes)
{
    if (bytes.len > 0)
        table_put(w, name, &(struct table_value){.tag = 'x', .bytes = bytes});
}

static void put_marks(struct writer *w, const struct mqtt_marks *marks)
{
    if (marks->qos2_token != 0)
        table_put_i64(w, QOS2_TOKEN, (int64_t)marks->qos2_token);
    if (marks->retain)
        table_put_bool(w, RETAIN, true);
    put_bytes(w, TOPIC, marks->topic);
    if (marks->long_key.len > 0)
        table_put_longstr(w, LONG_KEY_FIELD, marks->long_key);
    put_bytes(w, PUBLISHER, marks->publisher);
    put_bytes(w, RETAINED_FOR, marks->retained_for);
}

static void map_correlation(struct str data, struct writer *headers, struct content_props *out)
{
    if (data.len > UINT8_MAX || !mqtt_is_text(data)) {
        table_put_longstr(headers, HEADER_CORRELATION_ID, data);
        return;
    }
    out->flags |= CONTENT_HAS_CORRELATION_ID;
    out->correlation_id = data;
}

/* Other protocols get the first of the user properties with one name. Only the first headers are searched, so that the work
 * stays linear. */
static bool is_repeated(const struct writer *headers, struct str name)
{
    struct table_value ignored;

    return writer_len(headers) <= SEARCHED_BYTES_MAX &&
           table_find(writer_text(headers), name, &ignored);
}

/* False: the way back would not give the same property. */
static bool map_property(const struct mqtt_property *property, struct writer *headers,
                         struct content_props *out)
{
    struct str key;

    switch (property->id) {
    case MQTT_CONTENT_TYPE:
        if (property->bytes.len > UINT8_MAX)
            return false;
        out->flags |= CONTENT_HAS_CONTENT_TYPE;
        out->content_type = property->bytes;
        return true;
    case MQTT_CORRELATION_DATA:
        map_correlation(property->bytes, headers, out);
        return true;
    case MQTT_RESPONSE_TOPIC:
        key = mqtt_new_key(property->bytes, false);
        table_put_longstr(headers, HEADER_REPLY_TOPIC, key);
        str_free(key);
        return mqtt_key_keeps_topic(property->bytes);
    case MQTT_USER_PROPERTY:
        if (property->name.len > UINT8_MAX || is_reserved(property->name) ||
            is_repeated(headers, property->name))
            return false;
        table_put_longstr(headers, property->name, property->bytes);
        return !str_equals(property->name, HEADER_CORRELATION_ID) &&
               !str_equals(property->name, CLIENT_ID);
    default:
        return true;
    }
}

static bool forges_client_id(const struct mqtt_property *property, const struct mqtt_marks *marks)
{
    return marks->client_id.len > 0 && property->id == MQTT_USER_PROPERTY &&
           str_equals(property->name, CLIENT_ID);
}

static void map_expiry(struct str properties, struct writer *w, struct content_props *out)
{
    struct mqtt_property expiry;
    char *text;

    if (!mqtt_property_find(properties, MQTT_MESSAGE_EXPIRY, &expiry) ||
        !(text = (char *)writer_reserve(w, NUMBER_TEXT_MAX)))
        return;
    snprintf(text, NUMBER_TEXT_MAX, "%llu", MIN(expiry.number, EXPIRY_MAX_S) * 1000ULL);
    out->flags |= CONTENT_HAS_EXPIRATION;
    out->expiration = str_from_c(text);
}

/* A user property grows by one byte of at least five, and ORIGINAL repeats it. */
size_t mqtt_map_to_amqp_room(const struct mqtt_message *message)
{
    return FIXED_ROOM + 3 * message->properties.len;
}

void mqtt_map_to_amqp(const struct mqtt_message *message, const struct mqtt_marks *marks,
                      struct writer *w, struct content_props *out)
{
    struct cursor in = cursor_of_str(message->properties);
    struct mqtt_property property;
    bool is_complete = true;
    bool is_request = false;

    *out = (struct content_props){.flags = CONTENT_HAS_DELIVERY_MODE,
                                  .delivery_mode =
                                      message->qos > 0 ? CONTENT_PERSISTENT : CONTENT_TRANSIENT};
    while (mqtt_property_next(&in, &property)) {
        is_complete &= !forges_client_id(&property, marks) && map_property(&property, w, out);
        is_request |= property.id == MQTT_CORRELATION_DATA || property.id == MQTT_RESPONSE_TOPIC;
    }
    if (marks->client_id.len > 0)
        table_put_longstr(w, CLIENT_ID, marks->client_id);
    out->headers = str_of(w->start, writer_len(w));
    if (out->headers.len > 0)
        out->flags |= CONTENT_HAS_HEADERS;
    put_marks(w, marks);
    if (!is_complete)
        put_bytes(w, ORIGINAL, message->properties);
    else if (mqtt_property_find(message->properties, MQTT_PAYLOAD_FORMAT, &property))
        table_put_bool(w, IS_UTF8, property.number);
    if (is_request)
        table_put_bool(w, HIDDEN_MQTT_REQUEST, true);
    out->hidden = str_of(w->start + out->headers.len, writer_len(w) - out->headers.len);
    map_expiry(message->properties, w, out);
    BUG_ON(w->failed, "no room for %zu bytes of MQTT properties", message->properties.len);
}

/* mqtt_map_to_amqp has written the hidden headers right behind the others. The last may be one that these nodes do not know. */
void mqtt_map_for_older_nodes(struct content_props *props)
{
    if (table_is_true(props->hidden, HIDDEN_MQTT_REQUEST))
        props->hidden.len -= BOOL_ENTRY_BYTES + HIDDEN_MQTT_REQUEST.len;
    props->headers.len += props->hidden.len;
    if (props->headers.len > 0)
        props->flags |= CONTENT_HAS_HEADERS;
    props->hidden.len = 0;
}

/* ---- from AMQP ---- */

/* A message of an older release may have got other hidden headers since. */
static struct str private_headers(const struct content_props *props)
{
    return mqtt_names_may_be_private(props->hidden) ? props->hidden : props->headers;
}

void mqtt_marks_read(const struct content_props *props, struct mqtt_marks *out)
{
    struct table_iter iter;
    struct table_value value;
    struct str name;

    *out = (struct mqtt_marks){0};
    table_iter_init(&iter, private_headers(props));
    while (table_next(&iter, &name, &value)) {
        if (value.tag == 'l' && str_equals(name, QOS2_TOKEN))
            out->qos2_token = (uint64_t)value.integer;
        else if (value.tag == 't' && str_equals(name, RETAIN))
            out->retain = value.boolean;
        else if (value.tag == 'x' && str_equals(name, TOPIC))
            out->topic = value.bytes;
        else if (value.tag == 'x' && str_equals(name, PUBLISHER))
            out->publisher = value.bytes;
        else if (value.tag == 'x' && str_equals(name, RETAINED_FOR))
            out->retained_for = value.bytes;
    }
}

/* False: the message has no usable ORIGINAL. */
static bool write_original(struct str headers, struct writer *w)
{
    struct mqtt_property property;
    struct table_value value;
    struct cursor in;

    if (!table_find(headers, ORIGINAL, &value) || value.tag != 'x' ||
        (mqtt_properties_check(value.bytes, MQTT_PUBLISH) &&
         mqtt_properties_check(value.bytes, MQTT_WILL)))
        return false;
    in = cursor_of_str(value.bytes);
    while (mqtt_property_next(&in, &property))
        if (property.id != MQTT_MESSAGE_EXPIRY && property.id != MQTT_TOPIC_ALIAS &&
            property.id != MQTT_WILL_DELAY)
            mqtt_property_put(w, &property);
    return true;
}

static void write_user_properties(const struct content_props *props, struct str correlation,
                                  struct writer *w)
{
    struct mqtt_property property = {.id = MQTT_USER_PROPERTY};
    char text[NUMBER_TEXT_MAX];
    struct table_iter iter;
    struct table_value value;

    table_iter_init(&iter, props->headers);
    while (table_next(&iter, &property.name, &value)) {
        if (correlation.data && value.tag == 'S' &&
            str_equals(property.name, HEADER_CORRELATION_ID) &&
            str_equals(value.bytes, correlation))
            continue; /* It has become the Correlation Data. */
        if (value.tag == 'S')
            property.bytes = value.bytes;
        else if (table_tag_is_integer(value.tag) || strchr("tfdT", value.tag))
            property.bytes = str_of(text, table_value_text(&value, text, sizeof text));
        else if (value.tag == 'V')
            property.bytes = STR("");
        else
            continue;
        if (!is_reserved(property.name) && !str_equals(property.name, CLIENT_ID) &&
            mqtt_is_text(property.name) && mqtt_is_text(property.bytes))
            mqtt_property_put(w, &property);
    }
}

/* Returns the data if the property correlation-id had no room for it. */
static struct str write_correlation(const struct content_props *props, struct writer *w)
{
    struct str data = {0};
    struct table_value id;

    if (props->flags & CONTENT_HAS_CORRELATION_ID)
        mqtt_property_put_bytes(w, MQTT_CORRELATION_DATA, props->correlation_id);
    else if (table_find(props->headers, HEADER_CORRELATION_ID, &id) &&
             (id.tag == 'S' || id.tag == 'x'))
        data = props->origin.len > 0
                   ? amqp10_original_property(props->origin, AMQP10_CORRELATION_ID).bytes
                   : id.bytes;
    if (data.data && data.len <= UINT16_MAX)
        mqtt_property_put_bytes(w, MQTT_CORRELATION_DATA, data);
    return data;
}

/* This annotation has become a property of AMQP 0-9-1, which MQTT lacks. */
static void write_type(struct str origin, struct writer *w)
{
    struct amqp10_value type = amqp10_original_annotation(origin, ANNOTATION_TYPE);

    if (amqp10_is_text(&type) && type.bytes.len <= UINT8_MAX && mqtt_is_text(type.bytes))
        mqtt_property_put(w, &(struct mqtt_property){.id = MQTT_USER_PROPERTY,
                                                     .name = ANNOTATION_TYPE,
                                                     .bytes = type.bytes});
}

/* The key of the AMQP 1.0 address "/exchanges/`exchange`/key", decoded into `w`. Empty: it is another. */
static struct str key_of_address(struct str address, const char *exchange, struct writer w)
{
    struct str key;

    if (!text_skip(&address, STR("/exchanges/")) ||
        !str_equals(percent_decode(&w, text_cut(&address, '/')), str_from_c(exchange)))
        return STR("");
    w.pos = w.start;
    key = percent_decode(&w, address);
    return w.failed ? STR("") : key;
}

static void write_response_key(struct str key, struct writer *w)
{
    struct str topic = mqtt_new_topic(key, false);

    if (topic.len <= UINT16_MAX && mqtt_topic_is_valid(topic))
        mqtt_property_put_bytes(w, MQTT_RESPONSE_TOPIC, topic);
    str_free(topic);
}

static void write_response_topic(const struct content_props *props, const char *exchange,
                                 struct writer *w)
{
    struct str address = props->reply_to;
    struct str key;

    if (address.len == 0 && props->origin.len > UINT8_MAX)
        address = amqp10_original_property(props->origin, AMQP10_REPLY_TO).bytes;
    if (table_find_longstr(props->headers, HEADER_REPLY_TOPIC, &key)) {
        write_response_key(key, w);
    } else if (address.len > 0) {
        void *room = mem_alloc(address.len);

        write_response_key(key_of_address(address, exchange, writer_of(room, address.len)), w);
        mem_free(room);
    }
}

/* A float without a name grows most: from 6 bytes to 5 and its text. */
size_t mqtt_map_from_amqp_room(const struct content_props *props)
{
    return FIXED_ROOM + 6 * props->headers.len + props->hidden.len + props->origin.len;
}

void mqtt_map_from_amqp(const struct content_props *props, const char *exchange, struct writer *w)
{
    struct table_value value;
    struct str correlation;

    if (write_original(private_headers(props), w))
        return;
    if (table_find(private_headers(props), IS_UTF8, &value) && value.tag == 't')
        mqtt_property_put_number(w, MQTT_PAYLOAD_FORMAT, value.boolean);
    if (str_equals(props->type, AMQP10_TYPE_ENCODED))
        mqtt_property_put_bytes(w, MQTT_CONTENT_TYPE, ENCODED_SECTIONS);
    else if ((props->flags & CONTENT_HAS_CONTENT_TYPE) && mqtt_is_text(props->content_type))
        mqtt_property_put_bytes(w, MQTT_CONTENT_TYPE, props->content_type);
    correlation = write_correlation(props, w);
    write_response_topic(props, exchange, w);
    if ((props->flags & CONTENT_HAS_TYPE) && props->origin.len > 0)
        write_type(props->origin, w);
    write_user_properties(props, correlation, w);
}
