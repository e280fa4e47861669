/* SPDX-License-Identifier: Apache-2.0 */
/* What configuration files say, whatever their format: "key = value", and where it stands. */
#ifndef TOKKI_BASE_CONFIG_ITEMS_H
#define TOKKI_BASE_CONFIG_ITEMS_H

#include "base/arena.h"
#include "base/lines.h"

struct config_item {
    struct str key;    /* with dots: "listeners.tcp.default" */
    struct str value;  /* ends in NUL, as the key does */
    const char *file;  /* or "environment", "command line" */
    uint32_t line;     /* 0: it has none */
    bool is_secret;    /* the value was encrypted, so it is never shown */
    bool is_of_conf;   /* A file in the format of rabbitmq.conf has it. */
    bool is_literal;   /* The value is the content of a file, so $(name) in it is text. */
    bool is_term;      /* It was an Erlang term, whose name RabbitMQ does not check. */
    bool is_undefined; /* It was the atom "undefined". */
};

/* In the order read: of two items with the same key the later one counts.
 *
 * Owner: the caller. Thread: one at a time. Freed by: config_items_fini. A zeroed struct is empty. */
struct config_items {
    struct config_item *all;
    size_t count;
    size_t capacity;
    struct str warnings;    /* Each of its lines is about a file or a line that has no effect. */
    uint32_t missing_files; /* This many files that variables name do not exist. */
    struct arena arena;     /* holds all texts */
};

struct config_error {
    char file[256];
    uint32_t line;
    char reason[256];
};

/* Add "FILE:LINE: reason" to all that is wrong; line 0: it has none. */
PRINTF_LIKE(4, 5)
void config_complain(struct lines *errors, const char *file, uint32_t line, const char *format,
                     ...);

/* The whole file. Errors: -errno, ERR_USAGE. */
MUST_CHECK int config_load_file(struct arena *arena, const char *path, struct str *out,
                                struct config_error *error);

/* The same for a text, which saved_text_normalize has been applied to. A NUL follows it. */
MUST_CHECK int config_load_text(struct arena *arena, const char *path, struct str *out,
                                struct config_error *error);

/* Adds a line to the warnings. */
PRINTF_LIKE(2, 3) void config_warn(struct config_items *items, const char *format, ...);

/* Returns the pattern for glob() that matches only `path`. */
struct str config_glob_literal(struct arena *arena, struct str path);

/* A dot behind a backslash belongs to its part of a key: "users.anna\.b.tags" has three parts. This takes the first
 * part and its dot off `*rest`, and returns the part as it is written. */
struct str config_key_cut(struct str *rest);
/* Returns the name that a part stands for: "anna.b". */
struct str config_key_name(struct arena *arena, struct str part);

/* Returns `text` between two marks, as it would stand in a file of Erlang terms. */
struct str config_quote(struct arena *arena, struct str text, char mark);

/* All texts are copied. */
void config_items_add(struct config_items *items, struct str key, struct str value,
                      const char *file, uint32_t line);
/* Add copies of all items of `more`. */
void config_items_append(struct config_items *items, const struct config_items *more);
void config_items_fini(struct config_items *items);

/* The last item with this key, or NULL. */
const struct config_item *config_items_find(const struct config_items *items, struct str key);

/* Add what a file in the format of rabbitmq.conf says, with the files that it includes; docs/configuration.md has the
 * syntax. -errno, or ERR_USAGE: `errors` has got a line for each that is wrong, and `items` the others. */
int config_read_conf(struct config_items *items, const char *path, struct lines *errors);
/* Call this once, when all such files are read. It drops the lines that later ones replace, and puts the value of a
 * key or of an environment variable in the place of each $(name). Errors as above. */
int config_resolve_conf(struct config_items *items, struct lines *errors);

/* Does the file begin as a list of Erlang terms does? */
bool config_begins_with_list(const char *path);

/* Add what a file of Erlang terms says (rabbitmq.config, advanced.config). Its keys are paths:
 * [{rabbit, [{tcp_listeners, [5672, {"::1", 5673}]}, {disk_free_limit, {absolute, "1GB"}}]}]. gives
 *
 *     rabbit.tcp_listeners.1 = 5672
 *     rabbit.tcp_listeners.2 = ::1:5673
 *     rabbit.disk_free_limit.absolute = 1GB
 *
 * A map counts as a list of pairs. An empty one has the value "[]", {127,0,0,1} the value "127.0.0.1", and {encrypted, <<"x">>} the value "encrypted:x".
 * Errors as above. */
int config_read_terms(struct config_items *items, const char *path, struct lines *errors);

/* Add what one term says about the setting `path`, such as "rabbit.heartbeat". `text` has no full stop. Errors as above. */
int config_read_term(struct config_items *items, struct str path, struct str text,
                     const char *source, struct lines *errors);

/* Add the settings in arguments for an Erlang system: "-rabbit consumer_timeout 3600000 +P 1000000" has one, and so have the
 * kernel's parameters for the distribution port. All else is passed over. `source` is the items' file. */
int config_read_arguments(struct config_items *items, struct str text, const char *source,
                          struct lines *errors);

#endif
