/* SPDX-License-Identifier: Apache-2.0 */
/* Brokers do not say in which protocol a message was published, so its fields must tell. */
#include "links/endpoint/amqp10_fields.h"

#include "base/mem.h"
#include "core/amqp10/convert_internal.h"
#include "core/amqp10/plugin_headers.h"

/* This is room for three lengths and the descriptor of a data section. */
#define FRAMING_BYTES 32U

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
        if (has_own_type(&value) && !str_equals(amqp10_text(&key), ANNOTATION_RECEIVED_TIME))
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

/* ---- RabbitMQ 3 ---- */

void *amqp10_fields_restore(struct content_props *props, size_t body_bytes)
{
    const struct plugin_sections sections = plugin_sections_find(props);
    size_t len =
        sections.annotations.len + sections.properties.len + sections.application_properties.len;
    size_t room = len + sections.footer.len + FRAMING_BYTES;
    struct writer bare;
    struct writer origin;

    /* Without valid properties the conversion writes them, which an origin would prevent. */
    if (sections.properties.len == 0 || props->origin.len > 0)
        return NULL;
    bare = writer_of(mem_alloc(2 * room), room);
    origin = writer_of(bare.end, room);
    writer_str(&bare, sections.properties);
    writer_str(&bare, sections.application_properties);
    if (!str_equals(props->type, AMQP10_TYPE_ENCODED)) {
        amqp10_put_descriptor(&bare, AMQP10_DATA);
        amqp10_put_length(&bare, AMQP10_BINARY, body_bytes);
    }
    origin_write(&origin,
                 &(struct origin){sections.annotations, writer_text(&bare), sections.footer});
    props->origin = writer_text(&origin);
    return bare.start;
}
