/* SPDX-License-Identifier: Apache-2.0 */
/* The list of subscriptions, and their options as a table. */
#include "proto/mqtt/store/filters.h"

#include "base/mem.h"
#include "core/table.h"
#include "proto/mqtt/codec/topic.h"

#include <stdlib.h>

#define OPTIONS STR("x-mqtt-subscription-opts")

/* The place of the first key that is not below `key`. */
static uint32_t find_place(const struct mqtt_filters *filters, struct str key)
{
    uint32_t low = 0;

    for (uint32_t high = filters->count; low < high;) {
        uint32_t middle = low + (high - low) / 2;
        if (str_compare(filters->all[middle].key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool has_at(const struct mqtt_filters *filters, uint32_t place, struct str key)
{
    return place < filters->count && str_equals(filters->all[place].key, key);
}

void mqtt_filters_append(struct mqtt_filters *filters, struct str key, uint32_t slashes,
                         struct mqtt_options options)
{
    bool is_irregular = mqtt_key_is_irregular(key);

    filters->all = mem_resize(filters->all, (filters->count + 1) * sizeof *filters->all);
    filters->all[filters->count++] =
        (struct mqtt_filter){str_dup(key), MQTT_ANY_SPELLING, options, slashes, is_irregular};
    filters->irregular += is_irregular;
    filters->with_id += options.id != 0;
    filters->with_no_local += options.no_local;
}

static int compare_keys(const void *a, const void *b)
{
    return str_compare(((const struct mqtt_filter *)a)->key, ((const struct mqtt_filter *)b)->key);
}

void mqtt_filters_sort(struct mqtt_filters *filters)
{
    if (filters->count > 1)
        qsort(filters->all, filters->count, sizeof *filters->all, compare_keys);
}

void mqtt_filters_add(struct mqtt_filters *filters, struct str key, uint64_t spelling,
                      uint32_t slashes, struct mqtt_options options)
{
    uint32_t place = find_place(filters, key);
    struct mqtt_filter added;

    mqtt_filters_append(filters, key, slashes, options);
    added = filters->all[filters->count - 1];
    added.spelling = spelling;
    memmove(&filters->all[place + 1], &filters->all[place],
            (filters->count - 1 - place) * sizeof added);
    filters->all[place] = added;
}

static bool is_spelled(const struct mqtt_filter *filter, uint64_t spelling)
{
    return filter->spelling == spelling || filter->spelling == MQTT_ANY_SPELLING;
}

void mqtt_filters_remove(struct mqtt_filters *filters, struct str key, uint64_t spelling)
{
    uint32_t place = find_place(filters, key);

    while (has_at(filters, place, key)) {
        struct mqtt_filter *filter = &filters->all[place];
        if (!is_spelled(filter, spelling)) {
            place++;
            continue;
        }
        filters->with_id -= filter->options.id != 0;
        filters->with_no_local -= filter->options.no_local;
        filters->irregular -= filter->is_irregular;
        str_free(filter->key);
        memmove(filter, filter + 1, (--filters->count - place) * sizeof *filter);
    }
}

const struct mqtt_options *mqtt_filters_get(const struct mqtt_filters *filters, struct str key,
                                            uint64_t spelling)
{
    for (uint32_t place = find_place(filters, key); has_at(filters, place, key); place++)
        if (is_spelled(&filters->all[place], spelling))
            return &filters->all[place].options;
    return NULL;
}

bool mqtt_filters_have(const struct mqtt_filters *filters, struct str key, uint64_t spelling)
{
    return mqtt_filters_get(filters, key, spelling) != NULL;
}

uint32_t mqtt_filters_count_spellings(const struct mqtt_filters *filters, struct str key)
{
    uint32_t count = 0;

    for (uint32_t place = find_place(filters, key); has_at(filters, place, key); place++)
        count++;
    return count;
}

bool mqtt_filters_others_need(const struct mqtt_filters *filters, struct str key, uint64_t spelling,
                              struct mqtt_options options)
{
    for (uint32_t place = find_place(filters, key); has_at(filters, place, key); place++)
        if (!is_spelled(&filters->all[place], spelling) &&
            mqtt_options_equal(filters->all[place].options, options))
            return true;
    return false;
}

bool mqtt_filters_have_prefix(const struct mqtt_filters *filters, struct str prefix)
{
    uint32_t place = find_place(filters, prefix);

    return place < filters->count && str_starts_with(filters->all[place].key, prefix);
}

const struct mqtt_options *mqtt_filters_find(const struct mqtt_filters *filters, struct str key)
{
    uint32_t place = find_place(filters, key);

    return has_at(filters, place, key) ? &filters->all[place].options : NULL;
}

void mqtt_filters_fini(struct mqtt_filters *filters)
{
    for (uint32_t i = 0; i < filters->count; i++)
        str_free(filters->all[i].key);
    mem_free(filters->all);
}

/* ---- matching ----
 *
 * The search builds the filters that could match, level by level, and leaves a path with which no key begins. */

/* A path is longer than the key by a '*' for each empty level, and by ".#". */
#define PATH_EXTRA_BYTES (SHORT_KEY_WORDS_MAX + 2U)

struct search {
    const struct mqtt_filters *filters;
    mqtt_filter_visit *visit;
    void *context;
    char *path;      /* the beginning of a key, a dot, a level */
    uint32_t levels; /* of that path */
};

static void search_from(struct search *search, size_t len, struct str rest);

/* Add `level` to the first `len` bytes of the path. `rest` is what the topic has behind it. */
static void try_level(struct search *search, size_t len, struct str level, struct str rest)
{
    const struct mqtt_filters *filters = search->filters;
    struct str path = str_of(search->path, len + level.len);
    uint32_t place;

    memcpy(search->path + len, level.data, level.len);
    place = find_place(filters, path);
    for (; !rest.data && has_at(filters, place, path); place++)
        search->visit(search->context, &filters->all[place]);
    if (place == filters->count || search->levels == SHORT_KEY_WORDS_MAX ||
        str_equals(level, STR("#")) || !str_starts_with(filters->all[place].key, path))
        return;
    search->path[path.len] = '.';
    search->levels++;
    search_from(search, path.len + 1, rest);
    search->levels--;
}

static void search_from(struct search *search, size_t len, struct str rest)
{
    bool takes_wildcard = len > 0 || !mqtt_is_system(rest);
    struct str level;

    if (takes_wildcard)
        try_level(search, len, STR("#"), str_of(NULL, 0));
    if (!rest.data)
        return;
    level = mqtt_key_next_level(&rest);
    if (takes_wildcard)
        try_level(search, len, STR("*"), rest);
    if (!str_equals(level, STR("*")) && !str_equals(level, STR("#")))
        try_level(search, len, level, rest);
}

void mqtt_filters_match(const struct mqtt_filters *filters, struct str key,
                        mqtt_filter_visit *visit, void *context)
{
    char stack[UINT8_MAX + PATH_EXTRA_BYTES];
    char *path = key.len <= UINT8_MAX ? stack : mem_alloc(key.len + PATH_EXTRA_BYTES);

    search_from(&(struct search){filters, visit, context, path, 1}, 0, key);
    if (path != stack)
        mem_free(path);
    for (uint32_t i = 0; filters->irregular > 0 && i < filters->count; i++)
        if (filters->all[i].is_irregular && mqtt_key_matches(filters->all[i].key, key))
            visit(context, &filters->all[i]);
}

/* ---- options ---- */

void mqtt_options_write(struct writer *w, const struct mqtt_options *options,
                        bool has_retain_handling)
{
    size_t mark = table_begin_nested(w, OPTIONS, 'F');

    if (options->id != 0)
        table_put(w, STR("id"), &(struct table_value){.tag = 'i', .integer = options->id});
    table_put_bool(w, STR("no-local"), options->no_local);
    table_put(w, STR("qos"), &(struct table_value){.tag = 'B', .integer = options->qos});
    table_put_bool(w, STR("retain-as-published"), options->retain_as_published);
    if (has_retain_handling)
        table_put(w, STR("retain-handling"),
                  &(struct table_value){.tag = 'B', .integer = options->retain_handling});
    table_end(w, mark);
}

/* An AMQP client may have made the binding, so values are kept in range. */
struct mqtt_options mqtt_options_read(struct str arguments)
{
    struct table_value table;

    if (!table_find(arguments, OPTIONS, &table) || table.tag != 'F')
        return (struct mqtt_options){0};
    return (struct mqtt_options){
        .id = table_number(table.bytes, STR("id")) & MQTT_VARINT_MAX,
        .qos = (uint8_t)MIN(table_number(table.bytes, STR("qos")), UINT64_C(2)),
        .no_local = table_is_true(table.bytes, STR("no-local")),
        .retain_as_published = table_is_true(table.bytes, STR("retain-as-published")),
        .retain_handling = (uint8_t)MIN(table_number(table.bytes, STR("retain-handling")),
                                        (uint64_t)MQTT_RETAINED_NEVER),
    };
}

bool mqtt_options_equal(struct mqtt_options a, struct mqtt_options b)
{
    return a.id == b.id && a.qos == b.qos && a.no_local == b.no_local &&
           a.retain_as_published == b.retain_as_published &&
           a.retain_handling == b.retain_handling && a.is_spare == b.is_spare;
}
