/* SPDX-License-Identifier: Apache-2.0 */
/* What management tools ask of a cluster, answered by one node. */
#include "admin/api/routes.h"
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

/* Installers download RabbitMQ's program from here, often to a place where it hides ours. That program is written in Python,
 * so some of them run it with an interpreter: this script is valid both as shell and as Python. */
static void get_rabbitmqadmin(struct request *request)
{
    static const char script[] =
        "#!/bin/sh\n"
        "# This script runs the rabbitmqadmin that is part of TokkiMQ's program tokkictl.\n"
        "''':'\n"
        "PATH=$PATH:/usr/local/bin:/usr/local/sbin:/usr/bin:/usr/sbin\n"
        "command -v tokkictl >/dev/null && exec tokkictl rabbitmqadmin \"$@\"\n"
        "echo \"rabbitmqadmin: tokkictl is not in PATH; install TokkiMQ on this machine\" >&2\n"
        "exit 127\n"
        "'''\n"
        "import os, sys\n"
        "os.execv('/bin/sh', ['sh'] + sys.argv)\n";

    request_answer_bytes(request, "text/plain", script, sizeof script - 1);
}

/* ---- routes ---- */

static const struct admin_operation download_operations[] = {
    ROUTE("GET", "/cli/rabbitmqadmin", get_rabbitmqadmin, FOR_EVERYBODY,
          .help = "a script that runs the rabbitmqadmin of TokkiMQ", .need = NEEDS_NOTHING),
};
const struct route_table download_routes = ROUTE_TABLE(download_operations);

static const struct admin_operation cluster_operations[] = {
    ROUTE("GET", "/api/cluster-name", get_cluster_name, FOR_MANAGEMENT, .help = "the cluster name"),
    ROUTE("GET", "/api/extensions", get_extensions, FOR_MANAGEMENT,
          .help = "UI extensions of plugins (always empty)"),
};
const struct route_table cluster_routes = ROUTE_TABLE(cluster_operations);
