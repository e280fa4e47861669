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

/* Returns the status, or 0. `out` may be NULL; else it gets the body, which is the caller's. */
static long ask(const struct restore_run *run, const char *method, const json_t *body, json_t **out,
                struct backup_failure *failure)
{
    struct answer answer;
    char path[80];

    (void)snprintf(path, sizeof path, "/api/global-parameters/%s", run->name);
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

static int store(const struct restore_run *run, struct backup_failure *failure)
{
    json_t *body = json_pack("{s:O}", "value", run->value);
    long status = ask(run, "PUT", body, NULL, failure);

    json_decref(body);
    return is_success(status) ? 0 : ERR_STOPPED;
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

/* An interrupted restore is resumed only with the same options and backup. Any other restore begins anew, and may
 * duplicate the messages that the interrupted one has already sent. */
static void warn_of_other_runs(const struct invocation *invocation)
{
    struct answer answer;

    client_request(invocation, "GET", "/api/global-parameters", NULL, false, &answer);
    for (size_t i = 0; i < json_array_size(answer.body); i++) {
        const char *name = json_string_in(json_array_get(answer.body, i), "name");

        if (str_starts_with(str_from_c(name), STR(PREFIX)))
            escape_print_line(
                stderr,
                "Warning: a restore of another backup, or with other options, has not "
                "finished. This one does not go on with it, so messages that both "
                "restore come twice. To forget it, run 'rabbitmqctl "
                "clear_global_parameter %s'",
                name);
    }
    mem_free(answer.rows);
    json_decref(answer.body);
}

int restore_run_begin(struct restore_run *run, const struct invocation *invocation, uint32_t source,
                      struct backup_failure *failure)
{
    json_t *found = NULL;
    uint64_t token = 0;
    long status;

    *run = (struct restore_run){.invocation = invocation, .key = key_of(invocation, source)};
    (void)snprintf(run->name, sizeof run->name, PREFIX "%08x", run->key);
    status = ask(run, "GET", NULL, &found, failure);
    if (status == 200 && json_count(json_object_get(found, "value"), "token") != 0)
        run->value = json_incref(json_object_get(found, "value"));
    json_decref(found);
    run->is_resumed = run->value != NULL;
    if (run->is_resumed) {
        fprintf(stderr,
                "Warning: this restore was interrupted before, so it adds only the messages that "
                "have not arrived yet. A queue gets all messages again if it was purged or deleted "
                "meanwhile, or if its node lost data and started with --recover. To begin anew, "
                "run 'rabbitmqctl clear_global_parameter %s' first\n",
                run->name);
        return 0;
    }
    if (status != 200 && status != 404)
        return ERR_STOPPED;
    warn_of_other_runs(invocation);
    if (getrandom(&token, sizeof token, 0) < 0)
        return backup_fail(failure, ERR_STOPPED, "no random number: %s", err_text(-errno));
    /* It has 52 bits, so that it survives an export of the definitions through any JSON library. */
    run->value = json_pack("{s:I}", "token", (json_int_t)(token >> 12 | 1));
    return store(run, failure);
}

void restore_run_number(const struct restore_run *run, json_t *body, uint64_t first)
{
    json_object_set_new(body, "source", json_integer(run->key & UINT16_MAX));
    json_object_set(body, "token", json_object_get(run->value, "token"));
    json_object_set_new(body, "first", json_integer((json_int_t)first));
}

/* A failure is no error. The parameter may be gone all the same, and then whoever tried again would get every message twice. */
void restore_run_finish(const struct restore_run *run)
{
    struct backup_failure failure;
    long status = ask(run, "DELETE", NULL, NULL, &failure);

    if (!is_success(status) && status != 404)
        fprintf(stderr,
                "Warning: all messages were restored, but the broker may not know that the restore "
                "has finished. Run 'rabbitmqctl clear_global_parameter %s'\n",
                run->name);
}

void restore_run_fini(struct restore_run *run)
{
    json_decref(run->value);
    run->value = NULL;
}
