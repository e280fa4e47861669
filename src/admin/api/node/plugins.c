/* SPDX-License-Identifier: Apache-2.0 */
/* RabbitMQ's plugins: here they are built in, and a file says which are enabled. */
#include "admin/api/routes.h"
#include "admin/totals/node_rows.h"
#include "base/config/plugins.h"
#include "base/log.h"

/* Those that the file names. */
static plugin_set read_file(const struct request *request)
{
    struct config_error error;
    plugin_set set;

    if (plugins_read(request->program->plugins_file.data, &set, &error) != 0)
        log_warn("cannot read the enabled_plugins file; correct the file or its permissions",
                 "path='%s' reason=\"%s\"", error.file, error.reason);
    return set;
}

json_t *node_plugin_names(const struct request *request)
{
    json_t *names = json_array();
    plugin_set set = plugins_that_work(atomic_load(request->program->plugins));

    for (size_t i = 0; i < plugin_count; i++)
        if (set & (1ULL << i))
            json_array_append_new(names, json_string(plugins[i].name));
    return names;
}

/* The members are those of "rabbitmq-plugins list --formatter json", and more. */
static void get_plugins(struct request *request)
{
    plugin_set explicitly = read_file(request);
    plugin_set all = plugins_with_needs(explicitly);
    plugin_set running = plugins_that_work(all);
    plugin_set always = plugins_that_work(~plugins_that_switch());
    json_t *rows = json_array();

    for (size_t i = 0; i < plugin_count; i++) {
        plugin_set bit = 1ULL << i;
        const char *enabled = explicitly & bit ? "enabled" : all & bit ? "implicit" : "not_enabled";
        json_array_append_new(rows,
                              json_pack("{s:s, s:s, s:s, s:b, s:b, s:s?}", "name", plugins[i].name,
                                        "description", plugins[i].description, "enabled", enabled,
                                        "running", (running & bit) != 0, "always_available",
                                        (always & bit) != 0, "waits_for", plugins[i].feature));
    }
    request_answer(request, rows);
}

/* ---- routes ---- */

static const struct admin_operation plugin_operations[] = {
    ROUTE("GET", "/api/plugins", get_plugins, FOR_MONITORS, .rows = ROWS_ARE_PUBLIC,
          .help = "list plugins and whether they are enabled"),
};
const struct route_table plugin_routes = ROUTE_TABLE(plugin_operations);
