/* SPDX-License-Identifier: Apache-2.0 */
/* Erlang's external term format, for the terms that a configuration has. It is what an encrypted value holds. */
#ifndef TOKKI_BASE_CONFIG_EXTERNAL_TERM_H
#define TOKKI_BASE_CONFIG_EXTERNAL_TERM_H

#include "base/config/term.h"

/* The text of an atom, a string or a binary is without quotes. That of any other term is as a file would have it. */
struct term_value {
    enum term_kind kind;
    struct str text;
};

static inline bool term_kind_has_members(enum term_kind kind)
{
    return kind == TERM_TUPLE || kind == TERM_LIST || kind == TERM_MAP;
}

/* Parses the text of a number, a tuple, a list or a map. NULL means that it is no term. */
struct term *term_value_parse(struct term_value value, struct arena *arena);

/* Returns the bytes, in `arena`. They have no data if the text is no term, or is longer than 65535 bytes. */
MUST_CHECK struct str external_term_write(struct term_value value, struct arena *arena);

/* False unless one term fills the bytes exactly. The text is in `arena` and ends with a NUL. */
MUST_CHECK bool external_term_read(struct str bytes, struct arena *arena, struct term_value *out);

#endif
