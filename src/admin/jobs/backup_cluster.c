/* SPDX-License-Identifier: Apache-2.0 */
/* The backup of a cluster has two phases. Each node writes its part beside the previous one. Only when all parts are there,
 * and together have every queue, the nodes remove the previous ones. So whoever fails, one whole backup is left. */
#include "admin/jobs/backups.h"

#include "admin/json/json.h"
#include "backup/leaders.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"

#include <stdio.h>
#include <time.h>

#define PART_PATH "/api/backup/part"
#define LOOK_NS 100000000
/* A node whose target hangs must not keep this one from stopping. What it leaves goes with the next backup. */
#define STOP_PATIENCE_MS 30000U

struct coordinator {
    const struct program_access *program;
    const struct backup_order *order;
    struct backup_progress *progress;
    json_t *request; /* what every node is told of the backup */
    size_t started;  /* nodes; the first is this one */
    json_t *left_outs;
    struct backup_failure *failure;
};

static const char *name_at(const json_t *nodes, size_t i)
{
    return json_string_value(json_array_get(nodes, i));
}

/* The body of a good answer; the caller's. NULL: `failure` says why there is none. */
static json_t *ask(const struct program_access *program, const char *node, const char *method,
                   const char *path, const json_t *body, struct backup_failure *failure)
{
    json_t *answers = program->send_on(program->program, node, method, path, body);
    const json_t *answer = json_array_get(answers, 0);
    json_t *result = json_object_get(answer, "body");

    if (json_count(answer, "status") != 200 || !result) {
        (void)backup_fail(failure, 0, "node %s: %s", node,
                          answer ? json_string_in(result, "reason") : "it does not answer");
        result = NULL;
    }
    json_incref(result);
    json_decref(answers);
    return result;
}

json_t *backup_cluster_id(const struct node *node)
{
    if (!node->agreed)
        return json_string("");
    return json_sprintf("%016llx", (unsigned long long)atomic_load(&node->peers.history));
}

json_t *backup_cluster_nodes(const struct program_access *program, const struct node *node,
                             struct backup_failure *failure)
{
    json_t *answers = program->send_on(program->program, NULL, "GET", PART_PATH, NULL);
    json_t *nodes = json_pack("[o]", json_of_text(program->node_name));
    json_t *id = backup_cluster_id(node);

    for (size_t i = 0; i < json_array_size(answers) && nodes; i++) {
        const json_t *answer = json_array_get(answers, i);
        const json_t *body = json_object_get(answer, "body");
        json_t *name = json_object_get(body, "node");

        if (json_is_string(name) && json_equal(id, json_object_get(body, "cluster")))
            json_array_append(nodes, name);
        if (json_count(answer, "status") != 404)
            continue;
        (void)backup_fail(
            failure, 0,
            "a node of the cluster runs a version without backups; upgrade it, or back "
            "up single nodes with --local");
        json_decref(nodes);
        nodes = NULL;
    }
    json_decref(id);
    json_decref(answers);
    return nodes;
}

static bool is_of(const json_t *part, const json_t *whole)
{
    return part && json_equal(json_object_get(part, "id"), json_object_get(whole, "id"));
}

void backup_cluster_add_figures(const struct program_access *program, const json_t *nodes,
                                json_t *description)
{
    static const char *const figures[] = {"bytes", "bytes_done", "bytes_copied"};
    struct backup_failure failure;

    for (size_t i = 1; i < json_array_size(nodes); i++) {
        json_t *part = ask(program, name_at(nodes, i), "GET", PART_PATH, NULL, &failure);

        for (size_t k = 0; k < ARRAY_LEN(figures) && is_of(part, description); k++)
            json_object_set_new(description, figures[k],
                                json_integer((json_int_t)json_count(description, figures[k]) +
                                             (json_int_t)json_count(part, figures[k])));
        json_decref(part);
    }
}

/* ---- the first phase ---- */

/* A node that does not answer may have begun all the same. */
static int start_others(struct coordinator *self)
{
    while (self->started < json_array_size(self->order->nodes)) {
        json_t *part = ask(self->program, name_at(self->order->nodes, self->started++), "POST",
                           PART_PATH, self->request, self->failure);

        if (!part)
            return ERR_REFUSED;
        json_decref(part);
    }
    return 0;
}

/* ERR_AGAIN: its part still runs. */
static int look_at(struct coordinator *self, const char *node, struct backup_failure *failure)
{
    json_t *part = ask(self->program, node, "GET", PART_PATH "?left-out=true", NULL, failure);
    const char *state = json_string_in(part, "state");
    int rc = 0;

    if (!part)
        rc = ERR_REFUSED;
    else if (!is_of(part, self->request))
        rc = backup_fail(failure, ERR_REFUSED, "node %s has restarted, or begun another backup",
                         node);
    else if (strcmp(state, "running") == 0)
        rc = ERR_AGAIN;
    else if (strcmp(state, "done") != 0)
        rc = backup_fail(failure, ERR_REFUSED, "node %s: %s", node, json_string_in(part, "reason"));
    else
        json_array_append(self->left_outs, json_object_get(part, "left_out"));
    json_decref(part);
    return rc;
}

static void pause_briefly(void)
{
    (void)nanosleep(&(struct timespec){.tv_nsec = LOOK_NS}, NULL);
}

static int await_others(struct coordinator *self)
{
    int rc = 0;

    for (size_t i = 1; i < self->started && rc == 0; i++)
        while ((rc = look_at(self, name_at(self->order->nodes, i), self->failure)) == ERR_AGAIN) {
            if (self->progress->must_stop)
                return backup_fail(self->failure, ERR_STOPPED, "it was interrupted");
            pause_briefly();
        }
    return rc;
}

static int take_parts(struct coordinator *self, struct node *node)
{
    const char *missing;
    json_t *left_out = NULL;
    int rc = start_others(self);

    if (rc != 0)
        return rc;
    rc = backup_take(node, self->order, self->progress, &left_out, self->failure);
    if (rc != 0)
        return backup_fail_within(self->failure, rc, "node %s", self->order->node_name);
    json_array_append_new(self->left_outs, left_out);
    rc = await_others(self);
    missing = rc == 0 ? leaders_find_missing(self->left_outs) : NULL;
    if (!missing)
        return rc;
    return backup_fail(self->failure, ERR_NOT_FOUND,
                       "%s had no leader among the nodes that run. Start its node, or try again if "
                       "its leader was just changing",
                       missing);
}

/* ---- the second ---- */

static void stop_others(struct coordinator *self)
{
    struct backup_failure failure;
    uint64_t until_ms = clock_mono_ms() + STOP_PATIENCE_MS;
    char path[100];

    (void)snprintf(path, sizeof path, PART_PATH "?id=%s", self->order->set);
    for (size_t i = 1; i < self->started; i++)
        json_decref(
            ask(self->program, name_at(self->order->nodes, i), "DELETE", path, NULL, &failure));
    for (size_t i = 1; i < self->started; i++)
        while (look_at(self, name_at(self->order->nodes, i), &failure) == ERR_AGAIN &&
               clock_mono_ms() < until_ms)
            pause_briefly();
}

/* What is left over does no harm, and goes with the next backup. */
static void settle(struct coordinator *self, bool keeps)
{
    struct backup_failure failure;

    json_object_set_new(self->request, "keep", json_boolean(keeps));
    for (size_t i = 0; i < self->started; i++) {
        json_t *answer = i == 0 ? NULL
                                : ask(self->program, name_at(self->order->nodes, i), "PUT",
                                      PART_PATH, self->request, &failure);
        bool is_done = i == 0 ? backup_settle(self->order, keeps, &failure) == 0 : answer != NULL;

        if (!is_done && keeps)
            log_warn("cannot remove the previous backup of a node; the next backup tries again",
                     "reason=\"%s\"", failure.text);
        json_decref(answer);
    }
}

int backup_cluster_take(const struct program_access *program, struct node *node,
                        const struct backup_order *order, struct backup_progress *progress,
                        struct backup_failure *failure)
{
    struct coordinator self = {
        .program = program,
        .order = order,
        .progress = progress,
        .request = json_pack("{s:o, s:s, s:s, s:I, s:O}", "cluster", backup_cluster_id(node), "id",
                             order->set, "path", order->path, "rate", (json_int_t)order->rate,
                             "nodes", order->nodes),
        .started = 1,
        .left_outs = json_array(),
        .failure = failure,
    };
    int rc = take_parts(&self, node);

    if (rc != 0)
        stop_others(&self);
    settle(&self, rc == 0);
    json_decref(self.request);
    json_decref(self.left_outs);
    return rc;
}
