/* SPDX-License-Identifier: Apache-2.0 */
/* Written as Erlang's ~p does it, but a row is not folded. */
#include "tools/ctl/format/terms.h"

#include "base/attr.h"
#include "base/config/term.h"
#include "base/escape.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define LINE_WIDTH 80U

/* Columns whose values are words of RabbitMQ. */
static bool has_atoms(const char *key)
{
    static const char *const keys[] = {"tags",
                                       "state",
                                       "type",
                                       "source_kind",
                                       "destination_kind",
                                       "channel_state",
                                       "deprecation_phase",
                                       "stability",
                                       "resource"};

    for (size_t i = 0; i < ARRAY_LEN(keys); i++)
        if (strcmp(keys[i], key) == 0)
            return true;
    return false;
}

/* Pids, and {0,9,1}. Names that clients chose never are: they could forge terms. */
static bool is_term(const char *key, const char *text)
{
    return (text[0] == '<' && strstr(key, "pid")) ||
           (text[0] == '{' && strcmp(key, "protocol") == 0);
}

enum kind {
    PLAIN,
    NAMED_BY_BINARIES, /* definitions of policies */
    TABLE,             /* AMQP's: {Name, Type, Value} */
};

static enum kind kind_of(const char *key)
{
    if (strcmp(key, "arguments") == 0 || strcmp(key, "client_properties") == 0)
        return TABLE;
    return strcmp(key, "effective_policy_definition") == 0 ? NAMED_BY_BINARIES : PLAIN;
}

/* JSON has fewer of them. */
static const char *type_of(const json_t *value)
{
    json_int_t number = json_integer_value(value);

    switch (json_typeof(value)) {
    case JSON_OBJECT:
        return "table";
    case JSON_ARRAY:
        return "array";
    case JSON_STRING:
        return "longstr";
    case JSON_INTEGER:
        return number == (int32_t)number ? "signedint" : "long";
    case JSON_REAL:
        return "double";
    case JSON_NULL:
        return "void";
    default:
        return "bool";
    }
}

/* A small letter of Latin-1, the first byte of which is 0xC3. */
static bool is_printable(const char *text, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        unsigned char c = (unsigned char)text[i];
        if ((c < ' ' && (c < '\b' || c > '\r') && c != 27) || (c > '~' && c < 0xA0))
            return false;
    }
    return true;
}

/* Bytes are Latin-1 letters there; other bytes make all of them numbers. */
static void print_binary(const char *text, size_t len, FILE *to)
{
    static const char escapes[] = "btnvfr"; /* from 8 on */
    bool is_text = is_printable(text, len);

    fputs(is_text && len > 0 ? "<<\"" : "<<", to);
    for (size_t i = 0; i < len; i++) {
        unsigned char c = (unsigned char)text[i];
        if (!is_text)
            fprintf(to, "%s%u", i > 0 ? "," : "", c);
        else if (c == '"' || c == '\\')
            fprintf(to, "\\%c", c);
        else if (c < ' ')
            fprintf(to, "\\%c", c == 27 ? 'e' : escapes[c - '\b']);
        else if (c < 0x80)
            fputc(c, to);
        else
            fprintf(to, "%c%c", 0xC0 | c >> 6, 0x80 | (c & 0x3F));
    }
    fputs(is_text && len > 0 ? "\">>" : ">>", to);
}

static void print_value(const json_t *value, const char *key, enum kind kind, FILE *to);

static void print_object(const json_t *object, enum kind kind, FILE *to)
{
    const char *separator = "{";
    const char *key;
    const json_t *value;

    fputc('[', to);
    json_object_foreach((json_t *)(uintptr_t)object, key, value)
    {
        fputs(separator, to);
        if (kind == PLAIN)
            term_print_atom(key, to);
        else
            print_binary(key, strlen(key), to);
        fprintf(to, ",%s%s", kind == TABLE ? type_of(value) : "", kind == TABLE ? "," : "");
        print_value(value, key, kind != PLAIN ? kind : kind_of(key), to);
        fputc('}', to);
        separator = ",{";
    }
    fputc(']', to);
}

static void print_value(const json_t *value, const char *key, enum kind kind, FILE *to)
{
    const char *text = json_string_value(value);
    const json_t *part;
    size_t i;

    if (json_is_object(value)) {
        print_object(value, kind, to);
    } else if (json_is_array(value)) {
        fputc('[', to);
        json_array_foreach(value, i, part)
        {
            fputs(i > 0 ? "," : "", to);
            if (kind == TABLE)
                fprintf(to, "{%s,", type_of(part));
            print_value(part, key, kind, to);
            fputs(kind == TABLE ? "}" : "", to);
        }
        fputc(']', to);
    } else if (text && kind == PLAIN && is_term(key, text)) {
        escape_print(to, str_from_c(text));
    } else if (text && kind == PLAIN && text[0] && has_atoms(key)) {
        term_print_atom(text, to);
    } else if (text) {
        print_binary(text, json_string_length(value), to);
    } else if (json_is_null(value)) {
        fputs("undefined", to);
    } else {
        json_dumpf(value, to, JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));
    }
}

void term_print(const json_t *value, FILE *to)
{
    print_value(value, "", PLAIN, to);
}

void term_print_atoms(const json_t *names, FILE *to)
{
    fputc('[', to);
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        fputs(i > 0 ? "," : "", to);
        term_print_atom(name ? name : "", to);
    }
    fputc(']', to);
}

void term_print_rows(const json_t *rows)
{
    char *line = NULL;
    size_t len;
    FILE *to = open_memstream(&line, &len);
    const json_t *row;
    size_t i;

    if (!to)
        abort(); /* out of memory */
    if (json_array_size(rows) == 0)
        fputs("[\n]", to);
    else
        term_print(rows, to);
    fclose(to);
    if (len <= LINE_WIDTH) {
        puts(line);
    } else {
        json_array_foreach(rows, i, row)
        {
            fputs(i > 0 ? ",\n " : "[", stdout);
            term_print(row, stdout);
        }
        puts("]");
    }
    free(line);
}
