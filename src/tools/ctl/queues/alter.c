/* SPDX-License-Identifier: Apache-2.0 */
/* Each queue has requests of its own, so a refusal does not stop the others. A request is repeated until its work is done. */
#include "tools/ctl/queues/alter.h"

#include "admin/json/json.h"
#include "auth/user/pattern.h"
#include "base/clock.h"
#include "base/escape.h"
#include "tools/ctl/client/ask.h"

#include <stdlib.h>
#include <string.h>

/* So many queues are converted at once. They share checkpoints, and each takes some megabytes. */
#define BATCH_QUEUES 16U
#define WAIT_S 10

struct alter_run {
    struct invocation *invocation;
    const struct command *command;
    json_t *body;
    json_t *rows; /* one for each queue: its name, and the last answer */
    uint64_t began_ms;
    int code;
};

/* ---- the command line ---- */

static bool has_option(const struct invocation *invocation, const char *name)
{
    return invocation_option(invocation, name) != NULL;
}

/* Returns NULL after it has printed what is wrong. */
static json_t *make_body(const struct invocation *invocation)
{
    const char *type = invocation_option(invocation, "type");
    json_t *arguments;

    if (invocation->count < 2 && !type && !has_option(invocation, "end-rollout")) {
        print_error("name the arguments to change, --type or --end-rollout");
        return NULL;
    }
    arguments = json_loads(invocation->count < 2 ? "{}" : invocation->arguments[1], 0, NULL);
    if (!json_is_object(arguments)) {
        print_error("the arguments must be a JSON object, such as {\"x-max-priority\": 5}");
        json_decref(arguments);
        return NULL;
    }
    if (type)
        json_object_set_new(arguments, "x-queue-type", json_of_text(str_from_c(type)));
    return json_pack("{s:o, s:b, s:b, s:b}", "arguments", arguments, "force",
                     has_option(invocation, "force"), "dry_run", has_option(invocation, "dry-run"),
                     "end_rollout", has_option(invocation, "end-rollout"));
}

static void add_queue(struct alter_run *run, struct str name)
{
    json_array_append_new(run->rows,
                          json_pack("{s:o, s:s}", "name", json_of_text(name), "result", "waiting"));
}

static int add_matching_queues(struct alter_run *run)
{
    struct pattern pattern;
    json_t *queues = NULL;
    char error[200];
    int code = EXIT_USAGE;

    if (pattern_init_utf8(&pattern, str_from_c(run->invocation->arguments[0]), error,
                          sizeof error) != 0)
        print_errorf("the pattern is not a regular expression: %s", error);
    else
        code = ask_path(run->invocation, run->command, "GET",
                        "/api/queues/$p?columns=name,exclusive&sort=name", NULL, &queues);
    for (size_t i = 0; i < json_array_size(queues); i++) {
        const json_t *queue = json_array_get(queues, i);
        struct str name = json_text(json_object_get(queue, "name"));

        if (pattern_matches(&pattern, name) && !json_is_true(json_object_get(queue, "exclusive")))
            add_queue(run, name);
    }
    json_decref(queues);
    pattern_fini(&pattern);
    return code;
}

/* ---- requests ---- */

static bool has_result(const json_t *row, const char *result)
{
    return str_equals(json_text(json_object_get(row, "result")), str_from_c(result));
}

static bool is_unfinished(const json_t *row)
{
    return has_result(row, "waiting") || has_result(row, "storing") ||
           has_result(row, "replicating");
}

static void ask_for_queue(struct alter_run *run, json_t *row, json_int_t wait_s)
{
    const char *name = json_string_value(json_object_get(row, "name"));
    struct invocation for_queue = *run->invocation;
    bool was_altered = has_result(row, "replicating");
    json_t *answer = NULL;
    int code;

    for_queue.arguments[0] = name;
    json_object_set_new(run->body, "wait", json_integer(wait_s));
    code = ask_path(&for_queue, run->command, run->command->method, run->command->path, run->body,
                    &answer);
    if (code != EXIT_SUCCESS) {
        run->code = code;
        json_object_set_new(row, "result", json_string("failed"));
    } else if (was_altered && has_result(answer, "unchanged")) {
        json_object_set_new(row, "result", json_string("altered"));
    } else {
        json_object_update(row, answer);
    }
    json_decref(answer);
}

/* Asks once for each unfinished queue of the batch, and waits only for the first. Returns true if all are finished. */
static bool advance_batch(struct alter_run *run, size_t first)
{
    json_int_t wait_s = WAIT_S;
    bool is_finished = true;

    for (size_t i = first; i < MIN(first + BATCH_QUEUES, json_array_size(run->rows)); i++) {
        json_t *row = json_array_get(run->rows, i);
        bool only_starts = has_result(row, "waiting") && json_array_size(run->rows) > 1;

        if (!is_unfinished(row))
            continue;
        ask_for_queue(run, row, only_starts ? 0 : wait_s);
        is_finished &= !is_unfinished(row);
        wait_s = 0;
    }
    return is_finished;
}

static void alter_all(struct alter_run *run)
{
    uint64_t timeout_ms = (uint64_t)(run->invocation->timeout_s * 1000);
    size_t first = 0;

    while (first < json_array_size(run->rows)) {
        if (timeout_ms > 0 && clock_mono_ms() - run->began_ms > timeout_ms) {
            print_error("the timeout has passed; run the command again to continue");
            run->code = EXIT_TIMEOUT;
            return;
        }
        if (advance_batch(run, first))
            first += BATCH_QUEUES;
    }
}

static void print_row(const json_t *row)
{
    char *arguments = json_dumps(json_object_get(row, "arguments"), JSON_SORT_KEYS);
    const json_t *risks = json_object_get(row, "risks");

    escape_print_line(stdout, "%s: %s %s", json_string_value(json_object_get(row, "name")),
                      json_string_value(json_object_get(row, "result")),
                      arguments ? arguments : "");
    for (size_t i = 0; i < json_array_size(risks); i++)
        escape_print_line(stdout, "  warning: %s", json_string_value(json_array_get(risks, i)));
    free(arguments);
}

static void print_outcome(const struct alter_run *run)
{
    if (!is_for_people(run->invocation)) {
        json_dumpf(run->rows, stdout, JSON_COMPACT | JSON_ENSURE_ASCII);
        putchar('\n');
        return;
    }
    if (json_array_size(run->rows) == 0)
        puts("No queue matches the pattern");
    for (size_t i = 0; i < json_array_size(run->rows); i++)
        print_row(json_array_get(run->rows, i));
}

int run_alter_queue(struct invocation *invocation, const struct command *command)
{
    struct alter_run run = {.invocation = invocation,
                            .command = command,
                            .body = make_body(invocation),
                            .rows = json_array(),
                            .began_ms = clock_mono_ms()};

    run.code = run.body ? begin_command(invocation, command) : EXIT_USAGE;
    if (!has_option(invocation, "pattern"))
        add_queue(&run, str_from_c(invocation->arguments[0]));
    else if (run.code == EXIT_SUCCESS)
        run.code = add_matching_queues(&run);
    if (run.code == EXIT_SUCCESS) {
        alter_all(&run);
        print_outcome(&run);
    }
    json_decref(run.rows);
    json_decref(run.body);
    return run.code;
}
