/* SPDX-License-Identifier: Apache-2.0 */
/* Reading a filter set, and filters by property (AMQP Filter Expressions 1.0, section 4). */
#include "proto/amqp10/filter.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"
#include "core/amqp10/fields.h"
#include "core/stream/reader.h"
#include "core/stream/requests.h"
#include "core/amqp10/key_set.h"

#define ENTRIES_MAX 16U
#define NO_CODE UINT64_MAX

enum kind { OFFSET, VALUES, UNFILTERED, PROPERTIES, APPLICATION_PROPERTIES, SQL, KINDS };

static const struct {
    struct str name;
    uint64_t code;
    struct str argument;
} kinds[] = {
    [OFFSET] = {STR("rabbitmq:stream-offset-spec"), NO_CODE, STR("x-stream-offset")},
    [VALUES] = {STR("rabbitmq:stream-filter"), NO_CODE, STR("x-stream-filter")},
    [UNFILTERED] = {STR("rabbitmq:stream-match-unfiltered"), NO_CODE,
                    STR("x-stream-match-unfiltered")},
    [PROPERTIES] = {STR("amqp:properties-filter"), 0x173, STR("")},
    [APPLICATION_PROPERTIES] = {STR("amqp:application-properties-filter"), 0x174, STR("")},
    [SQL] = {STR("amqp:sql-filter"), 0x120, STR("")},
};

/* Some clients name the filter only by its key. */
static enum kind kind_of(const struct amqp10_value *key, const struct amqp10_value *value)
{
    enum kind kind = 0;

    while (kind < KINDS && !amqp10_is_described_as(value, kinds[kind].code, kinds[kind].name) &&
           !str_equals(amqp10_text(key), kinds[kind].name))
        kind++;
    return kind;
}

/* Returns what is wrong, or NULL. */
static const char *keep_map(enum kind kind, const struct amqp10_value *map, struct str *out)
{
    struct amqp10_items items = amqp10_items_of(map);
    struct amqp10_value key;
    struct amqp10_value value;

    if (map->type != AMQP10_MAP || map->count > 2 * ENTRIES_MAX)
        return "it must be a map of at most 16 entries";
    while (amqp10_next_pair(&items, &key, &value)) {
        if (!amqp10_is_text(&key) || value.type >= AMQP10_LIST)
            return "keys must be text, and values simple";
        if (kind == PROPERTIES && amqp10_property_named(key.bytes) == AMQP10_PROPERTY_FIELDS)
            return "the properties have no such field";
    }
    *out = str_dup(map->encoded);
    return NULL;
}

static const char *read_one(enum kind kind, const struct amqp10_value *value, struct filter *out,
                            struct writer *arguments)
{
    const char *error = NULL;

    if (kind == PROPERTIES || kind == APPLICATION_PROPERTIES)
        return keep_map(kind, value,
                        kind == PROPERTIES ? &out->properties : &out->application_properties);
    if (kind == SQL) {
        out->sql = sql_compile(amqp10_text(value), &error);
    } else if (kind == OFFSET && value->type == AMQP10_TIMESTAMP) {
        table_put_i64(arguments, STR(STREAM_FROM_MS), value->integer);
    } else {
        writer_shortstr(arguments, kinds[kind].argument);
        amqp10_to_field(arguments, value);
    }
    return arguments->failed ? "it is too long" : error;
}

/* A link keeps its filters, and a listing needs many bytes for an item of one byte. */
static bool has_few_items(const struct amqp10_value *key, const struct amqp10_value *value)
{
    struct amqp10_items items = amqp10_items_of(value);
    struct amqp10_value item;

    while (amqp10_next(&items, &item))
        if (item.count > 0)
            return false;
    return key->count == 0 && value->count <= STREAM_FILTER_VALUES_MAX;
}

static void put_known(struct writer *w, const struct amqp10_value *set)
{
    struct amqp10_items items = amqp10_items_of(set);
    size_t mark = amqp10_begin(w, AMQP10_MAP);
    struct amqp10_value key;
    struct amqp10_value value;
    uint32_t count = 0;

    while (amqp10_next_pair(&items, &key, &value)) {
        if (kind_of(&key, &value) == KINDS)
            continue;
        writer_str(w, key.encoded);
        writer_str(w, value.encoded);
        count += 2;
    }
    amqp10_end(w, mark, count);
}

static struct str copy_known(const struct amqp10_value *set)
{
    size_t room = set->encoded.len + 16;
    struct writer w = writer_of(mem_alloc(room), room);
    struct str copy;

    put_known(&w, set);
    copy = str_dup(writer_text(&w));
    mem_free(w.start);
    return copy;
}

int filter_read(const struct amqp10_value *set, bool permits_undescribed, struct filter *out,
                struct writer *arguments, struct refusal *refusal)
{
    struct amqp10_items items = amqp10_items_of(set);
    struct amqp10_value key;
    struct amqp10_value value;
    bool is_seen[KINDS] = {0};

    while (amqp10_next_pair(&items, &key, &value)) {
        enum kind kind = kind_of(&key, &value);
        const char *error;
        if (kind == KINDS)
            continue;
        error = is_seen[kind] ? "it is given twice" : read_one(kind, &value, out, arguments);
        if (!error && !has_few_items(&key, &value))
            error = "it is nested, or has too many values";
        if (!permits_undescribed &&
            !amqp10_is_described_as(&value, kinds[kind].code, kinds[kind].name))
            error = "it needs its descriptor, because the deprecated feature amqp_filter_set_bug "
                    "is forbidden";
        if (error)
            return refuse(refusal, REFUSAL_SYNTAX_ERROR, "invalid filter %s: %s",
                          kinds[kind].name.data, error);
        is_seen[kind] = true;
    }
    if (set->type == AMQP10_MAP)
        out->in_effect = copy_known(set);
    return 0;
}

void filter_fini(struct filter *filter)
{
    str_free(filter->properties);
    str_free(filter->application_properties);
    str_free(filter->in_effect);
    mem_free(filter->sql);
    *filter = (struct filter){0};
}

/* ---- matching ---- */

static bool text_matches(struct str wanted, struct str text)
{
    if (text_skip(&wanted, STR("&p:")))
        return str_starts_with(text, wanted);
    if (text_skip(&wanted, STR("&s:")))
        return text.len >= wanted.len &&
               str_equals(str_of(text.data + text.len - wanted.len, wanted.len), wanted);
    if (str_starts_with(wanted, STR("&&")))
        text_skip(&wanted, STR("&"));
    return str_equals(text, wanted);
}

/* Null in a filter matches any value that is there. Only strings can be a prefix or a suffix. */
static bool value_matches(const struct amqp10_value *wanted, const struct amqp10_value *value)
{
    if (wanted->type == AMQP10_NULL)
        return value->encoded.len > 0;
    if (wanted->type == AMQP10_STRING)
        return value->type >= AMQP10_UUID && value->type <= AMQP10_SYMBOL &&
               text_matches(wanted->bytes, value->bytes);
    return sql_values_are_equal(*wanted, *value);
}

static bool map_matches(enum kind kind, struct str map, const struct amqp10_sections *message)
{
    struct amqp10_value found[ENTRIES_MAX];
    struct str keys[ENTRIES_MAX];
    struct key_set set = {.keys = keys};
    struct amqp10_value wanted = amqp10_decode(map);
    struct amqp10_items items = amqp10_items_of(&wanted);
    struct amqp10_value key;

    if (kind == APPLICATION_PROPERTIES) {
        for (struct amqp10_items all = items; amqp10_next_pair(&all, &key, &wanted);)
            key_set_add(&set, key.bytes);
        key_set_find(&set, message->application_properties, found);
    }
    while (amqp10_next_pair(&items, &key, &wanted)) {
        struct amqp10_value value = kind == PROPERTIES
                                        ? amqp10_property(message, amqp10_property_named(key.bytes))
                                        : found[key_set_index(&set, key.bytes)];
        if (!value_matches(&wanted, &value))
            return false;
    }
    return true;
}

bool filter_matches(const struct filter *filter, const struct amqp10_sections *message,
                    uint64_t now_ms)
{
    return map_matches(PROPERTIES, filter->properties, message) &&
           map_matches(APPLICATION_PROPERTIES, filter->application_properties, message) &&
           (!filter->sql || sql_matches(filter->sql, message, now_ms));
}
