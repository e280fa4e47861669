/* SPDX-License-Identifier: Apache-2.0 */
/* The message annotations of a message that leaves as sections. */
#include "core/amqp10/convert_internal.h"

#include "base/text.h"
#include "core/amqp10/annotate.h"
#include "core/amqp10/death_times.h"
#include "core/amqp10/original.h"
#include "core/amqp10/plugin_headers.h"
#include "core/amqp10/private.h"
#include "core/long_key.h"

#define SECONDS_MAX ((uint64_t)INT64_MAX / 1000)

/* ---- each name once ---- */

void unique_headers_init(struct unique_headers *headers, struct str table)
{
    table_iter_init(&headers->iter, table);
    headers->has_skipped = false;
    headers->count = 0;
}

static bool is_new_name(struct unique_headers *headers, struct str name)
{
    for (uint32_t i = 0; i < headers->count; i++)
        if (str_equals(headers->seen[i], name))
            return false;
    if (headers->count < ARRAY_LEN(headers->seen))
        headers->seen[headers->count++] = name;
    return true;
}

bool unique_headers_next(struct unique_headers *headers, struct str *name,
                         struct table_value *field)
{
    while (table_next(&headers->iter, name, field)) {
        if (is_new_name(headers, *name))
            return true;
        headers->has_skipped = true;
    }
    return false;
}

/* ---- x-death as x-opt-deaths ---- */

static void put_routing_keys(struct writer *w, struct str keys)
{
    size_t mark = amqp10_begin_array(w, AMQP10_STRING);
    struct table_value key;
    struct table_iter iter;
    uint32_t count = 0;

    table_iter_init(&iter, keys);
    while (array_next(&iter, &key)) {
        if (key.tag == 'S' && str_is_utf8(key.bytes)) {
            writer_longstr(w, key.bytes);
            count++;
        }
    }
    amqp10_end(w, mark, count);
}

/* Returns the number of keys and values. */
static uint32_t put_death_field(struct writer *w, struct str name, const struct table_value *field,
                                struct death_time time)
{
    uint64_t ttl_ms;

    if (field->tag == 'T' && str_equals(name, STR("time"))) {
        amqp10_put_symbol(w, STR("first-time"));
        amqp10_put_number(w, AMQP10_TIMESTAMP, time.first_ms);
        amqp10_put_symbol(w, STR("last-time"));
        amqp10_put_number(w, AMQP10_TIMESTAMP, MAX(time.first_ms, time.last_ms));
        return 4;
    }
    if (field->tag == 'S' && str_equals(name, STR("original-expiration")) &&
        text_to_number(field->bytes, UINT32_MAX, &ttl_ms)) {
        amqp10_put_symbol(w, STR("ttl"));
        amqp10_put_number(w, AMQP10_UINT, ttl_ms);
        return 2;
    }
    amqp10_put_symbol(w, name);
    if (field->tag == 'S' && str_equals(name, STR("reason")))
        amqp10_put_symbol(w, field->bytes);
    else if (table_tag_is_integer(field->tag) && str_equals(name, STR("count")))
        amqp10_put_number(w, AMQP10_ULONG, (uint64_t)field->integer);
    else if (field->tag == 'A' && str_equals(name, STR("routing-keys")))
        put_routing_keys(w, field->bytes);
    else
        amqp10_put_field(w, field);
    return 2;
}

/* RabbitMQ 4 closes the connection of a consumer of AMQP 0-9-1 if a death has its fields in another order. */
static const struct str death_fields[] = {STR("original-expiration"),
                                          STR("queue"),
                                          STR("reason"),
                                          STR("count"),
                                          STR("time"),
                                          STR("exchange"),
                                          STR("routing-keys")};

static bool is_death_field(struct str name)
{
    for (size_t i = 0; i < ARRAY_LEN(death_fields); i++)
        if (str_equals(name, death_fields[i]))
            return true;
    return false;
}

static void put_death(struct writer *w, struct str death, struct death_time time)
{
    size_t mark = amqp10_begin_item(w);
    struct table_value field;
    struct table_iter iter;
    struct str name;
    uint32_t count = 0;

    for (size_t i = 0; i < ARRAY_LEN(death_fields); i++)
        if (table_find(death, death_fields[i], &field))
            count += put_death_field(w, death_fields[i], &field, time);
    table_iter_init(&iter, death);
    while (table_next(&iter, &name, &field))
        if (!is_death_field(name))
            count += put_death_field(w, name, &field, time);
    amqp10_end_item(w, mark, count);
}

static void put_deaths(struct writer *w, struct str deaths, const struct content_props *props)
{
    size_t mark = amqp10_begin_array(w, AMQP10_MAP);
    struct death_times times;
    struct table_value death;
    struct table_iter iter;
    uint32_t count = 0;

    death_times_read(props, &times);
    table_iter_init(&iter, deaths);
    for (; array_next(&iter, &death) && death.tag == 'F'; count++)
        put_death(w, death.bytes, death_times_find(&times, death.bytes));
    amqp10_end(w, mark, count);
}

/* ---- headers as annotations ---- */

/* Headers that the broker sets or changes after the publish: an origin does not know their value. */
static bool changes_on_the_way(struct str name)
{
    static const struct str names[] = {
        STR("x-death"),          ANNOTATION_DEATHS,
        STR("x-delivery-count"), STR("x-stream-offset"),
        STR("x-delay"),          STR("x-received-from"),
        STR("x-shovelled"),      STR("x-shovelled-timestamp"),
        HEADER_ROUTED_BY,        STR("x-acquired-count"),
        HEADER_SENT_TIME,
    };

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (str_equals(name, names[i]))
            return true;
    return str_starts_with(name, STR("x-first-death-")) ||
           str_starts_with(name, STR("x-last-death-"));
}

/* Other headers and properties become annotations of these names, and a map has each key once. The number of
 * releases is only for the header section. */
static bool is_reserved(struct str name)
{
    return is_broker_annotation(name) || str_equals(name, ANNOTATION_TYPE) ||
           str_equals(name, STR(AMQP10_RELEASES_HEADER)) || str_equals(name, STR("x-cc")) ||
           str_equals(name, ANNOTATION_DEATHS);
}

/* The header that becomes ANNOTATION_RECEIVED_TIME. It takes the place of any other annotation of that name. */
static bool find_received_time(const struct content_props *props, int64_t *unix_ms)
{
    struct table_value field;

    if (props->headers.len == 0 || !table_find(props->headers, HEADER_RECEIVED_TIME, &field) ||
        field.tag != 'l')
        return false;
    *unix_ms = field.integer;
    return true;
}

static bool is_hidden(struct str name, const struct table_value *field)
{
    return is_reserved(name) || str_starts_with(name, PLUGIN_HEADER_PREFIX) ||
           amqp10_is_private_annotation(name, field->tag == 'S' && str_is_utf8(field->bytes));
}

/* Without the property, a header may have the name of its annotation. */
static bool stands_for_type(const struct content_props *props, struct str name)
{
    return !(props->flags & CONTENT_HAS_TYPE) && str_equals(name, ANNOTATION_TYPE);
}

/* The response topic has no address if the message came through the default exchange. A header that a publisher
 * has set itself stays an annotation, too. */
static bool is_in_properties(const struct amqp10_outgoing *outgoing,
                             const struct content_props *props, struct str name,
                             const struct table_value *field)
{
    return outgoing->draft.exchange.len > 0 && header_becomes_property(props, name, field) &&
           is_mqtt_request(props);
}

/* A stream stores the offset that such a receiver has published again with its type. */
static bool has_unsigned_offset(enum amqp10_purpose purpose, struct str origin, struct str name)
{
    return is_for_address_v1(purpose) ||
           (purpose == AMQP10_TO_STORE && origin.len > 0 &&
            amqp10_original_annotation(origin, name).type == AMQP10_ULONG);
}

static uint32_t put_headers(struct writer *w, const struct amqp10_outgoing *outgoing,
                            const struct content_props *props, bool has_original, bool has_time)
{
    struct table_value field;
    struct unique_headers iter;
    struct str name;
    uint32_t count = 0;

    unique_headers_init(&iter, props->headers);
    while (unique_headers_next(&iter, &name, &field)) {
        if (!is_annotation_header(name) ||
            (is_hidden(name, &field) && !stands_for_type(props, name)) || !str_is_utf8(name) ||
            (has_original && !changes_on_the_way(name)) ||
            is_in_properties(outgoing, props, name, &field) ||
            (has_time && str_equals(name, ANNOTATION_RECEIVED_TIME)))
            continue;
        if (field.tag == 'A' && str_equals(name, STR("x-death"))) {
            amqp10_put_symbol(w, ANNOTATION_DEATHS);
            put_deaths(w, field.bytes, props);
            if (!has_original && !outgoing->is_dead_letter) { /* The publisher has set it. */
                amqp10_put_symbol(w, name);
                amqp10_put_field(w, &field);
                count += 2;
            }
        } else if (field.tag == 'l' && str_equals(name, STR("x-stream-offset")) &&
                   has_unsigned_offset(outgoing->purpose, props->origin, name)) {
            amqp10_put_symbol(w, name);
            amqp10_put_number(w, AMQP10_ULONG, (uint64_t)field.integer);
        } else {
            amqp10_put_symbol(w, str_equals(name, STR("CC")) ? STR("x-cc") : name);
            amqp10_put_field(w, &field);
        }
        count += 2;
    }
    return count;
}

/* A list in x-death stays, because its header becomes x-opt-deaths. */
static bool is_written_anew(struct str name, const struct amqp10_value *value)
{
    return changes_on_the_way(name) &&
           !(value->type == AMQP10_LIST && str_equals(name, STR("x-death")));
}

static uint32_t put_original(struct writer *w, struct str annotations, bool has_time)
{
    struct amqp10_value map = amqp10_decode(annotations);
    struct amqp10_items items = amqp10_items_of(&map);
    struct amqp10_value key;
    struct amqp10_value value;
    uint32_t count = 0;

    while (amqp10_next_pair(&items, &key, &value)) {
        if (is_broker_annotation(amqp10_text(&key)) || is_written_anew(amqp10_text(&key), &value) ||
            amqp10_is_private_annotation(amqp10_text(&key), amqp10_is_text(&value)) ||
            (has_time && str_equals(amqp10_text(&key), ANNOTATION_RECEIVED_TIME)))
            continue;
        writer_str(w, key.encoded);
        writer_str(w, value.encoded);
        count += 2;
    }
    return count;
}

/* ---- what sections cannot say ---- */

static bool is_header_exact(struct str name, const struct table_value *field)
{
    if (!str_is_utf8(name) || is_hidden(name, field) || str_equals(name, HEADER_RECEIVED_TIME))
        return false;
    if (field->tag == 'S')
        return str_is_utf8(field->bytes);
    return !strchr("AFDT", field->tag);
}

static bool has_binary_value(struct str section)
{
    struct amqp10_value value = amqp10_decode(section);
    struct amqp10_items items = amqp10_items_of(&value);
    struct amqp10_value key;

    while (amqp10_next_pair(&items, &key, &value))
        if (value.type == AMQP10_BINARY)
            return true;
    return false;
}

/* A publisher's binary has become a long string, but a stored one is read as a byte array. */
static bool has_original_binary(struct str origin_bytes)
{
    struct origin origin = origin_read(origin_bytes);
    struct amqp10_sections sections;

    amqp10_sections_parse_head(origin.before_body, &sections);
    return has_binary_value(origin.annotations) ||
           has_binary_value(sections.application_properties);
}

/* Do the sections surely give the same properties back? */
static bool is_exact(const struct content_props *props)
{
    const struct str texts[] = {props->content_type,   props->content_encoding,
                                props->correlation_id, props->message_id,
                                props->type,           props->app_id};
    struct table_value field;
    struct unique_headers iter;
    struct str name;
    uint64_t ttl_ms;

    if ((props->flags & CONTENT_HAS_CLUSTER_ID) || props->timestamp > SECONDS_MAX ||
        is_mqtt_request(props))
        return false;
    if ((props->flags & CONTENT_HAS_DELIVERY_MODE) && props->delivery_mode != CONTENT_TRANSIENT &&
        !content_is_persistent(props))
        return false;
    if ((props->flags & CONTENT_HAS_EXPIRATION) &&
        (!text_to_number(props->expiration, UINT32_MAX, &ttl_ms) ||
         props->expiration.data[0] == '0'))
        return false;
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        if (!str_is_utf8(texts[i]))
            return false;
    unique_headers_init(&iter, props->headers);
    while (unique_headers_next(&iter, &name, &field))
        if (!is_header_exact(name, &field) ||
            (props->origin.len == 0 && header_becomes_property(props, name, &field)))
            return false;
    return !iter.has_skipped && (props->origin.len == 0 || props->headers.len == 0 ||
                                 !has_original_binary(props->origin));
}

static uint32_t put_text(struct writer *w, struct str name, struct str text)
{
    amqp10_put_symbol(w, name);
    amqp10_put_text(w, text);
    return 2;
}

/* A stream keeps the short form of a long key, from which its readers get their routing key. */
static struct str key_to_tell(const struct amqp10_outgoing *outgoing,
                              const struct content_props *props)
{
    struct str key = outgoing->draft.routing_key;

    return outgoing->purpose == AMQP10_TO_STORE ? key : long_key_whole(key, props->hidden);
}

void amqp10_write_annotations(struct writer *w, const struct amqp10_outgoing *outgoing,
                              const struct content_props *props, bool has_type, struct str original)
{
    struct str properties = outgoing->draft.properties;
    int64_t received_ms = 0;
    bool has_time = find_received_time(props, &received_ms);
    uint32_t count = 0;
    size_t mark;

    amqp10_put_descriptor(w, AMQP10_MESSAGE_ANNOTATIONS);
    mark = amqp10_begin(w, AMQP10_MAP);
    count += put_text(w, ANNOTATION_EXCHANGE, outgoing->draft.exchange);
    count += put_text(w, ANNOTATION_ROUTING_KEY, key_to_tell(outgoing, props));
    if (has_type)
        count += put_text(w, ANNOTATION_TYPE, props->type);
    if (original.len > 0)
        count += put_original(w, original, has_time);
    if (props->headers.len > 0)
        count += put_headers(w, outgoing, props, props->origin.len + original.len > 0, has_time);
    if (has_time) {
        amqp10_put_symbol(w, ANNOTATION_RECEIVED_TIME);
        amqp10_put_number(w, AMQP10_TIMESTAMP, (uint64_t)received_ms);
        count += 2;
    }
    if (outgoing->purpose == AMQP10_TO_STORE && !is_exact(props)) {
        amqp10_put_symbol(w, ANNOTATION_EXACT);
        amqp10_put_binary(w,
                          str_of(properties.data, properties.len - content_origin_len(properties)));
        count += 2;
    }
    amqp10_end(w, mark, count);
}
