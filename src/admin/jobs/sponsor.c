/* SPDX-License-Identifier: Apache-2.0 */
/* The thread of a sponsor. */
#include "admin/jobs/sponsor.h"

#include "admin/jobs/jobs.h"
#include "admin/request/reach.h"
#include "admin/request/relayed_user.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/percent.h"
#include "base/thread.h"

#include <stdio.h>
#include <stdlib.h>

/* The pause doubles while the job has no question: one that moves messages with many routing keys has many in a row. */
#define PAUSE_MIN_MS 2U
#define PAUSE_MAX_MS 500U
#define ADDRESS_MAX 4096U

/* Owner: its thread, which frees it. jobs_close waits for that. */
struct sponsor {
    struct jobs *jobs;
    const struct program_access *program;
    struct rights *rights;
    uint64_t id;
    char node[UINT8_MAX + 1];
};

/* `verdict` may be NULL. Returns what program_access.send_on does. */
static json_t *ask_for_job(const struct sponsor *self, const json_t *verdict)
{
    char *text = verdict ? json_dumps(verdict, JSON_COMPACT) : NULL;
    char address[ADDRESS_MAX];
    int len = snprintf(address, sizeof address,
                       "/api/jobs/%llu?" REACH_ARGUMENT "=tool&" SPONSOR_ARGUMENT "=",
                       (unsigned long long)self->id);
    struct writer w = writer_of(address + len, sizeof address - (size_t)len);

    percent_encode(&w, str_from_c(text));
    writer_u8(&w, 0);
    free(text);
    return w.failed
               ? NULL
               : self->program->send_on(self->program->program, self->node, "GET", address, NULL);
}

/* False: the node stops. */
static bool pause_for(struct jobs *jobs, uint64_t pause_ms)
{
    uint64_t end_ns = clock_mono_ns() + pause_ms * 1000000U;
    bool goes_on;

    pthread_mutex_lock(&jobs->mutex);
    while (!jobs->is_closed && clock_mono_ns() < end_ns)
        thread_wait_until(&jobs->changed, &jobs->mutex, end_ns);
    goes_on = !jobs->is_closed;
    pthread_mutex_unlock(&jobs->mutex);
    return goes_on;
}

static void serve(const struct sponsor *self)
{
    uint64_t end_ms = clock_mono_ms() + SPONSOR_PATIENCE_MS;
    uint64_t pause_ms = 0;
    json_t *verdict = NULL;

    while (clock_mono_ms() < end_ms && pause_for(self->jobs, pause_ms)) {
        json_t *answers = ask_for_job(self, verdict);
        uint64_t status = json_count(json_array_get(answers, 0), "status");
        const json_t *job = json_object_get(json_array_get(answers, 0), "body");

        if (str_equals(json_text(json_object_get(job, "state")), STR("running")))
            end_ms = clock_mono_ms() + SPONSOR_PATIENCE_MS;
        else if (status == 200 || status == 404)
            end_ms = 0;
        json_decref(verdict);
        verdict = json_incref(json_object_get(job, "question"));
        json_decref(answers);
        pause_ms = relayed_user_decide(self->rights, verdict)
                       ? 0
                       : MIN(2 * pause_ms + PAUSE_MIN_MS, (uint64_t)PAUSE_MAX_MS);
    }
    json_decref(verdict);
}

static void free_sponsor(struct sponsor *self)
{
    rights_unref(self->rights);
    mem_free(self);
}

static void *sponsor_main(void *arg)
{
    struct sponsor *self = arg;
    struct jobs *jobs = self->jobs;

    serve(self);
    free_sponsor(self);
    pthread_mutex_lock(&jobs->mutex);
    jobs->sponsors--;
    pthread_cond_broadcast(&jobs->changed);
    pthread_mutex_unlock(&jobs->mutex);
    return NULL;
}

void sponsor_follow(const struct request *request)
{
    struct rights *rights = request->caller.identity.rights;
    struct jobs *jobs = request->jobs;
    struct sponsor *self;
    struct str node;
    bool runs;

    if (request->status != 201 || !rights || rights_are_relayed(rights) ||
        !json_object_get(request->answer, "started_by"))
        return;
    node = json_text(json_object_get(request->answer, "node"));
    if (node.len == 0 || str_equals(node, request->node->settings.name))
        return;
    self = mem_alloc(sizeof *self);
    *self = (struct sponsor){.jobs = jobs,
                             .program = request->program,
                             .rights = rights_ref(rights),
                             .id = json_count(request->answer, "id")};
    (void)snprintf(self->node, sizeof self->node, "%.*s", STR_ARG(node));
    pthread_mutex_lock(&jobs->mutex);
    runs = !jobs->is_closed && thread_start_detached("sponsor", sponsor_main, self) == 0;
    jobs->sponsors += runs;
    pthread_mutex_unlock(&jobs->mutex);
    if (runs)
        return;
    log_warn("cannot renew the permissions for a job on another node, so it will end early; start "
             "it again",
             "id=%llu", (unsigned long long)self->id);
    free_sponsor(self);
}
