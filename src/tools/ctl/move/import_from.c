/* SPDX-License-Identifier: Apache-2.0 */
/* The node's shovels move the messages; this only starts, watches and deletes them, so it may end at any time. */
#include "tools/ctl/move/import_from.h"

#include "admin/json/json.h"
#include "base/clock.h"
#include "base/escape.h"
#include "base/mem.h"
#include "core/compatibility.h"
#include "tools/ctl/client/ask.h"
#include "tools/ctl/move/import_source.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define SHOVEL_PREFIX "import-from "
/* Queues at a time; each is a connection to the old broker. */
#define MOVING_MAX 64U
/* Longer than a shovel takes to count its source again. */
#define POLL_US 300000U
#define PROGRESS_MS 2000U
/* A queue is given up when its shovel has trouble and has moved nothing for so long. */
#define PATIENCE_MS 15000U
/* A stream's count is not exact, so it has also caught up when nothing has come for so long. */
#define CAUGHT_UP_MS 3000U

/* One queue. Texts are borrowed. */
struct move {
    const char *vhost;
    const char *queue;
    const char *shovel;
    bool is_moving;
    bool is_stream; /* it is copied, and its shovel stays: only that knows how far it has come */
    bool was_empty; /* at the last look */
    long long left;
    long long moved;
    uint64_t moved_ms; /* when that last changed */
};

struct import {
    struct invocation *invocation;
    const struct command *command;
    struct import_source source;
    const char *vhost; /* NULL: all */
    bool follows;      /* the shovels stay */
    struct move *moves;
    size_t count;
    size_t started;
    size_t ended;
    size_t failed;
    int code; /* of the first error; nothing is asked after it */
};

static long long number_in(const json_t *row, const char *key)
{
    return json_integer_value(json_object_get(row, key));
}

/* Ask our node. Takes `body`; the answer is the caller's. */
static json_t *ask(struct import *import, const char *method, const char *path, json_t *body)
{
    struct answer answer = {0};

    if (import->code == EXIT_SUCCESS) {
        client_request(import->invocation, method, path, body, false, &answer);
        if (answer.status / 100 != 2)
            import->code = refuse_answer(import->invocation, import->command, &answer);
    }
    json_decref(body);
    mem_free(answer.rows);
    return answer.body;
}

static const char *path_with(struct import *import, const char *path, const char *name)
{
    return name ? arena_print(&import->source.arena, "%s/%s", path,
                              import_source_escape(&import->source, name))
                      .data
                : path;
}

/* Takes `definition`; NULL deletes the shovel. */
static void set_shovel(struct import *import, const char *vhost, const char *name,
                       json_t *definition)
{
    const char *path = path_with(import, path_with(import, "/api/parameters/shovel", vhost), name);

    json_decref(ask(import, definition ? "PUT" : "DELETE", path,
                    definition ? json_pack("{s:o}", "value", definition) : NULL));
}

/* ---- definitions ---- */

/* Quorum queues keep the level at which they are declared, so the operator must hear of it before. */
static void compare_levels(struct import *import, const json_t *definitions)
{
    const char *version = json_string_value(json_object_get(definitions, "rabbit_version"));
    const char *needed =
        version ? compatibility_of(compatibility_for_version(version))->name : NULL;
    json_t *overview =
        needed ? ask(import, "GET", "/api/overview?columns=compatibility", NULL) : NULL;
    const char *level = json_string_value(json_object_get(overview, "compatibility"));

    if (level && strcmp(level, needed) == 0)
        escape_print_line(
            stdout,
            "The old broker is RabbitMQ %s and needs compatibility level %s, which this node has",
            version, needed);
    else if (level)
        escape_print_line(stderr,
                          "Warning: the old broker is RabbitMQ %s and needs 'tokkimq.compatibility "
                          "= %s', but level %s is in effect here. "
                          "Quorum queues keep the level at which they are imported",
                          version, needed, level);
    json_decref(overview);
}

static void take_definitions(struct import *import)
{
    static const char *const parts[] = {"vhosts",    "users",  "policies",
                                        "exchanges", "queues", "bindings"};
    json_t *all = import_source_definitions(&import->source, import->vhost,
                                            invocation_option(import->invocation, "with-links"));
    json_t *answer;

    if (!all)
        import->code = EXIT_UNAVAILABLE;
    compare_levels(import, all);
    answer =
        ask(import, "POST", path_with(import, "/api/definitions", import->vhost), json_incref(all));
    if (json_string_in(answer, "notes")[0])
        print_notes(json_string_in(answer, "notes"));
    for (size_t i = 0; i < ARRAY_LEN(parts) && import->code == EXIT_SUCCESS; i++)
        printf("%s%zu %s%s", i == 0 ? "Definitions: " : "",
               json_array_size(json_object_get(all, parts[i])), parts[i],
               i + 1 < ARRAY_LEN(parts) ? ", " : "\n");
    json_decref(answer);
    json_decref(all);
}

/* ---- messages ---- */

/* NULL: its messages can move. */
static const char *why_it_stays(const json_t *queue)
{
    if (json_is_true(json_object_get(queue, "exclusive")))
        return "it is exclusive";
    if (json_is_true(json_object_get(queue, "auto_delete")))
        return "it is auto-delete, and would be deleted when the shovel disconnects";
    return json_object_get(json_object_get(queue, "arguments"), "x-internal-purpose")
               ? "it belongs to a federation link"
               : NULL;
}

/* NULL: this node does not have it. */
static json_t *look_up(struct import *import, const char *kind, const char *vhost, const char *name)
{
    struct answer answer = {0};

    client_request(import->invocation, "GET",
                   path_with(import, path_with(import, kind, vhost), name), NULL, false, &answer);
    if (answer.status == 200)
        return answer.body;
    json_decref(answer.body);
    return NULL;
}

/* A new shovel begins with the stream's first message. */
static bool would_repeat(struct import *import, const struct move *move)
{
    json_t *shovel = look_up(import, "/api/parameters/shovel", move->vhost, move->shovel);
    json_t *stream = look_up(import, "/api/queues", move->vhost, move->queue);
    bool would = !shovel && number_in(stream, "messages") > 0;

    json_decref(shovel);
    json_decref(stream);
    return would;
}

/* Empty queues, too: the counts of the management API are seconds old. */
static void plan_move(struct import *import, const json_t *queue)
{
    struct move move = {.vhost = json_string_in(queue, "vhost"),
                        .queue = json_string_in(queue, "name"),
                        .is_stream = strcmp(json_string_in(queue, "type"), "stream") == 0,
                        .left = number_in(queue, "messages")};
    struct arena *arena = &import->source.arena;
    const char *why = why_it_stays(queue);

    if (why) {
        escape_print_line(stdout, "Queue '%s' in vhost '%s' is left alone: %s", move.queue,
                          move.vhost, why);
        return;
    }
    if (number_in(queue, "consumers") > 0 && !move.is_stream)
        escape_print_line(
            stdout,
            "Queue '%s' in vhost '%s' has consumers at the old broker: what they hold does not "
            "move",
            move.queue, move.vhost);
    move.shovel = arena_print(arena, SHOVEL_PREFIX "%s", move.queue).data;
    if (strlen(move.shovel) > UINT8_MAX)
        move.shovel = arena_print(arena, SHOVEL_PREFIX "%llx",
                                  (unsigned long long)str_hash(str_from_c(move.queue), 0))
                          .data;
    if (move.is_stream && would_repeat(import, &move))
        escape_print_line(stdout,
                          "Stream '%s' in vhost '%s' is left alone: it has messages here already",
                          move.queue, move.vhost);
    else
        import->moves[import->count++] = move;
}

static void start_moves(struct import *import)
{
    while (import->started < import->count && import->started - import->ended < MOVING_MAX) {
        struct move *move = &import->moves[import->started++];
        json_t *shovel = import_source_shovel(&import->source, move->vhost, move->queue);
        if (move->is_stream)
            json_object_update_new(shovel,
                                   json_pack("{s:b, s:{s:s}}", "src-watch-length", 0,
                                             "src-consumer-args", "x-stream-offset", "first"));
        set_shovel(import, move->vhost, move->shovel, shovel);
        move->is_moving = true;
        move->moved_ms = clock_mono_ms();
    }
}

static void end_move(struct import *import, struct move *move, const char *error)
{
    if ((!import->follows || error) && !move->is_stream)
        set_shovel(import, move->vhost, move->shovel, NULL);
    move->is_moving = false;
    import->ended++;
    import->failed += error != NULL;
    if (error)
        escape_print_line(stderr, "Queue '%s' in vhost '%s' has failed: %s", move->queue,
                          move->vhost, error);
    else if (move->is_stream && !import->follows)
        escape_print_line(
            stdout,
            "Stream '%s' in vhost '%s': %lld messages copied; it is followed until: import-from "
            "--stop",
            move->queue, move->vhost, move->moved);
    else if (move->moved > 0 && !import->follows)
        escape_print_line(stdout, "Queue '%s' in vhost '%s': %lld messages moved", move->queue,
                          move->vhost, move->moved);
}

static const json_t *status_of(const struct move *move, const json_t *shovels)
{
    for (size_t i = 0; i < json_array_size(shovels); i++) {
        const json_t *row = json_array_get(shovels, i);
        if (strcmp(json_string_in(row, "name"), move->shovel) == 0 &&
            strcmp(json_string_in(row, "vhost"), move->vhost) == 0)
            return row;
    }
    return NULL;
}

/* NULL: there is none. */
static const char *trouble_of(const json_t *status)
{
    if (!status)
        return "its shovel is gone";
    if (strcmp(json_string_in(status, "blocked_status"), "flow") == 0)
        return "the destination queue accepts no more messages";
    return json_string_value(json_object_get(status, "reason"));
}

static void check_copy(struct import *import, struct move *move, const json_t *status)
{
    long long more = MAX(number_in(status, "forwarded") - move->moved, 0LL);
    bool runs = strcmp(json_string_in(status, "state"), "running") == 0;
    bool is_idle = number_in(status, "pending") == 0 &&
                   strcmp(json_string_in(status, "blocked_status"), "running") == 0;

    if (more > 0)
        move->moved_ms = clock_mono_ms();
    move->moved += more;
    move->left = MAX(move->left - more, 0LL);
    if (runs && (import->follows || (more > 0 && move->left == 0) ||
                 (is_idle && clock_mono_ms() > move->moved_ms + CAUGHT_UP_MS)))
        end_move(import, move, NULL);
    else if (trouble_of(status) && clock_mono_ms() > move->moved_ms + PATIENCE_MS)
        end_move(import, move, trouble_of(status));
}

/* Empty twice, with no message in between: a count may overtake deliveries that are on their way. */
static void check_move(struct import *import, struct move *move, const json_t *status)
{
    const json_t *length = json_object_get(status, "src_messages");
    bool is_empty = length && json_integer_value(length) == 0 &&
                    number_in(status, "pending") == 0 &&
                    strcmp(json_string_in(status, "blocked_status"), "running") == 0;
    bool is_done = is_empty && move->was_empty && move->moved == number_in(status, "forwarded");

    if (move->moved != number_in(status, "forwarded"))
        move->moved_ms = clock_mono_ms();
    move->was_empty = is_empty;
    move->moved = number_in(status, "forwarded");
    if (length)
        move->left = json_integer_value(length) + number_in(status, "pending");
    if (is_done || (import->follows && strcmp(json_string_in(status, "state"), "running") == 0))
        end_move(import, move, NULL);
    else if (trouble_of(status) && clock_mono_ms() > move->moved_ms + PATIENCE_MS)
        end_move(import, move, trouble_of(status));
}

static void print_progress(const struct import *import)
{
    long long moved = 0;
    long long left = 0;

    for (size_t i = 0; i < import->count; i++) {
        moved += import->moves[i].moved;
        left += import->moves[i].left;
    }
    if (import->follows)
        printf("%zu of %zu queues are followed until: import-from --stop\n",
               import->ended - import->failed, import->count);
    else
        printf("%zu of %zu queues done, %lld messages moved, %lld left\n",
               import->ended - import->failed, import->count, moved, left);
    (void)fflush(stdout);
}

static void watch_moves(struct import *import)
{
    uint64_t told_ms = 0;

    while (import->code == EXIT_SUCCESS && import->ended < import->count) {
        json_t *shovels;
        start_moves(import);
        if (clock_mono_ms() >= told_ms + PROGRESS_MS) {
            print_progress(import);
            told_ms = clock_mono_ms();
        }
        usleep(POLL_US);
        shovels = ask(import, "GET", "/api/shovels", NULL);
        for (size_t i = 0; i < import->started && import->code == EXIT_SUCCESS; i++)
            if (import->moves[i].is_moving && import->moves[i].is_stream)
                check_copy(import, &import->moves[i], status_of(&import->moves[i], shovels));
            else if (import->moves[i].is_moving)
                check_move(import, &import->moves[i], status_of(&import->moves[i], shovels));
        json_decref(shovels);
    }
    print_progress(import);
}

static void take_messages(struct import *import)
{
    json_t *queues = import_source_queues(&import->source, import->vhost);

    import->moves =
        arena_take(&import->source.arena, (json_array_size(queues) + 1) * sizeof *import->moves);
    for (size_t i = 0; i < json_array_size(queues); i++)
        plan_move(import, json_array_get(queues, i));
    if (queues)
        watch_moves(import);
    if (!queues || import->failed > 0)
        import->code = EXIT_UNAVAILABLE;
    json_decref(queues);
}

/* ---- the command ---- */

static void stop_shovels(struct import *import)
{
    json_t *all =
        ask(import, "GET", path_with(import, "/api/parameters/shovel", import->vhost), NULL);
    size_t count = 0;

    for (size_t i = 0; i < json_array_size(all); i++) {
        const json_t *row = json_array_get(all, i);
        if (str_starts_with(str_from_c(json_string_in(row, "name")), STR(SHOVEL_PREFIX))) {
            set_shovel(import, json_string_in(row, "vhost"), json_string_in(row, "name"), NULL);
            count++;
        }
    }
    if (import->code == EXIT_SUCCESS)
        printf("%zu shovels deleted\n", count);
    json_decref(all);
}

static void take_all(struct import *import)
{
    const struct invocation *invocation = import->invocation;

    if (!import_source_open(&import->source,
                            invocation->count > 0 ? invocation->arguments[0] : NULL,
                            invocation_option(invocation, "management")))
        import->code = EXIT_USAGE;
    if (import->code == EXIT_SUCCESS && !invocation_option(invocation, "no-definitions"))
        take_definitions(import);
    if (import->code == EXIT_SUCCESS && !invocation_option(invocation, "no-messages"))
        take_messages(import);
}

int import_from(struct invocation *invocation, const struct command *command)
{
    struct import import = {
        .invocation = invocation,
        .command = command,
        .vhost = invocation->has_vhost ? invocation->vhost : NULL,
        .follows = invocation_option(invocation, "follow") != NULL,
    };

    import.code = begin_command(invocation, command);
    if (invocation_option(invocation, "stop"))
        stop_shovels(&import);
    else
        take_all(&import);
    import_source_close(&import.source);
    return import.code;
}
