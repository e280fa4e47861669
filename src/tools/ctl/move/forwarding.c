/* SPDX-License-Identifier: Apache-2.0 */
/* A node does the work (links/run/forwarding.h). The command only sets its parameter and waits. */
#include "tools/ctl/move/forwarding.h"

#include "admin/json/json.h"
#include "base/clock.h"
#include "base/escape.h"
#include "base/mem.h"
#include "base/percent.h"
#include "broker/session/outbox.h"
#include "links/run/forwarding_names.h"
#include "tools/ctl/client/client.h"

#include <stdio.h>
#include <unistd.h>

#define POLL_US 50000U
#define PATIENCE_MS 20000U
#define SEGMENT_MAX (3U * UINT8_MAX + 1)
/* One shovel keeps the bindings, and one carries messages in each direction. */
#define SHOVELS 3U

struct watch {
    const struct invocation *invocation;
    const char *vhost;
    char segment[SEGMENT_MAX]; /* the vhost in a URL */
    long status;               /* of the last answer */
    char reason[1000];
    char obstacle[400]; /* the queue for which forwarded messages wait, as a sentence */
    unsigned listed;
    unsigned running;
    bool is_ready;
    uint64_t requests;
    uint64_t forwarded;
};

bool forwarding_owns(const char *name)
{
    return str_starts_with(str_from_c(name), STR(MIGRATION_NAME)) ||
           migration_names_queue(str_from_c(name));
}

static void watch_init(struct watch *watch, const struct invocation *invocation, const char *vhost)
{
    struct writer w;

    *watch = (struct watch){.invocation = invocation, .vhost = vhost};
    w = writer_of(watch->segment, sizeof watch->segment - 1);
    percent_encode(&w, str_from_c(vhost));
}

/* The caller owns the answer. */
static json_t *ask(struct watch *watch, const char *method, const char *kind, const char *name,
                   const json_t *body)
{
    char path[SEGMENT_MAX + 100];
    struct answer answer = {0};

    snprintf(path, sizeof path, "/api/%s/%s%s", kind, watch->segment, name);
    client_request(watch->invocation, method, path, body, false, &answer);
    watch->status = answer.status;
    if (answer.status / 100 != 2)
        snprintf(watch->reason, sizeof watch->reason, "%.900s",
                 answer.status == 0 ? answer.error : json_string_in(answer.body, "reason"));
    mem_free(answer.rows);
    return answer.body;
}

static json_t *get_parameter(struct watch *watch)
{
    return ask(watch, "GET", "parameters/shovel", "/" MIGRATION_NAME, NULL);
}

/* Takes `parameter`. */
static bool put_parameter(struct watch *watch, json_t *parameter, const char *role)
{
    json_object_set_new(json_object_get(parameter, "value"), "migration", json_string(role));
    json_decref(ask(watch, "PUT", "parameters/shovel", "/" MIGRATION_NAME, parameter));
    json_decref(parameter);
    return watch->status / 100 == 2;
}

static void read_status(struct watch *watch)
{
    json_t *rows;

    watch->reason[0] = '\0';
    snprintf(watch->obstacle, sizeof watch->obstacle, "it makes no progress");
    watch->listed = watch->running = 0;
    watch->is_ready = false;
    watch->requests = watch->forwarded = 0;
    rows = ask(watch, "GET", "shovels", "", NULL);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        if (!forwarding_owns(json_string_in(row, "name")))
            continue;
        watch->listed++;
        watch->running += strcmp(json_string_in(row, "state"), "running") == 0;
        watch->is_ready |= json_is_true(json_object_get(row, "ready"));
        watch->requests += json_count(row, "bindings_changed");
        watch->forwarded += json_count(row, "forwarded");
        if (json_string_in(row, "waits_for")[0])
            snprintf(watch->obstacle, sizeof watch->obstacle,
                     "at least %llu messages are kept here, because queue '%s' of the other broker "
                     "is full or down",
                     (unsigned long long)json_count(row, "pending"),
                     json_string_in(row, "waits_for"));
        if (json_string_in(row, "reason")[0])
            snprintf(watch->reason, sizeof watch->reason, "%s", json_string_in(row, "reason"));
    }
    json_decref(rows);
}

static bool has_started(struct watch *watch)
{
    return watch->is_ready && watch->running == SHOVELS && !watch->reason[0];
}

static bool has_ended(struct watch *watch)
{
    json_decref(get_parameter(watch));
    return watch->status == 404;
}

static bool await_since(struct watch *watch, bool (*is_done)(struct watch *), uint64_t since_ms)
{
    uint64_t deadline_ms = since_ms + PATIENCE_MS;

    do {
        uint64_t before = watch->requests + watch->forwarded;
        usleep(POLL_US);
        read_status(watch);
        if (is_done(watch))
            return true;
        if (watch->requests + watch->forwarded > before && !watch->reason[0])
            deadline_ms = clock_mono_ms() + PATIENCE_MS;
    } while (clock_mono_ms() < deadline_ms);
    return false;
}

static bool await(struct watch *watch, bool (*is_done)(struct watch *))
{
    return await_since(watch, is_done, clock_mono_ms());
}

static bool complain(const struct watch *watch, const char *action, const char *advice)
{
    escape_print_line(stderr, "Error: cannot %s the forwarding of vhost '%s': %s. %s", action,
                      watch->vhost, watch->reason[0] ? watch->reason : watch->obstacle, advice);
    return false;
}

bool forwarding_start(struct invocation *invocation, const char *vhost,
                      const struct forwarding_peer *peer)
{
    struct watch watch;
    json_t *parameter;

    watch_init(&watch, invocation, vhost);
    parameter = json_pack("{s:{s:s, s:o, s:s, s:{s:s}, s:b, s:s}}", "value", "src-uri", peer->uri,
                          "dest-uri", json_sprintf("amqp:///%s", watch.segment), "dest-protocol",
                          "local", "management", "uri", peer->management, "trust-user-id",
                          peer->trusts_user_id, "internal_owner", "migration");
    return (put_parameter(&watch, parameter, "forwarding") && await(&watch, has_started)) ||
           complain(&watch, "start", "Do not move applications yet");
}

/* The first round of a forwarding binds its outbox. Before that, the outbox has only the default binding. */
static bool is_outbox_unused(const struct watch *watch)
{
    struct watch probe = *watch;
    json_t *outbox = ask(&probe, "GET", "queues", "/" OUTBOX_QUEUE, NULL);
    bool is_unused = probe.status == 404;

    if (probe.status == 200 && json_is_integer(json_object_get(outbox, "messages")) &&
        json_count(outbox, "messages") == 0) {
        json_t *bindings = ask(&probe, "GET", "queues", "/" OUTBOX_QUEUE "/bindings", NULL);
        is_unused = probe.status == 200 && json_array_size(bindings) <= 1;
        json_decref(bindings);
    }
    json_decref(outbox);
    return is_unused;
}

static bool has_tried_to_start(struct watch *watch)
{
    return watch->reason[0] || watch->is_ready;
}

static bool has_never_started(struct watch *watch, const json_t *parameter)
{
    const char *role = json_string_in(json_object_get(parameter, "value"), "migration");

    return strcmp(role, "forwarding") == 0 && is_outbox_unused(watch) &&
           await(watch, has_tried_to_start) && is_outbox_unused(watch);
}

static bool has_no_shovels(struct watch *watch)
{
    return watch->status == 200 && watch->listed == 0;
}

static bool delete_object(struct watch *watch, const char *kind, const char *name)
{
    json_decref(ask(watch, "DELETE", kind, name, NULL));
    return watch->status / 100 == 2 || watch->status == 404;
}

/* The orderly end would fail for the same reason as the start, and there is nothing to drain. */
static bool discard(struct watch *watch)
{
    if (!delete_object(watch, "parameters/shovel", "/" MIGRATION_NAME) ||
        !await(watch, has_no_shovels) || !is_outbox_unused(watch) ||
        !delete_object(watch, "queues", "/" OUTBOX_QUEUE) ||
        !delete_object(watch, "exchanges", "/" OUTBOX_REMOTE_QUEUES) ||
        !delete_object(watch, "exchanges", "/" OUTBOX_COMMON_EXCHANGES) ||
        !delete_object(watch, "exchanges", "/" OUTBOX_HISTORY))
        return complain(watch, "remove", "Run the command with --follow, and then with --stop");
    escape_print_line(stdout,
                      "The forwarding of vhost '%s' had not started, and is removed. The other "
                      "broker may still have its queue '" FORWARDING_TAP "'",
                      watch->vhost);
    return true;
}

bool forwarding_request_end(struct invocation *invocation, const char *vhost)
{
    struct watch watch;
    json_t *parameter;

    watch_init(&watch, invocation, vhost);
    parameter = get_parameter(&watch);
    if (watch.status != 200) {
        json_decref(parameter);
        return watch.status == 404 || complain(&watch, "find", "Run the command again");
    }
    if (has_never_started(&watch, parameter)) {
        json_decref(parameter);
        return discard(&watch);
    }
    return put_parameter(&watch, parameter, "forwarding-end") ||
           complain(&watch, "end", "Run the command again");
}

bool forwarding_await_end(struct invocation *invocation, const char *vhost, uint64_t requested_ms)
{
    struct watch watch;

    watch_init(&watch, invocation, vhost);
    return await_since(&watch, has_ended, requested_ms) ||
           complain(&watch, "end",
                    "It takes no new messages, and ends by itself when the other broker "
                    "has taken those in queue '" OUTBOX_QUEUE "'");
}
