/* SPDX-License-Identifier: Apache-2.0 */
/* Erlang terms as text: rabbitmq.config, advanced.config, enabled_plugins. */
#ifndef TOKKI_BASE_CONFIG_TERM_H
#define TOKKI_BASE_CONFIG_TERM_H

#include "base/arena.h"

#include <stdio.h>

enum term_kind {
    TERM_ATOM,
    TERM_INTEGER,
    TERM_FLOAT,
    TERM_STRING, /* "text" */
    TERM_BINARY, /* <<"text">> or <<1, 2>> */
    TERM_TUPLE,
    TERM_LIST,
    TERM_MAP, /* members are keys and values in turn */
};

/* Owner: the arena that term_parse was given. */
struct term {
    enum term_kind kind;
    uint32_t line;
    uint32_t count; /* of members */
    struct str
        text; /* without quotes and escapes; an integer in decimal, a float as it was written */
    int64_t integer;    /* TERM_INTEGER; the nearest one that fits */
    struct term *first; /* member of a tuple, list or map */
    struct term *next;  /* member of the same */
};

struct term_error {
    uint32_t line;
    char reason[120];
};

/* Read the one term that `text` holds, with its full stop. RabbitMQ evaluates its files, so integer arithmetic
 * and ++ are computed. Function calls, variables and improper lists are not read. ERR_CORRUPT: `error` says where and why. */
MUST_CHECK int term_parse(struct arena *arena, struct str text, struct term **out,
                          struct term_error *error);

/* Returns `text` without the blanks and comments at its beginning. */
struct str term_text_start(struct str text);

/* An atom gets quotes when it needs them. */
void term_print_atom(const char *text, FILE *to);

/* Is it the atom `name`? */
static inline bool term_is_atom(const struct term *term, struct str name)
{
    return term->kind == TERM_ATOM && str_equals(term->text, name);
}

#endif
