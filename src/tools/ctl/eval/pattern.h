/* SPDX-License-Identifier: Apache-2.0 */
/* Compares an Erlang expression with a pattern, token by token. Nothing is evaluated. */
#ifndef TOKKI_TOOLS_CTL_PATTERN_H
#define TOKKI_TOOLS_CTL_PATTERN_H

#include "base/attr.h"

#define PATTERN_VALUES_MAX 16U

/* What stood in the placeholders of a pattern, in their order, without quotes and escapes.
 * Owner: the caller of pattern_match. Freed by: pattern_values_fini. */
struct pattern_values {
    char *all[PATTERN_VALUES_MAX];
    unsigned count;
};

/* White space and comments do not count. A pattern is Erlang with these placeholders:
 *   $text    "a", <<"a">>, <<"a"/utf8>> or list_to_binary("a")
 *   $texts   a list of them, which gives a value for each; it must be the last placeholder
 *   $atom    a, 'a' or list_to_atom("a")
 *   $number  decimal digits
 *   $term    any argument of a function, as it is written
 *   $block   begin, case, fun or if, up to its end; it gives no value
 * `out` is empty unless the result is true. */
MUST_CHECK bool pattern_match(const char *pattern, const char *expression,
                              struct pattern_values *out);
/* The values are overwritten, because one of them may be a password. */
void pattern_values_fini(struct pattern_values *values);

#endif
