/* SPDX-License-Identifier: Apache-2.0 */
/* peek: the ready message at a position of a quorum queue, found by browsing. */
#include "tools/ctl/cli/help.h"
#include "tools/ctl/client/ask.h"
#include "tools/ctl/format/rows.h"
#include "tools/ctl/node/status.h"
#include "tools/ctl/queues/replicas.h"

#include <stdlib.h>
#include <string.h>

#define PAGE_MESSAGES 100L

static int refuse(const struct invocation *invocation, const char *text)
{
    char line[1000];

    command_expand(invocation, text, false, line, sizeof line);
    print_error(line);
    return EXIT_UNAVAILABLE;
}

static int begin_with_quorum_queue(struct invocation *invocation, const struct command *command)
{
    struct answer answer = {0};
    const char *type;
    char path[3000];
    int code = begin_command(invocation, command);

    if (code != EXIT_SUCCESS)
        return code;
    command_expand(invocation, command->path, true, path, sizeof path);
    client_request(invocation, "GET", path, NULL, false, &answer);
    type = json_string_value(json_object_get(answer.body, "type"));
    if (answer.status == 404)
        code = refuse(invocation, "Target queue was not found in virtual host '$p'");
    else if (!type)
        code = refuse_answer(invocation, command, &answer);
    else if (strcmp(type, "stream") == 0)
        code = refuse(invocation, "'$1' is a stream, and this command is for quorum queues");
    else if (strcmp(type, "quorum") != 0)
        code = refuse(invocation, command->failed);
    json_decref(answer.body);
    return code;
}

/* Memory and disk are given back with each acknowledgement, so only the queue is checked. */
int reclaim_quorum_memory(struct invocation *invocation, const struct command *command)
{
    return begin_with_quorum_queue(invocation, command);
}

/* Counts `*position` down. The result is the caller's; NULL: it is on a later page. */
static json_t *find_in_page(const json_t *messages, long *position)
{
    for (size_t i = 0; i < json_array_size(messages); i++) {
        json_t *message = json_array_get(messages, i);
        const char *state = json_string_value(json_object_get(message, "state"));
        if (state && strcmp(state, "ready") == 0 && --*position == 0)
            return json_incref(message);
    }
    return NULL;
}

static int find_message(struct invocation *invocation, const struct command *command, long position,
                        json_t **out)
{
    char from[64] = "ready";
    int code = EXIT_SUCCESS;

    for (*out = NULL; !*out && from[0];) {
        const char *next;
        char path[200];
        json_t *page;
        snprintf(path, sizeof path, "/api/queues/$p/$1/browse?truncate=64&count=%ld&from=%s",
                 PAGE_MESSAGES, from);
        code = ask_path(invocation, command, "GET", path, NULL, &page);
        *out = find_in_page(json_object_get(page, "messages"), &position);
        next = json_string_value(json_object_get(page, "next"));
        snprintf(from, sizeof from, "%s", next ? next : "");
        json_decref(page);
    }
    return *out || code != EXIT_SUCCESS
               ? code
               : refuse(invocation, "Target queue does not have a message at that position");
}

/* With RabbitMQ's keys. The caller's. */
static json_t *flatten(const json_t *message, bool is_data)
{
    json_t *properties = json_object_get(message, "properties");
    json_t *key = json_object_get(message, "routing_key");
    json_t *fields = json_object();
    const char *name;
    json_t *value;

    json_object_update(fields, properties);
    json_object_del(fields, "headers");
    json_object_set_new(fields, "routing_keys", json_pack(is_data ? "[O]" : "O", key));
    json_object_set(fields, "exchange", json_object_get(message, "exchange"));
    json_object_set(fields, "payload (max 64 bytes)", json_object_get(message, "payload"));
    if (json_is_false(json_object_get(message, "redelivered")))
        json_object_set_new(fields, "header.x-delivery-count", json_integer(0));
    json_object_foreach(json_object_get(properties, "headers"), name, value)
    {
        char title[600];
        snprintf(title, sizeof title, "header.%s", name);
        json_object_set(fields, title, value);
    }
    return fields;
}

static void print_message(const struct invocation *invocation, const json_t *message)
{
    json_t *fields =
        flatten(message, !is_for_people(invocation) && invocation->format != FORMAT_CSV);
    json_t *data = json_pack("{s:s, s:o}", "result", "ok", "message", fields);
    json_t *rows = json_array();
    const char *name;
    json_t *value;

    json_object_foreach(fields, name, value)
    {
        json_array_append_new(rows, json_pack("{s:s, s:O}", "keys", name, "values", value));
    }
    if (!print_as_data(invocation, data) && !rows_print_as_csv(rows, invocation))
        print_in_boxes(rows);
    json_decref(rows);
    json_decref(data);
}

int peek(struct invocation *invocation, const struct command *command)
{
    char *end;
    long position = strtol(invocation->arguments[1], &end, 10);
    json_t *message = NULL;
    int code;

    if (position < 1 || *end != '\0')
        return refuse_usage(invocation, command, "\"position value must be a positive integer\"");
    code = begin_with_quorum_queue(invocation, command);
    if (code == EXIT_SUCCESS)
        code = find_message(invocation, command, position, &message);
    if (message)
        print_message(invocation, message);
    json_decref(message);
    return code;
}
