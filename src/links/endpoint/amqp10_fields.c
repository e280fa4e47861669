/* SPDX-License-Identifier: Apache-2.0 */
/* Brokers do not say in which protocol a message was published, so its fields must tell. */
#include "links/endpoint/amqp10_fields.h"

#include "base/bug.h"
#include "base/mem.h"
#include "core/amqp10/convert_internal.h"
#include "core/amqp10/plugin_headers.h"
#include "core/amqp10/private.h"

/* All headers must fit in one frame. */
#define SAVED_BYTES_MAX 32768U
/* A list that is written anew may get a longer size and count. */
#define LIST_GROWTH 16U
#define SAVED_ANNOTATIONS STR("x-amqp-1.0-message-annotations")
#define FILTER_VALUE STR("x-stream-filter-value")
#define STREAM_OFFSET STR("x-stream-offset")

/* ---- types ---- */

/* The sections are valid, which bounds the recursion. */
static bool has_own_type(const struct amqp10_value *value)
{
    struct amqp10_items items = amqp10_items_of(value);
    struct amqp10_value item;

    for (unsigned i = 0; amqp10_next(&items, &item); i++)
        if (value->type == AMQP10_MAP && i % 2 == 0 ? !amqp10_is_short_text(&item)
                                                    : has_own_type(&item))
            return true;
    switch (value->type) {
    case AMQP10_ULONG:
    case AMQP10_CHAR:
    case AMQP10_DECIMAL:
    case AMQP10_UUID:
    case AMQP10_BINARY:
    case AMQP10_SYMBOL:
    case AMQP10_ARRAY:
        return true;
    case AMQP10_TIMESTAMP:
        return value->integer % 1000 != 0;
    default:
        return value->descriptor.len > 0;
    }
}

static bool has_exotic_item(const struct amqp10_value *value)
{
    struct amqp10_items items = amqp10_items_of(value);
    struct amqp10_value item;

    while (amqp10_next(&items, &item))
        if (item.type == AMQP10_UUID || item.type == AMQP10_CHAR || item.type == AMQP10_DECIMAL ||
            item.descriptor.len > 0 || has_exotic_item(&item))
            return true;
    return false;
}

bool amqp10_fields_are_exotic(const struct amqp10_sections *sections)
{
    struct amqp10_value annotations = amqp10_decode(sections->annotations);
    struct amqp10_value properties = amqp10_decode(sections->application_properties);

    return has_exotic_item(&annotations) || has_exotic_item(&properties);
}

/* Returns whether a broker may have added this name itself, whatever protocol the publisher used. */
static bool is_added_by_broker(struct str name)
{
    return is_broker_annotation(name) || str_equals(name, ANNOTATION_RECEIVED_TIME) ||
           str_equals(name, ANNOTATION_DEATHS) || str_equals(name, STREAM_OFFSET) ||
           str_has_word(STR("x-cc x-death"), name);
}

/* AMQP 0-9-1 has one table for annotations and application properties, where only a name tells its section. */
static bool map_needs_protocol(struct str section, bool is_annotations)
{
    struct amqp10_value value = amqp10_decode(section);
    struct amqp10_items items = amqp10_items_of(&value);
    struct amqp10_value key;

    while (amqp10_next_pair(&items, &key, &value))
        if (!amqp10_is_short_text(&key) ||
            str_starts_with(key.bytes, STR("x-")) != is_annotations ||
            (!is_added_by_broker(key.bytes) && has_own_type(&value)))
            return true;
    return false;
}

/* AMQP 0-9-1 can only name a queue. RabbitMQ before 4.2 may give that name without a prefix. */
static bool is_other_address(struct str address)
{
    return !str_starts_with(address, QUEUE_ADDRESS) &&
           (str_starts_with(address, STR("/")) ||
            (address.len > 0 && memmem(address.data, address.len, "://", 3)));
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
    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        if (amqp10_text(&fields[i]).len > UINT8_MAX)
            return true;
    return sections->is_body_encoded || sections->is_joined || sections->footer.len > 0 ||
           has_own_type(&fields[AMQP10_MESSAGE_ID]) ||
           has_own_type(&fields[AMQP10_CORRELATION_ID]) ||
           has_own_type(&fields[AMQP10_CREATION_TIME]) ||
           is_other_address(amqp10_text(&fields[AMQP10_REPLY_TO])) ||
           map_needs_protocol(sections->annotations, true) ||
           map_needs_protocol(sections->application_properties, false);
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
    /* A stream gives an origin to the messages of all protocols. */
    if (!table_find(props->headers, STREAM_OFFSET, &(struct table_value){0}))
        return true;
    sections = sections_of_origin(props);
    return amqp10_fields_need_protocol(&sections);
}

struct str amqp10_fields_without_user(const struct content_props *props)
{
    const struct origin origin = origin_read(props->origin);
    struct str properties = sections_of_origin(props).properties;
    struct amqp10_value field = amqp10_decode(properties);
    struct amqp10_items fields = amqp10_items_of(&field);
    struct cursor rest = cursor_of_str(origin.before_body);
    size_t room = props->origin.len + LIST_GROWTH;
    struct writer w = writer_of(mem_alloc(room), room);
    uint32_t count = 0;
    size_t before_body;
    size_t list;

    writer_longstr(&w, origin.annotations);
    before_body = table_begin(&w);
    amqp10_put_descriptor(&w, AMQP10_PROPERTIES);
    list = amqp10_begin(&w, AMQP10_LIST);
    for (; amqp10_next(&fields, &field); count++) {
        if (count == AMQP10_USER_ID)
            amqp10_put_null(&w);
        else
            writer_str(&w, field.encoded);
    }
    amqp10_end(&w, list, count);
    (void)cursor_bytes(&rest, properties.len);
    writer_str(&w, cursor_str(&rest, cursor_left(&rest)));
    table_end(&w, before_body);
    writer_str(&w, origin.footer);
    BUG_ON(w.failed, "an origin outgrew %zu bytes", room);
    return writer_text(&w);
}

/* ---- RabbitMQ 3 ---- */

/* Saved annotations replace those made of headers. So they need the offset, by which consumers find their place in
 * a copy, and a filter value that was added to `headers`. */
static void put_stream_annotations(struct writer *headers, struct str annotations, int64_t offset)
{
    struct amqp10_value value = amqp10_decode(annotations);
    struct amqp10_items items = amqp10_items_of(&value);
    struct amqp10_value key;
    struct str filter_value;
    bool adds_filter = table_find_longstr(writer_text(headers), FILTER_VALUE, &filter_value);
    uint32_t count = adds_filter ? 4 : 2;
    size_t header;
    size_t map;

    writer_shortstr(headers, SAVED_ANNOTATIONS);
    writer_u8(headers, 'S');
    header = table_begin(headers);
    amqp10_put_descriptor(headers, AMQP10_MESSAGE_ANNOTATIONS);
    map = amqp10_begin(headers, AMQP10_MAP);
    amqp10_put_symbol(headers, STREAM_OFFSET);
    amqp10_put_number(headers, AMQP10_LONG, (uint64_t)offset);
    if (adds_filter) {
        amqp10_put_symbol(headers, FILTER_VALUE);
        amqp10_put_string(headers, filter_value);
    }
    while (amqp10_next_pair(&items, &key, &value)) {
        struct str name = amqp10_text(&key);
        if (is_broker_annotation(name) || str_equals(name, STREAM_OFFSET) ||
            amqp10_is_private_annotation(name, amqp10_is_text(&value)))
            continue;
        writer_str(headers, key.encoded);
        writer_str(headers, value.encoded);
        count += 2;
    }
    amqp10_end(headers, map, count);
    table_end(headers, header);
}

bool amqp10_fields_save(const struct content_props *props, struct writer *headers)
{
    struct amqp10_sections sections = sections_of_origin(props);
    int64_t offset;

    if (props->origin.len + props->headers.len > SAVED_BYTES_MAX)
        return false;
    if (table_find_integer(props->headers, STREAM_OFFSET, &offset)) {
        if (map_needs_protocol(sections.annotations, true))
            put_stream_annotations(headers, sections.annotations, offset);
        sections.annotations = STR("");
    }
    plugin_sections_write(headers, &sections);
    return true;
}
