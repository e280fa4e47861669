/* SPDX-License-Identifier: Apache-2.0 */
/* One table has all properties, for both directions. */
#include "admin/request/message_json.h"

#include "admin/json/json_base64.h"
#include "base/mem.h"
#include "core/table.h"

/* Flags, numbers, and the lengths of all texts. */
#define PROPERTIES_FIXED 64U
/* Headers take more room in a table than as JSON: a number of one digit takes 8 bytes. */
#define HEADERS_GROWTH 10U

static const struct property {
    const char *name;
    uint16_t flag;
    size_t text; /* where content_props has it; 0: it is a number or the headers */
} properties[] = {
    {"content_type", CONTENT_HAS_CONTENT_TYPE, offsetof(struct content_props, content_type)},
    {"content_encoding", CONTENT_HAS_CONTENT_ENCODING,
     offsetof(struct content_props, content_encoding)},
    {"headers", CONTENT_HAS_HEADERS, 0},
    {"delivery_mode", CONTENT_HAS_DELIVERY_MODE, 0},
    {"priority", CONTENT_HAS_PRIORITY, 0},
    {"correlation_id", CONTENT_HAS_CORRELATION_ID, offsetof(struct content_props, correlation_id)},
    {"reply_to", CONTENT_HAS_REPLY_TO, offsetof(struct content_props, reply_to)},
    {"expiration", CONTENT_HAS_EXPIRATION, offsetof(struct content_props, expiration)},
    {"message_id", CONTENT_HAS_MESSAGE_ID, offsetof(struct content_props, message_id)},
    {"timestamp", CONTENT_HAS_TIMESTAMP, 0},
    {"type", CONTENT_HAS_TYPE, offsetof(struct content_props, type)},
    {"user_id", CONTENT_HAS_USER_ID, offsetof(struct content_props, user_id)},
    {"app_id", CONTENT_HAS_APP_ID, offsetof(struct content_props, app_id)},
    {"cluster_id", CONTENT_HAS_CLUSTER_ID, offsetof(struct content_props, cluster_id)},
};

static struct str *text_of(struct content_props *props, const struct property *property)
{
    return (struct str *)(void *)((char *)props + property->text);
}

/* ---- to JSON ---- */

static json_t *json_of_property(struct content_props *props, const struct property *property)
{
    switch (property->flag) {
    case CONTENT_HAS_HEADERS:
        return json_of_headers(props->headers);
    case CONTENT_HAS_DELIVERY_MODE:
        return json_integer(props->delivery_mode);
    case CONTENT_HAS_PRIORITY:
        return json_integer(props->priority);
    case CONTENT_HAS_TIMESTAMP:
        return json_integer((json_int_t)props->timestamp);
    default:
        return json_of_text(*text_of(props, property));
    }
}

/* RabbitMQ's has an empty array when there are none. */
static json_t *json_of_properties(struct str flags_and_values)
{
    struct content_props props;
    json_t *json;

    if (content_props_parse(flags_and_values, &props) != 0 || props.flags == 0)
        return json_array();
    json = json_object();
    for (size_t i = 0; i < ARRAY_LEN(properties); i++)
        if (props.flags & properties[i].flag)
            json_object_set_new(json, properties[i].name, json_of_property(&props, &properties[i]));
    return json;
}

json_t *message_json(const struct message_copy *copy, bool only_base64)
{
    json_t *text = only_base64 ? NULL : json_stringn(copy->body.data, copy->body.len);
    const char *encoding = text ? "string" : "base64";

    return json_pack("{s:I, s:o, s:o, s:o, s:o, s:s}", "payload_bytes",
                     (json_int_t)copy->body_bytes, "exchange", json_of_text(copy->exchange),
                     "routing_key", json_of_text(copy->routing_key), "properties",
                     json_of_properties(copy->properties), "payload",
                     text ? text : base64_json(copy->body), "payload_encoding", encoding);
}

/* ---- from JSON ---- */

void message_refuse(struct request *request, const char *word, struct str value)
{
    request_refuse(request, REQUEST_BAD, "%s", word);
    json_object_set_new(request->answer, "reason", json_pack("[s, o]", word, json_of_text(value)));
}

static bool read_headers(struct request *request, const json_t *value, struct content_props *props)
{
    size_t size = HEADERS_GROWTH * request->raw.len + PROPERTIES_FIXED;
    struct writer table = writer_of(mem_alloc(size), size);
    /* PHP and Erlang write an empty object as an empty array. */
    bool is_empty_array = json_is_array(value) && json_array_size(value) == 0;

    if ((is_empty_array || (json_is_object(value) && json_write_table(value, &table) == 0)) &&
        table_validate(str_of(table.start, writer_len(&table))) == 0) {
        props->headers = str_of(table.start, writer_len(&table));
        return true;
    }
    mem_free(table.start);
    request_refuse(request, REQUEST_BAD, "The headers must be an object");
    return false;
}

static bool read_number(struct request *request, const json_t *value,
                        const struct property *property, struct content_props *props)
{
    json_int_t number = json_integer_value(value);

    if (!json_is_integer(value)) {
        message_refuse(request, "not_int", str_from_c(property->name));
        return false;
    }
    if (property->flag == CONTENT_HAS_TIMESTAMP) {
        props->timestamp = (uint64_t)number;
        return true;
    }
    if (number < 0 || number > UINT8_MAX) {
        request_refuse(request, REQUEST_BAD, "'%s' must be a number from 0 to 255", property->name);
        return false;
    }
    if (property->flag == CONTENT_HAS_PRIORITY)
        props->priority = (uint8_t)number;
    else
        props->delivery_mode = (uint8_t)number;
    return true;
}

static bool read_text(struct request *request, const json_t *value, const struct property *property,
                      struct content_props *props)
{
    if (!json_is_string(value)) {
        message_refuse(request, "not_string", str_from_c(property->name));
        return false;
    }
    if (json_string_length(value) > UINT8_MAX) {
        request_refuse(request, REQUEST_BAD, "'%s' is longer than 255 bytes", property->name);
        return false;
    }
    *text_of(props, property) = json_text(value);
    return true;
}

static bool read_property(struct request *request, const json_t *value,
                          const struct property *property, struct content_props *props)
{
    props->flags |= property->flag;
    if (property->flag == CONTENT_HAS_HEADERS)
        return read_headers(request, value, props);
    return property->text == 0 ? read_number(request, value, property, props)
                               : read_text(request, value, property, props);
}

static struct str write_properties(const struct content_props *props)
{
    size_t size = PROPERTIES_FIXED + ARRAY_LEN(properties) * UINT8_MAX + props->headers.len;
    struct writer w = writer_of(mem_alloc(size), size);

    content_props_write(&w, props);
    return str_of(w.start, writer_len(&w));
}

bool message_properties_read(struct request *request, const json_t *json, struct str *out)
{
    struct content_props props = {0};
    bool is_good = true;

    for (size_t i = 0; is_good && i < ARRAY_LEN(properties); i++) {
        const json_t *value = json_object_get(json, properties[i].name);
        if (value)
            is_good = read_property(request, value, &properties[i], &props);
    }
    if (is_good)
        *out = write_properties(&props);
    mem_free((void *)(uintptr_t)props.headers.data);
    return is_good;
}
