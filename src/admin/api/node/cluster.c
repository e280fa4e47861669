/* SPDX-License-Identifier: Apache-2.0 */
/* What management tools ask of a cluster, answered by one node. */
#include "admin/api/routes.h"
#include "base/mem.h"
#include "broker/policy/policy.h"
#include "core/catalog/catalog.h"

static void get_cluster_name(struct request *request)
{
    struct reclaim_pin pin;
    json_t *name;

    reclaim_pin(request->node->reclaim, &pin);
    name = json_of_text(node_cluster_name(request->node));
    reclaim_unpin(request->node->reclaim, &pin);
    request_answer(request, json_pack("{s:o}", "name", name));
}

/* Plugins that bring pages of their own: ours has them all. */
static void get_extensions(struct request *request)
{
    request_answer(request, json_array());
}

static const char rabbitmqadmin_script[] = {
#embed "../../../tools/rabbitmqadmin/download.py" suffix(, )
    '\0'};

/* The head is valid both as shell and as Python, so a machine needs only one of TokkiMQ and Python. */
static void get_rabbitmqadmin(struct request *request)
{
    static const char head[] =
        "#!/bin/sh\n"
        "''':'\n"
        "PATH=$PATH:/usr/local/bin:/usr/local/sbin:/usr/bin:/usr/sbin\n"
        "command -v tokkictl >/dev/null && exec tokkictl rabbitmqadmin \"$@\"\n"
        "exec python3 \"$0\" \"$@\"\n"
        "'''\n";
    size_t bytes = sizeof head + strlen(rabbitmqadmin_script);
    char *text = mem_alloc(bytes);

    (void)snprintf(text, bytes, "%s%s", head, rabbitmqadmin_script);
    request_answer_text(request, "text/plain", text);
}

static void get_download_page(struct request *request)
{
    static const char page[] =
        "<!DOCTYPE html><html lang=\"en\"><meta charset=\"utf-8\">"
        "<title>TokkiMQ: rabbitmqadmin</title><h1>rabbitmqadmin</h1>"
        "<p>This tool lists, declares and deletes objects, publishes and gets messages, "
        "and exports and imports definitions. It uses the "
        "<a href=\"../api/index.html\">HTTP API</a>.</p>"
        "<p><a href=\"rabbitmqadmin\" download>Download it</a>, make it executable, and run "
        "<code>./rabbitmqadmin --help</code>. It needs Python 3 or an installed "
        "TokkiMQ.</p></html>";

    request_answer_bytes(request, "text/html; charset=utf-8", page, sizeof page - 1);
}

/* ---- routes ---- */

static const struct admin_operation download_operations[] = {
    ROUTE("GET", "/cli/rabbitmqadmin", get_rabbitmqadmin, FOR_EVERYBODY,
          .help = "the command-line tool rabbitmqadmin", .need = NEEDS_NOTHING),
    ROUTE("GET", "/cli/index.html", get_download_page, FOR_EVERYBODY, .need = NEEDS_NOTHING),
};
const struct route_table download_routes = ROUTE_TABLE(download_operations);

static const struct admin_operation cluster_operations[] = {
    ROUTE("GET", "/api/cluster-name", get_cluster_name, FOR_MANAGEMENT, .help = "the cluster name"),
    ROUTE("GET", "/api/extensions", get_extensions, FOR_MANAGEMENT,
          .help = "UI extensions of plugins (always empty)"),
};
const struct route_table cluster_routes = ROUTE_TABLE(cluster_operations);
