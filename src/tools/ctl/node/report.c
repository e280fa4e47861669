/* SPDX-License-Identifier: Apache-2.0 */
/* Each part is this program again, so that a part that fails does not end the report. */
#include "tools/ctl/node/report.h"

#include "base/programs.h"
#include "tools/ctl/client/ask.h"
#include "tools/ctl/client/far_node.h"

#include <spawn.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static const char *const of_node[] = {"status",           "cluster_status",        "environment",
                                      "list_connections", "list_channels",         "os_env",
                                      "list_users",       "list_global_parameters"};
static const char *const of_vhost[] = {"list_queues",      "list_exchanges", "list_bindings",
                                       "list_permissions", "list_policies",  "list_parameters",
                                       "list_vhost_limits"};

static void run_part(const struct invocation *invocation, const char *name, const char *vhost)
{
    struct client_place place;
    char address[FAR_ADDRESS_MAX];
    bool is_far = far_node_is_meant(invocation, address);
    bool has_secrets = strcmp(name, "list_parameters") == 0;
    char *argv[] = {(char *)(uintptr_t) "tokkictl",
                    (char *)(uintptr_t)(is_far ? "--node" : "--data-dir"),
                    is_far ? (char *)(uintptr_t)invocation->node_name : place.data_dir,
                    (char *)(uintptr_t) "--vhost",
                    (char *)(uintptr_t)vhost,
                    (char *)(uintptr_t)name,
                    (char *)(uintptr_t)(has_secrets ? "--hide-secrets" : NULL),
                    NULL};
    pid_t pid;

    if (!command_find(name, TOOL_ALL))
        return;
    if (invocation->cookie) /* not in the command line, which everybody can read */
        (void)setenv("RABBITMQ_ERLANG_COOKIE", invocation->cookie, 1);
    client_find_place(invocation, &place);
    putchar('\n');
    fflush(stdout);
    if (posix_spawn(&pid, program_self(), NULL, NULL, argv, environ) == 0)
        (void)waitpid(pid, NULL, 0);
}

int make_report(struct invocation *invocation, const struct command *command)
{
    json_t *vhosts;
    const json_t *vhost;
    size_t i;
    int code = ask_node(invocation, command, &vhosts);

    if (code != EXIT_SUCCESS)
        return code;
    for (size_t part = 0; part < ARRAY_LEN(of_node); part++)
        run_part(invocation, of_node[part], "/");
    json_array_foreach(vhosts, i, vhost)
    {
        for (size_t part = 0; part < ARRAY_LEN(of_vhost); part++)
            run_part(invocation, of_vhost[part], json_string_value(json_object_get(vhost, "name")));
    }
    json_decref(vhosts);
    return EXIT_SUCCESS;
}
