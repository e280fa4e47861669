/* SPDX-License-Identifier: Apache-2.0 */
/* The notations are those of RabbitMQ's tools, which scripts take apart. */
#include "tools/ctl/format/cell.h"

#include "admin/json/json_print.h"
#include "base/escape.h"

#include <stdlib.h>

/* ---- in the node's text ---- */

static const char *skip_string(const char *at)
{
    for (at++; *at && *at != '"'; at++)
        if (*at == '\\' && at[1])
            at++;
    return *at ? at + 1 : at;
}

struct str cell_next(const char **at)
{
    const char *start = *at;
    const char *end = start;
    unsigned depth = 0;

    while (*end && (depth > 0 || (*end != ',' && *end != ']'))) {
        if (*end == '"') {
            end = skip_string(end);
            continue;
        }
        depth += *end == '[' || *end == '{';
        depth -= *end == ']' || *end == '}';
        end++;
    }
    *at = end + (*end == ',');
    return str_of(start, (size_t)(end - start));
}

/* ---- as text ---- */

/* Erlang's notation of arguments: [{"x-max-length",10}]. */
static void print_term(const json_t *value, FILE *to)
{
    const char *key;
    const json_t *part;
    size_t i = 0;

    if (json_is_object(value) || json_is_array(value)) {
        fputc('[', to);
        json_array_foreach(value, i, part)
        {
            fputs(i ? "," : "", to);
            print_term(part, to);
        }
        json_object_foreach((json_t *)(uintptr_t)value, key, part)
        {
            json_t *name = json_string(key);
            fputs(i++ ? ",{" : "{", to);
            print_term(name, to); /* escaped, as values are */
            fputc(',', to);
            print_term(part, to);
            json_decref(name);
            fputc('}', to);
        }
        fputc(']', to);
        return;
    }
    json_print(to, value, JSON_ENCODE_ANY | JSON_COMPACT);
}

static void print_list(const json_t *list, FILE *to)
{
    const json_t *part;
    size_t i;

    fputc('[', to);
    json_array_foreach(list, i, part)
    {
        fputs(i ? ", " : "", to);
        if (json_is_object(part))
            print_term(part, to);
        else
            escape_print(to, str_of(json_string_value(part), json_string_length(part)));
    }
    fputc(']', to);
}

static void print_value(const json_t *value, const char *key, FILE *to)
{
    if (json_is_string(value))
        escape_print(to, str_of(json_string_value(value), json_string_length(value)));
    else if (json_is_array(value))
        print_list(value, to);
    else if (json_is_object(value) &&
             (strcmp(key, "arguments") == 0 || strcmp(key, "client_properties") == 0 ||
              strcmp(key, "effective_policy_definition") == 0))
        print_term(value, to);
    else if (value)
        json_print(to, value, JSON_ENCODE_ANY | JSON_COMPACT);
}

/* Definitions of policies and values of parameters are JSON to the tools' users, in every format. Takes `value`. */
static json_t *as_json(json_t *value)
{
    char *text = json_dumps(value, JSON_ENCODE_ANY | JSON_COMPACT | JSON_SORT_KEYS);
    json_t *string = json_string(text);

    free(text);
    json_decref(value);
    return string;
}

/* "AMQP 0-9-1" is {0,9,1} here, and "MQTT 5-0" is {'MQTT',{5,0}}. Takes `value`. */
static json_t *protocol_version(json_t *value)
{
    const char *protocol = json_string_value(value);
    int digits = (int)strcspn(protocol, "0123456789");
    char text[40];

    if (strstr(protocol, "MQTT"))
        snprintf(text, sizeof text, "{'%.*s',{%s}}", digits - 1, protocol, protocol + digits);
    else
        snprintf(text, sizeof text, "{%s}", protocol + digits);
    for (char *at = text; *at; at++)
        if (*at == '-')
            *at = ',';
    json_decref(value);
    return json_string(text);
}

/* Columns whose values look different here. */
static bool is_changed(const struct column *column)
{
    return !column->key[0] || strcmp(column->key, "definition") == 0 ||
           strcmp(column->key, "value") == 0 || strcmp(column->key, "protocol") == 0;
}

/* A number, a word, or a string in which nothing is escaped, here or there? */
static bool is_plain(struct str cell)
{
    if (cell.len == 0 || strchr("n[{", cell.data[0]))
        return false;
    return cell.data[0] != '"' ||
           (cell.len > 1 && !memchr(cell.data, '\\', cell.len) && !escape_is_needed(cell));
}

json_t *cell_value(struct str cell, const struct column *column)
{
    json_t *value;

    if (!column->key[0])
        return json_string(column->value);
    value = json_loadb(cell.data, cell.len, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    if (!value || json_is_null(value)) {
        json_decref(value);
        return json_string("");
    }
    if (strcmp(column->key, "definition") == 0 || strcmp(column->key, "value") == 0)
        return as_json(value);
    if (strcmp(column->key, "protocol") == 0 && strchr(json_string_value(value), '-'))
        return protocol_version(value);
    return value;
}

void cell_print(struct str cell, const struct column *column, FILE *to)
{
    bool is_kept = !is_changed(column);
    json_t *value;

    if (is_kept && is_plain(cell)) {
        size_t quote = cell.data[0] == '"';
        fwrite(cell.data + quote, 1, cell.len - 2 * quote, to);
    } else if (!is_kept || !str_equals(cell, STR("null"))) {
        value = cell_value(cell, column);
        print_value(value, column->key, to);
        json_decref(value);
    }
}

void cell_print_json(struct str cell, const struct column *column, FILE *to)
{
    json_t *value;

    if (!is_changed(column) && is_plain(cell)) {
        fwrite(cell.data, 1, cell.len, to);
        return;
    }
    value = cell_value(cell, column);
    json_print(to, value, JSON_ENCODE_ANY | JSON_COMPACT);
    json_decref(value);
}
