/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for the features of docs/beyond.md. RabbitMQ's tools have none. */
#include "main/ctl/ask.h"
#include "main/ctl/commands.h"
#include <stdlib.h>

#define PAUSE_PATH "/api/queues/$p/$1/pause/"

static int change_pause(struct invocation *invocation, const struct command *command)
{
    const char *path =
        invocation_option(invocation, "publishing") ? PAUSE_PATH "publishing" : command->path;
    int code = begin_command(invocation, command);

    return code != EXIT_SUCCESS ? code
                                : ask_path(invocation, command, command->method, path, NULL, NULL);
}

static const struct command commands[] = {
    {.name = "pause_queue",
     .usage = "[-p <vhost>] <queue> [--publishing]",
     .options = "publishing",
     .least = 1,
     .most = 1,
     .banner = "Pausing queue '$1' in vhost '$p' ...",
     .method = "PUT",
     .path = PAUSE_PATH "delivery",
     .run = change_pause,
     .help = "stop its deliveries, or with --publishing make its publishers wait"},
    {.name = "resume_queue",
     .usage = "[-p <vhost>] <queue> [--publishing]",
     .options = "publishing",
     .least = 1,
     .most = 1,
     .banner = "Resuming queue '$1' in vhost '$p' ...",
     .method = "DELETE",
     .path = PAUSE_PATH "delivery",
     .run = change_pause,
     .help = "end what pause_queue began"},
};

const struct command_table beyond_commands = {"Beyond RabbitMQ", commands, ARRAY_LEN(commands)};
