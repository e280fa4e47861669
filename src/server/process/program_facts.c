/* SPDX-License-Identifier: Apache-2.0 */
/* Names of members are those of "rabbitmqctl status --formatter json". */
#include "server/process/program_facts.h"

#include "base/clock.h"
#include "base/mem.h"
#include "server/settings/log_settings.h"

#include <openssl/crypto.h>
#include <stdlib.h>
#include <unistd.h>

/* ---- files ---- */

/* The caller's; absolute when the file is there. */
static json_t *path_of(const char *path)
{
    char *whole = realpath(path, NULL);
    json_t *json = json_string(whole ? whole : path);

    free(whole);
    return json ? json : json_string("");
}

static bool has_text(const json_t *array, const json_t *text)
{
    const json_t *each;
    size_t i;

    json_array_foreach(array, i, each)
    {
        if (json_equal(each, text))
            return true;
    }
    return false;
}

/* Those that say something. */
static json_t *config_files(const struct settings *settings)
{
    json_t *files = json_array();

    for (size_t i = 0; i < settings->items.count; i++) {
        const struct config_item *item = &settings->items.all[i];
        json_t *path = item->line > 0 ? path_of(item->file) : NULL;
        if (path && !has_text(files, path))
            json_array_append(files, path);
        json_decref(path);
    }
    return files;
}

static json_t *log_files(const struct configuration *configuration)
{
    const struct settings *reloaded = &configuration->reloaded;
    const struct config_items *items =
        reloaded->data_dir ? &reloaded->items : &configuration->settings.items;
    json_t *files = json_array();
    struct arena arena = {0};
    struct logger_setup setup;

    log_settings_build(items, str_from_c(configuration->node_name), &arena, &setup);
    for (size_t i = 0; i < setup.count; i++) {
        const struct log_output_setup *output = &setup.outputs[i];
        json_t *file = output->kind == LOG_TO_FILE     ? path_of(output->path)
                       : output->kind == LOG_TO_STDOUT ? json_string("<stdout>")
                       : output->kind == LOG_TO_STDERR ? json_string("<stderr>")
                       : output->kind == LOG_TO_SINK   ? json_string("<exchange>")
                                                       : json_string("<syslog>");
        if (!has_text(files, file))
            json_array_append(files, file);
        json_decref(file);
    }
    arena_fini(&arena);
    return files;
}

json_t *program_find_files(const struct configuration *configuration)
{
    const struct settings *settings = &configuration->settings;

    return json_pack("{s:o, s:o, s:o}", "data_directory", path_of(settings->data_dir),
                     "config_files", config_files(settings), "log_files", log_files(configuration));
}

json_t *program_describe(const json_t *files, uint64_t started_ms)
{
    json_t *facts = json_pack("{s:s, s:s, s:s, s:s, s:i, s:I}", "product_name", "TokkiMQ",
                              "product_version", TOKKIMQ_VERSION, "crypto_lib_version",
                              OpenSSL_version(OPENSSL_VERSION), "os", "Linux", "pid", (int)getpid(),
                              "uptime", (json_int_t)((clock_mono_ms() - started_ms) / 1000U));

    json_object_update_new(facts, json_deep_copy(files));
    return facts;
}

/* ---- settings ---- */

static void add_row(void *context, const struct setting_row *row)
{
    json_t *array = context;
    json_t *json =
        json_pack("{s:s, s:s, s:s}", "name", row->name, "value", row->value, "source", row->source);

    if (json) /* else a value is no UTF-8 */
        json_array_append_new(array, json);
}

json_t *program_settings(struct configuration *configuration, const struct limits *limits)
{
    json_t *array = json_array();

    configuration_list(configuration, limits, add_row, array);
    return array;
}
