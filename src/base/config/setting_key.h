/* SPDX-License-Identifier: Apache-2.0 */
/* A key of the configuration, as a row of a table. key_rows.h has the macros that write rows. */
#ifndef TOKKI_BASE_SETTING_KEY_H
#define TOKKI_BASE_SETTING_KEY_H

#include "base/config/basic_rules.h"

#include <stdint.h>

/* What a key of the configuration is good for. */
enum key_effect {
    KEY_WORKS,
    KEY_LATER, /* its feature is not built: whoever sets it expects something that does not happen */
    KEY_GUARD, /* as KEY_LATER, but it restricts access or turns on encryption: no start passes over it */
    KEY_TUNING, /* it tunes the insides of RabbitMQ: nothing is missing without it */
    KEY_WARNED, /* It has no effect, which a user could notice but which does no harm. */
};

enum setting_type {
    SETTING_NONE,  /* not KEY_WORKS */
    SETTING_TEXT,  /* of at most `most` bytes, if that is not 0 */
    SETTING_STR,   /* the same in a struct str */
    SETTING_WORDS, /* a text to which each item adds a word, with a space between */
    SETTING_BOOL,
    SETTING_ENUM,   /* uint32_t: one of its `words` */
    SETTING_NUMBER, /* uint64_t, from `least` to `most` */
    SETTING_NUMBER32,
    SETTING_BYTES32,  /* likewise, or with KB or MB, which are 1024 and 1024 * 1024 here */
    SETTING_LIMIT,    /* a number from `least` on, or infinity */
    SETTING_SIZE,     /* bytes with a unit, or a fraction of the memory */
    SETTING_PART,     /* a fraction of the memory only */
    SETTING_LISTENER, /* PORT or IP:PORT, or none */
    SETTING_LOOPBACK, /* true or false for a user, a user of a list, or none */
    SETTING_LOG,      /* `rule` says what is good; log_settings_build looks it up */
    SETTING_ITEM,     /* likewise; user_settings.h and vhost_defaults.h */
};

/* A value that stands for a number, which may be out of the key's range. */
struct value_word {
    const char *word; /* NULL ends a list */
    uint64_t number;
};

struct key_group;

/* In `name` and `term`, $ stands for one part that the user chooses, and a * at the end for anything that follows. */
struct setting_key {
    const char *name; /* in rabbitmq.conf; NULL: the row stands for all rows of `group` */
    /* The name in files of Erlang terms. Every key is also known as "rabbit." or "rabbitmq_" and its name, so most need none.
     * What the * of `term` stands for takes the place of a * in `name`. */
    const char *term;
    bool
        only_renames; /* The row is no key. It gives another term to the keys that `name` matches. */
    /* The row catches the names of a family that no other row has. As terms they are unknown, so they cost only a warning. */
    bool is_fallback;
    /* For a row without effect that ends with * or $: the real keys' endings, with spaces between. Any other ending is
     * reported as a typing error. */
    const char *members;
    bool
        may_restrict; /* A mistyped member may be meant to restrict access, so it stops the start. */
    enum key_effect effect;
    const char *feature; /* KEY_LATER and KEY_GUARD wait for it. */
    const char *instead; /* For KEY_WARNED, a sentence about what the broker does instead. */
    /* For KEY_WARNED, the values that ask for what the broker does anyway, with spaces between. NULL: those that mean "off". */
    const char *agrees;
    enum setting_type type;
    const struct key_group *group; /* NULL: the field is in struct settings */
    size_t field;                  /* its offset */
    uint64_t least;
    uint64_t most;
    const char *initial; /* the default, as a file would have it; NULL: the struct's own default */
    const struct value_rule *rule;
    const struct value_word *words; /* or NULL */
};

/* Keys that are declared outside of server/, with the struct that holds their values. Their rows name no further group. */
struct key_group {
    const struct setting_key *rows;
    size_t count;
    const void *defaults; /* such a struct */
    size_t bytes;         /* of it */
};

#endif
