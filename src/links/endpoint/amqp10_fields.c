/* SPDX-License-Identifier: Apache-2.0 */
/* Brokers do not say in which protocol a message was published, so its fields must tell. */
#include "links/endpoint/amqp10_fields.h"

#include "core/amqp10/convert_internal.h"

/* All headers must fit in one frame. */
#define SAVED_BYTES_MAX 32768U

/* ---- types ---- */

static bool has_own_type(const struct amqp10_value *value)
{
    switch (value->type) {
    case AMQP10_ULONG:
    case AMQP10_CHAR:
    case AMQP10_DECIMAL:
    case AMQP10_UUID:
    case AMQP10_BINARY:
    case AMQP10_SYMBOL:
        return true;
    case AMQP10_TIMESTAMP:
        return value->integer % 1000 != 0;
    default:
        return value->descriptor.len > 0;
    }
}

static bool map_has_own_type(struct str section)
{
    struct amqp10_value value = amqp10_decode(section);
    struct amqp10_items items = amqp10_items_of(&value);
    struct amqp10_value key;

    while (amqp10_next_pair(&items, &key, &value))
        if (has_own_type(&value) && !str_equals(amqp10_text(&key), ANNOTATION_RECEIVED_TIME) &&
            !str_equals(amqp10_text(&key), ANNOTATION_EXACT) &&
            !str_equals(amqp10_text(&key), STR("x-stream-offset")))
            return true;
    return false;
}

bool amqp10_fields_need_protocol(const struct amqp10_sections *sections)
{
    static const enum amqp10_property own_fields[] = {
        AMQP10_TO, AMQP10_SUBJECT, AMQP10_ABSOLUTE_EXPIRY_TIME, AMQP10_GROUP_SEQUENCE,
        AMQP10_REPLY_TO_GROUP_ID};
    struct amqp10_value list = amqp10_decode(sections->properties);
    struct amqp10_value fields[AMQP10_PROPERTY_FIELDS];

    amqp10_fields(&list, fields, ARRAY_LEN(fields));
    for (size_t i = 0; i < ARRAY_LEN(own_fields); i++)
        if (fields[own_fields[i]].type != AMQP10_NULL)
            return true;
    return sections->is_body_encoded || sections->is_joined || sections->footer.len > 0 ||
           has_own_type(&fields[AMQP10_MESSAGE_ID]) ||
           has_own_type(&fields[AMQP10_CORRELATION_ID]) ||
           has_own_type(&fields[AMQP10_CREATION_TIME]) || map_has_own_type(sections->annotations) ||
           map_has_own_type(sections->application_properties);
}

static struct amqp10_sections sections_of_origin(const struct content_props *props)
{
    const struct origin origin = origin_read(props->origin);
    struct amqp10_sections sections = {0};

    amqp10_sections_parse_head(origin.before_body, &sections);
    sections.annotations = origin.annotations;
    sections.footer = origin.footer;
    sections.is_body_encoded = false; /* The property `type` says that. */
    return sections;
}

bool amqp10_fields_are_in_origin(const struct content_props *props)
{
    struct amqp10_sections sections;

    if (props->origin.len == 0)
        return false;
    sections = sections_of_origin(props);
    return amqp10_fields_need_protocol(&sections);
}

/* ---- RabbitMQ 3 ---- */

static void put_section(struct writer *headers, struct str name, struct str section)
{
    if (section.len > 0 && !table_find(writer_text(headers), name, &(struct table_value){0}))
        table_put_longstr(headers, name, section);
}

bool amqp10_fields_save(const struct content_props *props, struct writer *headers)
{
    const struct amqp10_sections sections = sections_of_origin(props);

    if (props->origin.len + props->headers.len > SAVED_BYTES_MAX)
        return false;
    /* Saved annotations would replace the offset, by which consumers find their place in a stream's copy. */
    if (!table_find(props->headers, STR("x-stream-offset"), &(struct table_value){0}))
        put_section(headers, STR("x-amqp-1.0-message-annotations"), sections.annotations);
    put_section(headers, STR("x-amqp-1.0-properties"), sections.properties);
    put_section(headers, STR("x-amqp-1.0-app-properties"), sections.application_properties);
    put_section(headers, STR("x-amqp-1.0-footer"), sections.footer);
    return true;
}
