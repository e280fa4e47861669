/* SPDX-License-Identifier: Apache-2.0 */
/* A backup has a thread of its own. */
#include "admin/jobs/backups.h"

#include "admin/definitions/definitions.h"
#include "admin/json/json.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"

#include <stdlib.h>

struct backups {
    const struct program_access *program;
    struct str data_dir; /* heap */
    pthread_mutex_t mutex;
    pthread_cond_t ended;
    struct backup_progress progress;

    /* Under the mutex. While a backup runs, only its thread changes them. */
    bool is_closed;
    bool is_running;
    struct node *node;
    enum backup_scope scope;
    json_t *order; /* with its `id`, and its `nodes` once they are known; NULL: there was none */
    uint64_t started_s;
    uint64_t ended_s;
    int rc;
    struct backup_failure failure;
    json_t *left_out; /* of a finished part */
};

struct backups *backups_new(const struct program_access *program, const char *data_dir)
{
    struct backups *backups = mem_alloc_zero(sizeof *backups);

    backups->program = program;
    backups->data_dir = str_dup(str_from_c(data_dir));
    pthread_mutex_init(&backups->mutex, NULL);
    pthread_cond_init(&backups->ended, NULL);
    return backups;
}

void backups_free(struct backups *backups)
{
    json_decref(backups->order);
    json_decref(backups->left_out);
    str_free(backups->data_dir);
    pthread_cond_destroy(&backups->ended);
    pthread_mutex_destroy(&backups->mutex);
    mem_free(backups);
}

void backups_close(struct backups *backups)
{
    pthread_mutex_lock(&backups->mutex);
    backups->is_closed = true;
    backups->progress.must_stop = true;
    if (backups->is_running)
        log_info("interrupting the backup; the node stops when the backup's disk has answered",
                 "copied_bytes=%llu", (unsigned long long)backups->progress.written_bytes);
    while (backups->is_running)
        pthread_cond_wait(&backups->ended, &backups->mutex);
    pthread_mutex_unlock(&backups->mutex);
}

void backups_open(struct backups *backups)
{
    pthread_mutex_lock(&backups->mutex);
    backups->is_closed = false;
    pthread_mutex_unlock(&backups->mutex);
}

/* ---- the thread ---- */

static int take_of_cluster(struct backups *backups, struct backup_order *order,
                           struct backup_failure *failure)
{
    int rc;

    order->nodes = backup_cluster_nodes(backups->program, backups->node, failure);
    if (!order->nodes)
        return ERR_REFUSED;
    pthread_mutex_lock(&backups->mutex);
    json_object_set_new(backups->order, "nodes", json_deep_copy(order->nodes));
    pthread_mutex_unlock(&backups->mutex);
    rc = backup_cluster_take(backups->program, backups->node, order, &backups->progress, failure);
    json_decref(order->nodes);
    return rc;
}

/* `asked` is the thread's own copy of the order. */
static int take(struct backups *backups, const json_t *asked, json_t **left_out,
                struct backup_failure *failure)
{
    json_t *definitions = definitions_describe(backups->node, NULL);
    char *text = json_dumps(definitions, JSON_COMPACT);
    struct backup_order order = {
        .path = json_string_in(asked, "path"),
        .node_name = backups->program->node_name.data,
        .data_dir = backups->data_dir.data,
        .rate = json_count(asked, "rate"),
        .definitions = str_from_c(text ? text : "{}"),
        .set = backups->scope == BACKUP_OF_NODE ? NULL : json_string_in(asked, "id"),
        .nodes = json_object_get(asked, "nodes"),
    };
    int rc;

    json_decref(definitions);
    log_info("backup started", "path='%s' rate=%llu", order.path, (unsigned long long)order.rate);
    if (backups->scope == BACKUP_OF_CLUSTER)
        rc = take_of_cluster(backups, &order, failure);
    else
        rc = backup_take(backups->node, &order, &backups->progress, left_out, failure);
    if (rc == 0)
        log_info("backup finished", "path='%s' bytes=%llu copied_bytes=%llu", order.path,
                 (unsigned long long)backups->progress.total_bytes,
                 (unsigned long long)backups->progress.written_bytes);
    else
        log_warn(
            "the backup did not finish; the previous one is kept. Remove the cause and start it "
            "again",
            "path='%s' reason=\"%s\"", order.path, failure->text);
    free(text);
    return rc;
}

static void *backup_main(void *arg)
{
    struct backups *backups = arg;
    struct backup_failure failure = {0};
    json_t *left_out = NULL;
    json_t *asked;
    int rc;

    pthread_mutex_lock(&backups->mutex);
    asked = json_deep_copy(backups->order);
    pthread_mutex_unlock(&backups->mutex);
    rc = take(backups, asked, &left_out, &failure);
    json_decref(asked);
    pthread_mutex_lock(&backups->mutex);
    backups->rc = rc;
    backups->failure = failure;
    backups->left_out = left_out;
    backups->ended_s = clock_wall_s();
    backups->is_running = false;
    pthread_cond_broadcast(&backups->ended);
    pthread_mutex_unlock(&backups->mutex);
    return NULL;
}

/* ---- requests ---- */

static const char *state_of(const struct backups *backups)
{
    if (backups->is_running)
        return "running";
    if (backups->rc == 0)
        return "done";
    return backups->rc == ERR_STOPPED ? "stopped" : "failed";
}

/* Under the mutex. */
static json_t *describe(const struct backups *backups)
{
    const struct backup_progress *progress = &backups->progress;
    json_t *description = backups->order ? json_deep_copy(backups->order) : json_object();

    json_object_set_new(description, "node", json_of_text(backups->program->node_name));
    json_object_set_new(description, "state",
                        json_string(backups->order ? state_of(backups) : "none"));
    if (!backups->order)
        return description;
    json_object_set_new(description, "bytes", json_integer((json_int_t)progress->total_bytes));
    json_object_set_new(description, "bytes_done", json_integer((json_int_t)progress->done_bytes));
    json_object_set_new(description, "bytes_copied",
                        json_integer((json_int_t)progress->written_bytes));
    json_object_set_new(description, "started_at", json_integer((json_int_t)backups->started_s));
    if (!backups->is_running)
        json_object_set_new(description, "ended_at", json_integer((json_int_t)backups->ended_s));
    if (!backups->is_running && backups->rc != 0)
        json_object_set_new(description, "reason", json_of_text(str_from_c(backups->failure.text)));
    return description;
}

/* Under the mutex. */
static void begin(struct backups *backups, struct node *node, enum backup_scope scope,
                  const json_t *order)
{
    json_decref(backups->order);
    json_decref(backups->left_out);
    backups->order = json_deep_copy(order);
    backups->left_out = NULL;
    backups->node = node;
    backups->scope = scope;
    backups->started_s = backups->ended_s = clock_wall_s();
    backups->progress.total_bytes = 0;
    backups->progress.done_bytes = 0;
    backups->progress.written_bytes = 0;
    backups->progress.must_stop = false;
    if (scope != BACKUP_OF_PART)
        json_object_set_new(backups->order, "id",
                            json_sprintf("%016llx-%llu", (unsigned long long)node->run,
                                         (unsigned long long)clock_mono_ns()));
    backups->rc = thread_start_detached("backup", backup_main, backups);
    backups->is_running = backups->rc == 0;
    if (backups->rc != 0)
        (void)backup_fail(&backups->failure, 0, "cannot start a thread: %s", err_text(backups->rc));
}

json_t *backups_start(struct backups *backups, struct node *node, enum backup_scope scope,
                      const json_t *order)
{
    json_t *description = NULL;

    pthread_mutex_lock(&backups->mutex);
    if (!backups->is_closed && !backups->is_running) {
        begin(backups, node, scope, order);
        description = describe(backups);
    }
    pthread_mutex_unlock(&backups->mutex);
    return description;
}

json_t *backups_describe(struct backups *backups, bool is_for_node)
{
    json_t *description;
    bool has_asked;

    pthread_mutex_lock(&backups->mutex);
    description = describe(backups);
    has_asked = backups->scope == BACKUP_OF_CLUSTER;
    if (is_for_node && backups->left_out)
        json_object_set_new(description, "left_out", json_deep_copy(backups->left_out));
    pthread_mutex_unlock(&backups->mutex);
    if (has_asked && !is_for_node)
        backup_cluster_add_figures(backups->program, json_object_get(description, "nodes"),
                                   description);
    return description;
}

void backups_stop(struct backups *backups, const char *id)
{
    pthread_mutex_lock(&backups->mutex);
    if (backups->is_running && (!id || strcmp(id, json_string_in(backups->order, "id")) == 0))
        backups->progress.must_stop = true;
    pthread_mutex_unlock(&backups->mutex);
}
