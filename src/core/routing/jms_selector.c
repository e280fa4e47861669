/* SPDX-License-Identifier: Apache-2.0 */
/* A walk over the tree writes the steps of the SQL filter's stack machine, operands first. */
#include "core/routing/jms_selector.h"

#include "base/config/term.h"
#include "base/mem.h"
#include "core/amqp10/sql_internal.h"

#include <stdio.h>
#include <stdlib.h>

/* The parsed tree takes many times the bytes of its text. */
#define SELECTOR_TEXT_MAX 16384U

struct compiler {
    struct sql_token steps[SQL_TOKENS_MAX]; /* their bytes are borrowed from the tree */
    uint32_t count;
    const char *error; /* the first one */
};

static void compile(struct compiler *c, const struct term *term);

static void fail(struct compiler *c, const char *error)
{
    if (!c->error)
        c->error = error;
}

static void emit(struct compiler *c, enum sql_kind kind, struct amqp10_value value)
{
    if (c->count == SQL_TOKENS_MAX)
        fail(c, "it has more than 200 operators and operands");
    else
        c->steps[c->count++] = (struct sql_token){kind, value};
}

/* ---- operators ---- */

/* `first` is the first operand, and the others follow it. */
typedef void compile_fn(struct compiler *c, enum sql_kind kind, const struct term *first);

static void compile_plain(struct compiler *c, enum sql_kind kind, const struct term *first)
{
    for (const struct term *operand = first; operand; operand = operand->next)
        compile(c, operand);
    emit(c, kind, (struct amqp10_value){0});
}

static void compile_name(struct compiler *c, enum sql_kind kind, const struct term *first)
{
    if (first->kind != TERM_BINARY)
        fail(c, "the name of a property is not a binary");
    emit(c, kind, (struct amqp10_value){.bytes = first->text});
}

static void compile_between(struct compiler *c, enum sql_kind kind, const struct term *first)
{
    compile(c, first);
    compile(c, first->next);
    emit(c, SQL_GREATER_EQUAL, (struct amqp10_value){0});
    compile(c, first);
    compile(c, first->next->next);
    emit(c, SQL_LESS_EQUAL, (struct amqp10_value){0});
    emit(c, kind, (struct amqp10_value){0});
}

static void compile_in(struct compiler *c, enum sql_kind kind, const struct term *first)
{
    const struct term *list = first->next;

    if (list->kind != TERM_LIST)
        fail(c, "'in' needs a list");
    compile(c, first);
    for (const struct term *item = list->first; item; item = item->next)
        compile(c, item);
    emit(c, kind, (struct amqp10_value){.count = list->count});
}

static void compile_like(struct compiler *c, enum sql_kind kind, const struct term *first)
{
    const struct term *pattern = first->next;
    const struct term *escape = pattern->next;
    struct amqp10_value how = {.type = AMQP10_STRING, .bytes = pattern->text};

    if (pattern->kind != TERM_BINARY)
        fail(c, "'like' needs a binary as its pattern");
    if (escape->kind == TERM_BINARY && escape->text.len == 1)
        how.count = (uint8_t)escape->text.data[0];
    else if (!term_is_atom(escape, STR("no_escape")))
        fail(c, "the escape of 'like' must be one ASCII character");
    compile(c, first);
    emit(c, kind, how);
}

static const struct {
    const char *name;
    uint32_t operands;
    enum sql_kind kind;
    compile_fn *compile;
    bool is_negated;
} operators[] = {
    {"ident", 1, SQL_APPLICATION_PROPERTY, compile_name, false},
    {"not", 1, SQL_NOT, compile_plain, false},
    {"+", 1, SQL_KEEP_SIGN, compile_plain, false},
    {"-", 1, SQL_NEGATE, compile_plain, false},
    {"is_null", 1, SQL_IS, compile_plain, false},
    {"not_null", 1, SQL_IS, compile_plain, true},
    {"and", 2, SQL_AND, compile_plain, false},
    {"or", 2, SQL_OR, compile_plain, false},
    {"=", 2, SQL_EQUAL, compile_plain, false},
    {"<>", 2, SQL_UNEQUAL, compile_plain, false},
    {"<", 2, SQL_LESS, compile_plain, false},
    {"<=", 2, SQL_LESS_EQUAL, compile_plain, false},
    {">", 2, SQL_GREATER, compile_plain, false},
    {">=", 2, SQL_GREATER_EQUAL, compile_plain, false},
    {"+", 2, SQL_PLUS, compile_plain, false},
    {"-", 2, SQL_MINUS, compile_plain, false},
    {"*", 2, SQL_TIMES, compile_plain, false},
    {"/", 2, SQL_DIVIDE, compile_plain, false},
    {"in", 2, SQL_IN, compile_in, false},
    {"not_in", 2, SQL_IN, compile_in, true},
    {"between", 3, SQL_AND, compile_between, false},
    {"not_between", 3, SQL_AND, compile_between, true},
    {"like", 3, SQL_LIKE, compile_like, false},
    {"not_like", 3, SQL_LIKE, compile_like, true},
};

static void compile_tuple(struct compiler *c, const struct term *tuple)
{
    for (size_t i = 0; i < ARRAY_LEN(operators); i++) {
        if (tuple->count != operators[i].operands + 1 ||
            !term_is_atom(tuple->first, str_from_c(operators[i].name)))
            continue;
        operators[i].compile(c, operators[i].kind, tuple->first->next);
        if (operators[i].is_negated)
            emit(c, SQL_NOT, (struct amqp10_value){0});
        return;
    }
    fail(c, "an operator is unknown, or has the wrong number of operands");
}

/* The walk ends at the first error, so nested 'between's, which double their operand, cost no more than 200 steps. */
static void compile(struct compiler *c, const struct term *term)
{
    bool is_true = term_is_atom(term, STR("true"));

    if (c->error)
        return;
    if (term->kind == TERM_TUPLE)
        compile_tuple(c, term);
    else if (term->kind == TERM_INTEGER)
        emit(c, SQL_CONSTANT, (struct amqp10_value){.type = AMQP10_LONG, .integer = term->integer});
    else if (term->kind == TERM_FLOAT)
        emit(c, SQL_CONSTANT,
             (struct amqp10_value){.type = AMQP10_DOUBLE, .real = strtod(term->text.data, NULL)});
    else if (term->kind == TERM_BINARY)
        emit(c, SQL_CONSTANT, (struct amqp10_value){.type = AMQP10_STRING, .bytes = term->text});
    else if (is_true || term_is_atom(term, STR("false")))
        emit(c, SQL_CONSTANT, (struct amqp10_value){.type = AMQP10_BOOLEAN, .number = is_true});
    else
        fail(c, "a value is neither a number, a binary nor a boolean");
}

/* ---- the program ---- */

/* Returns the first step that has the text of step `i`. 'between' repeats its operand, whose text is kept only once. */
static uint32_t first_with_text(const struct compiler *c, uint32_t i)
{
    uint32_t first = 0;

    while (c->steps[first].value.bytes.data != c->steps[i].value.bytes.data)
        first++;
    return first;
}

static struct sql_program *keep_program(const struct compiler *c)
{
    size_t size = sizeof(struct sql_program) + c->count * sizeof *c->steps;
    struct sql_program *program;
    char *texts;

    for (uint32_t i = 0; i < c->count; i++)
        size += first_with_text(c, i) == i ? c->steps[i].value.bytes.len : 0;
    program = mem_alloc(size);
    program->count = c->count;
    texts = (char *)&program->steps[c->count];
    for (uint32_t i = 0; i < c->count; i++) {
        uint32_t first = first_with_text(c, i);
        program->steps[i] = c->steps[i];
        program->steps[i].value.bytes = first == i ? str_place(c->steps[i].value.bytes, &texts)
                                                   : program->steps[first].value.bytes;
    }
    return program;
}

struct sql_program *jms_selector_compile(struct str text, char error[JMS_SELECTOR_ERROR_MAX])
{
    struct sql_program *program = NULL;
    struct compiler c = {0};
    struct arena arena = {0};
    struct term_error mistake;
    struct term *tree = NULL;

    if (text.len > SELECTOR_TEXT_MAX)
        fail(&c, "it is longer than 16384 bytes");
    else if (term_parse(&arena, text, &tree, &mistake) != 0)
        fail(&c, mistake.reason);
    else
        compile(&c, tree);
    if (c.error)
        snprintf(error, JMS_SELECTOR_ERROR_MAX, "%s", c.error);
    else
        program = keep_program(&c);
    arena_fini(&arena);
    return program;
}
