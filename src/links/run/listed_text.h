/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a text of a row that a management API lists. */
#ifndef TOKKI_LINKS_RUN_LISTED_TEXT_H
#define TOKKI_LINKS_RUN_LISTED_TEXT_H

#include "base/str.h"

#include <jansson.h>

/* The result is borrowed. It is empty if the member is missing or no text. */
static inline struct str listed_text(const json_t *row, const char *key)
{
    const json_t *value = json_object_get(row, key);

    return json_is_string(value) ? str_of(json_string_value(value), json_string_length(value))
                                 : STR("");
}

#endif
