/* SPDX-License-Identifier: Apache-2.0 */
/* Definition: the table that describes a shovel or an upstream. How its keys are read and checked. */
#ifndef TOKKI_LINKS_DEFINITION_H
#define TOKKI_LINKS_DEFINITION_H

#include "core/refusal.h"
#include "core/table.h"

/* ---- reading a checked definition; old names of keys are found, too ---- */

bool definition_find(struct str definition, const char *key, struct table_value *out);
/* A text, or the entries of a table. `data` is NULL when the key is missing. */
struct str definition_bytes(struct str definition, const char *key);
struct str definition_text(struct str definition, const char *key, struct str otherwise);
int64_t definition_number(struct str definition, const char *key, int64_t otherwise);
bool definition_flag(struct str definition, const char *key);
bool definition_says(struct str definition, const char *key, const char *word);

/* A key has one URI or a list of them. `turn` counts round the list. "": there is none. */
size_t definition_uri_count(struct str definition, const char *key);
struct str definition_uri(struct str definition, const char *key, uint64_t turn);

/* ---- checking ---- */

/* The longest address of AMQP 1.0 is "/exchanges/NAME/KEY", and percent-encoding can triple both parts. */
#define DEFINITION_ADDRESS_MAX (12U + 2U * 3U * UINT8_MAX)

enum key_type {
    KEY_NAME,    /* a text of at most 255 bytes */
    KEY_ADDRESS, /* a text of at most DEFINITION_ADDRESS_MAX bytes */
    KEY_WORD,
    KEY_NUMBER, /* or one of the words */
    KEY_FLAG,
    KEY_TABLE,
    KEY_URIS,
    KEY_METHODS, /* encoded declarations of a static shovel; JSON cannot have them */
    KEY_ANY,
};

/* The last of a list has no name. */
struct definition_key {
    const char *name;
    enum key_type type;
    bool is_required;
    const char *words; /* with a space between */
    int64_t least;
    int64_t most;
};

/* Mistakes in the parameter `name`, a line for each. refusal.code 0: there is none. */
struct mistakes {
    struct str name;
    struct refusal refusal;
};

PRINTF_LIKE(2, 3) void definition_complain(struct mistakes *mistakes, const char *format, ...);
void definition_check(struct str definition, const struct definition_key *keys,
                      struct mistakes *mistakes);

#endif
