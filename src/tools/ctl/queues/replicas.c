/* SPDX-License-Identifier: Apache-2.0 */
/* Commands that show and change members and leaders. */
#include "tools/ctl/queues/replicas.h"

#include "admin/json/json.h"
#include "base/escape.h"
#include "base/mem.h"
#include "tools/ctl/cli/help.h"
#include "tools/ctl/client/ask.h"
#include "tools/ctl/format/boxes.h"
#include "tools/ctl/format/rows.h"
#include "tools/ctl/node/status.h"

#include <stdlib.h>
#include <unistd.h>

#define POLL_US 100000U
#define REPLICAS_PATH "/api/queues/$p/$1/replicas"

/* For free. Control characters are escaped. */
static char *cell_text(const json_t *value)
{
    char *json = json_dumps(value, JSON_ENCODE_ANY | JSON_COMPACT);
    const struct column column = {.key = "any"};
    char *text;
    size_t len;
    FILE *to = open_memstream(&text, &len);

    if (!to)
        return json;
    cell_print(str_from_c(json), &column, to);
    fclose(to);
    free(json);
    return text;
}

void print_in_boxes(const json_t *rows)
{
    json_t *first = json_array_get(rows, 0);
    size_t width = json_object_size(first);
    size_t height = json_array_size(rows) + 1;
    char **texts = mem_alloc_zero((width * height + 1) * sizeof *texts);
    size_t x = 0;

    for (void *at = json_object_iter(first); at; at = json_object_iter_next(first, at), x++) {
        const char *title = json_object_iter_key(at);
        texts[x] = strdup(title);
        for (size_t y = 1; y < height; y++)
            texts[y * width + x] = cell_text(json_object_get(json_array_get(rows, y - 1), title));
    }
    if (width > 0)
        boxes_print(texts, width, height);
    for (size_t i = 0; i < width * height; i++)
        free(texts[i]);
    mem_free(texts);
}

int show_in_boxes(struct invocation *invocation, const struct command *command)
{
    json_t *rows;
    int code = ask_node(invocation, command, &rows);

    if (code == EXIT_SUCCESS && !print_as_data(invocation, rows) &&
        !rows_print_as_csv(rows, invocation))
        print_in_boxes(rows);
    json_decref(rows);
    return code;
}

/* The table keeps RabbitMQ's columns, which scripts count, so a warning names the replicas that are behind. */
int show_quorum_status(struct invocation *invocation, const struct command *command)
{
    int code = show_in_boxes(invocation, command);
    struct answer members;
    char path[3000];

    if (code != EXIT_SUCCESS || invocation->is_silent)
        return code;
    (void)fflush(stdout);
    command_expand(invocation, REPLICAS_PATH, true, path, sizeof path);
    client_request(invocation, "GET", path, NULL, false, &members);
    for (size_t i = 0; i < json_array_size(members.body); i++) {
        const json_t *member = json_array_get(members.body, i);

        if (json_is_false(json_object_get(member, "synchronised")))
            escape_print_line(
                stderr,
                "Warning: the replica on %s is not in sync, so it may lack confirmed messages",
                json_string_in(member, "node"));
    }
    json_decref(members.body);
    return code;
}

/* ---- many queues ---- */

/* The node gives up by itself when nothing moves any more. */
static void wait_without_limit(struct invocation *invocation)
{
    if (!invocation->has_timeout)
        invocation->timeout_s = 0;
}

int rebalance(struct invocation *invocation, const struct command *command)
{
    static const char *const types[] = {"all", "classic", "quorum", "stream"};
    const char *type = invocation->count > 0 ? invocation->arguments[0] : "all";

    wait_without_limit(invocation);
    for (size_t i = 0; i < ARRAY_LEN(types); i++)
        if (strcmp(type, types[i]) == 0)
            return show_in_boxes(invocation, command);
    print_errorf("type %s is not supported. Try one of all, classic, quorum.", type);
    return EXIT_UNAVAILABLE;
}

static int show_results(struct invocation *invocation, const struct command *command,
                        const char *names)
{
    struct columns columns = {0};
    json_t *rows;
    int code;

    wait_without_limit(invocation);
    code = ask_node(invocation, command, &rows);
    columns_read(names, &columns);
    if (code == EXIT_SUCCESS)
        rows_print(rows, &columns, invocation, !invocation->is_silent);
    json_decref(rows);
    return code;
}

int resize_queues(struct invocation *invocation, const struct command *command)
{
    const char *strategy = invocation->count > 1 ? invocation->arguments[1] : "all";

    if (strcmp(strategy, "all") != 0 && strcmp(strategy, "even") != 0)
        return refuse_usage(invocation, command, "the strategy must be all or even.");
    return show_results(invocation, command, "vhost name size result");
}

int force_checkpoint(struct invocation *invocation, const struct command *command)
{
    return show_results(invocation, command, "vhost name result");
}

/* ---- synchronising ---- */

/* Of the mirrors that are online. */
struct mirrors {
    bool is_any_behind;
    bool is_any_syncing;
};

static int look_at_mirrors(struct invocation *invocation, const struct command *command,
                           struct mirrors *out)
{
    json_t *members;
    int code = ask_path(invocation, command, "GET", REPLICAS_PATH, NULL, &members);

    *out = (struct mirrors){0};
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        if (!json_is_true(json_object_get(member, "online")))
            continue;
        out->is_any_behind |= json_is_false(json_object_get(member, "synchronised"));
        out->is_any_syncing |= json_is_true(json_object_get(member, "syncing"));
    }
    json_decref(members);
    return code;
}

static int send_action(struct invocation *invocation, const struct command *command,
                       const char *action)
{
    json_t *body = json_pack("{s:s}", "action", action);
    int code = ask_path(invocation, command, command->method, command->path, body, NULL);

    json_decref(body);
    return code;
}

int sync_queue(struct invocation *invocation, const struct command *command)
{
    struct mirrors mirrors = {.is_any_syncing = true};
    int code = begin_command(invocation, command);

    if (code == EXIT_SUCCESS)
        code = send_action(invocation, command, "sync");
    while (code == EXIT_SUCCESS && mirrors.is_any_syncing) {
        usleep(POLL_US);
        code = look_at_mirrors(invocation, command, &mirrors);
    }
    if (code != EXIT_SUCCESS || !mirrors.is_any_behind)
        return code;
    fprintf(stderr, "Error:\nSynchronising was cancelled, or the queue has lost its leader\n");
    return EXIT_UNAVAILABLE;
}

int cancel_sync_queue(struct invocation *invocation, const struct command *command)
{
    struct mirrors mirrors = {0};
    int code = begin_command(invocation, command);

    if (code == EXIT_SUCCESS)
        code = look_at_mirrors(invocation, command, &mirrors);
    if (mirrors.is_any_syncing)
        return send_action(invocation, command, "cancel_sync");
    if (code == EXIT_SUCCESS)
        print_remark(invocation, "not_syncing");
    return code;
}
