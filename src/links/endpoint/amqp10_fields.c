/* SPDX-License-Identifier: Apache-2.0 */
/* Brokers do not say in which protocol a message was published, so its fields must tell. */
#include "links/endpoint/amqp10_fields.h"

#include "base/mem.h"
#include "core/amqp10/convert_internal.h"

/* This is room for three lengths and the descriptor of a data section, or for the name x-death. */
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
    return sections->is_body_encoded || sections->footer.len > 0 ||
           has_own_type(&fields[AMQP10_MESSAGE_ID]) ||
           has_own_type(&fields[AMQP10_CORRELATION_ID]) ||
           has_own_type(&fields[AMQP10_CREATION_TIME]) || map_has_own_type(sections->annotations) ||
           map_has_own_type(sections->application_properties);
}

/* ---- deaths ---- */

static void write_death(struct writer *w, const struct amqp10_value *death)
{
    size_t mark = array_begin_nested(w, 'F');
    struct amqp10_items items = amqp10_items_of(death);
    struct amqp10_value key;
    struct amqp10_value value;

    while (amqp10_next_pair(&items, &key, &value)) {
        struct str name = amqp10_text(&key);
        if (!str_has_word(STR("count exchange queue reason routing-keys first-time"), name))
            continue;
        writer_shortstr(w, str_equals(name, STR("first-time")) ? STR("time") : name);
        amqp10_to_field(w, &value);
    }
    table_end(w, mark);
}

struct str amqp10_fields_deaths(const struct amqp10_sections *sections)
{
    struct amqp10_value annotations = amqp10_decode(sections->annotations);
    struct amqp10_value deaths = amqp10_find(&annotations, STR("x-opt-deaths"));
    struct amqp10_items items = amqp10_items_of(&deaths);
    size_t room = AMQP10_TO_FIELD_GROWTH * deaths.encoded.len + FRAMING_BYTES;
    struct amqp10_value death;
    struct writer w;
    size_t mark;

    if (deaths.type != AMQP10_ARRAY)
        return (struct str){0};
    w = writer_of(mem_alloc(room), room);
    mark = table_begin_nested(&w, STR("x-death"), 'A');
    while (amqp10_next(&items, &death) && death.type == AMQP10_MAP)
        write_death(&w, &death);
    table_end(&w, mark);
    return w.failed || table_validate(writer_text(&w)) != 0 ? str_of(w.start, 0) : writer_text(&w);
}

/* ---- RabbitMQ 3 ---- */

/* Any publisher can set such a header, so it counts only if it is exactly one valid section. */
static struct str section_in(struct str headers, struct str name, enum amqp10_section code)
{
    struct amqp10_value value;
    struct str section;

    if (!table_find_longstr(headers, name, &section))
        return STR("");
    value = amqp10_decode(section);
    return value.type == (code == AMQP10_PROPERTIES ? AMQP10_LIST : AMQP10_MAP) &&
                   value.encoded.len == section.len && amqp10_is_valid(&value) &&
                   amqp10_decode(value.descriptor).number == code
               ? section
               : STR("");
}

void *amqp10_fields_restore(struct content_props *props, size_t body_bytes)
{
    const struct amqp10_sections sections = {
        .annotations = section_in(props->headers, STR("x-amqp-1.0-message-annotations"),
                                  AMQP10_MESSAGE_ANNOTATIONS),
        .properties = section_in(props->headers, STR("x-amqp-1.0-properties"), AMQP10_PROPERTIES),
        .application_properties = section_in(props->headers, STR("x-amqp-1.0-app-properties"),
                                             AMQP10_APPLICATION_PROPERTIES),
    };
    size_t len =
        sections.annotations.len + sections.properties.len + sections.application_properties.len;
    size_t room = len + FRAMING_BYTES;
    struct writer bare;
    struct writer origin;

    /* The other broker has checked only the user id of the 0-9-1 form. */
    if (len == 0 || props->origin.len > 0 ||
        !str_equals(amqp10_property(&sections, AMQP10_USER_ID).bytes, props->user_id))
        return NULL;
    bare = writer_of(mem_alloc(2 * room), room);
    origin = writer_of(bare.end, room);
    writer_str(&bare, sections.properties);
    writer_str(&bare, sections.application_properties);
    if (!str_equals(props->type, AMQP10_TYPE_ENCODED)) {
        amqp10_put_descriptor(&bare, AMQP10_DATA);
        amqp10_put_length(&bare, AMQP10_BINARY, body_bytes);
    }
    origin_write(&origin, &(struct origin){sections.annotations, writer_text(&bare), STR("")});
    props->origin = writer_text(&origin);
    return bare.start;
}
