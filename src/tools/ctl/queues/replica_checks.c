/* SPDX-License-Identifier: Apache-2.0 */
/* Health checks of replicated queues: once, or until they pass. */
#include "base/clock.h"
#include "base/escape.h"
#include "tools/ctl/client/ask.h"
#include "tools/ctl/node/sole_copies.h"
#include "tools/ctl/node/status.h"
#include "tools/ctl/queues/replicas.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define AWAIT_S 120
#define POLL_US 250000U

/* One line for each queue. */
static int print_failure(const struct invocation *invocation, const struct command *command,
                         json_t *answer)
{
    json_t *queues = json_object_get(answer, "queues");
    json_t *data = json_pack("{s:s, s:O, s:O}", "result", "error", "queues", queues, "message",
                             json_object_get(answer, "reason"));
    bool is_told = print_as_data(invocation, data) || invocation->is_silent;
    char complaint[1000];

    command_expand(invocation, command->failed, false, complaint, sizeof complaint);
    for (size_t i = 0; !is_told && i < json_array_size(queues); i++)
        escape_print_line(
            stderr, "%s %s",
            json_string_value(json_object_get(json_array_get(queues, i), "readable_name")),
            complaint);
    json_decref(data);
    return EXIT_UNAVAILABLE;
}

static void warn_of_unreplicated(const struct invocation *invocation, const json_t *rows)
{
    for (size_t i = 0; !invocation->is_silent && i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);

        escape_print_line(stderr, "Warning: if node %s is stopped, %lld %s", invocation->node_name,
                          (long long)json_integer_value(json_object_get(row, "count")),
                          json_string_value(json_object_get(row, "effect")));
    }
}

static void ask_until(const struct invocation *invocation, const char *path, uint64_t end_ms,
                      struct answer *answer)
{
    client_request(invocation, "GET", path, NULL, false, answer);
    while (json_object_get(answer->body, "queues") && clock_mono_ms() < end_ms) {
        json_decref(answer->body);
        usleep(POLL_US);
        client_request(invocation, "GET", path, NULL, false, answer);
    }
}

/* `if_alone`: what to say when the node passes because it is in no cluster. */
static int check(struct invocation *invocation, struct command command, uint64_t end_ms,
                 const char *if_alone)
{
    struct answer answer = {0};
    char path[3000];
    int code = begin_command(invocation, &command);

    if (code != EXIT_SUCCESS)
        return code;
    command_expand(invocation, command.path, true, path, sizeof path);
    ask_until(invocation, path, end_ms, &answer);
    warn_of_unreplicated(invocation, json_object_get(answer.body, "unreplicated"));
    sole_copies_print(invocation, json_object_get(answer.body, "sole_copies"), NULL);
    if (json_object_get(answer.body, "reason"))
        command.done = if_alone;
    if (answer.status == 200)
        print_result(invocation, &command);
    else if (json_object_get(answer.body, "queues"))
        code = print_failure(invocation, &command, answer.body);
    else
        code = refuse_answer(invocation, &command, &answer);
    json_decref(answer.body);
    return code;
}

int check_replicas(struct invocation *invocation, const struct command *command)
{
    return check(
        invocation, *command, 0,
        "Node $N seems to be the only one in a single node cluster, the check does not apply");
}

int check_leaders(struct invocation *invocation, const struct command *command)
{
    struct command chosen = *command;

    if (invocation->count == 0)
        invocation->arguments[invocation->count++] = ".*";
    if (invocation_option(invocation, "across-all-vhosts"))
        chosen.path =
            "/api/health/checks/quorum-queues-without-elected-leaders/all-vhosts/pattern/$1";
    return check_replicas(invocation, &chosen);
}

int await_replicas(struct invocation *invocation, const struct command *command)
{
    uint64_t end_ms = UINT64_MAX;

    if (!invocation->has_timeout)
        invocation->timeout_s = AWAIT_S;
    if (invocation->timeout_s > 0)
        end_ms = clock_mono_ms() + (uint64_t)invocation->timeout_s * 1000;
    return check(invocation, *command, end_ms,
                 "Target node seems to be the only one in a single node cluster, the command does "
                 "not apply");
}
