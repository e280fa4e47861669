/* SPDX-License-Identifier: Apache-2.0 */
/* From the text of an SQL expression to tokens. */
#include "core/amqp10/sql_internal.h"

#include "base/text.h"
#include "core/amqp10/sql_wide.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

struct spelling {
    struct str text;
    enum sql_kind kind;
};

/* Longer ones first. */
static const struct spelling signs[] = {
    {STR("<>"), SQL_UNEQUAL},       {STR("!="), SQL_UNEQUAL}, {STR("<="), SQL_LESS_EQUAL},
    {STR(">="), SQL_GREATER_EQUAL}, {STR("="), SQL_EQUAL},    {STR("<"), SQL_LESS},
    {STR(">"), SQL_GREATER},        {STR("+"), SQL_PLUS},     {STR("-"), SQL_MINUS},
    {STR("*"), SQL_TIMES},          {STR("/"), SQL_DIVIDE},   {STR("%"), SQL_MODULO},
    {STR("("), SQL_OPEN},           {STR(")"), SQL_CLOSE},    {STR(","), SQL_COMMA},
};

static const struct spelling words[] = {
    {STR("AND"), SQL_AND},   {STR("OR"), SQL_OR},         {STR("NOT"), SQL_NOT},
    {STR("IN"), SQL_IN},     {STR("IS"), SQL_IS},         {STR("NULL"), SQL_NULL},
    {STR("LIKE"), SQL_LIKE}, {STR("ESCAPE"), SQL_ESCAPE}, {STR("UTC"), SQL_UTC},
};

static struct str take(struct sql_lexer *lexer, size_t len)
{
    struct str taken = str_of(lexer->rest.data, len);

    lexer->rest = str_of(taken.data + len, lexer->rest.len - len);
    return taken;
}

static struct str take_while(struct sql_lexer *lexer, int (*belongs)(int))
{
    size_t len = 0;

    while (len < lexer->rest.len && belongs((uint8_t)lexer->rest.data[len]))
        len++;
    return take(lexer, len);
}

static struct str written_since(const struct sql_lexer *lexer, const uint8_t *start)
{
    return str_of(start, (size_t)(lexer->texts.pos - start));
}

/* Up to `close`. Inside, `open` and `close` are doubled. */
static struct str read_quoted(struct sql_lexer *lexer, char open, char close)
{
    const uint8_t *start = lexer->texts.pos;

    take(lexer, 1);
    while (lexer->rest.len > 0) {
        struct str one = take(lexer, 1);
        bool is_single =
            (one.data[0] == open || one.data[0] == close) && !text_skip(&lexer->rest, one);
        if (is_single && one.data[0] == close)
            return written_since(lexer, start);
        writer_str(&lexer->texts, one);
    }
    sql_fail(lexer, "a quote or bracket is not closed");
    return STR("");
}

static struct amqp10_value read_binary(struct sql_lexer *lexer)
{
    struct cursor digits = cursor_of_str(take_while(lexer, isxdigit));
    const uint8_t *start = lexer->texts.pos;
    uint8_t byte;

    while (text_to_hex_byte(cursor_str(&digits, 2), &byte))
        writer_u8(&lexer->texts, byte);
    if (cursor_left(&digits) > 0 || lexer->texts.pos == start)
        sql_fail(lexer, "a binary constant needs pairs of digits");
    return (struct amqp10_value){.type = AMQP10_BINARY, .bytes = written_since(lexer, start)};
}

static struct amqp10_value read_number(struct sql_lexer *lexer)
{
    struct amqp10_value value = {.type = AMQP10_ULONG};
    char text[SQL_TEXT_MAX + 1];
    char *end;
    double real;

    if (text_skip(&lexer->rest, STR("0x")))
        return read_binary(lexer);
    snprintf(text, sizeof text, "%.*s", STR_ARG(lexer->rest));
    real = strtod(text, &end);
    if (text_to_number(take(lexer, (size_t)(end - text)), UINT64_MAX, &value.number))
        return value;
    if (text + strspn(text, "0123456789") == end)
        return sql_wide_parse(text, &lexer->texts);
    if (!isfinite(real))
        sql_fail(lexer, "a number is too large");
    return (struct amqp10_value){.type = AMQP10_DOUBLE, .real = real};
}

/* `name` is in the program's texts. Without a known section it is an application property. */
static struct sql_token field_of(struct sql_lexer *lexer, struct str name)
{
    struct str field = name;
    struct str section = text_cut(&field, '.');

    if (field.len > 0 && str_has_word(STR("p properties"), section)) {
        enum amqp10_property property = amqp10_property_named(field);
        if (property == AMQP10_PROPERTY_FIELDS)
            sql_fail(lexer, "the properties have no such field");
        return (struct sql_token){SQL_PROPERTY, {.number = property}};
    }
    if (str_has_word(STR("h.priority header.priority"), name))
        return (struct sql_token){.kind = SQL_PRIORITY};
    if (field.len > 0 &&
        str_has_word(STR("h header d delivery_annotations m message_annotations f footer"),
                     section))
        sql_fail(lexer, "only properties, application properties and header.priority can be used");
    if (field.len > 0 && str_has_word(STR("a application_properties"), section))
        name = field;
    return (struct sql_token){SQL_APPLICATION_PROPERTY, {.bytes = name}};
}

static int is_in_word(int c)
{
    return isalnum(c) || c == '_' || c == '.';
}

/* Otherwise "done = true" would compare with a property named "true", and never match. */
static bool is_reserved(struct str word)
{
    char upper[sizeof "ESCAPE"];
    size_t len = MIN(word.len, sizeof upper);

    for (size_t i = 0; i < len; i++)
        upper[i] = (char)toupper((uint8_t)word.data[i]);
    return str_has_word(STR("AND OR NOT IN IS NULL LIKE ESCAPE TRUE FALSE INF NAN"),
                        str_of(upper, len));
}

static struct sql_token read_word(struct sql_lexer *lexer)
{
    struct str word = take_while(lexer, is_in_word);
    const uint8_t *start = lexer->texts.pos;

    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (str_equals(word, words[i].text))
            return (struct sql_token){.kind = words[i].kind};
    if (str_has_word(STR("TRUE FALSE"), word))
        return (struct sql_token){SQL_CONSTANT,
                                  {.type = AMQP10_BOOLEAN, .number = word.data[0] == 'T'}};
    if (is_reserved(word))
        sql_fail(lexer, "write keywords in upper case, and properties of such names in [brackets]");
    writer_str(&lexer->texts, word);
    return field_of(lexer, written_since(lexer, start));
}

static struct sql_token read_token(struct sql_lexer *lexer)
{
    char first = lexer->rest.data[0];

    if (isalpha((uint8_t)first) || first == '_')
        return read_word(lexer);
    if (isdigit((uint8_t)first))
        return (struct sql_token){SQL_CONSTANT, read_number(lexer)};
    if (first == '[')
        return (struct sql_token){SQL_APPLICATION_PROPERTY,
                                  {.bytes = read_quoted(lexer, '[', ']')}};
    if (first == '\'' || first == '"')
        return (struct sql_token){
            SQL_CONSTANT, {.type = AMQP10_STRING, .bytes = read_quoted(lexer, first, first)}};
    for (size_t i = 0; i < ARRAY_LEN(signs); i++)
        if (text_skip(&lexer->rest, signs[i].text))
            return (struct sql_token){.kind = signs[i].kind};
    sql_fail(lexer, "it has a character that means nothing");
    return (struct sql_token){.kind = SQL_END};
}

struct sql_token sql_next_token(struct sql_lexer *lexer)
{
    take_while(lexer, isspace);
    if (lexer->rest.len > 0 && ++lexer->count > SQL_TOKENS_MAX)
        sql_fail(lexer, "it has more than 200 tokens");
    return lexer->rest.len == 0 || lexer->error ? (struct sql_token){.kind = SQL_END}
                                                : read_token(lexer);
}
