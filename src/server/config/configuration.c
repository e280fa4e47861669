/* SPDX-License-Identifier: Apache-2.0 */
/* Gathers the settings from all their sources, at the start and at a reload. */
#include "server/config/configuration.h"

#include "base/bug.h"
#include "base/config/node_place.h"
#include "base/err.h"
#include "base/machine.h"
#include "broker/limits/alarm.h"
#include "server/config/config_files.h"
#include "server/config/discovery_variables.h"
#include "server/config/encrypted_values.h"
#include "server/config/environment.h"
#include "server/config/erlang_arguments.h"
#include "server/config/host_names.h"
#include "server/config/overrides.h"
#include "server/config/start_check.h"
#include "server/settings/log_settings.h"

#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define LOG_ERROR_MAX 1024U
#define LOG_DIRECTORY "/var/log/rabbitmq"

/* The image's variables count only for keys that no file has, and an encrypted list may have some. */
static void read_all(struct configuration *configuration, struct config_items *items,
                     struct lines *errors)
{
    size_t decrypted;

    config_files_read(items, configuration->options->config_file, errors);
    erlang_arguments_read(items, errors);
    environment_settings(items);
    discovery_variables_read(items);
    encrypted_values_decrypt(items, 0, &configuration->typed_passphrase, errors);
    decrypted = items->count;
    environment_follow_image(items, errors);
    encrypted_values_decrypt(items, decrypted, &configuration->typed_passphrase, errors);
}

static void name_of_node(const struct config_items *items, char out[NODE_NAME_MAX])
{
    const struct config_item *name = config_items_find(items, STR("tokkimq.node_name"));
    node_name_fill(name ? name->value.data : NULL, out);
}

/* RabbitMQ's variables for it; ours and the command line win. */
static void find_data_dir(struct config_items *items)
{
    const struct config_item *data_dir = config_items_find(items, STR("tokkimq.data_dir"));
    char node_name[NODE_NAME_MAX];
    char path[4096];

    if (data_dir && (data_dir->file[0] == '$' || data_dir->file[0] == '-'))
        return;
    name_of_node(items, node_name);
    if (node_place_of_environment(node_name, path, sizeof path))
        config_items_add(
            items, STR("tokkimq.data_dir"), str_from_c(path),
            environment_value("MNESIA_DIR") ? "$RABBITMQ_MNESIA_DIR" : "$RABBITMQ_MNESIA_BASE", 0);
}

static void add_missing(struct config_items *items, const char *key, struct str value)
{
    if (!config_items_find(items, str_from_c(key)))
        config_items_add(items, str_from_c(key), value, "package", 0);
}

/* The broker of a package runs as a user of its own, with RabbitMQ's directories. Root may write there, too, but has
 * another reason to start a broker by hand. */
static void take_system_places(struct config_items *items)
{
    char node_name[NODE_NAME_MAX];
    char path[4096];

    name_of_node(items, node_name);
    if (geteuid() == 0 || !node_place_of_system(node_name, path, sizeof path))
        return;
    add_missing(items, "tokkimq.data_dir", str_from_c(path));
    add_missing(items, "tokkimq.pid_file",
                arena_print(&items->arena, "%s.pid",
                            config_items_find(items, STR("tokkimq.data_dir"))->value.data));
    if (access(LOG_DIRECTORY, W_OK) == 0)
        add_missing(items, "log.dir", STR(LOG_DIRECTORY));
}

/* Who has left the shell has no console: without other words the log is beside the data directory. */
static void find_log(struct config_items *items)
{
    static const char *const places[] = {"log.file", "log.dir", "tokkimq.log", "tokkimq.logs"};
    const struct config_item *data_dir = config_items_find(items, STR("tokkimq.data_dir"));
    struct str path = data_dir ? data_dir->value : STR("data");

    for (size_t i = 0; i < ARRAY_LEN(places); i++)
        if (config_items_find(items, str_from_c(places[i])))
            return;
    while (path.len > 1 && path.data[path.len - 1] == '/')
        path.len--;
    path = arena_print(&items->arena, "%.*s.log", STR_ARG(path));
    if (path.data[0] != '/') { /* else it is in the directory of logs */
        char *here = realpath(".", NULL);
        path = arena_print(&items->arena, "%s/%s", here ? here : "", path.data);
        free(here);
    }
    config_items_add(items, STR("log.file"), path, "--detached", 0);
}

/* Fills `out`, to be given back by settings_fini. */
static int load(struct configuration *configuration, bool has_overrides, struct settings *out,
                struct lines *errors)
{
    const struct options *options = configuration->options;

    *out = (struct settings){0};
    read_all(configuration, &out->items, errors);
    config_items_append(&out->items, configuration->command_line);
    if (has_overrides) {
        pthread_mutex_lock(&configuration->mutex);
        overrides_apply(&configuration->overrides, &out->items, errors);
        pthread_mutex_unlock(&configuration->mutex);
    }
    host_names_resolve(&out->items);
    find_data_dir(&out->items);
    take_system_places(&out->items);
    if (options->is_detached)
        find_log(&out->items);
    if (settings_take_items(out, machine_memory_bytes(), options->is_lenient, errors) == 0 &&
        errors->count == 0 && start_check_backends(out, errors) == 0)
        return 0;
    encrypted_values_hide(&out->items, errors);
    settings_fini(out);
    return ERR_USAGE;
}

static bool has_stderr(const struct logger_setup *setup)
{
    for (size_t i = 0; i < setup->count; i++)
        if (setup->outputs[i].kind == LOG_TO_STDERR)
            return true;
    return false;
}

/* Calls logger_start or logger_change. The logger is below io/, so it gets the TLS context for syslog from here. */
static int open_outputs(const struct settings *settings, struct logger_setup *setup,
                        int (*open_all)(const struct logger_setup *,
                                        const struct log_output_setup **),
                        char error[LOG_ERROR_MAX])
{
    const struct log_output_setup *wrong;
    SSL_CTX *tls = NULL;
    int rc = 0;

    for (size_t i = 0; i < setup->count && rc == 0; i++) {
        struct log_syslog_setup *syslog = &setup->outputs[i].syslog;
        if (setup->outputs[i].kind != LOG_TO_SYSLOG || syslog->transport != LOG_SYSLOG_TLS)
            continue;
        syslog->tls = tls; /* the audit log has a connection of its own to the same server */
        if (tls)
            continue;
        syslog->tls = tls = SSL_CTX_new(TLS_client_method());
        BUG_ON(!tls, "OpenSSL makes no context");
        rc = tls_client_equip(&settings->syslog_tls, syslog->host, tls, error);
    }
    if (rc == 0 && (rc = open_all(setup, &wrong)) != 0)
        (void)snprintf(error, LOG_ERROR_MAX, "cannot open the log '%s': %s", wrong->path,
                       err_text(rc));
    SSL_CTX_free(tls);
    return rc;
}

int configuration_start_log(struct configuration *configuration, struct lines *errors)
{
    char error[LOG_ERROR_MAX];
    struct arena arena = {0};
    struct logger_setup setup;
    int rc;

    log_settings_build(&configuration->settings.items, str_from_c(configuration->node_name), &arena,
                       &setup);
    log_exchange_join(&configuration->log_exchange, &setup);
    rc = open_outputs(&configuration->settings, &setup, logger_start, error);
    if (rc != 0)
        lines_add(errors, "%s", error);
    configuration->logs_to_stderr = rc != 0 || has_stderr(&setup);
    arena_fini(&arena);
    return rc;
}

/* A file that cannot be opened leaves all outputs as they are. */
static void change_log(struct configuration *configuration, const struct settings *settings)
{
    char error[LOG_ERROR_MAX];
    struct arena arena = {0};
    struct logger_setup setup;
    int rc;

    log_settings_build(&settings->items, str_from_c(configuration->node_name), &arena, &setup);
    log_exchange_join(&configuration->log_exchange, &setup);
    rc = open_outputs(settings, &setup, logger_change, error);
    if (rc != 0) {
        struct lines reason = {0};
        lines_add(&reason, "%s", error);
        encrypted_values_hide(&settings->items, &reason);
        log_error("cannot open the new log file; logging continues in the old one. Check its path "
                  "and permissions, and reload the configuration",
                  "reason=\"%s\"", lines_end(&reason).data);
        lines_fini(&reason);
    }
    arena_fini(&arena);
}

int configuration_init(struct configuration *out, const struct options *options,
                       const struct config_items *command_line, struct lines *errors)
{
    int rc;

    *out = (struct configuration){.options = options, .command_line = command_line};
    pthread_mutex_init(&out->mutex, NULL);
    log_exchange_init(&out->log_exchange);
    rc = load(out, false, &out->settings, errors);
    if (rc == 0)
        node_name_fill(out->settings.node_name, out->node_name);
    else
        configuration_fini(out);
    return rc;
}

void configuration_fini(struct configuration *configuration)
{
    settings_fini(&configuration->settings);
    settings_fini(&configuration->reloaded);
    config_items_fini(&configuration->overrides);
    log_exchange_fini(&configuration->log_exchange);
    free(configuration->typed_passphrase);
    pthread_mutex_destroy(&configuration->mutex);
}

/* Takes `settings`. */
static void replace(struct configuration *configuration, struct settings *place,
                    struct settings *settings)
{
    pthread_mutex_lock(&configuration->mutex);
    settings_fini(place);
    *place = *settings;
    pthread_mutex_unlock(&configuration->mutex);
}

int configuration_renew(struct configuration *configuration, struct lines *errors)
{
    struct settings none = {0};
    struct settings settings;
    int rc = load(configuration, true, &settings, errors);

    if (rc != 0)
        return rc;
    if (strcmp(settings.data_dir, configuration->settings.data_dir) != 0) {
        lines_add(errors, "changing the data directory to '%s' needs a restart of the process",
                  settings.data_dir);
        settings_fini(&settings);
        return ERR_USAGE;
    }
    replace(configuration, &configuration->settings, &settings);
    replace(configuration, &configuration->reloaded, &none);
    change_log(configuration, &configuration->settings);
    return 0;
}

static void name_fixed_changes(const struct settings *before, const struct settings *now,
                               struct lines *out)
{
    struct arena arena = {0};
    struct str unchanged = settings_fixed_changes(before, now, &arena);

    if (unchanged.len > 0) {
        log_warn("changed settings take effect only after a restart", "names=%.*s",
                 STR_ARG(unchanged));
        lines_add(out, "%.*s", STR_ARG(unchanged));
    }
    arena_fini(&arena);
}

/* A start accepts a missing file, as RabbitMQ's does. But one that goes away would put a running node's limits back to their
 * defaults. */
static bool has_lost_file(const struct configuration *configuration, const struct settings *now)
{
    const struct settings *before =
        configuration->reloaded.data_dir ? &configuration->reloaded : &configuration->settings;

    return now->items.missing_files > before->items.missing_files;
}

int configuration_reload(struct configuration *configuration, struct lines *reasons)
{
    struct settings settings;

    if (!configuration->node) /* which reads everything when it starts */
        return 0;
    if (load(configuration, false, &settings, reasons) != 0)
        return ERR_USAGE;
    if (has_lost_file(configuration, &settings)) {
        lines_add(
            reasons, "%s",
            "the file that $RABBITMQ_CONFIG_FILE or $RABBITMQ_ADVANCED_CONFIG_FILE names is gone; "
            "restore it, or create an empty one to get the defaults");
        settings_fini(&settings);
        return ERR_USAGE;
    }
    pthread_mutex_lock(&configuration->mutex);
    config_items_fini(&configuration->overrides);
    pthread_mutex_unlock(&configuration->mutex);
    node_set_limits(configuration->node, &settings.limits);
    alarm_check_memory(configuration->node);
    change_log(configuration, &settings);
    log_exchange_set_node(&configuration->log_exchange, configuration->node,
                          configuration->settings.node.defaults.vhost);
    start_check_log(&settings);
    log_info("configuration reloaded", "settings=%zu", settings.items.count);
    name_fixed_changes(&configuration->settings, &settings, reasons);
    replace(configuration, &configuration->reloaded, &settings);
    return 0;
}

void configuration_list(struct configuration *configuration, const struct limits *limits,
                        void (*each)(void *context, const struct setting_row *row), void *context)
{
    const struct settings *reloaded = &configuration->reloaded;

    pthread_mutex_lock(&configuration->mutex);
    settings_list(&configuration->settings,
                  reloaded->data_dir ? reloaded : &configuration->settings, limits, each, context);
    pthread_mutex_unlock(&configuration->mutex);
}
