/* SPDX-License-Identifier: Apache-2.0 */
/* A shovel is named after the command and its queue, so a later run finds it again. */
#include "tools/ctl/move/shovels.h"

#include "base/clock.h"
#include "broker/state/moved_queue.h"
#include "tools/ctl/move/backlogs.h"
#include "tools/ctl/move/batches.h"
#include "tools/ctl/move/forwarding.h"

#include <stdlib.h>
#include <unistd.h>

#define FOLLOWED "followed-queue"
#define FILTER_PROPERTIES "filter-properties"
#define MIXED_PROTOCOLS "mixed-protocols"
#define END_POLL_US 50000U
#define END_PATIENCE_MS 10000U

static bool is_of_command(const json_t *parameter, const char *command)
{
    const char *name = json_string_in(parameter, "name");

    return str_starts_with(str_from_c(name), str_from_c(command)) && name[strlen(command)] == ' ';
}

json_t *shovels_find(struct move *move, const char *command)
{
    json_t *all = side_get(move_own_side(move), "parameters/shovel", move->options.vhost, NULL);
    json_t *found = json_object();

    FOR_EACH_OBJECT (parameter, all) {
        const json_t *value = json_object_get(parameter, "value");
        json_t *queue =
            json_pack("{s:s, s:s, s:b, s:s}", "vhost", json_string_in(parameter, "vhost"), "name",
                      json_string_in(value, "src-queue"), "is_followed",
                      object_says(value, "migration", FOLLOWED), FILTER_PROPERTIES,
                      json_string_in(value, FILTER_PROPERTIES));
        json_object_set(queue, STREAM_PORT, json_object_get(value, STREAM_PORT));
        json_object_set(queue, MIXED_PROTOCOLS, json_object_get(value, MIXED_PROTOCOLS));
        json_object_set(queue, "management",
                        json_object_get(json_object_get(value, "management"), "uri"));
        json_object_set(queue, "uri",
                        json_object_get(value, object_says(value, "src-protocol", "local")
                                                   ? "dest-uri"
                                                   : "src-uri"));
        if (is_of_command(parameter, command))
            objects_put(found, queue);
        json_decref(queue);
    }
    json_decref(all);
    return found;
}

const char *shovels_name(struct move *move, const json_t *queue)
{
    struct str name = str_from_c(json_string_in(queue, "name"));

    return moved_queue_shovel_name(&move_own_side(move)->arena, move->options.command, name).data;
}

/* Takes `definition`. NULL deletes the shovel. */
static int set_shovel(struct move *move, const json_t *queue, json_t *definition)
{
    struct side *node = move_own_side(move);
    const char *of_vhost =
        side_path(node, "/api/parameters/shovel", json_string_in(queue, "vhost"));
    json_t *body = definition ? json_pack("{s:o}", "value", definition) : NULL;
    json_t *answer = side_call(node, body ? "PUT" : "DELETE",
                               side_path(node, of_vhost, shovels_name(move, queue)), body);
    int code = EXIT_SUCCESS;

    if (!answer && (body || node->status != 404))
        code = side_complain(node, body ? "start a shovel on" : "delete a shovel on");
    json_decref(body);
    json_decref(answer);
    return code;
}

static const char *remote_uri(struct move *move, const char *vhost)
{
    struct side *remote = move_remote_side(move);
    const char *uri = move->options.uri;
    const char *host = strstr(uri, "://") + 3;
    struct str server = str_of(uri, (size_t)(host - uri) + strcspn(host, "/?"));

    return arena_print(&remote->arena, "%.*s%s%s", STR_ARG(server), side_path(remote, "", vhost),
                       uri + strcspn(uri, "?"))
        .data;
}

bool shovels_keep_user_id(const struct move *move)
{
    FOR_EACH_OBJECT (tag, json_object_get(move->survey.user, "tags"))
        if (str_equals(json_text(tag), STR("impersonator")))
            return true;
    return false;
}

const char *shovels_filter_properties(const struct move *move, const json_t *stream)
{
    if (move->options.filter_by)
        return move->options.filter_by;
    return json_string_in(objects_find(move->survey.shovels, stream, "name"), FILTER_PROPERTIES);
}

bool shovels_check_each_message(const struct move *move, const json_t *queue)
{
    return pattern_matches(&move->mixed, str_from_c(json_string_in(queue, "name"))) ||
           object_flag(objects_find(move->survey.shovels, queue, "name"), MIXED_PROTOCOLS);
}

static void add_stream_keys(const struct move *move, const json_t *stream, json_t *shovel)
{
    char names[UINT8_MAX + 1];

    json_object_set_new(shovel, "src-consumer-args",
                        json_pack("{s:s}", "x-stream-offset", "first"));
    json_object_set(shovel, STREAM_PORT, json_object_get(stream, STREAM_PORT));
    snprintf(names, sizeof names, "%s", shovels_filter_properties(move, stream));
    for (char *comma = strchr(names, ','); comma; comma = strchr(comma, ','))
        *comma = ' ';
    if (names[0])
        json_object_set_new(shovel, FILTER_PROPERTIES, json_string(names));
}

static void add_queue_keys(struct move *move, const json_t *queue, json_t *shovel)
{
    bool checks_each = shovels_check_each_message(move, queue);

    json_object_set(shovel, REMOTE_LIMITS, json_object_get(queue, REMOTE_LIMITS));
    if (json_object_get(move->protected_queues, json_string_in(queue, "vhost")))
        json_object_set_new(shovel, "management",
                            json_pack("{s:s}", "uri", move_remote_side(move)->management));
    if (checks_each)
        json_object_set_new(shovel, MIXED_PROTOCOLS, json_true());
    if (checks_each || move->survey.samples_backlogs)
        json_object_set_new(shovel, "detect-amqp10", json_true());
}

int shovels_start(struct move *move, const json_t *queue)
{
    bool is_export = move->options.is_export;
    bool is_stream = object_says(queue, "type", "stream");
    const char *vhost = json_string_in(queue, "vhost");
    const char *name = json_string_in(queue, "name");
    json_t *shovel =
        json_pack("{s:s, s:s, s:b, s:b, s:b, s:b, s:s}", "src-queue", name, "dest-queue", name,
                  "src-predeclared", true, "dest-predeclared", true, "dest-keep-address", true,
                  "src-watch-length", !is_stream, "internal_owner", move->options.command);

    json_object_set_new(shovel, is_export ? "dest-uri" : "src-uri",
                        json_string(remote_uri(move, vhost)));
    json_object_set_new(shovel, is_export ? "src-uri" : "dest-uri",
                        json_string(side_path(move_own_side(move), "amqp://", vhost)));
    json_object_set_new(shovel, is_export ? "src-protocol" : "dest-protocol", json_string("local"));
    json_object_set_new(shovel, "migration",
                        json_string(move->options.follows && !is_stream ? FOLLOWED : "queue"));
    if (shovels_keep_user_id(move))
        json_object_set_new(shovel, "trust-user-id", json_true());
    if (is_stream)
        add_stream_keys(move, queue, shovel);
    else
        add_queue_keys(move, queue, shovel);
    return set_shovel(move, queue, shovel);
}

int shovels_delete(struct move *move, const json_t *queue)
{
    return set_shovel(move, queue, NULL);
}

int shovels_delete_others(struct move *move, const json_t *kept, size_t *deleted)
{
    const char *vhost;
    const char *name;
    json_t *queues;
    json_t *queue;

    json_object_foreach(move->survey.shovels, vhost, queues)
    {
        json_object_foreach(queues, name, queue)
        {
            if (objects_find(kept, queue, "name"))
                continue;
            if (shovels_delete(move, queue) != EXIT_SUCCESS)
                return EXIT_UNAVAILABLE;
            ++*deleted;
        }
    }
    return EXIT_SUCCESS;
}

/* A deleted shovel has a status until it has closed its ends. */
bool shovels_read_queues(struct move *move, const char *vhost)
{
    struct side *node = move_own_side(move);
    json_t *parameters = side_get(node, "parameters/shovel", vhost, NULL);
    json_t *statuses = side_get(node, "shovels", vhost, NULL);
    json_t *index = objects_index(parameters);
    bool has_any = !statuses && node->status != 404;

    json_array_extend(statuses, parameters);
    FOR_EACH_OBJECT (shovel, statuses) {
        const json_t *value = json_object_get(objects_find(index, shovel, "name"), "value");

        has_any |= is_of_command(shovel, move->options.command) &&
                   !json_object_get(value, "src-consumer-args");
    }
    json_decref(index);
    json_decref(statuses);
    json_decref(parameters);
    return has_any;
}

void shovels_await_end(struct move *move)
{
    uint64_t deadline_ms = clock_mono_ms() + END_PATIENCE_MS;

    while (shovels_read_queues(move, move->options.vhost)) {
        if (clock_mono_ms() > deadline_ms) {
            (void)fputs("Warning: some shovels have not ended yet. Keep both brokers running until "
                        "shovel_status no longer lists them\n",
                        stderr);
            return;
        }
        usleep(END_POLL_US);
    }
}

/* ---- forwarding ---- */

static bool forward(struct move *move, struct invocation *invocation, const char *vhost)
{
    const struct forwarding_peer peer = {.uri = remote_uri(move, vhost),
                                         .management = move_remote_side(move)->management,
                                         .trusts_user_id = shovels_keep_user_id(move)};

    return forwarding_start(invocation, vhost, &peer);
}

int shovels_start_forwarding(struct move *move, struct invocation *invocation)
{
    bool works = !move->options.vhost || forward(move, invocation, move->options.vhost);

    FOR_EACH_OBJECT (vhost, move_defined(move, "vhosts"))
        works &= forward(move, invocation, json_string_in(vhost, "name"));
    return works ? EXIT_SUCCESS : EXIT_UNAVAILABLE;
}

int shovels_end_forwarding(struct move *move, struct invocation *invocation)
{
    json_t *all = side_get(move_own_side(move), "parameters/shovel", move->options.vhost, NULL);
    json_t *ending;
    uint64_t requested_ms;
    bool works = true;

    if (!all)
        return side_complain(move_own_side(move), "read the shovels of");
    ending = json_array();
    FOR_EACH_OBJECT (parameter, all) {
        if (!forwarding_owns(json_string_in(parameter, "name")))
            continue;
        if (forwarding_request_end(invocation, json_string_in(parameter, "vhost")))
            json_array_append(ending, parameter);
        else
            works = false;
    }
    requested_ms = clock_mono_ms();
    FOR_EACH_OBJECT (parameter, ending)
        works &= forwarding_await_end(invocation, json_string_in(parameter, "vhost"), requested_ms);
    json_decref(ending);
    json_decref(all);
    return works ? EXIT_SUCCESS : EXIT_UNAVAILABLE;
}
