/* SPDX-License-Identifier: Apache-2.0 */
/* Tracking, groups of single active consumers, and the options of a super stream. */
#include "tools/ctl/queues/streams.h"

#include "admin/json/json.h"
#include "base/escape.h"
#include "tools/ctl/cli/help.h"
#include "tools/ctl/client/ask.h"
#include "tools/ctl/format/rows.h"

#include <stdlib.h>
#include <strings.h>

/* Takes `rows`. Arguments behind those that the command needs choose among the columns. */
static int print_table(const struct invocation *invocation, const struct command *command,
                       json_t *rows, const char *titles)
{
    size_t named =
        invocation_option(invocation, "verbose") ? 0 : invocation->count - command->least;
    struct columns known = {0};
    struct columns chosen = {0};
    char unknown[200];
    int code = EXIT_SUCCESS;

    columns_read(titles, &known);
    if (named > 0 && !columns_choose(&known, invocation->arguments + command->least, named, &chosen,
                                     unknown, sizeof unknown))
        code = refuse_usage(invocation, command, "there is no such column.");
    else
        rows_print(rows, named > 0 ? &chosen : &known, invocation, !invocation->is_silent);
    json_decref(rows);
    return code;
}

/* ---- tracking ---- */

static void add_tracked(json_t *rows, const char *type, json_t *values)
{
    for (void *at = json_object_iter(values); at; at = json_object_iter_next(values, at))
        json_array_append_new(rows, json_pack("{s:s, s:s, s:O}", "type", type, "name",
                                              json_object_iter_key(at), "tracking_value",
                                              json_object_iter_value(at)));
}

int list_stream_tracking(struct invocation *invocation, const struct command *command)
{
    bool offsets = invocation_option(invocation, "offset");
    bool writers = invocation_option(invocation, "writer");
    json_t *answer;
    json_t *rows;
    int code = ask_node(invocation, command, &answer);

    if (code != EXIT_SUCCESS)
        return code;
    rows = json_array();
    if (offsets || !writers)
        add_tracked(rows, "offset", json_object_get(answer, "offsets"));
    if (writers || !offsets)
        add_tracked(rows, "writer", json_object_get(answer, "writers"));
    json_decref(answer);
    return print_table(invocation, command, rows, "type name tracking_value");
}

static int begin_with_reference(struct invocation *invocation, const struct command *command)
{
    if (!invocation_option(invocation, "stream") || !invocation_option(invocation, "reference"))
        return refuse_usage(invocation, command, "--stream and --reference are required.");
    return begin_command(invocation, command);
}

int reset_offset(struct invocation *invocation, const struct command *command)
{
    json_t *body = json_pack("{s:s*}", "reference", invocation_option(invocation, "reference"));
    int code = begin_with_reference(invocation, command);

    if (code == EXIT_SUCCESS)
        code = ask_path(invocation, command, command->method, command->path, body, NULL);
    if (code == EXIT_SUCCESS)
        print_remark(invocation, command->done);
    json_decref(body);
    return code;
}

/* ---- restarts ---- */

/* The restart has worked, so it is no error if the leader cannot be named at this moment. */
static void print_leader(const struct invocation *invocation)
{
    struct answer status = {0};
    char path[3000];

    command_expand(invocation, "/api/stream/$p/$1/status", true, path, sizeof path);
    client_request(invocation, "GET", path, NULL, false, &status);
    for (size_t i = 0; i < json_array_size(status.body); i++) {
        const json_t *member = json_array_get(status.body, i);
        if (strcmp(json_string_in(member, "role"), "writer") == 0)
            escape_print_line(stdout, "%s", json_string_in(member, "node"));
    }
    json_decref(status.body);
}

int restart_stream(struct invocation *invocation, const struct command *command)
{
    json_t *answer;
    int code = ask_node(invocation, command, &answer);

    json_decref(answer);
    if (code != EXIT_SUCCESS)
        return code;
    if (invocation->format == FORMAT_JSON) {
        print_result(invocation, command);
        return code;
    }
    print_leader(invocation);
    return code;
}

/* ---- groups ---- */

/* `groups` has a row for each stream and reference; a stream's name has no line break. */
static void count_member(json_t *groups, json_t *consumer)
{
    json_t *key = json_sprintf("%s\n%s", json_string_value(json_object_get(consumer, "stream")),
                               json_string_value(json_object_get(consumer, "reference")));
    uint64_t before = json_count(json_object_get(groups, json_string_value(key)), "consumers");

    json_object_set_new(consumer, "consumers", json_integer((json_int_t)before + 1));
    json_object_set(groups, json_string_value(key), consumer);
    json_decref(key);
}

int list_consumer_groups(struct invocation *invocation, const struct command *command)
{
    json_t *consumers;
    json_t *groups;
    int code = ask_node(invocation, command, &consumers);

    if (code != EXIT_SUCCESS)
        return code;
    groups = json_object();
    for (size_t i = 0; i < json_array_size(consumers); i++)
        if (json_object_get(json_array_get(consumers, i), "reference"))
            count_member(groups, json_array_get(consumers, i));
    json_array_clear(consumers);
    for (void *at = json_object_iter(groups); at; at = json_object_iter_next(groups, at))
        json_array_append(consumers, json_object_iter_value(at));
    json_decref(groups);
    return print_table(invocation, command, consumers,
                       "stream reference partition_index consumers");
}

/* `*members` is the caller's after success. */
static int ask_members(struct invocation *invocation, const struct command *command,
                       json_t **members)
{
    struct str reference = str_from_c(invocation_option(invocation, "reference"));
    int code = begin_with_reference(invocation, command);

    if (code != EXIT_SUCCESS ||
        (code = ask_path(invocation, command, "GET", command->path, NULL, members)) != EXIT_SUCCESS)
        return code;
    for (size_t i = json_array_size(*members); i-- > 0;)
        if (!str_equals(json_text(json_object_get(json_array_get(*members, i), "reference")),
                        reference))
            json_array_remove(*members, i);
    if (json_array_size(*members) > 0)
        return EXIT_SUCCESS;
    json_decref(*members);
    fprintf(stderr, "Error:\nThe group does not exist\n");
    return EXIT_UNAVAILABLE;
}

int list_group_consumers(struct invocation *invocation, const struct command *command)
{
    json_t *members = NULL;
    int code = ask_members(invocation, command, &members);

    return code != EXIT_SUCCESS
               ? code
               : print_table(invocation, command, members, "subscription_id connection_name state");
}

int activate_stream_consumer(struct invocation *invocation, const struct command *command)
{
    json_t *members = NULL;
    int code = ask_members(invocation, command, &members);

    if (code != EXIT_SUCCESS)
        return code;
    json_decref(members);
    print_result(invocation, command);
    return EXIT_SUCCESS;
}

/* ---- retention ---- */

int refuse_retention_policy(struct invocation *invocation, const struct command *command)
{
    (void)invocation;
    (void)command;
    fprintf(
        stderr,
        "Error:\nA policy sets the retention of a stream, for example:\n"
        "rabbitmqctl set_policy retention '^name$' '{\"max-age\": \"7D\"}' --apply-to streams\n");
    return EXIT_UNAVAILABLE;
}

/* "20gb". This command's units are decimal, in any case. NULL: it is no size. */
static json_t *size_of(const char *text)
{
    static const char *const units[] = {"", "kb", "mb", "gb", "tb"};
    char *unit;
    double bytes = strtod(text, &unit);

    for (size_t i = 0; i < ARRAY_LEN(units); i++, bytes *= 1000)
        if (strcasecmp(unit, units[i]) == 0 && bytes >= 1 && bytes < 9e18)
            return json_integer((json_int_t)bytes);
    return NULL;
}

/* ISO 8601, such as "P5DT8H", becomes seconds. The node checks any other notation. */
static json_t *age_of(const char *text)
{
    static const char units[] = "YMDTHMS";
    static const double seconds[] = {365 * 86400, 30 * 86400, 86400, 0, 3600, 60, 1};
    const char *unit = units;
    double sum = 0;

    if (*text != 'P')
        return json_string(text);
    for (text++; *text; unit++) {
        size_t digits = strspn(text, "0123456789");
        unit = text[digits] ? strchr(unit, text[digits]) : NULL;
        if (!unit || (digits == 0) != (*unit == 'T'))
            return NULL;
        sum += strtod(text, NULL) * seconds[unit - units];
        text += digits + 1;
    }
    return sum > 0 ? json_sprintf("%.0fs", sum) : NULL;
}

static json_t *stream_arguments(const struct invocation *invocation)
{
    static const struct {
        const char *option;
        const char *argument;
        json_t *(*read)(const char *text);
    } options[] = {
        {"max-length-bytes", "max-length-bytes", size_of},
        {"max-age", "max-age", age_of},
        {"stream-max-segment-size-bytes", "stream-max-segment-size-bytes", size_of},
        {"leader-locator", "queue-leader-locator", json_string},
        {"initial-cluster-size", "initial-cluster-size", json_string},
    };
    json_t *arguments = json_object();

    for (size_t i = 0; i < ARRAY_LEN(options); i++) {
        const char *text = invocation_option(invocation, options[i].option);
        if (text &&
            json_object_set_new(arguments, options[i].argument, options[i].read(text)) != 0) {
            fprintf(
                stderr,
                "Error:\nInvalid value for --%s. Sizes are like 500mb, ages like P5DT8H or 7D\n",
                options[i].option);
            json_decref(arguments);
            return NULL;
        }
    }
    return arguments;
}

json_t *super_stream_body(const struct invocation *invocation)
{
    const char *partitions = invocation_option(invocation, "partitions");
    const char *keys = invocation_option(invocation, "binding-keys");

    if (!keys)
        keys = invocation_option(invocation, "routing-keys"); /* its name before RabbitMQ 3.13 */
    return json_pack("{s:s*, s:s*, s:o}", "partitions", partitions || keys ? partitions : "3",
                     "binding-keys", keys, "arguments", stream_arguments(invocation));
}
