/* SPDX-License-Identifier: Apache-2.0 */
/* From tokens to a program, by recursive descent: one function for each level of precedence. */
#include "core/amqp10/sql_internal.h"

#include "base/mem.h"

struct parser {
    struct sql_lexer lexer;
    struct sql_token next;
    struct sql_program *program;
};

static void parse_or(struct parser *p);

static struct sql_token advance(struct parser *p)
{
    struct sql_token token = p->next;

    p->next = sql_next_token(&p->lexer);
    return token;
}

static bool skip(struct parser *p, enum sql_kind kind)
{
    return p->next.kind == kind && advance(p).kind == kind;
}

static void expect(struct parser *p, enum sql_kind kind, const char *error)
{
    if (!skip(p, kind))
        sql_fail(&p->lexer, error);
}

static void emit(struct parser *p, struct sql_token step)
{
    if (!p->lexer.error)
        p->program->steps[p->program->count++] = step;
}

static void emit_kind(struct parser *p, enum sql_kind kind)
{
    emit(p, (struct sql_token){.kind = kind});
}

/* Operands with operators from `first` to `last` between them, from left to right. */
static void parse_chain(struct parser *p, void (*parse_operand)(struct parser *),
                        enum sql_kind first, enum sql_kind last)
{
    parse_operand(p);
    while (p->next.kind >= first && p->next.kind <= last) {
        enum sql_kind kind = advance(p).kind;
        parse_operand(p);
        emit_kind(p, kind);
    }
}

static void parse_value(struct parser *p)
{
    if (skip(p, SQL_OPEN)) {
        parse_or(p);
        expect(p, SQL_CLOSE, "')' is missing");
    } else if (skip(p, SQL_PLUS)) {
        parse_value(p);
        emit_kind(p, SQL_KEEP_SIGN);
    } else if (skip(p, SQL_MINUS)) {
        parse_value(p);
        emit_kind(p, SQL_NEGATE);
    } else if (skip(p, SQL_UTC)) {
        expect(p, SQL_OPEN, "UTC needs '()'");
        expect(p, SQL_CLOSE, "UTC needs '()'");
        emit_kind(p, SQL_UTC);
    } else if (p->next.kind >= SQL_CONSTANT && p->next.kind <= SQL_APPLICATION_PROPERTY) {
        emit(p, advance(p));
    } else {
        sql_fail(&p->lexer, "a value is missing");
    }
}

static void parse_product(struct parser *p)
{
    parse_chain(p, parse_value, SQL_TIMES, SQL_MODULO);
}

static void parse_sum(struct parser *p)
{
    parse_chain(p, parse_product, SQL_PLUS, SQL_MINUS);
}

static void parse_in(struct parser *p)
{
    struct sql_token step = {.kind = SQL_IN};

    expect(p, SQL_OPEN, "IN needs a list");
    do {
        parse_sum(p);
        step.value.count++;
    } while (skip(p, SQL_COMMA));
    expect(p, SQL_CLOSE, "')' is missing");
    emit(p, step);
}

/* A byte that is not UTF-8 counts as one character. */
static size_t count_characters(struct str text)
{
    size_t count = 0;

    for (size_t at = 0; at < text.len; count++)
        at += MAX(str_utf8_first(str_of(text.data + at, text.len - at)), (size_t)1);
    return count;
}

static uint32_t parse_escape(struct parser *p)
{
    struct amqp10_value value = advance(p).value;
    struct str escape = amqp10_text(&value);
    uint32_t bytes = 0;

    if (count_characters(escape) != 1)
        sql_fail(&p->lexer, "ESCAPE needs one character");
    for (size_t i = escape.len; i > 0; i--)
        bytes = bytes << 8 | (uint8_t)escape.data[i - 1];
    return bytes;
}

static void parse_like(struct parser *p)
{
    struct sql_token step = {SQL_LIKE, advance(p).value};

    if (step.value.type != AMQP10_STRING)
        sql_fail(&p->lexer, "LIKE needs a string");
    if (skip(p, SQL_ESCAPE))
        step.value.count = parse_escape(p);
    emit(p, step);
}

static void parse_predicate(struct parser *p)
{
    bool is_null_test;
    bool is_negated;

    parse_chain(p, parse_sum, SQL_EQUAL, SQL_GREATER_EQUAL);
    is_null_test = skip(p, SQL_IS);
    is_negated = skip(p, SQL_NOT);
    if (is_null_test) {
        expect(p, SQL_NULL, "IS needs NULL");
        emit_kind(p, SQL_IS);
    } else if (skip(p, SQL_IN)) {
        parse_in(p);
    } else if (skip(p, SQL_LIKE)) {
        parse_like(p);
    } else if (is_negated) {
        sql_fail(&p->lexer, "NOT needs IN or LIKE here");
    }
    if (is_negated)
        emit_kind(p, SQL_NOT);
}

static void parse_not(struct parser *p)
{
    if (skip(p, SQL_NOT)) {
        parse_not(p);
        emit_kind(p, SQL_NOT);
    } else {
        parse_predicate(p);
    }
}

static void parse_and(struct parser *p)
{
    parse_chain(p, parse_not, SQL_AND, SQL_AND);
}

static void parse_or(struct parser *p)
{
    parse_chain(p, parse_and, SQL_OR, SQL_OR);
}

struct sql_program *sql_compile(struct str text, const char **error)
{
    struct parser p = {.lexer.rest = text};

    if (count_characters(text) > SQL_TEXT_MAX) {
        *error = "it is longer than 4096 characters";
        return NULL;
    }
    /* Each step stands for a token of its own, so there is room for all. */
    p.program =
        mem_alloc_zero(sizeof *p.program + SQL_TOKENS_MAX * sizeof *p.program->steps + text.len);
    p.lexer.texts = writer_of(&p.program->steps[SQL_TOKENS_MAX], text.len);
    advance(&p);
    parse_or(&p);
    expect(&p, SQL_END, "an operator is missing (operators are written in upper case)");
    *error = p.lexer.error;
    if (!*error)
        return p.program;
    mem_free(p.program);
    return NULL;
}
