/* SPDX-License-Identifier: Apache-2.0 */
/* One scanner finds the unsafe characters; the outputs differ only in how they spell them. */
#include "base/escape.h"

#include "base/bug.h"

#include <stdlib.h>

#define REPLACEMENT_CHARACTER 0xFFFDU

uint32_t escape_code_point(struct str character)
{
    uint32_t code = (uint8_t)character.data[0];

    if (character.len == 1)
        return code < 0x80 ? code : REPLACEMENT_CHARACTER;
    code &= 0xFFU >> (character.len + 1);
    for (size_t i = 1; i < character.len; i++)
        code = code << 6U | ((uint8_t)character.data[i] & 0x3FU);
    return code;
}

static bool is_unsafe(uint32_t code)
{
    static const struct {
        uint32_t first;
        uint32_t last;
    } ranges[] = {
        {0x0000, 0x001F}, /* C0 */
        {0x007F, 0x009F}, /* DEL and C1 */
        {0x061C, 0x061C}, /* the Arabic letter mark */
        {0x200E, 0x200F}, /* the marks for left to right and right to left */
        {0x2028, 0x202E}, /* the separators, embeddings and overrides */
        {0x2066, 0x2069}, /* the isolates */
    };

    for (size_t i = 0; i < ARRAY_LEN(ranges) && code >= ranges[i].first; i++)
        if (code <= ranges[i].last)
            return true;
    return false;
}

struct str escape_next(struct str *rest, struct str *unsafe)
{
    struct str text = *rest;
    size_t at = 0;
    size_t len = 0;

    for (; at < text.len; at += len) {
        len = 1;
        if (text.data[at] >= ' ' && text.data[at] <= '~')
            continue;
        len = str_utf8_first(str_of(text.data + at, text.len - at));
        if (len == 0 || is_unsafe(escape_code_point(str_of(text.data + at, len)))) {
            len = MAX(len, 1U);
            *unsafe = str_of(text.data + at, len);
            *rest = str_of(text.data + at + len, text.len - at - len);
            return str_of(text.data, at);
        }
    }
    *unsafe = *rest = STR("");
    return text;
}

bool escape_is_needed(struct str text)
{
    struct str unsafe;

    (void)escape_next(&text, &unsafe);
    return unsafe.len > 0;
}

/* ---- outputs ---- */

static void spell_in_octal(FILE *to, struct str character)
{
    for (size_t i = 0; i < character.len; i++)
        (void)fprintf(to, "\\%03o", (uint8_t)character.data[i]);
}

static void spell_for_json(FILE *to, struct str character)
{
    (void)fprintf(to, "\\u%04X", escape_code_point(character));
}

/* The characters of `kept` pass although they are unsafe. */
static void print_escaped(FILE *to, struct str text, struct str kept,
                          void (*spell)(FILE *to, struct str character))
{
    while (text.len > 0) {
        struct str unsafe;
        struct str safe = escape_next(&text, &unsafe);

        (void)fwrite(safe.data, 1, safe.len, to);
        if (unsafe.len == 1 && memchr(kept.data, unsafe.data[0], kept.len))
            (void)fputc(unsafe.data[0], to);
        else if (unsafe.len > 0)
            spell(to, unsafe);
    }
}

void escape_print(FILE *to, struct str text)
{
    print_escaped(to, text, STR(""), spell_in_octal);
}

void escape_print_lines(FILE *to, struct str text)
{
    print_escaped(to, text, STR("\n\t"), spell_in_octal);
}

void escape_vprint_line(FILE *to, const char *format, va_list args)
{
    char *line;
    int len = vasprintf(&line, format, args);

    BUG_ON(len < 0, "out of memory for a line of the format '%s'", format);
    escape_print(to, str_of(line, (size_t)len));
    (void)fputc('\n', to);
    free(line);
}

void escape_print_line(FILE *to, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    escape_vprint_line(to, format, args);
    va_end(args);
}

void escape_print_json(FILE *to, struct str json)
{
    print_escaped(to, json, STR("\n\t"), spell_for_json);
}

static bool is_formula(struct str field)
{
    size_t at = 0;

    while (at < field.len && field.data[at] == ' ')
        at++;
    return at < field.len && field.data[at] != '\0' && strchr("=+-@", field.data[at]);
}

void escape_print_csv(FILE *to, struct str field, bool guards_formulas)
{
    (void)fputs(guards_formulas && is_formula(field) ? "\"'" : "\"", to);
    while (field.len > 0) {
        const char *quote = memchr(field.data, '"', field.len);
        size_t len = quote ? (size_t)(quote - field.data) + 1 : field.len;

        escape_print(to, str_of(field.data, len));
        if (quote)
            (void)fputc('"', to);
        field = str_of(field.data + len, field.len - len);
    }
    (void)fputc('"', to);
}
