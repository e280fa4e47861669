/* SPDX-License-Identifier: Apache-2.0 */
/* Looked for, replaced by a variable, and what is missing named in the log. */
#include "server/node/enabled_plugins.h"

#include "base/config/plugins.h"
#include "base/err.h"
#include "base/log.h"

#include <stdlib.h>
#include <string.h>

struct str enabled_plugins_find(struct arena *arena, const struct settings *settings)
{
    const struct config_item *item = config_items_find(&settings->items, STR("tokkimq.data_dir"));
    bool is_named = item && (strcmp(item->file, "--data-dir") == 0 ||
                             strcmp(item->file, "$TOKKI_DATA_DIR") == 0);
    char *directory = realpath(settings->data_dir, NULL);
    struct str path =
        plugins_find_file(arena, directory ? directory : settings->data_dir, is_named);

    free(directory);
    return path;
}

static struct str take_name(const char **names)
{
    struct str name = str_of(*names, strcspn(*names, ", "));

    *names += name.len + (name.data[name.len] != '\0');
    return name;
}

static plugin_set read_names(const char *names)
{
    plugin_set set = 0;

    if (strcmp(names, "ALL") == 0)
        return (1ULL << plugin_count) - 1;
    while (*names) {
        struct str name = take_name(&names);
        if (name.len > 0 && !plugin_of(name))
            log_warn("unknown plugin is ignored; see 'rabbitmq-plugins list' for the names",
                     "name='%.*s' in=$RABBITMQ_ENABLED_PLUGINS", STR_ARG(name));
        set |= plugin_of(name);
    }
    return set;
}

void enabled_plugins_take_variable(const char *path)
{
    const char *names = getenv("RABBITMQ_ENABLED_PLUGINS");
    int rc = names ? plugins_write(path, read_names(names)) : 0;

    if (rc != 0)
        log_error("cannot write the enabled_plugins file; check its permissions, or set "
                  "RABBITMQ_ENABLED_PLUGINS_FILE",
                  "path='%s' error='%s'", path, err_text(rc));
}

void enabled_plugins_report(const char *path)
{
    struct config_error error;
    struct arena arena = {0};
    struct str names = STR("");
    struct lines lacking = {0};

    if (plugins_name_lacking(path, &lacking, &error) != 0)
        log_error("cannot read the enabled_plugins file; correct the file or its permissions",
                  "at=%s:%u reason=\"%s\"", error.file, error.line, error.reason);
    for (struct str rest = lines_end(&lacking); rest.len > 0;) {
        struct str name = lines_take(&rest);
        names =
            arena_print(&arena, "%.*s%s%.*s", STR_ARG(names), names.len ? "," : "", STR_ARG(name));
    }
    lines_fini(&lacking);
    if (names.len > 0)
        log_warn("enabled plugins that this version does not have are ignored; disable them if you "
                 "can do without them",
                 "names=%.*s", STR_ARG(names));
    arena_fini(&arena);
}

void enabled_plugins_name_lacking(const struct settings *settings, struct lines *names)
{
    const char *given = getenv("RABBITMQ_ENABLED_PLUGINS");
    struct config_error error;
    struct arena arena = {0};

    if (!given) /* enabled_plugins_foresee reports a file that cannot be read. */
        (void)!plugins_name_lacking(enabled_plugins_find(&arena, settings).data, names, &error);
    while (given && *given && strcmp(given, "ALL") != 0) {
        struct str name = take_name(&given);
        if (plugin_is_lacking(name))
            lines_add(names, "%.*s", STR_ARG(name));
    }
    arena_fini(&arena);
}

int enabled_plugins_read(const char *path, plugin_set *out, struct lines *errors)
{
    struct config_error error;
    int rc = plugins_read(path, out, &error);

    if (rc == 0)
        *out = plugins_with_needs(*out);
    else
        config_complain(errors, error.file, error.line, "%s", error.reason);
    return rc;
}

int enabled_plugins_foresee(struct arena *arena, const struct settings *settings, plugin_set *out,
                            struct lines *errors)
{
    const char *names = getenv("RABBITMQ_ENABLED_PLUGINS");

    if (!names)
        return enabled_plugins_read(enabled_plugins_find(arena, settings).data, out, errors);
    *out = plugins_with_needs(read_names(names));
    return 0;
}
