/* SPDX-License-Identifier: Apache-2.0 */
/* Words, columns and banners are RabbitMQ's. */
#include "base/spelling.h"
#include "tools/ctl/cli/commands.h"

#include "base/str.h"
#include "tools/ctl/client/ask.h"

#include <stdio.h>
#include <string.h>

/* ---- bodies ---- */

json_t *text_of(const struct invocation *invocation, size_t argument)
{
    json_t *text = json_string(invocation->arguments[argument]);

    if (!text)
        fprintf(stderr, "Error:\nan argument is not valid UTF-8\n");
    return text;
}

static json_t *parse_limits(const char *text)
{
    json_error_t error;
    json_t *limits = json_loads(text, JSON_REJECT_DUPLICATES, &error);

    if (json_is_object(limits))
        return limits;
    json_decref(limits);
    print_errorf("JSON decoding error. Reason: %s",
                 limits ? "the limits must be an object" : error.text);
    return NULL;
}

static json_t *user_limits_body(const struct invocation *invocation)
{
    return parse_limits(invocation->arguments[1]);
}

static json_t *vhost_limits_body(const struct invocation *invocation)
{
    return parse_limits(invocation->arguments[0]);
}

/* The options of add_vhost and update_vhost_metadata. */
static json_t *vhost_body(const struct invocation *invocation)
{
    static const char *const names[][2] = {{"description", "description"},
                                           {"tags", "tags"},
                                           {"default-queue-type", "default_queue_type"}};
    const char *is_protected = invocation_option(invocation, "protected-from-deletion");
    json_t *body = json_object();

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        const char *value = invocation_option(invocation, names[i][0]);
        if (value)
            json_object_set_new(body, names[i][1], json_string(value));
    }
    if (is_protected)
        json_object_set_new(body, "protected_from_deletion",
                            json_boolean(strcmp(is_protected, "true") == 0));
    return body;
}

static json_t *route_body(const struct invocation *invocation)
{
    json_t *key = text_of(invocation, 1);
    json_t *headers = NULL;
    json_error_t error;

    if (key && invocation->count > 2) {
        headers = json_loads(invocation->arguments[2], JSON_REJECT_DUPLICATES, &error);
        if (!headers) {
            print_errorf("JSON decoding error. Reason: %s", error.text);
            json_decref(key);
            return NULL;
        }
    }
    return key ? json_pack("{s:o, s:o*}", "routing_key", key, "headers", headers) : NULL;
}

static json_t *vhost_tags_body(const struct invocation *invocation)
{
    json_t *tags = json_array();

    for (size_t i = 1; i < invocation->count; i++)
        json_array_append_new(tags, json_string(invocation->arguments[i]));
    return json_pack("{s:o}", "tags", tags);
}

static json_t *trace_on_body(const struct invocation *invocation)
{
    (void)invocation;
    return json_pack("{s:b}", "tracing", 1);
}

static json_t *trace_off_body(const struct invocation *invocation)
{
    (void)invocation;
    return json_pack("{s:b}", "tracing", 0);
}

static json_t *protection_body(const struct invocation *invocation)
{
    return json_pack("{s:b}", "protected_from_deletion", invocation->command[0] == 'e');
}

/* ---- the table ---- */

#define TIMEOUT_LINE "Timeout: $t seconds ...\n"
#define BINDING_COLUMNS                                                                            \
    "source_name=source source_kind='exchange destination_name=destination "                       \
    "destination_kind=destination_type routing_key arguments"

static const struct command all_user_limits = {
    .name = "list_user_limits",
    .banner = "Listing limits for all users ...",
    .method = "GET",
    .path = "/api/user-limits",
    .columns = "user limits=value",
};

static const struct command all_vhost_limits = {
    .name = "list_vhost_limits",
    .banner = "Listing limits for all vhosts ...",
    .method = "GET",
    .path = "/api/vhost-limits",
    .columns = "vhost limits=value",
};

static const struct command commands[] = {
    {.name = "add_vhost",
     .usage = "<vhost> [--description <text>] [--tags <tag>,...] [--default-queue-type <type>]",
     .options = "description=/d tags= default-queue-type=",
     .least = 1,
     .most = 1,
     .banner = "Adding vhost \"$1\" ...",
     .method = "PUT",
     .path = "/api/vhosts/$1",
     .body = vhost_body,
     .must_be_new = true,
     .may_exist = true,
     .help = "create a virtual host"},
    {.name = "update_vhost_metadata",
     .usage = "<vhost> [--description <text>] [--tags <tag>,...] [--default-queue-type <type>] "
              "[--protected-from-deletion true|false]",
     .options = "description=/d tags= default-queue-type= protected-from-deletion?",
     .least = 1,
     .most = 1,
     .banner = "Updating metadata of vhost \"$1\" ...",
     .method = "PATCH",
     .path = "/api/vhosts/$1",
     .body = vhost_body,
     .help = "update the description, tags or default queue type of a virtual host"},
    {.name = "enable_vhost_deletion_protection",
     .usage = "<vhost>",
     .least = 1,
     .most = 1,
     .banner = "Protecting virtual host \"$1\" from removal by updating its metadata...",
     .method = "PATCH",
     .path = "/api/vhosts/$1",
     .body = protection_body,
     .help = "protect a virtual host from deletion"},
    {.name = "disable_vhost_deletion_protection",
     .usage = "<vhost>",
     .least = 1,
     .most = 1,
     .banner = "Removing deletion protection from virtual host \"$1\" by updating its metadata...",
     .method = "PATCH",
     .path = "/api/vhosts/$1",
     .body = protection_body,
     .help = "allow a protected virtual host to be deleted"},
    {.name = "set_vhost_tags",
     .usage = "<vhost> <tag> ...",
     .least = 1,
     .most = ARGUMENTS_MAX,
     .banner = "Setting tags for virtual host \"$1\" to [$*] ...",
     .method = "PATCH",
     .path = "/api/vhosts/$1",
     .body = vhost_tags_body,
     .help = "replace the tags of a virtual host"},
    {.name = "delete_vhost",
     .usage = "<vhost>",
     .least = 1,
     .most = 1,
     .banner = "Deleting vhost \"$1\" ...",
     .method = "DELETE",
     .path = "/api/vhosts/$1",
     .forbidden = EXIT_DATA,
     .help = "delete a virtual host with everything in it"},
    {.name = "list_vhosts",
     .usage = "[<column> ...]",
     .most = ARGUMENTS_MAX,
     .banner = "Listing vhosts ...",
     .method = "GET",
     .path = "/api/vhosts",
     .columns = "name",
     .more_columns = "name description tags default_queue_type protected_from_deletion tracing "
                     "cluster_state metadata",
     .help = "list virtual hosts"},
    {.name = "trace_on",
     .usage = "[-p <vhost>]",
     .banner = "Starting tracing for vhost \"$p\" ...",
     .method = "PUT",
     .path = "/api/vhosts/$p/tracing",
     .body = trace_on_body,
     .done = "Trace enabled for vhost $p",
     .is_never_quiet = true,
     .only_warns_of_unknown = true,
     .help =
         "start the firehose tracer: copy all messages to amq.rabbitmq.trace until the node stops"},
    {.name = "trace_off",
     .usage = "[-p <vhost>]",
     .banner = "Stopping tracing for vhost \"$p\" ...",
     .method = "PUT",
     .path = "/api/vhosts/$p/tracing",
     .body = trace_off_body,
     .done = "Trace disabled for vhost $p",
     .is_never_quiet = true,
     .only_warns_of_unknown = true,
     .help = "stop the firehose tracer in a virtual host"},

    {.name = "set_user_limits",
     .usage = "<username> <limits>",
     .least = 2,
     .most = 2,
     .banner = "Setting user limits to \"$2\" for user \"$1\" ...",
     .method = "PATCH",
     .path = "/api/user-limits/$1",
     .body = user_limits_body,
     .help = "set a user's limits: {\"max-connections\": 10, \"max-channels\": 100}; negative "
             "means no limit"},
    {.name = "clear_user_limits",
     .usage = "<username> <limit>|all",
     .least = 2,
     .most = 2,
     .banner = "Clearing $L for user \"$1\" ...",
     .method = "DELETE",
     .path = "/api/user-limits/$1/$2", /* "all": admin/api/access/limits.c */
     .help = "clear one limit of a user, or all"},
    {.name = "list_user_limits",
     .usage = "[--user <username>|--global]",
     .for_all = &all_user_limits,
     .banner = "Listing limits for user \"$u\" ...",
     .method = "GET",
     .path = "/api/user-limits/$u",
     .columns = "value",
     .has_no_header = true,
     .when_empty = "{}",
     .help = "list the limits of a user (default: guest)"},
    {.name = "set_vhost_limits",
     .usage = "[-p <vhost>] <limits>",
     .least = 1,
     .most = 1,
     .banner = "Setting vhost limits to \"$1\" for vhost \"$p\" ...",
     .method = "PUT",
     .path = "/api/vhost-limits/$p",
     .body = vhost_limits_body,
     .help = "set the limits of a virtual host: {\"max-connections\": 100, \"max-queues\": 1000, "
             "\"max-bytes\": 1000000000}; negative means no limit"},
    {.name = "clear_vhost_limits",
     .usage = "[-p <vhost>]",
     .banner = "Clearing vhost \"$p\" limits ...",
     .method = "DELETE",
     .path = "/api/vhost-limits/$p",
     .help = "clear all limits of a virtual host"},
    {.name = "list_vhost_limits",
     .usage = "[-p <vhost>|--global]",
     .for_all = &all_vhost_limits,
     .banner = "Listing limits for vhost \"$p\" ...",
     .method = "GET",
     .path = "/api/vhost-limits/$p",
     .columns = "value",
     .has_no_header = true,
     .when_empty = "", /* Ansible reads the first line. */
     .help = "list the limits of a virtual host"},

    {.name = "list_queues",
     .usage = "[-p <vhost>] [<column> ...]",
     .most = ARGUMENTS_MAX,
     .banner = TIMEOUT_LINE "Listing queues for vhost $p ...",
     .method = "GET",
     .path = "/api/queues/$p",
     .columns = "name messages",
     .more_columns =
         "name durable auto_delete arguments pid owner_pid exclusive exclusive_consumer_pid "
         "exclusive_consumer_tag messages_ready messages_unacknowledged messages_delayed messages "
         "messages_history delivery_paused publishing_paused max_publish_rate former_arguments "
         "messages_ready_ram messages_unacknowledged_ram messages_ram messages_persistent "
         "message_bytes message_bytes_ready message_bytes_unacknowledged message_bytes_ram "
         "message_bytes_persistent head_message_timestamp disk_reads disk_writes consumers "
         "consumer_utilisation consumer_capacity memory slave_pids synchronised_slave_pids state "
         "mirror_pids synchronised_mirror_pids recoverable_slaves "
         "type leader members online policy operator_policy effective_policy_definition "
         "growth_cause growth_reason seconds_to_drain oldest_message_age_seconds "
         "without_consumers_since segments first_offset committed_offset",
     .only_warns_of_unknown = true,
     .help = "list queues and their message counts"},
    {.name = "purge_queue",
     .usage = "[-p <vhost>] <queue>",
     .least = 1,
     .most = 1,
     .banner = "Purging queue '$1' in vhost '$p' ...",
     .method = "DELETE",
     .path = "/api/queues/$p/$1/contents",
     .help = "delete the ready messages of a queue"},
    {.name = "delete_queue",
     .usage = "[-p <vhost>] [--if-empty|-e] [--if-unused|-u] <queue>",
     .options = "force", /* It lifts a protection that no queue has here. */
     .least = 1,
     .most = 1,
     .banner = "Deleting queue '$1' on vhost '$p' $i...",
     .method = "DELETE",
     .path = "/api/queues/$p/$1$i",
     .refused = EXIT_USAGE,
     .missing = EXIT_USAGE,
     .done = "Queue was successfully deleted with $n ready messages",
     .is_never_quiet = true,
     .help = "delete a queue"},
    {.name = "list_exchanges",
     .usage = "[-p <vhost>] [<column> ...]",
     .most = ARGUMENTS_MAX,
     .banner = "Listing exchanges for vhost $p ...",
     .method = "GET",
     .path = "/api/exchanges/$p",
     .columns = "name type",
     .more_columns = "name type durable auto_delete internal arguments policy messages_delayed",
     .only_warns_of_unknown = true,
     .help = "list exchanges"},
    {.name = "purge_delayed",
     .usage = "[-p <vhost>] <exchange>",
     .least = 1,
     .most = 1,
     .banner = "Purging delayed messages of exchange '$1' in vhost '$p' ...",
     .method = "DELETE",
     .path = "/api/exchanges/$p/$1/delayed",
     .help = "delete the delayed messages of an x-delayed-message exchange"},
    {.name = "list_bindings",
     .usage = "[-p <vhost>] [<column> ...]",
     .most = ARGUMENTS_MAX,
     .banner = "Listing bindings for vhost $p...",
     .method = "GET",
     .path = "/api/bindings/$p",
     .columns = BINDING_COLUMNS,
     .more_columns = BINDING_COLUMNS " messages_per_second",
     .only_warns_of_unknown = true,
     .help = "list bindings"},

    {.name = "explain_route",
     .usage = "[-p <vhost>] <exchange> <routing key> [<headers>]",
     .least = 2,
     .most = 3,
     .banner = "Queues that exchange '$1' in vhost '$p' leads to with routing key '$2' ...",
     .method = "POST",
     .path = "/api/exchanges/$p/$1/route",
     .body = route_body,
     .columns = "queue reason",
     .help = "show which queues a message would reach, and by which bindings; headers are JSON"},

    {.name = "rotate_logs",
     .usage = "",
     .banner = "Rotating logs ...",
     .method = "POST",
     .path = "/api/log-rotation",
     .help = "rotate the log files; FILE becomes FILE.0"},
};

static const struct command_table other_commands = {"Virtual hosts, queues, exchanges", commands,
                                                    ARRAY_LEN(commands)};

/* clang-format off */
const struct command_table *const command_tables[] = {
    &access_commands,
    &policy_commands,
    &live_commands,
    &other_commands,
    &message_commands,
&beyond_commands,
    &definitions_commands,
    &backup_commands,
    &link_commands,
    &node_commands,
    &check_commands,
    &cluster_commands,
    &replica_commands,
    &stream_commands,
    &plugin_commands,
    NULL,
};
/* clang-format on */

/* ---- looking them up ---- */

const struct command *command_next(const struct command *previous)
{
    for (const struct command_table *const *table = command_tables; *table; table++) {
        const struct command *rows = (*table)->rows;
        if (!previous)
            return rows;
        if (previous == &rows[(*table)->count - 1])
            previous = NULL; /* the next table begins */
        else if (previous >= rows && previous < &rows[(*table)->count])
            return previous + 1;
    }
    return NULL;
}

unsigned command_tools(const struct command *command)
{
    bool only_looks = command->method && strcmp(command->method, "GET") == 0;

    if (command->tools)
        return command->tools;
    return only_looks ? TOOL_CTL | TOOL_DIAGNOSTICS : TOOL_CTL;
}

const struct command *command_find(const char *name, unsigned tools)
{
    const struct command *command = NULL;

    while ((command = command_next(command)))
        if ((command_tools(command) & tools) && strcmp(command->name, name) == 0)
            return command;
    return NULL;
}

const struct command *command_guess(const char *name, unsigned tools)
{
    struct spelling spelling = {.typed = str_from_c(name)};
    const struct command *command = NULL;

    while ((command = command_next(command)))
        if (command_tools(command) & tools)
            spelling_offer(&spelling, str_from_c(command->name));
    return spelling_best(&spelling) ? command_find(spelling_best(&spelling), tools) : NULL;
}
