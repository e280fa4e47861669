/* SPDX-License-Identifier: Apache-2.0 */
/* How a nested Erlang term becomes items whose keys are paths with dots. */
#ifndef TOKKI_BASE_CONFIG_TERM_PATHS_H
#define TOKKI_BASE_CONFIG_TERM_PATHS_H

#include "base/config/config_items.h"
#include "base/config/term.h"

/* Where the items of one file go. */
struct flattener {
    struct config_items *items;
    struct arena *arena; /* for texts that are needed only while the file is read */
    const char *file;
};

/* ---- term_file.c ---- */

/* Adds the items of `term`, which stands at `path`. */
void term_flatten(const struct flattener *to, struct str path, const struct term *term);
/* Adds the items that `term` would have given where the file has an item with the key `path`. */
void term_flatten_for_item(const struct flattener *to, struct str path, const struct term *term);
/* Adds one item with the line of `origin`. */
void term_add_item(const struct flattener *to, struct str path, struct str value,
                   const struct term *origin);
/* Returns the term as it could stand in a file. */
struct str term_write(struct arena *arena, const struct term *term);

/* ---- term_forms.c ---- */

/* Adds the items of a term whose structure has a meaning of its own at this path. False means that it is an ordinary term. */
bool term_take_form(const struct flattener *to, struct str path, const struct term *term);

#endif
