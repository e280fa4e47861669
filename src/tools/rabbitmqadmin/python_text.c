/* SPDX-License-Identifier: Apache-2.0 */
/* Jansson writes numbers and escapes in other ways than Python's json. */
#include "tools/rabbitmqadmin/python_text.h"

#include "base/compare.h"
#include "base/escape.h"
#include "base/mem.h"

#include <math.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

/* The fewest digits that give the same number again. */
static void print_real(double number, FILE *to)
{
    char text[40];
    int digits = 0;
    int exponent;

    do
        snprintf(text, sizeof text, "%.*e", digits, number);
    while (strtod(text, NULL) != number && digits++ < 17); // NOLINT: the same bits are meant
    exponent = (int)strtol(strchr(text, 'e') + 1, NULL, 10);
    if (exponent < -4 || exponent >= 16)
        fputs(text, to);
    else
        fprintf(to, "%.*f", digits - exponent > 1 ? digits - exponent : 1, number);
}

/* One character beyond ASCII, as \uXXXX, or two of these. Returns its bytes; the text is valid UTF-8. */
static size_t print_code(const char *text, FILE *to)
{
    unsigned char first = (unsigned char)*text;
    size_t len = first >= 0xF0 ? 4 : first >= 0xE0 ? 3 : 2;
    uint32_t code = first & (0xFFU >> (len + 1));

    for (size_t i = 1; i < len; i++)
        code = code << 6 | ((unsigned char)text[i] & 0x3FU);
    if (code < 0x10000)
        fprintf(to, "\\u%04x", code);
    else
        fprintf(to, "\\u%04x\\u%04x", 0xD800U + ((code - 0x10000) >> 10),
                0xDC00U + (code & 0x3FFU));
    return len;
}

static bool begins_unsafe(struct str text)
{
    return escape_is_needed(str_of(text.data, str_utf8_first(text)));
}

static void print_quoted(const char *text, size_t len, bool is_ascii, FILE *to)
{
    static const char escaped[] = "\"\\\n\r\t\f\b";
    static const char letters[] = "\"\\nrtfb";

    fputc('"', to);
    for (size_t i = 0; i < len; i++) {
        const char *known = text[i] ? strchr(escaped, text[i]) : NULL;
        unsigned char byte = (unsigned char)text[i];
        if (known)
            fprintf(to, "\\%c", letters[known - escaped]);
        else if (byte < ' ' || byte == 0x7F)
            fprintf(to, "\\u%04x", byte);
        else if (byte >= 0x80 && (is_ascii || begins_unsafe(str_of(text + i, len - i))))
            i += print_code(text + i, to) - 1;
        else
            fputc(byte, to);
    }
    fputc('"', to);
}

static void print_scalar(const json_t *value, bool is_ascii, FILE *to)
{
    if (json_is_string(value))
        print_quoted(json_string_value(value), json_string_length(value), is_ascii, to);
    else if (json_is_integer(value))
        fprintf(to, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
    else if (json_is_real(value))
        print_real(json_real_value(value), to);
    else
        fputs(json_is_true(value) ? "true" : json_is_false(value) ? "false" : "null", to);
}

/* The caller frees the array, not the keys. */
static const char **keys_of(const json_t *object, bool is_sorted)
{
    const char **keys = mem_alloc((json_object_size(object) + 1) * sizeof *keys);
    const char *key;
    json_t *value;
    size_t count = 0;

    json_object_foreach((json_t *)(uintptr_t)object, key, value) keys[count++] = key;
    if (is_sorted)
        qsort(keys, count, sizeof *keys, compare_c_strings);
    return keys;
}

/* `indent` < 0: all on one line. */
static void print_json(const json_t *value, int indent, FILE *to)
{
    bool is_object = json_is_object(value);
    size_t count = is_object ? json_object_size(value) : json_array_size(value);
    const char **keys;

    if (!is_object && !json_is_array(value)) {
        print_scalar(value, indent < 0, to);
        return;
    }
    keys = is_object ? keys_of(value, indent >= 0) : NULL;
    fputc(is_object ? '{' : '[', to);
    for (size_t i = 0; i < count; i++) {
        if (indent >= 0)
            fprintf(to, "%s\n%*s", i ? "," : "", indent + 2, "");
        else
            fputs(i ? ", " : "", to);
        if (keys) {
            print_quoted(keys[i], strlen(keys[i]), indent < 0, to);
            fputs(": ", to);
        }
        print_json(keys ? json_object_get(value, keys[i]) : json_array_get(value, i),
                   indent < 0 ? indent : indent + 2, to);
    }
    if (indent >= 0 && count > 0)
        fprintf(to, "\n%*s", indent, "");
    fputc(is_object ? '}' : ']', to);
    mem_free(keys);
}

void python_print_json(const json_t *value, FILE *to)
{
    print_json(value, -1, to);
}

void python_print_pretty(const json_t *value, FILE *to)
{
    print_json(value, 0, to);
}

static bool has_only_words(const json_t *list)
{
    const json_t *part;
    size_t i;

    json_array_foreach(list, i, part) if (!json_is_string(part)) return false;
    return true;
}

void python_print(const json_t *value, FILE *to)
{
    if (json_is_string(value)) {
        escape_print(to, str_of(json_string_value(value), json_string_length(value)));
    } else if (json_is_boolean(value)) {
        fputs(json_is_true(value) ? "True" : "False", to);
    } else if (json_is_null(value)) {
        fputs("None", to);
    } else if (json_is_array(value) && has_only_words(value)) {
        for (size_t i = 0; i < json_array_size(value); i++) {
            fputs(i ? " " : "", to);
            python_print(json_array_get(value, i), to);
        }
    } else {
        python_print_json(value, to);
    }
}
