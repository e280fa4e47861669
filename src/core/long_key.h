/* SPDX-License-Identifier: Apache-2.0 */
/* Routing and binding keys above 255 bytes, which AMQP 0-9-1 cannot express. */
#ifndef TOKKI_CORE_LONG_KEY_H
#define TOKKI_CORE_LONG_KEY_H

#include "base/attr.h"
#include "base/str.h"

/* Messages and bindings have room for 255 bytes, so they hold a long key in its short form: its start, a slash and its
 * SHA-256. No MQTT topic has a slash in its key. The whole key is in a hidden header of the message, or in an argument
 * of the binding. Topic exchanges, topic permissions and deliveries over STOMP and AMQP 1.0 use the whole key, and
 * everything else uses the short form. */
#define LONG_KEY_FIELD STR("x-whole-key")
/* What that field takes in a table, without the key. */
#define LONG_KEY_FIELD_BYTES 17U
/* A key of 255 bytes can have as many words. Recursive searches go no deeper. */
#define SHORT_KEY_WORDS_MAX 256U
/* The start ends before a character of UTF-8 that does not fit. */
#define SHORT_FORM_MIN (UINT8_MAX - 3U)

/* Returns `name` if it has at most `max` bytes. Otherwise it writes the name's start, `mark` and the name's SHA-256
 * into `room`, which has `max` bytes. The result is stored, so this form must not change. */
struct str name_shorten(struct str name, size_t max, char mark, char *room);

static inline struct str long_key_shorten(struct str key, char room[UINT8_MAX])
{
    return name_shorten(key, UINT8_MAX, '/', room);
}

/* Is `whole` a long key with this short form? */
bool long_key_has_short_form(struct str whole, struct str key);

/* The slow part of long_key_whole. */
COLD struct str long_key_find(struct str key, struct str table);

/* Returns the long key in `table` if `key` is its short form, and otherwise `key`. */
static inline struct str long_key_whole(struct str key, struct str table)
{
    return LIKELY(key.len < SHORT_FORM_MIN) ? key : long_key_find(key, table);
}

#endif
