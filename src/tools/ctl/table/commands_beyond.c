/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for the features of docs/beyond.md. RabbitMQ's tools have none. */
#include "tools/ctl/cli/commands.h"
#include "tools/ctl/client/ask.h"
#include <stdlib.h>
#include "tools/ctl/queues/alter.h"
#include "tools/ctl/queues/messages.h"

#define PAUSE_PATH "/api/queues/$p/$1/pause/"

static int change_pause(struct invocation *invocation, const struct command *command)
{
    const char *path =
        invocation_option(invocation, "publishing") ? PAUSE_PATH "publishing" : command->path;
    int code = begin_command(invocation, command);

    return code != EXIT_SUCCESS ? code
                                : ask_path(invocation, command, command->method, path, NULL, NULL);
}

static json_t *limits_body(const struct invocation *invocation)
{
    json_t *limits = json_loads(invocation->arguments[1], 0, NULL);

    if (!limits)
        fputs("Error:\nthe limits must be JSON, such as {\"max-publish-rate\": 100}\n", stderr);
    return limits;
}

/* The node says what is wrong with a text that is no number. */
static json_t *number_body(const char *name, const char *text)
{
    return json_pack("{s:o?}", name, json_loads(text, JSON_DECODE_ANY, NULL));
}

static json_t *lease_body(const struct invocation *invocation)
{
    return number_body("seconds", invocation->arguments[1]);
}

static json_t *fork_body(const struct invocation *invocation)
{
    return json_pack("{s:s}", "destination", invocation->arguments[1]);
}

static json_t *sample_body(const struct invocation *invocation)
{
    const char *sample = invocation_option(invocation, "sample");

    return number_body("sample", sample ? sample : "1");
}

static const struct command commands[] = {
    {.name = "alter_queue",
     .usage = "[-p <vhost>] [--pattern] <queue> [<arguments>] [--type classic|quorum] [--force] "
              "[--dry-run] [--end-rollout]",
     .options = "pattern type= force dry-run end-rollout",
     .least = 1,
     .most = 2,
     .banner = "Altering '$1' in vhost '$p' ...",
     .method = "POST",
     .path = "/api/queues/$p/$1/alter",
     .run = run_alter_queue,
     .help = "change the arguments (JSON; null removes one) or the type of a live queue"},
    {.name = "pause_queue",
     .usage = "[-p <vhost>] <queue> [--publishing]",
     .options = "publishing",
     .least = 1,
     .most = 1,
     .banner = "Pausing queue '$1' in vhost '$p' ...",
     .method = "PUT",
     .path = PAUSE_PATH "delivery",
     .run = change_pause,
     .help = "pause a queue's deliveries or, with --publishing, block its publishers"},
    {.name = "resume_queue",
     .usage = "[-p <vhost>] <queue> [--publishing]",
     .options = "publishing",
     .least = 1,
     .most = 1,
     .banner = "Resuming queue '$1' in vhost '$p' ...",
     .method = "DELETE",
     .path = PAUSE_PATH "delivery",
     .run = change_pause,
     .help = "resume a paused queue"},
    {.name = "list_deleted_queues",
     .usage = "[-p <vhost>] [<column> ...]",
     .most = ARGUMENTS_MAX,
     .banner = "Listing purged and deleted queues for vhost $p ...",
     .method = "GET",
     .path = "/api/deleted-queues/$p",
     .columns = "name state messages seconds_left id",
     .more_columns = "name state messages seconds_left id at node",
     .help = "list the purged and deleted queues that undelete_queue can restore"},
    {.name = "undelete_queue",
     .usage = "[-p <vhost>] <queue> [--id <id>] [--from <time>] [--filter <text>] [--destination "
              "<queue>] [--rate <n>]",
     .options = "id= from= filter= destination= rate=",
     .least = 1,
     .most = 1,
     .banner = "Bringing back queue '$1' in vhost '$p' ...",
     .method = "POST",
     .path = "/api/deleted-queues/$p/$1",
     .body = past_body,
     .run = run_job,
     .help = "undo a purge, or a deletion with its bindings and messages"},
    {.name = "forget_deleted_queue",
     .usage = "[-p <vhost>] <queue>",
     .least = 1,
     .most = 1,
     .banner = "Giving up what is kept of queue '$1' in vhost '$p' ...",
     .method = "DELETE",
     .path = "/api/deleted-queues/$p/$1",
     .help = "discard a purged or deleted queue before its undo window ends"},
    {.name = "rewind_queue",
     .usage = "[-p <vhost>] <queue> --from <time> [--to <time>] [--filter <text>] [--destination "
              "<queue>] [--rate <n>]",
     .options = "from= to= filter= destination= rate=",
     .least = 1,
     .most = 1,
     .banner = "Rewinding queue '$1' in vhost '$p' ...",
     .method = "POST",
     .path = "/api/queues/$p/$1/rewind",
     .body = past_body,
     .run = run_job,
     .help = "redeliver the messages acknowledged in a period; a time is 10:30, \"2026-01-31 "
             "10:30\" or 15m (ago)"},
    {.name = "set_queue_limits",
     .usage = "[-p <vhost>] <queue> <definition>",
     .least = 2,
     .most = 2,
     .banner = "Setting limits of queue '$1' in vhost '$p' to $2 ...",
     .method = "PUT",
     .path = "/api/queues/$p/$1/limits",
     .body = limits_body,
     .help = "limit a queue's publish rate per second: {\"max-publish-rate\": 100}; {} removes the "
             "limit"},
    {.name = "list_vhost_usage",
     .usage = "[<column> ...]",
     .most = ARGUMENTS_MAX,
     .banner = "Listing the use of max-bytes ...",
     .method = "GET",
     .path = "/api/vhost-usage",
     .columns =
         "vhost node bytes max_bytes limit_reached queues streams delayed retained histories "
         "undo exchanges transactions incoming outgoing definitions",
     .more_columns = "vhost node bytes max_bytes limit_reached queues streams delayed retained "
                     "histories undo exchanges transactions incoming outgoing definitions",
     .help =
         "show what virtual hosts use of their max-bytes on each node, and what holds the bytes"},
    {.name = "extend_lease",
     .usage = "[-p <vhost>] <queue> <seconds>",
     .least = 2,
     .most = 2,
     .banner = "Giving the open deliveries of queue '$1' in vhost '$p' $2 seconds ...",
     .method = "PUT",
     .path = "/api/queues/$p/$1/lease",
     .body = lease_body,
     .help = "extend the consumer timeout of a queue's unacknowledged deliveries"},
    {.name = "fork_queue",
     .usage = "[-p <vhost>] <queue> <new queue>",
     .least = 2,
     .most = 2,
     .banner = "Forking queue '$1' in vhost '$p' as '$2' ...",
     .method = "POST",
     .path = "/api/queues/$p/$1/fork",
     .body = fork_body,
     .run = run_job,
     .help = "create a queue with the same messages, without copying them on disk"},
    {.name = "trace_messages",
     .usage = "[-p <vhost>] <queue | user | vhost> <name> [--sample <n>]",
     .options = "sample=",
     .least = 2,
     .most = 2,
     .banner = "Tracing messages of $1 '$2' in vhost '$p' ...",
     .method = "PUT",
     .path = "/api/message-traces/$p/$1/$2",
     .body = sample_body,
     .help = "record what happens to each message, or to one in n"},
    {.name = "untrace_messages",
     .usage = "[-p <vhost>] <queue | user | vhost> <name>",
     .least = 2,
     .most = 2,
     .banner = "Ending the trace of $1 '$2' in vhost '$p' ...",
     .method = "DELETE",
     .path = "/api/message-traces/$p/$1/$2",
     .help = "stop a message trace"},
    {.name = "list_message_traces",
     .usage = "",
     .banner = "Listing message traces ...",
     .method = "GET",
     .path = "/api/message-traces",
     .columns = "vhost scope name sample",
     .help = "list message traces"},
    {.name = "biography",
     .usage = "[-p <vhost>] <id | header=value>",
     .least = 1,
     .most = 1,
     .banner = "Listing what happened to '$1' in vhost '$p' ...",
     .method = "GET",
     .path = "/api/biography/$p/$1",
     .columns = "time event queue node span_id details",
     .help = "show what happened to a traced message, by its message id, correlation id, trace id "
             "or a header"},
};

const struct command_table beyond_commands = {"Beyond RabbitMQ", commands, ARRAY_LEN(commands)};
