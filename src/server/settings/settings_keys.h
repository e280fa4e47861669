/* SPDX-License-Identifier: Apache-2.0 */
/* One row per configuration key. */
#ifndef TOKKI_MAIN_SETTINGS_KEYS_H
#define TOKKI_MAIN_SETTINGS_KEYS_H

#include "server/settings/settings.h"
#include "server/settings/value_rules.h"

/* May its value be looked up by its key only? Else it is in a field. */
static inline bool setting_key_is_item(const struct setting_key *key)
{
    return key->type == SETTING_LOG || key->type == SETTING_ITEM;
}

/* Is this the name of a key that holds a password or the like? */
bool setting_name_is_secret(struct str name);

/* May a start pass over this item with a warning, as RabbitMQ does with a term that nothing reads? */
bool setting_is_unknown_term(const struct config_item *item);

/* Would a start that is not lenient accept this item, if no other item contradicts it? */
bool setting_is_usable(const struct config_item *item);

/* These values work even if their key needs a missing feature. Both members are patterns, as above. */
struct allowed_value {
    const char *name;
    const char *value;
};
extern const struct allowed_value allowed_values[];
extern const size_t allowed_value_count;

struct value_feature {
    const char *feature; /* NULL: none */
    enum key_effect effect;
};

/* Others than key_lookup.c read the table by setting_key_next. */
extern const struct setting_key setting_keys[];
extern const size_t setting_key_count;
/* These parts of the table have files of their own. Their fields are in struct settings. */
extern const struct key_group http_keys;
extern const struct key_group login_keys;

/* A place in the table of keys. All 0 is its beginning. */
struct key_walk {
    size_t row;
    size_t row_of_group;
};
/* Returns the keys in their order, with those of the protocols, and then NULL. */
const struct setting_key *setting_key_next(struct key_walk *walk);
/* The same with the rows that only rename. */
const struct setting_key *setting_row_next(struct key_walk *walk);
/* Does `name` fit a row's pattern? $ is one part, and a * at the end is anything. */
bool setting_name_fits(const char *pattern, struct str name);

static inline bool setting_keys_share_field(const struct setting_key *a,
                                            const struct setting_key *b)
{
    return a->group == b->group && a->field == b->field;
}

/* Where the value of a key that has a field is. */
void *setting_field(const struct settings *settings, const struct setting_key *key);

/* What an item waits for, by its key and its value. */
struct value_feature setting_needs(const struct config_item *item);

#endif
