/* SPDX-License-Identifier: Apache-2.0 */
/* The macros that write rows of configuration keys. Only files with such a table include this. */
#ifndef TOKKI_BASE_KEY_ROWS_H
#define TOKKI_BASE_KEY_ROWS_H

#include "base/config/setting_key.h"

/* The file defines KEYS_STRUCT, the type that holds the values, and KEYS_GROUP, its struct key_group or NULL.
 * After its fixed arguments each macro takes further members: .term, .initial, WORDS(...). */

/* clang-format off */
#define WORKS(key, kind, member, from, to, ...) \
    {.name = (key), .type = (kind), .group = KEYS_GROUP, .field = offsetof(KEYS_STRUCT, member), \
     .least = (from), .most = (to), __VA_ARGS__}
#define WORDS(...) .words = (const struct value_word[]){__VA_ARGS__, {NULL, 0}}
/* The field holds the text, which a rule checks. */
#define CHOICE(key, member, check, ...) WORKS(key, SETTING_TEXT, member, 0, 0, .rule = &(check), __VA_ARGS__)
/* The field holds the number of one of its WORDS. No plain number is in its range. */
#define ENUM(key, member, ...) WORKS(key, SETTING_ENUM, member, 1, 0, __VA_ARGS__)
/* The key has no field. Its value is looked up when all keys have been read. */
#define ITEM(key, check, ...) {.name = (key), .type = SETTING_ITEM, .rule = &(check), __VA_ARGS__}

/* The key needs a feature that is not built, and is known to be harmless to pass over. */
#define LATER(key, needs, ...) {.name = (key), .effect = KEY_LATER, .feature = (needs), __VA_ARGS__}
/* The same for a key that restricts access or turns on encryption, and for any that is not known to be harmless. */
#define GUARD(key, needs, ...) {.name = (key), .effect = KEY_GUARD, .feature = (needs), __VA_ARGS__}
/* The key has no effect. The start goes on, and a warning has the sentence. */
#define WARNED(key, sentence, ...) {.name = (key), .effect = KEY_WARNED, .instead = (sentence), __VA_ARGS__}
/* No user can notice that the key has no effect. */
#define TUNING(key, ...) {.name = (key), .effect = KEY_TUNING, __VA_ARGS__}

/* A term for a family of keys, or a second term for one key. */
#define TERMS(keys, terms) {.name = (keys), .term = (terms), .only_renames = true}
/* The rows of a struct key_group count as if they stood here. */
#define KEYS_OF(keys) {.group = &(keys)}
/* clang-format on */

#define SIZE_MAX_BYTES (1ULL << 62)

#endif
