/* SPDX-License-Identifier: Apache-2.0 */
/* RabbitMQ starts without a file that a variable names, and container images rely on that: they set the variable, and
 * their users may or may not mount the file. We start too, with a warning. */
#include "server/config/config_files.h"

#include "server/config/environment.h"
#include "server/settings/settings_keys.h"

#include <errno.h>
#include <glob.h>
#include <sys/stat.h>
#include <unistd.h>

#define DIRECTORY "/etc/rabbitmq"

struct search {
    struct config_items *items;
    struct lines *errors;
    struct arena arena;
};

static bool ends_with(const char *text, const char *end)
{
    size_t len = strlen(text);
    return len >= strlen(end) && strcmp(text + len - strlen(end), end) == 0;
}

static bool is_directory(const char *path)
{
    struct stat status;
    return stat(path, &status) == 0 && S_ISDIR(status.st_mode);
}

/* Docker makes a directory where it is told to mount a file that does not exist. */
static bool is_file(const char *path)
{
    return access(path, F_OK) == 0 && !is_directory(path);
}

/* A file that may be there but cannot be reached must stop the start: it may restrict access. */
static bool is_absent(const char *path)
{
    return access(path, F_OK) == 0 ? is_directory(path) : errno == ENOENT || errno == ENOTDIR;
}

static void warn_if_directory(struct search *search, const char *path)
{
    if (is_directory(path))
        config_warn(search->items,
                    "'%s' is a directory, so it has no effect; if it is mounted, check its source",
                    path);
}

/* ---- the main file and advanced.config ---- */

/* People write the name without its ending, too. */
static const char *complete_name(struct search *search, const char *name)
{
    const char *config = arena_print(&search->arena, "%s.config", name).data;

    if (ends_with(name, ".conf") || ends_with(name, ".config") || is_file(name))
        return name;
    return is_file(config) ? config : arena_print(&search->arena, "%s.conf", name).data;
}

/* Returns NULL when the variable is set and names no file. */
static const char *named_file(struct search *search, const char *variable)
{
    const char *path = complete_name(search, environment_value(variable));

    if (!is_absent(path))
        return path;
    search->items->missing_files++;
    config_warn(search->items, "$RABBITMQ_%s names '%s', which %s, so it has no effect", variable,
                environment_value(variable),
                is_directory(environment_value(variable)) ? "is a directory" : "does not exist");
    return NULL;
}

static const char *main_file(struct search *search, const char *option)
{
    bool has_older = is_file(DIRECTORY "/rabbitmq.config");

    if (option)
        return complete_name(search, option);
    if (environment_value("CONFIG_FILE"))
        return named_file(search, "CONFIG_FILE");
    warn_if_directory(search, DIRECTORY "/rabbitmq.conf");
    warn_if_directory(search, DIRECTORY "/rabbitmq.config");
    if (!is_file(DIRECTORY "/rabbitmq.conf"))
        return has_older ? DIRECTORY "/rabbitmq.config" : NULL;
    if (has_older)
        config_warn(search->items,
                    DIRECTORY "/rabbitmq.config is not read, because rabbitmq.conf is there; "
                              "RabbitMQ reads it instead, so remove the one that you do not use");
    return DIRECTORY "/rabbitmq.conf";
}

static const char *advanced_file(struct search *search)
{
    if (environment_value("ADVANCED_CONFIG_FILE"))
        return named_file(search, "ADVANCED_CONFIG_FILE");
    warn_if_directory(search, DIRECTORY "/advanced.config");
    return is_file(DIRECTORY "/advanced.config") ? DIRECTORY "/advanced.config" : NULL;
}

/* Without the usual ending the content tells the format. A pipe can be read only once, so it is not looked at. */
static bool has_terms(const char *path)
{
    struct stat status;

    return ends_with(path, ".config") ||
           (stat(path, &status) == 0 && S_ISREG(status.st_mode) && config_begins_with_list(path));
}

/* ---- conf.d ---- */

/* RabbitMQ reads every file of a directory that $RABBITMQ_CONFIG_FILES names. Version 0.7 read only the .conf files, so
 * notes and retired files such as 90-dev.disabled may lie there, and must stay without effect. */
static bool holds_only_settings(const char *path)
{
    struct config_items items = {0};
    struct lines errors = {0};
    bool holds = !strchr(strrchr(path, '/'), '.') && !ends_with(path, "~") &&
                 config_read_conf(&items, path, &errors) == 0;

    for (size_t i = 0; holds && i < items.count; i++)
        holds = setting_key_find(items.all[i].key) != NULL;
    lines_fini(&errors);
    config_items_fini(&items);
    return holds;
}

/* glob() sorts by name, as RabbitMQ does. */
static void read_more_files(struct search *search)
{
    const char *named = environment_value("CONFIG_FILES");
    const char *pattern = named ? named : DIRECTORY "/conf.d/*.conf";
    bool is_whole_directory = is_directory(pattern);
    glob_t found = {0};

    if (is_whole_directory)
        pattern = arena_print(&search->arena, "%s/*",
                              config_glob_literal(&search->arena, str_from_c(pattern)).data)
                      .data;
    (void)glob(pattern, GLOB_BRACE, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        const char *path = found.gl_pathv[i];
        if (ends_with(path, ".conf"))
            warn_if_directory(search, path);
        if (is_absent(path))
            continue;
        if (is_whole_directory && !ends_with(path, ".conf") && !holds_only_settings(path))
            config_warn(search->items, "'%s' is not read; give it the ending .conf if it should be",
                        path);
        else if (ends_with(path, ".config"))
            config_read_terms(search->items, path, search->errors);
        else
            config_read_conf(search->items, path, search->errors);
    }
    globfree(&found);
}

/* ---- all ---- */

/* Of two items for one setting the later one counts, but in these files the absolute limit wins in either order. */
static void prefer_absolute(struct config_items *items, struct str absolute, struct str relative)
{
    const struct config_item *winner = config_items_find(items, absolute);
    const struct config_item *loser = config_items_find(items, relative);

    if (!winner || !loser)
        return;
    config_warn(items, "%s:%u: '%s' has no effect, because '%s' is set too", loser->file,
                loser->line, relative.data, absolute.data);
    if (winner < loser) {
        struct config_item earlier = *winner;
        items->all[winner - items->all] = *loser;
        items->all[loser - items->all] = earlier;
    }
}

/* In these files, "none" wins over all listeners of its list, wherever they stand. So it goes behind the last one. */
static void prefer_no_listener(struct config_items *items)
{
    for (size_t i = 0; i < items->count; i++) {
        const struct config_item none = items->all[i];
        const struct setting_key *list = setting_key_find(none.key);

        if (!list || list->type != SETTING_LISTENER || !str_equals(none.value, STR("none")))
            continue;
        for (size_t later = i + 1; later < items->count; later++) {
            const struct config_item item = items->all[later];
            const struct setting_key *key = setting_key_find(item.key);

            if (!key || key->type != SETTING_LISTENER || !setting_keys_share_field(key, list) ||
                str_equals(item.key, none.key))
                continue;
            config_warn(items, "%s:%u: '%s' has no effect, because '%s' is none", item.file,
                        item.line, item.key.data, none.key.data);
            items->all[i] = item;
            items->all[later] = none;
            break;
        }
    }
}

/* Erlang terms override the lines of all other files, also when they are in the main file. RabbitMQ does not read
 * advanced.config beside such a main file, so the main file wins. */
void config_files_read(struct config_items *items, const char *option, struct lines *errors)
{
    struct search search = {.items = items, .errors = errors};
    const char *main_path = main_file(&search, option);
    const char *advanced = advanced_file(&search);
    bool main_has_terms = main_path && has_terms(main_path);
    bool advanced_has_terms = advanced && has_terms(advanced);

    if (main_path && !main_has_terms)
        config_read_conf(items, main_path, errors);
    read_more_files(&search);
    if (advanced && !advanced_has_terms)
        config_read_conf(items, advanced, errors);
    config_resolve_conf(items, errors);
    prefer_absolute(items, STR("vm_memory_high_watermark.absolute"),
                    STR("vm_memory_high_watermark.relative"));
    prefer_absolute(items, STR("disk_free_limit.absolute"), STR("disk_free_limit.relative"));
    prefer_no_listener(items);
    if (advanced_has_terms)
        config_read_terms(items, advanced, errors);
    if (main_has_terms)
        config_read_terms(items, main_path, errors);
    arena_fini(&search.arena);
}
