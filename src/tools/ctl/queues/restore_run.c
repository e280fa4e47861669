/* SPDX-License-Identifier: Apache-2.0 */
/* The parameter is durable before the first message is sent, and is removed after the last confirm. */
#include "tools/ctl/queues/restore_run.h"

#include "admin/json/json.h"
#include "base/err.h"
#include "base/escape.h"
#include "base/mem.h"
#include "tools/ctl/client/client.h"

#include <errno.h>
#include <stdio.h>
#include <sys/random.h>

#define PREFIX "internal_restore_"
#define ID_CHARS (sizeof(struct restore_id) - 1)
/* The ids of so many queues fit into a parameter. A larger run does not list those of its own sender. */
#define LISTED_MAX 15000U

/* The value of the parameter:
 *     token      of the run's own sender, whose source follows from the parameter's name
 *     backup     equal for runs that give a queue's messages the same numbers; missing if not all queues are listed
 *     senders    objects with `source`, `token` and `queues`, which is one text of their ids */

/* Asks about one parameter, or without `name` about all. Returns the status, or 0. `out` may be NULL; else it gets the
 * body, which is the caller's. */
static long ask(const struct restore_run *run, const char *method, const char *name,
                const json_t *body, json_t **out, struct backup_failure *failure)
{
    struct answer answer;
    char path[80];

    (void)snprintf(path, sizeof path, "/api/global-parameters%s%s", name ? "/" : "",
                   name ? name : "");
    client_request(run->invocation, method, path, body, false, &answer);
    (void)backup_fail(failure, 0, "the broker cannot keep the progress of the restore: %s",
                      answer.error[0] ? answer.error : json_string_in(answer.body, "reason"));
    mem_free(answer.rows);
    if (out)
        *out = answer.body;
    else
        json_decref(answer.body);
    return answer.error[0] ? 0 : answer.status;
}

static bool is_success(long status)
{
    return status >= 200 && status <= 299;
}

static uint32_t add_text(uint32_t key, const char *text)
{
    return text ? format_crc(key, text, strlen(text) + 1) : format_crc(key, "\xFF", 1);
}

uint32_t restore_run_source(const struct backup *backup)
{
    uint32_t of_parts = 0;

    for (size_t i = 0; i < backup->count; i++) {
        const struct manifest *manifest = backup->parts[i].manifest;
        char time[24];

        (void)snprintf(time, sizeof time, "%llu",
                       (unsigned long long)json_count(manifest->about, "time_ms"));
        of_parts ^= add_text(add_text(UINT32_MAX, manifest_text(manifest, "directory")), time);
    }
    return of_parts;
}

/* All that decides which message gets which number, and when the run is finished. */
static uint32_t key_of(const struct invocation *invocation, uint32_t source)
{
    uint32_t key = add_text(source, invocation_option(invocation, "queue"));

    key = add_text(key, invocation_option(invocation, "from-node"));
    key = add_text(key, invocation_option(invocation, "recover") ? "" : NULL);
    return add_text(key, invocation->has_vhost ? invocation->vhost : NULL);
}

/* --recover leaves out damaged messages, which changes the numbers of the later ones. */
static uint32_t numbering_of(const struct invocation *invocation, uint32_t source)
{
    return add_text(source, invocation_option(invocation, "recover") ? "" : NULL);
}

struct restore_id restore_run_id(const struct stored_queue *queue, const char *node)
{
    const struct str names[] = {queue->vhost, stored_queue_name(queue)};
    uint32_t crc = add_text(add_text(UINT32_MAX, node), stored_queue_kind(queue));
    struct restore_id id;

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        crc = add_text(format_crc(crc, names[i].data, names[i].len), "");
    (void)snprintf(id.text, sizeof id.text, "%08x", crc);
    return id;
}

/* ---- what unfinished runs have left ---- */

/* The chosen queues that `value` lists get its senders, unless they have one. Returns how many of its queues are not chosen. */
static size_t take_senders(struct restore_run *run, const json_t *value, const json_t *chosen)
{
    const json_t *senders = json_object_get(value, "senders");
    size_t others = 0;

    for (size_t i = 0; i < json_array_size(senders); i++) {
        json_t *sender = json_array_get(senders, i);
        struct str ids = json_text(json_object_get(sender, "queues"));

        for (size_t at = 0; at + ID_CHARS <= ids.len; at += ID_CHARS) {
            if (!json_object_getn(chosen, ids.data + at, ID_CHARS))
                others++;
            else if (!json_object_getn(run->senders, ids.data + at, ID_CHARS))
                json_object_setn(run->senders, ids.data + at, ID_CHARS, sender);
        }
    }
    return others;
}

static void warn_of_resumption(const char *beginning, const char *name)
{
    escape_print_line(
        stderr,
        "Warning: %s adds only the messages that have "
        "not arrived yet. A queue gets all messages again if it was purged or deleted "
        "meanwhile, or if its node lost data and started with --recover. To begin "
        "anew, run 'rabbitmqctl clear_global_parameter %s' first",
        beginning, name);
}

/* A resumed run keeps the senders that it began with, so it only looks whether it covers the other run. */
static void meet_other_run(struct restore_run *run, const char *name, const json_t *value,
                           uint32_t numbering, const json_t *chosen)
{
    const json_t *backup = json_object_get(value, "backup");
    size_t before = json_object_size(run->senders);

    if (!backup || json_integer_value(backup) != numbering) {
        if (!run->is_resumed)
            escape_print_line(
                stderr,
                "Warning: a restore of another backup, or with other options, has not "
                "finished. This one does not go on with it, so messages that both "
                "restore come twice. To forget it, run 'rabbitmqctl "
                "clear_global_parameter %s'",
                name);
        return;
    }
    if (take_senders(run, value, chosen) == 0)
        json_array_append_new(run->covered, json_string(name));
    if (json_object_size(run->senders) > before)
        warn_of_resumption("an interrupted restore of this backup had chosen some of these queues. "
                           "For those queues, this restore",
                           name);
}

static json_t *new_sender(const struct restore_run *run, uint64_t token)
{
    return json_pack("{s:i, s:I}", "source", (int)(run->key & UINT16_MAX), "token",
                     (json_int_t)token);
}

static void resume(struct restore_run *run, const json_t *value, json_t *chosen)
{
    run->is_resumed = true;
    run->own = new_sender(run, json_count(value, "token"));
    (void)take_senders(run, value, chosen);
    for (void *at = json_object_iter(chosen); at; at = json_object_iter_next(chosen, at))
        if (!json_object_get(run->senders, json_object_iter_key(at)))
            json_object_set(run->senders, json_object_iter_key(at), run->own);
    warn_of_resumption("this restore was interrupted before, so it", run->name);
}

static void meet_runs(struct restore_run *run, const json_t *parameters, uint32_t numbering,
                      json_t *chosen)
{
    const json_t *row;
    size_t i;

    json_array_foreach(parameters, i, row)
    {
        const json_t *value = json_object_get(row, "value");

        if (strcmp(json_string_in(row, "name"), run->name) == 0 && json_count(value, "token") != 0)
            resume(run, value, chosen);
    }
    json_array_foreach(parameters, i, row)
    {
        const char *name = json_string_in(row, "name");

        if (str_starts_with(str_from_c(name), STR(PREFIX)) && strcmp(name, run->name) != 0)
            meet_other_run(run, name, json_object_get(row, "value"), numbering, chosen);
    }
}

/* ---- a new run ---- */

static const json_t *sender_of(const struct restore_run *run, const char *id)
{
    const json_t *sender = json_object_get(run->senders, id);

    return sender ? sender : run->own;
}

/* Adds the sender to `list` with its chosen queues, unless it is there. */
static void list_sender(const struct restore_run *run, const json_t *sender, json_t *chosen,
                        json_t *list)
{
    uint64_t token = json_count(sender, "token");
    size_t len = 0;
    char *ids;

    for (size_t i = 0; i < json_array_size(list); i++)
        if (json_count(json_array_get(list, i), "token") == token)
            return;
    ids = mem_alloc(json_object_size(chosen) * ID_CHARS);
    for (void *at = json_object_iter(chosen); at; at = json_object_iter_next(chosen, at)) {
        if (json_count(sender_of(run, json_object_iter_key(at)), "token") != token)
            continue;
        memcpy(ids + len, json_object_iter_key(at), ID_CHARS);
        len += ID_CHARS;
    }
    json_array_append_new(list, json_pack("{s:I, s:I, s:s%}", "source",
                                          (json_int_t)json_count(sender, "source"), "token",
                                          (json_int_t)token, "queues", ids, len));
    mem_free(ids);
}

static int store(const struct restore_run *run, uint32_t numbering, json_t *chosen,
                 struct backup_failure *failure)
{
    bool lists_all = json_object_size(chosen) <= LISTED_MAX;
    json_t *list = json_array();
    json_t *body;
    long status;

    for (void *at = json_object_iter(chosen); at; at = json_object_iter_next(chosen, at)) {
        const json_t *sender = sender_of(run, json_object_iter_key(at));

        if (lists_all || sender != run->own)
            list_sender(run, sender, chosen, list);
    }
    body = json_pack("{s:{s:O, s:o*, s:o}}", "value", "token", json_object_get(run->own, "token"),
                     "backup", lists_all ? json_integer(numbering) : NULL, "senders", list);
    status = ask(run, "PUT", run->name, body, NULL, failure);
    json_decref(body);
    return is_success(status) ? 0 : ERR_STOPPED;
}

int restore_run_begin(struct restore_run *run, const struct invocation *invocation, uint32_t source,
                      json_t *chosen, struct backup_failure *failure)
{
    uint32_t numbering = numbering_of(invocation, source);
    json_t *parameters = NULL;
    uint64_t token = 0;
    long status;

    *run = (struct restore_run){.invocation = invocation,
                                .key = key_of(invocation, source),
                                .senders = json_object(),
                                .covered = json_array()};
    (void)snprintf(run->name, sizeof run->name, PREFIX "%08x", run->key);
    status = ask(run, "GET", NULL, NULL, &parameters, failure);
    if (status == 200)
        meet_runs(run, parameters, numbering, chosen);
    json_decref(parameters);
    if (status != 200)
        return ERR_STOPPED;
    if (run->is_resumed)
        return 0;
    run->is_resumed = json_object_size(run->senders) > 0;
    if (getrandom(&token, sizeof token, 0) < 0)
        return backup_fail(failure, ERR_STOPPED, "no random number: %s", err_text(-errno));
    /* It has 52 bits, so that it survives an export of the definitions through any JSON library. */
    run->own = new_sender(run, token >> 12 | 1);
    return store(run, numbering, chosen, failure);
}

/* ---- its course ---- */

void restore_run_number(const struct restore_run *run, struct restore_id queue, json_t *body,
                        uint64_t first)
{
    const json_t *sender = sender_of(run, queue.text);

    json_object_set(body, "source", json_object_get(sender, "source"));
    json_object_set(body, "token", json_object_get(sender, "token"));
    json_object_set_new(body, "first", json_integer((json_int_t)first));
}

/* A failure is no error. The parameter may be gone all the same, and then whoever tried again would get every message twice. */
static void clear(const struct restore_run *run, const char *name)
{
    struct backup_failure failure;
    long status = ask(run, "DELETE", name, NULL, NULL, &failure);

    if (!is_success(status) && status != 404)
        escape_print_line(stderr,
                          "Warning: all messages were restored, but the broker may not know that "
                          "the restore has finished. Run 'rabbitmqctl clear_global_parameter %s'",
                          name);
}

/* Its own parameter goes last, so that the same command still goes on after an interruption here. */
void restore_run_finish(const struct restore_run *run)
{
    for (size_t i = 0; i < json_array_size(run->covered); i++)
        clear(run, json_string_value(json_array_get(run->covered, i)));
    clear(run, run->name);
}

void restore_run_fini(struct restore_run *run)
{
    json_decref(run->own);
    json_decref(run->senders);
    json_decref(run->covered);
    *run = (struct restore_run){0};
}
