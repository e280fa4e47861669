/* SPDX-License-Identifier: Apache-2.0 */
/* The tool changes the file itself, so that it works without a node, too; a node that runs is told. */
#include "tools/ctl/node/plugins_command.h"

#include "base/config/node_place.h"
#include "base/config/plugins.h"
#include "base/err.h"
#include "base/escape.h"
#include "tools/ctl/cli/help.h"
#include "tools/ctl/client/ask.h"
#include "tools/ctl/client/far_node.h"
#include "tools/ctl/node/status.h"

#include <errno.h>
#include <regex.h>
#include <stdio.h>
#include <stdlib.h>

/* Owner: a command. Freed by: plugin_file_fini. */
struct plugin_file {
    struct arena arena;
    const char *path;
    const char *source;  /* It is read in place of `path`. */
    const char *version; /* of every plugin */
    bool is_offline;
    plugin_set explicitly;
    plugin_set all; /* with what they need */
};

/* ---- the file ---- */

/* The node says where it is; without one it is where the node would look. */
static void find_file(struct invocation *invocation, struct plugin_file *out)
{
    struct client_place place;
    json_t *node = NULL;
    const char *source;
    const char *path;

    out->is_offline = invocation_option(invocation, "offline") || !node_answers(invocation);
    if (!out->is_offline)
        node = node_description(invocation);
    out->version = node_rabbitmq_version(invocation, !out->is_offline);
    path = json_string_value(json_object_get(node, "enabled_plugin_file"));
    source = json_string_value(json_object_get(node, "enabled_plugin_source"));
    if (path) {
        out->path = arena_copy(&out->arena, str_from_c(path)).data;
        out->source = source ? arena_copy(&out->arena, str_from_c(source)).data : out->path;
    } else {
        bool is_named = invocation->data_dir || getenv("TOKKI_DATA_DIR");

        client_find_place(invocation, &place);
        out->path = plugins_find_file(&out->arena, place.data_dir, is_named).data;
        out->source = plugins_source(out->path);
    }
    json_decref(node);
}

static int open_file(struct invocation *invocation, struct plugin_file *out)
{
    struct config_error error;

    *out = (struct plugin_file){0};
    if (!invocation_option(invocation, "offline") && far_node_refuses(invocation))
        return EXIT_UNAVAILABLE;
    if (!client_become_owner(invocation))
        return EXIT_UNAVAILABLE;
    find_file(invocation, out);
    if (plugins_read_source(out->source, &out->explicitly, &error) == 0) {
        out->all = plugins_with_needs(out->explicitly);
        return EXIT_SUCCESS;
    }
    print_errorf("%s:%u: %s", error.file, error.line, error.reason);
    arena_fini(&out->arena);
    return EXIT_CONFIGURATION;
}

/* ---- looking ---- */

static void print_row(plugin_set bit, const struct plugin *plugin, const struct plugin_file *file,
                      const struct invocation *invocation, int width)
{
    bool runs = !file->is_offline && (plugins_that_work(file->all) & bit);

    if (invocation_option(invocation, "minimal")) {
        puts(plugin->name);
        return;
    }
    printf("[%c%c] ", file->explicitly & bit ? 'E' : file->all & bit ? 'e' : ' ', runs ? '*' : ' ');
    if (!invocation_option(invocation, "verbose")) {
        printf("%-*s %s\n", width, plugin->name, file->version);
        return;
    }
    printf("%s\n     Version:     \t%s\n     Dependencies:\t[%s]\n"
           "     Description: \t%s\n",
           plugin->name, file->version, plugin->needs, plugin->description);
    if (plugin->feature)
        printf("     Waits for:   \t%s\n", plugin->feature);
}

static json_t *describe(plugin_set bit, const struct plugin *plugin, const struct plugin_file *file)
{
    bool runs = !file->is_offline && (plugins_that_work(file->all) & bit);

    return json_pack("{s:s, s:s, s:s, s:b, s:s?}", "name", plugin->name, "enabled",
                     file->explicitly & bit ? "enabled"
                     : file->all & bit      ? "implicit"
                                            : "not_enabled",
                     "version", file->version, "running", runs, "running_version",
                     runs ? file->version : NULL);
}

/* Those that the command line asks for. 0 may also say that the pattern is none: then `*code` is no success. */
static plugin_set choose(const struct invocation *invocation, const struct plugin_file *file,
                         int *code)
{
    const char *pattern = invocation->count > 0 ? invocation->arguments[0] : ".*";
    plugin_set chosen = 0;
    regex_t regex;

    if (regcomp(&regex, pattern, REG_EXTENDED | REG_NOSUB) != 0) {
        print_errorf("'%s' is not a valid regular expression", pattern);
        *code = EXIT_DATA;
        return 0;
    }
    for (size_t i = 0; i < plugin_count; i++)
        if (regexec(&regex, plugins[i].name, 0, NULL, 0) == 0)
            chosen |= 1ULL << i;
    regfree(&regex);
    if (invocation_option(invocation, "enabled"))
        chosen &= file->explicitly;
    if (invocation_option(invocation, "implicitly-enabled"))
        chosen &= file->all;
    return chosen;
}

static void print_legend(const struct invocation *invocation)
{
    print_remark(invocation, invocation->count > 0 ? "Listing plugins with pattern \"$1\" ..."
                                                   : "Listing plugins with pattern \".*\" ...");
    if (!invocation_option(invocation, "minimal"))
        print_remark(invocation, " Configured: E = explicitly enabled; e = implicitly enabled\n"
                                 " | Status: * = running on $N\n |/");
}

static int width_of(plugin_set set)
{
    int width = 0;

    for (size_t i = 0; i < plugin_count; i++)
        if (set & (1ULL << i))
            width = MAX(width, (int)strlen(plugins[i].name));
    return width;
}

int list_plugins(struct invocation *invocation, const struct command *command)
{
    struct plugin_file file;
    json_t *rows = json_array();
    json_t *answer = json_pack("{s:s, s:o}", "format", "normal", "plugins", rows);
    int code = open_file(invocation, &file);
    plugin_set chosen = code == EXIT_SUCCESS ? choose(invocation, &file, &code) : 0;

    (void)command;
    if (code == EXIT_SUCCESS)
        print_legend(invocation);
    for (size_t i = 0; i < plugin_count; i++)
        if (!(chosen & (1ULL << i)))
            continue;
        else if (invocation->format == FORMAT_JSON)
            json_array_append_new(rows, describe(1ULL << i, &plugins[i], &file));
        else
            print_row(1ULL << i, &plugins[i], &file, invocation, width_of(chosen));
    if (code == EXIT_SUCCESS)
        (void)print_as_data(invocation, answer);
    json_decref(answer);
    arena_fini(&file.arena);
    return code;
}

/* ---- changes ---- */

static void print_names(plugin_set set, const char *title)
{
    puts(title);
    for (size_t i = 0; i < plugin_count; i++)
        if (set & (1ULL << i))
            printf("  %s\n", plugins[i].name);
}

/* Those that are named, or all with --all. */
static plugin_set named_plugins(const struct invocation *invocation)
{
    plugin_set named = invocation_option(invocation, "all") ? (1ULL << plugin_count) - 1 : 0;

    for (size_t i = 0; i < invocation->count; i++)
        named |= plugin_of(str_from_c(invocation->arguments[i]));
    return named;
}

/* False: some are unknown, and told. */
static bool are_known(const struct invocation *invocation)
{
    const char *separator = "Error:\n{:plugins_not_found, [:";
    bool are = true;

    for (size_t i = 0; i < invocation->count; i++) {
        if (plugin_of(str_from_c(invocation->arguments[i])) != 0)
            continue;
        fputs(separator, stderr);
        escape_print(stderr, str_from_c(invocation->arguments[i]));
        separator = ", :";
        are = false;
    }
    if (!are)
        fputs("]}\n", stderr);
    return are;
}

/* Enabled is not yet there: the plugin waits in the file. */
static void tell_missing(plugin_set named)
{
    for (size_t i = 0; i < plugin_count; i++)
        if ((named & (1ULL << i)) && plugins[i].feature)
            fprintf(stderr, "Notice: %s is enabled, but this version does not have %s yet\n",
                    plugins[i].name, plugins[i].feature);
}

static void tell_change(const struct invocation *invocation, const struct plugin_file *file,
                        plugin_set now)
{
    plugin_set added = now & ~file->all;
    plugin_set removed = file->all & ~now;

    if (now)
        print_names(now, "The following plugins have been configured:");
    else
        puts("All plugins have been disabled.");
    printf("Applying plugin configuration to %s...\n", invocation->node_name);
    if (!added && !removed) {
        puts("Plugin configuration unchanged.");
        return;
    }
    if (added)
        print_names(added, "The following plugins have been enabled:");
    if (removed)
        print_names(removed, "The following plugins have been disabled:");
    if (file->is_offline)
        printf("\nset %d plugins.\nOffline change; changes will take effect at broker restart.\n",
               __builtin_popcountll(now));
    else if (added)
        printf("\nstarted %d plugins.\n", __builtin_popcountll(plugins_that_work(added)));
    else
        printf("\nstopped %d plugins.\n", __builtin_popcountll(removed));
}

/* The node opens and closes ports. */
static int tell_node(const struct invocation *invocation, const struct plugin_file *file)
{
    struct answer answer;
    int code = EXIT_SUCCESS;

    if (file->is_offline)
        return EXIT_SUCCESS;
    client_request(invocation, "POST", "/api/node/plugins", NULL, false, &answer);
    if (answer.status != 204) {
        const char *reason = json_string_value(json_object_get(answer.body, "reason"));
        print_error(reason ? reason : answer.error);
        code = EXIT_UNAVAILABLE;
    }
    json_decref(answer.body);
    return code;
}

static int store(const struct invocation *invocation, const struct plugin_file *file,
                 plugin_set explicitly)
{
    plugin_set now = plugins_with_needs(explicitly);
    int rc = explicitly == file->explicitly ? 0 : plugins_write(file->path, explicitly);

    if (rc != 0) {
        bool needs_sudo = rc == -EACCES || node_is_forbidden(invocation->node_name);

        print_errorf("%s cannot be written: %s%s", file->path, err_text(rc),
                     needs_sudo      ? "; run this command with sudo"
                     : rc == -ENOENT ? "; create its directory, or name the node's with --data-dir"
                                     : "");
        return EXIT_UNAVAILABLE;
    }
    if (!invocation->is_silent && invocation->format == FORMAT_TABLE)
        tell_change(invocation, file, now);
    if (file->all & ~now & plugin_of(STR("rabbitmq_amqp1_0")))
        fputs("Warning: AMQP 1.0 stays on. As in RabbitMQ 4, it needs no plugin.\n", stderr);
    if (file->all & ~now &
        (plugin_of(STR("rabbitmq_shovel")) | plugin_of(STR("rabbitmq_federation"))))
        fputs("Warning: shovels and federation links that are defined go on without their "
              "plugins. To stop one, remove it with 'rabbitmqctl clear_parameter'.\n",
              stderr);
    return tell_node(invocation, file);
}

/* What the file is to say, from what it says and what is named. */
typedef plugin_set change_set(plugin_set before, plugin_set named);

static plugin_set with(plugin_set before, plugin_set named)
{
    return before | named;
}

static plugin_set without(plugin_set before, plugin_set named)
{
    return before & ~plugins_with_dependents(named);
}

static plugin_set only(plugin_set before, plugin_set named)
{
    (void)before;
    return named;
}

static int change_plugins(struct invocation *invocation, const char *banner, change_set *change)
{
    plugin_set named = named_plugins(invocation);
    struct plugin_file file;
    int code = open_file(invocation, &file);

    if (code != EXIT_SUCCESS)
        return code;
    print_remark(invocation, banner);
    for (size_t i = 0; i < invocation->count; i++) {
        struct invocation one = *invocation;
        one.arguments[0] = invocation->arguments[i];
        print_remark(&one, "$1");
    }
    if (change != without && !are_known(invocation))
        code = change == only ? EXIT_DATA : EXIT_SOFTWARE;
    else
        code = store(invocation, &file, change(file.explicitly, named));
    if (code == EXIT_SUCCESS && change != without)
        tell_missing(named);
    arena_fini(&file.arena);
    return code;
}

static bool names_some(const struct invocation *invocation)
{
    return invocation->count > 0 || invocation_option(invocation, "all");
}

int enable_plugins(struct invocation *invocation, const struct command *command)
{
    if (!names_some(invocation))
        return refuse_usage(invocation, command, "not enough arguments.");
    return change_plugins(invocation, command->banner, with);
}

int disable_plugins(struct invocation *invocation, const struct command *command)
{
    if (!names_some(invocation))
        return refuse_usage(invocation, command, "not enough arguments.");
    return change_plugins(invocation, command->banner, without);
}

int set_plugins(struct invocation *invocation, const struct command *command)
{
    return change_plugins(invocation, command->banner, only);
}

/* ---- more to look at ---- */

int check_plugins(struct invocation *invocation, const struct command *command)
{
    struct plugin_file file;
    char missing[1000] = "";
    size_t len = 0;
    size_t count = 0;
    int code = open_file(invocation, &file);

    if (code != EXIT_SUCCESS)
        return code;
    print_remark(invocation, command->banner);
    for (size_t i = 0; i < invocation->count && len < sizeof missing; i++)
        if (!(plugin_of(str_from_c(invocation->arguments[i])) & file.all))
            len += (size_t)snprintf(missing + len, sizeof missing - len, "%s%s",
                                    count++ ? ", " : "", invocation->arguments[i]);
    if (count > 0 && !invocation->is_silent)
        print_errorf("Plugin%s %s %s not enabled on node %s.", count > 1 ? "s" : "", missing,
                     count > 1 ? "are" : "is", invocation->node_name);
    else if (count == 0)
        print_remark(invocation,
                     invocation->count > 1 ? "Plugins $a are enabled on node $N" : command->done);
    arena_fini(&file.arena);
    return count > 0 ? EXIT_UNAVAILABLE : EXIT_SUCCESS;
}

int show_plugin_directories(struct invocation *invocation, const struct command *command)
{
    struct plugin_file file;
    int code = open_file(invocation, &file);

    if (code != EXIT_SUCCESS)
        return code;
    print_remark(invocation, command->banner);
    printf("Plugin archives directory: none, all plugins are built in\n"
           "Enabled plugins file: %s\n",
           file.path);
    arena_fini(&file.arena);
    return EXIT_SUCCESS;
}
