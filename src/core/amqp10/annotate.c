/* SPDX-License-Identifier: Apache-2.0 */
/* New annotations go into the headers, and into the origin if the message has one. */
#include "core/amqp10/annotate.h"

#include "base/mem.h"
#include "core/amqp10/convert_internal.h"
#include "core/amqp10/data_sections.h"

/* Lengths of a table and an origin, and the beginning of a section. */
#define FIXED_BYTES 32U
#define DELIVERY_TIME STR("x-opt-delivery-time")
#define DELIVERY_DELAY STR("x-opt-delivery-delay")

bool amqp10_annotations_are_valid(struct str annotations)
{
    struct amqp10_value value = amqp10_decode(annotations);
    struct amqp10_items items = amqp10_items_of(&value);
    struct amqp10_value key;

    if (value.type != AMQP10_MAP || annotations.len > AMQP10_ANNOTATIONS_MAX ||
        value.count > 2 * AMQP10_ANNOTATION_KEYS_MAX || !amqp10_is_valid(&value))
        return false;
    while (amqp10_next_pair(&items, &key, &value))
        if (!amqp10_is_short_text(&key) || !str_starts_with(key.bytes, STR("x-")))
            return false;
    return true;
}

static uint64_t find_ms(struct str annotations, struct str key)
{
    struct amqp10_value map = amqp10_decode(annotations);
    struct amqp10_value due = amqp10_find(&map, key);

    if (amqp10_is_unsigned(&due))
        return due.number;
    return (amqp10_is_integer(&due) || due.type == AMQP10_TIMESTAMP) && due.integer > 0
               ? (uint64_t)due.integer
               : 0;
}

uint64_t amqp10_delivery_time_ms(struct str annotations)
{
    return find_ms(annotations, DELIVERY_TIME);
}

uint64_t amqp10_delivery_delay_ms(struct str annotations)
{
    return find_ms(annotations, DELIVERY_DELAY);
}

static bool has_key(const struct amqp10_value *map, struct str key)
{
    return amqp10_find(map, key).encoded.len > 0;
}

/* A time also replaces a delay, which would otherwise begin again. */
static bool replaces(const struct amqp10_value *newer, struct str key)
{
    return has_key(newer, key) ||
           (str_equals(key, DELIVERY_DELAY) && has_key(newer, DELIVERY_TIME));
}

static void merge(struct writer *w, const struct amqp10_value *newer, struct str older)
{
    struct amqp10_value value = amqp10_decode(older);
    struct amqp10_items items = amqp10_items_of(&value);
    size_t mark = amqp10_begin(w, AMQP10_MAP);
    uint32_t count = newer->count;
    struct amqp10_value key;

    writer_str(w, newer->bytes);
    while (amqp10_next_pair(&items, &key, &value)) {
        if (replaces(newer, key.bytes))
            continue;
        writer_str(w, key.encoded);
        writer_str(w, value.encoded);
        count += 2;
    }
    amqp10_end(w, mark, count);
}

void amqp10_merge_annotations(struct writer *w, struct str newer, struct str older)
{
    struct amqp10_value map = amqp10_decode(newer);

    merge(w, &map, older);
    w->failed = w->failed || !amqp10_annotations_are_valid(writer_text(w));
}

static struct str merge_headers(struct writer w, const struct amqp10_value *newer,
                                struct str headers)
{
    struct table_value field;
    struct table_iter iter;
    struct str name;

    amqp10_to_table(&w, newer);
    table_iter_init(&iter, headers);
    while (table_next(&iter, &name, &field))
        if (!has_key(newer, name))
            table_put(&w, name, &field);
    return writer_text(&w);
}

static struct str merge_origin(struct writer w, const struct amqp10_value *newer, struct str bytes)
{
    struct origin origin = origin_read(bytes);
    size_t mark = table_begin(&w);

    amqp10_put_descriptor(&w, AMQP10_MESSAGE_ANNOTATIONS);
    merge(&w, newer, origin.annotations);
    writer_str(&w, amqp10_layout_behind(origin.annotations));
    table_end(&w, mark);
    writer_longstr(&w, origin.before_body);
    writer_str(&w, origin.footer);
    return writer_text(&w);
}

static uint32_t growth_by(struct str annotations)
{
    return (AMQP10_TO_FIELD_GROWTH + 1) * (uint32_t)annotations.len + FIXED_BYTES;
}

/* Returns the heap memory that `out` points into, or NULL if the properties are malformed. */
static uint8_t *merge_properties(struct str properties, struct str annotations,
                                 struct content_props *out)
{
    size_t half = properties.len + growth_by(annotations);
    struct amqp10_value map = amqp10_decode(annotations);
    uint8_t *bytes;

    if (content_props_parse(properties, out) != 0)
        return NULL;
    bytes = mem_alloc(2 * half);
    out->flags |= CONTENT_HAS_HEADERS;
    out->headers = merge_headers(writer_of(bytes, half), &map, out->headers);
    if (out->origin.len > 0)
        out->origin = merge_origin(writer_of(bytes + half, half), &map, out->origin);
    return bytes;
}

void amqp10_annotate(struct shard *shard, struct pool *descriptors, struct message *message,
                     struct str annotations)
{
    struct content_props props;
    uint8_t *bytes;

    message_separate(shard, descriptors, message);
    bytes = merge_properties(message_properties(message), annotations, &props);
    if (!bytes)
        return;
    image_replace_properties(shard, descriptors, message, &props, growth_by(annotations));
    mem_free(bytes);
}

struct str amqp10_annotate_properties(struct str properties, struct str annotations)
{
    size_t room = properties.len + growth_by(annotations);
    struct content_props props;
    uint8_t *bytes = merge_properties(properties, annotations, &props);
    struct writer w;

    if (!bytes)
        return (struct str){0};
    w = writer_of(mem_alloc(room), room);
    content_props_write(&w, &props);
    mem_free(bytes);
    return writer_text(&w);
}

void amqp10_put_delivery_time(struct writer *w, uint64_t unix_ms)
{
    size_t mark = amqp10_begin(w, AMQP10_MAP);

    amqp10_put_symbol(w, DELIVERY_TIME);
    amqp10_put_number(w, AMQP10_LONG, unix_ms);
    amqp10_end(w, mark, 2);
}
