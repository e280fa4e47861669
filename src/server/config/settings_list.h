/* SPDX-License-Identifier: Apache-2.0 */
/* Every setting in effect, as text, and where it comes from. */
#ifndef TOKKI_MAIN_SETTINGS_LIST_H
#define TOKKI_MAIN_SETTINGS_LIST_H

#include "server/settings/settings.h"

struct setting_row {
    const char *name;
    char value[600];
    char source[300]; /* "FILE:LINE", "$VARIABLE", "--option"; "" for a default */
};

/* Call `each` for every setting that this version knows. What a reload cannot change is that of `started`, the rest
 * that of `current` (perhaps the same). `limits` are those that the node has now, NULL when none runs: one that
 * `current` does not have was set by an administrator. */
void settings_list(const struct settings *started, const struct settings *current,
                   const struct limits *limits,
                   void (*each)(void *context, const struct setting_row *row), void *context);

/* Fills `row->value` from the field of `key`. Secrets are hidden. */
void settings_list_value(const struct settings *settings, const struct setting_key *key,
                         struct setting_row *row);

/* Prints a line for each row of the table of keys: its name, its effect and a remark, with tabs between. */
void settings_print_keys(void);

#endif
