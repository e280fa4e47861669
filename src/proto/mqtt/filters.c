/* SPDX-License-Identifier: Apache-2.0 */
/* The list of subscriptions, and their options as a table. */
#include "proto/mqtt/filters.h"

#include "base/mem.h"
#include "core/table.h"

#define OPTIONS STR("x-mqtt-subscription-opts")

void mqtt_filters_add(struct mqtt_filters *filters, struct str key, struct mqtt_options options)
{
    filters->all = mem_resize(filters->all, (filters->count + 1) * sizeof *filters->all);
    filters->all[filters->count++] = (struct mqtt_filter){str_dup(key), options};
    filters->with_id += options.id != 0;
    filters->with_no_local += options.no_local;
}

void mqtt_filters_remove(struct mqtt_filters *filters, struct str key)
{
    for (uint32_t i = filters->count; i-- > 0;) {
        struct mqtt_filter *filter = &filters->all[i];
        if (!str_equals(filter->key, key))
            continue;
        filters->with_id -= filter->options.id != 0;
        filters->with_no_local -= filter->options.no_local;
        str_free(filter->key);
        *filter = filters->all[--filters->count];
    }
}

bool mqtt_filters_have(const struct mqtt_filters *filters, struct str key)
{
    for (uint32_t i = 0; i < filters->count; i++)
        if (str_equals(filters->all[i].key, key))
            return true;
    return false;
}

void mqtt_filters_fini(struct mqtt_filters *filters)
{
    for (uint32_t i = 0; i < filters->count; i++)
        str_free(filters->all[i].key);
    mem_free(filters->all);
}

/* ---- options ---- */

void mqtt_options_write(struct writer *w, const struct mqtt_options *options)
{
    size_t mark = table_begin_nested(w, OPTIONS, 'F');

    if (options->id != 0)
        table_put_i32(w, STR("id"), (int32_t)options->id);
    table_put_bool(w, STR("no-local"), options->no_local);
    table_put_i32(w, STR("qos"), options->qos);
    table_put_bool(w, STR("retain-as-published"), options->retain_as_published);
    table_end(w, mark);
}

static bool is_set(struct str table, struct str name)
{
    struct table_value value;

    return table_find(table, name, &value) && value.tag == 't' && value.boolean;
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
        .no_local = is_set(table.bytes, STR("no-local")),
        .retain_as_published = is_set(table.bytes, STR("retain-as-published")),
    };
}

bool mqtt_options_equal(struct mqtt_options a, struct mqtt_options b)
{
    return a.id == b.id && a.qos == b.qos && a.no_local == b.no_local &&
           a.retain_as_published == b.retain_as_published;
}
