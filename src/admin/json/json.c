/* SPDX-License-Identifier: Apache-2.0 */
/* The types meet as in RabbitMQ's HTTP API: whole numbers become `long`, other numbers `double`. */
#include "admin/json/json.h"

#include "admin/json/json_base64.h"
#include "admin/json/json_meter.h"
#include "base/err.h"
#include "base/mem.h"
#include "core/catalog/settings.h"
#include "core/table.h"

#include <math.h>
#include <stdio.h>

static json_t *json_of_latin1(struct str text)
{
    uint8_t *utf8 = mem_alloc(2 * text.len + 1);
    const uint8_t *bytes = (const uint8_t *)text.data;
    size_t n = 0;
    json_t *json;

    for (size_t i = 0; i < text.len; i++) {
        if (bytes[i] < 0x80) {
            utf8[n++] = bytes[i];
        } else {
            utf8[n++] = (uint8_t)(0xc0 | (bytes[i] >> 6));
            utf8[n++] = (uint8_t)(0x80 | (bytes[i] & 0x3f));
        }
    }
    json = json_stringn((const char *)utf8, n);
    mem_free(utf8);
    return json;
}

json_t *json_of_text(struct str text)
{
    json_t *json = json_stringn(text.len ? (const char *)text.data : "", text.len);
    return json ? json : json_of_latin1(text);
}

/* Decides what becomes of a value that is no UTF-8. */
typedef json_t *bytes_reader(struct str bytes);

static json_t *read_table(struct str table, bytes_reader *read_bytes);
static json_t *read_array(struct str array, bytes_reader *read_bytes);

static json_t *read_value(const struct table_value *value, bytes_reader *read_bytes)
{
    switch (value->tag) {
    case 't':
        return json_boolean(value->boolean);
    case 'T':
        return json_integer((json_int_t)value->timestamp);
    case 'f':
    case 'd':
        return json_real(value->real);
    case 'D':
        return json_real((double)value->decimal.digits / pow(10, value->decimal.scale));
    case 'S':
    case 'x':
        return read_bytes(value->bytes);
    case 'F':
        return read_table(value->bytes, read_bytes);
    case 'A':
        return read_array(value->bytes, read_bytes);
    case 'V':
        return json_null();
    default:
        return json_integer(value->integer);
    }
}

static json_t *read_table(struct str table, bytes_reader *read_bytes)
{
    json_t *object = json_object();
    struct table_iter iter;
    struct str name;
    struct table_value value;

    table_iter_init(&iter, table);
    while (!json_meter_is_spent() && table_next(&iter, &name, &value)) {
        json_t *key = json_of_text(name); /* a name, too, may be no UTF-8 */
        json_object_set_new(object, json_string_value(key), read_value(&value, read_bytes));
        json_decref(key);
    }
    return object;
}

static json_t *read_array(struct str array, bytes_reader *read_bytes)
{
    json_t *json = json_array();
    struct table_iter iter;
    struct table_value value;

    table_iter_init(&iter, array);
    while (!json_meter_is_spent() && array_next(&iter, &value))
        json_array_append_new(json, read_value(&value, read_bytes));
    return json;
}

json_t *json_of_value(const struct table_value *value)
{
    return read_value(value, json_of_text);
}

json_t *json_of_table(struct str table)
{
    return read_table(table, json_of_text);
}

json_t *json_of_array(struct str array)
{
    return read_array(array, json_of_text);
}

json_t *json_values_of(json_t *object)
{
    json_t *values = json_array();
    const char *name;
    json_t *value;

    json_object_foreach(object, name, value)
    {
        json_array_append(values, value);
    }
    return values;
}

static json_t *json_of_header_bytes(struct str bytes)
{
    json_t *base64;
    json_t *json;

    if (str_is_utf8(bytes))
        return json_of_text(bytes);
    base64 = base64_json(bytes);
    json = json_sprintf("Not UTF-8, base64 is: %s", json_string_value(base64));
    json_decref(base64);
    return json;
}

json_t *json_of_headers(struct str table)
{
    return read_table(table, json_of_header_bytes);
}

/* ---- from JSON ---- */

static bool write_entries(const json_t *container, struct writer *w, unsigned depth);

/* What is no table nor array. */
static struct table_value plain_value(const json_t *json)
{
    switch (json_typeof(json)) {
    case JSON_STRING:
        return (struct table_value){.tag = 'S', .bytes = json_text(json)};
    case JSON_INTEGER:
        return (struct table_value){.tag = 'l', .integer = json_integer_value(json)};
    case JSON_REAL:
        return (struct table_value){.tag = 'd', .real = json_real_value(json)};
    case JSON_TRUE:
    case JSON_FALSE:
        return (struct table_value){.tag = 't', .boolean = json_is_true(json)};
    default:
        return (struct table_value){.tag = 'V'};
    }
}

/* `name` is NULL in an array. */
static bool write_value(const struct str *name, const json_t *json, struct writer *w,
                        unsigned depth)
{
    struct table_value value;

    if (json_is_object(json) || json_is_array(json)) {
        char tag = json_is_object(json) ? 'F' : 'A';
        size_t mark = name ? table_begin_nested(w, *name, tag) : array_begin_nested(w, tag);
        bool is_good = write_entries(json, w, depth + 1);
        table_end(w, mark);
        return is_good;
    }
    value = plain_value(json);
    if (name)
        table_put(w, *name, &value);
    else
        array_put(w, &value);
    return true;
}

static bool write_entries(const json_t *container, struct writer *w, unsigned depth)
{
    size_t i;
    const char *key;
    json_t *value;

    if (depth >= TABLE_DEPTH_MAX)
        return false;
    json_array_foreach(container, i, value) if (!write_value(NULL, value, w, depth)) return false;
    json_object_foreach((json_t *)(uintptr_t)container, key, value)
    {
        struct str name = str_from_c(key);
        if (name.len > UINT8_MAX || !write_value(&name, value, w, depth))
            return false;
    }
    return true;
}

int json_write_table(const json_t *object, struct writer *table)
{
    return write_entries(object, table, 0) && !table->failed ? 0 : ERR_TOO_BIG;
}

/* ---- tags and limits ---- */

static void add_tag(struct writer *array, struct str tag)
{
    while (tag.len > 0 && *tag.data == ' ')
        tag = str_of(tag.data + 1, tag.len - 1);
    if (tag.len > 0)
        array_put_longstr(array, tag);
}

static void split_tags(struct writer *array, struct str text)
{
    const char *at = text.data;
    const char *end = at + text.len;

    while (at < end) {
        const char *comma = memchr(at, ',', (size_t)(end - at));
        const char *stop = comma ? comma : end;
        add_tag(array, str_of(at, (size_t)(stop - at)));
        at = stop + 1;
    }
}

bool json_write_tags(const json_t *tags, struct writer *array)
{
    const json_t *tag;
    size_t i;

    if (json_is_string(tags))
        split_tags(array, json_text(tags));
    else if (!json_is_array(tags))
        return false;
    json_array_foreach(tags, i, tag)
    {
        if (!json_is_string(tag))
            return false;
        add_tag(array, json_text(tag));
    }
    return !array->failed;
}

bool json_normalize_tags(json_t *object)
{
    const json_t *tags = json_object_get(object, "tags");
    size_t size = json_is_string(tags) ? 6 * json_string_length(tags) + 6 : SETTING_VALUE_MAX;
    struct writer w = writer_of(mem_alloc(size), size);
    bool is_good = json_write_tags(tags, &w);

    if (is_good)
        json_object_set_new(object, "tags", json_of_array(str_of(w.start, writer_len(&w))));
    mem_free(w.start);
    return is_good;
}

bool json_are_limits(const json_t *limits, const char *const *names, char *reason, size_t cap)
{
    const char *key;
    const json_t *value;

    if (!json_is_object(limits)) {
        snprintf(reason, cap, "The limits must be an object of names and numbers");
        return false;
    }
    json_object_foreach((json_t *)(uintptr_t)limits, key, value)
    {
        size_t i = 0;
        while (names[i] && strcmp(names[i], key) != 0)
            i++;
        if (names[i] && json_is_integer(value))
            continue;
        snprintf(reason, cap,
                 names[i] ? "The limit '%s' must be a number" : "There is no limit '%s'", key);
        return false;
    }
    return true;
}
