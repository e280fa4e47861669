/* SPDX-License-Identifier: Apache-2.0 */
/* Released versions start with anything in $RABBITMQ_SERVER_ERL_ARGS and in Erlang's own variables, so a mistake there stops
 * the start only if it may concern security. The other two variables are as strict as a file. */
#include "server/config/erlang_arguments.h"

#include "base/config/secret.h"
#include "server/config/environment.h"
#include "server/settings/settings_keys.h"

#include <stdlib.h>

/* The list errs on the side of refusing. */
static bool may_concern_security(struct str text)
{
    static const char *const parts[] = {
        "ssl",       "tls",          "auth",           "user",
        "pass",      "permission",   "listen",         "inet_dist",
        "interface", "credential",   "proxy",          "trust",
        "anonymous", "decoder",      "connection_max", "max_connections",
        "watermark", "total_memory", "disk_free"};

    for (size_t i = 0; i < ARRAY_LEN(parts); i++)
        if (memmem(text.data, text.len, parts[i], strlen(parts[i])))
            return true;
    return false;
}

static bool can_be_left_out(const struct config_item *item)
{
    const struct setting_key *key = setting_key_find(item->key);

    if (key && key->effect == KEY_LATER)
        return setting_missing_feature(item) != NULL;
    return !(key && key->effect == KEY_GUARD) && !may_concern_security(item->key) &&
           !str_starts_with(item->value, STR(SECRET_PREFIX)) && !setting_is_usable(item);
}

/* Erlang takes one level of quotes and backslashes off its own variables, as a shell would. */
static struct str unquote(struct arena *arena, const char *value)
{
    char *plain = arena_take(arena, strlen(value) + 1);
    size_t len = 0;
    char quote = '\0';

    for (const char *at = value; *at; at++) {
        if (quote ? *at == quote : *at == '\'' || *at == '"')
            quote = quote ? '\0' : *at;
        else
            plain[len++] = !quote && *at == '\\' && at[1] ? *++at : *at;
    }
    plain[len] = '\0';
    return str_of(plain, len);
}

/* `source` is the variable's name behind a '$'. */
static void read_tolerantly(struct config_items *items, const char *source, struct lines *errors,
                            struct lines *warnings)
{
    const char *value = getenv(source + 1);
    struct config_items found = {0};
    struct str text;

    if (!value)
        return;
    text = str_starts_with(str_from_c(source), STR("$ERL_")) ? unquote(&found.arena, value)
                                                             : str_from_c(value);
    if (config_read_arguments(&found, text, source,
                              may_concern_security(text) ? errors : warnings) != 0)
        lines_add(warnings, "%s: the arguments after that have no effect", source);
    for (size_t i = 0; i < found.count; i++) {
        const struct config_item *item = &found.all[i];
        if (can_be_left_out(item))
            config_complain(
                warnings, item->file, 0,
                "'%s' has no effect: this version does not support the key or its value",
                item->key.data);
        else
            config_items_add(items, item->key, item->value, item->file, 0);
    }
    config_items_fini(&found);
}

static void read_strictly(struct config_items *items, const char *name, const char *source,
                          struct lines *errors)
{
    const char *value = environment_value(name);

    if (value)
        config_read_arguments(items, str_from_c(value), source, errors);
}

/* The variables are read in the order in which they reach Erlang's command line, so a later one overrides an earlier one. */
static void read_variables(struct config_items *items, struct lines *errors, struct lines *warnings)
{
    read_tolerantly(items, "$ERL_AFLAGS", errors, warnings);
    read_tolerantly(items, "$RABBITMQ_SERVER_ERL_ARGS", errors, warnings);
    read_strictly(items, "SERVER_START_ARGS", "$RABBITMQ_SERVER_START_ARGS", errors);
    read_strictly(items, "SERVER_ADDITIONAL_ERL_ARGS", "$RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS",
                  errors);
    read_tolerantly(items, "$ERL_FLAGS", errors, warnings);
    read_tolerantly(items, "$ERL_ZFLAGS", errors, warnings);
}

void erlang_arguments_read(struct config_items *items, struct lines *errors)
{
    struct lines warnings = {0};

    read_variables(items, errors, &warnings);
    lines_fini(&warnings);
}

static void warn_of_distribution_tls(const char *variable, struct lines *warnings)
{
    const char *arguments = environment_value(variable);

    if (arguments && strstr(arguments, "-ssl_dist_opt"))
        lines_add(warnings,
                  "the certificates of -ssl_dist_opt in $RABBITMQ_%s are not used: nodes and tools "
                  "always speak TLS, with certificates that are made of the cookie; keep the "
                  "cookie secret",
                  variable);
}

static void warn_of_files(struct lines *warnings)
{
    static const char *const variables[] = {"ERL_AFLAGS",
                                            "ERL_FLAGS",
                                            "ERL_ZFLAGS",
                                            "RABBITMQ_SERVER_ERL_ARGS",
                                            "RABBITMQ_SERVER_START_ARGS",
                                            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS"};

    for (size_t i = 0; i < ARRAY_LEN(variables); i++) {
        const char *arguments = getenv(variables[i]);

        if (arguments && strstr(arguments, "-args_file"))
            lines_add(warnings,
                      "the file of -args_file in $%s is not read; put its settings, such as "
                      "addresses of listeners, into that variable or rabbitmq.conf",
                      variables[i]);
    }
}

void erlang_arguments_warn(struct lines *warnings)
{
    struct config_items items = {0};
    struct lines errors = {0};

    read_variables(&items, &errors, warnings);
    warn_of_files(warnings);
    warn_of_distribution_tls("SERVER_ERL_ARGS", warnings);
    warn_of_distribution_tls("SERVER_START_ARGS", warnings);
    warn_of_distribution_tls("SERVER_ADDITIONAL_ERL_ARGS", warnings);
    lines_fini(&errors);
    config_items_fini(&items);
}
