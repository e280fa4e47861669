/* SPDX-License-Identifier: Apache-2.0 */
/* A header that names no property goes to the headers table, as a string. */
#include "proto/stomp/mapping.h"

#include "base/text.h"
#include "broker/policy/argument_rules.h"
#include "core/mqtt_names.h"
#include "core/stream/requests.h"
#include "core/table.h"
#include "proto/stomp/destination.h"

#define PROPERTY(name, flag, field)                                                                \
    {                                                                                              \
        STR(name), CONTENT_HAS_##flag, offsetof(struct content_props, field)                       \
    }

static const struct text_property {
    struct str name;
    uint16_t flag;
    size_t field;
} text_properties[] = {
    PROPERTY("content-type", CONTENT_TYPE, content_type),
    PROPERTY("content-encoding", CONTENT_ENCODING, content_encoding),
    PROPERTY("correlation-id", CORRELATION_ID, correlation_id),
    PROPERTY("reply-to", REPLY_TO, reply_to),
    PROPERTY("expiration", EXPIRATION, expiration),
    PROPERTY("amqp-message-id", MESSAGE_ID, message_id),
    PROPERTY("type", TYPE, type),
    PROPERTY("user-id", USER_ID, user_id),
    PROPERTY("app-id", APP_ID, app_id),
};

/* ---- from STOMP ---- */

static bool put_integer(struct writer *table, const struct stomp_header *header)
{
    struct str digits = text_trim(header->value);
    bool is_negative = text_skip(&digits, STR("-"));
    uint64_t number;

    if (!stomp_number(digits, INT64_MAX, &number))
        return false;
    table_put_i64(table, header->name, is_negative ? -(int64_t)number : (int64_t)number);
    return true;
}

static bool read_header(const struct stomp_header *header, struct writer *table,
                        struct content_props *out)
{
    for (size_t i = 0; i < ARRAY_LEN(text_properties); i++)
        if (str_equals(header->name, text_properties[i].name)) {
            out->flags |= text_properties[i].flag;
            *(struct str *)((char *)out + text_properties[i].field) = header->value;
            return header->value.len <= STOMP_NAME_MAX;
        }
    if (str_equals(header->name, STR("timestamp"))) {
        out->flags |= CONTENT_HAS_TIMESTAMP;
        return stomp_number(header->value, UINT64_MAX, &out->timestamp);
    }
    if (str_equals(header->name, STR("priority"))) {
        uint64_t priority;
        bool is_number = stomp_number(header->value, UINT8_MAX, &priority);
        out->flags |= CONTENT_HAS_PRIORITY;
        out->priority = (uint8_t)priority;
        return is_number;
    }
    if (str_equals(header->name, STR("x-delay")) && put_integer(table, header))
        return true; /* an exchange for delayed messages needs a number */
    if (!str_equals(header->name, STR("destination")) &&
        !str_equals(header->name, STR("persistent")))
        table_put_longstr(table, header->name, header->value);
    return !table->failed;
}

const struct stomp_header *stomp_read_properties(const struct stomp_frame *frame,
                                                 struct writer *table, struct content_props *out)
{
    *out = (struct content_props){.flags = CONTENT_HAS_HEADERS};
    for (uint32_t i = 0; i < frame->header_count; i++)
        if (!read_header(&frame->headers[i], table, out))
            return &frame->headers[i];
    out->headers = str_of(table->start, writer_len(table));
    if (stomp_flag(frame, STR("persistent"),
                   str_equals(stomp_header(frame, STR("delivery-mode")), STR("2")))) {
        out->flags |= CONTENT_HAS_DELIVERY_MODE;
        out->delivery_mode = CONTENT_PERSISTENT;
    }
    return NULL;
}

const struct stomp_header *stomp_read_queue_arguments(const struct stomp_frame *frame,
                                                      struct writer *table)
{
    for (uint32_t i = 0; i < frame->header_count; i++) {
        const struct stomp_header *header = &frame->headers[i];
        const struct argument_rule *rule =
            str_starts_with(header->name, STR("x-")) ? rule_of_argument(header->name) : NULL;
        if (!rule)
            continue;
        if (rule->value == VALUE_FLAG)
            table_put_bool(table, header->name, stomp_flag(frame, header->name, false));
        else if (rule->value != VALUE_NUMBER && rule->value != VALUE_TIME)
            table_put_longstr(table, header->name, text_trim(header->value));
        else if (!put_integer(table, header))
            return header;
    }
    return NULL;
}

/* "offset=N", "timestamp=SECONDS", or a word that the stream checks. */
static bool put_stream_offset(struct writer *table, struct stomp_header header)
{
    uint64_t seconds;

    if (text_skip(&header.value, STR("offset=")))
        return put_integer(table, &header);
    if (!text_skip(&header.value, STR("timestamp=")))
        table_put_longstr(table, header.name, header.value);
    else if (text_to_number(header.value, INT64_MAX / 1000, &seconds))
        table_put_timestamp(table, header.name, seconds);
    else
        return false;
    return true;
}

static void put_list(struct writer *table, struct stomp_header header)
{
    size_t mark = table_begin_nested(table, header.name, 'A');

    while (header.value.len > 0)
        array_put_longstr(table, text_cut(&header.value, ','));
    table_end(table, mark);
}

const struct stomp_header *stomp_read_consumer_arguments(const struct stomp_frame *frame,
                                                         struct writer *table)
{
    for (uint32_t i = 0; i < frame->header_count; i++) {
        const struct stomp_header *header = &frame->headers[i];
        if (str_equals(header->name, STR("x-priority")) && !put_integer(table, header))
            return header;
        if (str_equals(header->name, STR("x-stream-offset")) && !put_stream_offset(table, *header))
            return header;
        if (str_equals(header->name, STR("x-stream-filter")))
            put_list(table, *header);
        if (str_equals(header->name, STR("x-stream-match-unfiltered")) ||
            str_equals(header->name, STR(STREAM_TRACKS_OFFSET)))
            table_put_bool(table, header->name, stomp_flag(frame, header->name, false));
        if (table->failed)
            return header;
    }
    return NULL;
}

/* ---- to STOMP ---- */

/* A publisher must not forge these: many clients take the last of two headers with one name. */
static bool is_reserved(struct str name)
{
    static const struct str names[] = {
        STR("content-length"), STR("destination"), STR("subscription"),
        STR("message-id"),     STR("ack"),         STR("redelivered"),
        STR("user-id")};

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (str_equals(name, names[i]))
            return true;
    return name.len == 0 || memchr(name.data, '\0', name.len);
}

/* Only texts, integers and booleans have a form as a header. A stream gives a binary of AMQP 1.0 as a byte array. */
static void put_table(struct writer *w, struct str table)
{
    struct table_iter iter;
    struct table_value value;
    struct str name;
    char text[24];

    table_iter_init(&iter, table);
    while (table_next(&iter, &name, &value)) {
        if (is_reserved(name) || (value.tag != 'S' && mqtt_names_private_header(name)))
            continue;
        if (value.tag == 'S' || (value.tag == 'x' && str_is_utf8(value.bytes)))
            stomp_put_header(w, name, value.bytes);
        else if (value.tag == 't' || table_tag_is_integer(value.tag))
            stomp_put_header(w, name, str_of(text, table_value_text(&value, text, sizeof text)));
    }
}

static void put_text_property(struct writer *w, const struct text_property *property,
                              const struct content_props *props)
{
    struct str value = *(const struct str *)((const char *)props + property->field);

    writer_str(w, property->name);
    writer_u8(w, ':');
    if (property->flag == CONTENT_HAS_REPLY_TO && !stomp_looks_like_destination(value))
        writer_str(w, STR(STOMP_REPLY_QUEUE));
    stomp_put_escaped(w, value);
    writer_u8(w, '\n');
}

void stomp_put_properties(struct writer *w, const struct content_props *props)
{
    for (size_t i = 0; i < ARRAY_LEN(text_properties); i++)
        if (props->flags & text_properties[i].flag)
            put_text_property(w, &text_properties[i], props);
    if (content_is_persistent(props))
        writer_str(w, STR("persistent:true\n"));
    if (props->flags & CONTENT_HAS_PRIORITY)
        stomp_put_number(w, STR("priority"), props->priority);
    if (props->flags & CONTENT_HAS_TIMESTAMP)
        stomp_put_number(w, STR("timestamp"), props->timestamp);
    put_table(w, props->headers);
}
