/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for shovels, federation and the move from another broker. */
#include "tools/ctl/client/ask.h"
#include "tools/ctl/format/rows.h"
#include "tools/ctl/move/move_command.h"

#include <stdlib.h>

/* A bridge has only those members that apply to it; the others are empty cells. */
static void fill_gaps(json_t *rows, const struct columns *columns)
{
    for (size_t i = 0; i < json_array_size(rows); i++)
        for (size_t k = 0; k < columns->count; k++)
            if (!json_object_get(json_array_get(rows, i), columns->all[k].key))
                json_object_set_new(json_array_get(rows, i), columns->all[k].key, json_string(""));
}

static int print_status(struct invocation *invocation, const struct command *command)
{
    struct command request = *command;
    struct columns columns = {0};
    json_t *rows;
    int code;

    if (invocation_option(invocation, "only-down"))
        request.path = "/api/federation-links/state/down";
    code = ask_node(invocation, &request, &rows);
    columns_read(command->columns, &columns);
    fill_gaps(rows, &columns);
    if (code == EXIT_SUCCESS)
        rows_print(rows, &columns, invocation, !invocation->is_silent);
    json_decref(rows);
    return code;
}

static int delete_shovel(struct invocation *invocation, const struct command *command)
{
    struct command request = *command;
    json_t *answer;
    int code;

    if (invocation_option(invocation, "force"))
        request.path = "/api/shovels/vhost/$p/$1?force=true";
    code = ask_node(invocation, &request, &answer);
    json_decref(answer);
    return code;
}

#define MOVE_USAGE                                                                                 \
    "<amqp URI> --management <URL> [-p <vhost>] [--dry-run] [--follow] [--no-messages] "           \
    "[--no-definitions] [--with-links] [--retained <file>] [--filter-by <names>] "                 \
    "[--mixed <pattern>] | --stop"
#define MOVE_OPTIONS                                                                               \
    "management= dry-run follow stop no-messages no-definitions with-links retained= filter-by= "  \
    "mixed="

static const struct command commands[] = {
    {.name = "shovel_status",
     .tools = TOOL_CTL | TOOL_DIAGNOSTICS,
     .usage = "",
     .banner = "Shovel status on node $N",
     .method = "GET",
     .path = "/api/shovels",
     .run = print_status,
     .columns =
         "name vhost type state node source_protocol=src_protocol source=src_uri "
         "source_queue=src_queue "
         "destination_protocol=dest_protocol destination=dest_uri destination_queue=dest_queue "
         "forwarded last_changed=timestamp termination_reason=reason pending remaining "
         "remaining_unacked",
     .help = "list the shovels of all nodes, and why one does not run"},
    {.name = "restart_shovel",
     .usage = "[-p <vhost>] <name>",
     .least = 1,
     .most = 1,
     .banner = "Restarting dynamic Shovel $1 in virtual host $p on node $N",
     .method = "DELETE",
     .path = "/api/shovels/vhost/$p/$1/restart",
     .help = "restart a shovel"},
    {.name = "delete_shovel",
     .usage = "[-p <vhost>] [--force] <name>",
     .options = "force",
     .least = 1,
     .most = 1,
     .banner = "Deleting shovel $1 in vhost $p",
     .method = "DELETE",
     .path = "/api/shovels/vhost/$p/$1",
     .run = delete_shovel,
     .help = "delete a dynamic shovel"},
    {.name = "federation_status",
     .tools = TOOL_CTL | TOOL_DIAGNOSTICS,
     .usage = "[--only-down]",
     .options = "only-down",
     .banner = "Listing federation links on node $N...",
     .method = "GET",
     .path = "/api/federation-links",
     .run = print_status,
     .columns =
         "id vhost type exchange upstream_exchange queue upstream_queue upstream status node uri "
         "forwarded last_changed=timestamp error local_connection",
     .help = "list the federation links of all nodes, and why one does not run"},
    {.name = "restart_federation_link",
     .usage = "<link id>",
     .least = 1,
     .most = 1,
     .banner = "Restarting federation link $1 on node $N",
     .method = "DELETE",
     .path = "/api/federation-links/id/$1/restart",
     .help = "restart a federation link"},
    {.name = MOVE_IMPORT,
     .usage = MOVE_USAGE,
     .options = MOVE_OPTIONS,
     .most = 1,
     .has_secrets = true,
     .run = move_command,
     .help = "migrate the definitions and messages of a running RabbitMQ"},
    {.name = MOVE_EXPORT,
     .usage = MOVE_USAGE,
     .options = MOVE_OPTIONS,
     .most = 1,
     .has_secrets = true,
     .run = move_command,
     .help = "migrate the definitions and messages to a running RabbitMQ"},
};

const struct command_table link_commands = {"Shovels and federation", commands,
                                            ARRAY_LEN(commands)};
