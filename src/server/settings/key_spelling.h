/* SPDX-License-Identifier: Apache-2.0 */
/* Typing errors in keys: which ones a row with a * would hide, and what was meant. */
#ifndef TOKKI_SERVER_KEY_SPELLING_H
#define TOKKI_SERVER_KEY_SPELLING_H

#include "base/config/config_items.h"
#include "base/spelling.h"

/* Returns "; did you mean 'KEY'?" or "". Fills `spelling`, which holds the text. */
const char *key_spelling_hint(struct str name, struct spelling *spelling);
bool key_spelling_is_near_a_key(struct str name);
/* Is it near a key that says who may connect, or where? */
bool key_spelling_is_near_access(struct str name);

enum key_spelling {
    KEY_SPELLING_KNOWN,
    KEY_SPELLING_WARN, /* Only the * of a row without effect matches the key. */
    KEY_SPELLING_STOP, /* The same, and the key that was meant may restrict access. */
};

/* The item must have a row. */
enum key_spelling key_spelling_judge(const struct config_item *item);

#endif
