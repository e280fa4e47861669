/* SPDX-License-Identifier: Apache-2.0 */
/* Tokens of an SQL expression, and the program for a stack machine that they become. */
#ifndef TOKKI_SRC_CORE_AMQP10_SQL_INTERNAL_H
#define TOKKI_SRC_CORE_AMQP10_SQL_INTERNAL_H

#include "core/amqp10/sql.h"

/* Tokens, most of which are steps of a program, too. */
enum sql_kind {
    SQL_END,
    /* These push a value. */
    SQL_CONSTANT,
    SQL_PRIORITY,
    SQL_PROPERTY,             /* value.number: which */
    SQL_APPLICATION_PROPERTY, /* value.bytes: its name */
    SQL_UTC,
    /* These replace the top one. */
    SQL_NOT,
    SQL_KEEP_SIGN,
    SQL_NEGATE,
    SQL_IS,   /* NULL */
    SQL_LIKE, /* value.bytes: the pattern; value.count: the bytes of its escape, lowest first, or 0 */
    /* These replace the top two. */
    SQL_OR,
    SQL_AND,
    SQL_EQUAL,
    SQL_UNEQUAL,
    SQL_LESS,
    SQL_LESS_EQUAL,
    SQL_GREATER,
    SQL_GREATER_EQUAL,
    SQL_PLUS,
    SQL_MINUS,
    SQL_TIMES,
    SQL_DIVIDE,
    SQL_MODULO,
    SQL_IN, /* replaces value.count values and the one below them */
    /* Only tokens. */
    SQL_OPEN,
    SQL_CLOSE,
    SQL_COMMA,
    SQL_NULL,
    SQL_ESCAPE,
};

struct sql_token {
    enum sql_kind kind;
    struct amqp10_value value;
};

/* It has at most SQL_TOKENS_MAX steps. The bytes that they point to follow in the same allocation. */
struct sql_program {
    uint32_t count;
    struct sql_token steps[];
};

struct sql_lexer {
    struct str rest;
    struct writer texts; /* with room for as many bytes as the expression has */
    uint32_t count;
    const char *error; /* the first one */
};

/* SQL_END at the end, and after an error. */
struct sql_token sql_next_token(struct sql_lexer *lexer);

static inline void sql_fail(struct sql_lexer *lexer, const char *error)
{
    if (!lexer->error)
        lexer->error = error;
}

#endif
