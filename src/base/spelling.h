/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the name that a mistyped key, option or command was meant to be. */
#ifndef TOKKI_BASE_SPELLING_H
#define TOKKI_BASE_SPELLING_H

#include "base/str.h"

#define SPELLING_NAME_MAX 256

/* Set `typed`, leave the rest 0, and offer all known names.
 * Owner: the caller, who also keeps `typed` alive. Thread: any one. Freed by: nobody. */
struct spelling {
    struct str typed;
    size_t slips; /* between `typed` and `best`; 0 until a name is near enough */
    bool is_tie;  /* Another name is as near as `best`. */
    char best[SPELLING_NAME_MAX];
    char hint[SPELLING_NAME_MAX + 32];
};

/* Borrows `name`. A name that equals the typed one is no correction, and is ignored. */
void spelling_offer(struct spelling *spelling, struct str name);
/* Returns the name that was meant, or NULL if none or several are near. */
const char *spelling_best(const struct spelling *spelling);
/* Returns "; did you mean 'NAME'?" with `prefix` before the name, or "". The text is in `spelling`. */
const char *spelling_hint(struct spelling *spelling, const char *prefix);
/* The name in a word of the command line: "port" of "--port=1". The value may be a secret. */
struct str spelling_option_name(const char *word);

#endif
