/* SPDX-License-Identifier: Apache-2.0 */
/* A backup has a thread of its own. */
#include "admin/jobs/backups.h"

#include "admin/definitions/definitions.h"
#include "admin/jobs/backup_repository.h"
#include "admin/jobs/backup_schedule.h"
#include "admin/jobs/backup_watch.h"
#include "admin/json/json.h"
#include "backup/repository/repository.h"
#include "backup/repository/upload.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "storage/log/pin.h"

/* A part waits so long for the checkpoints of the other nodes, which give up sooner. */
#define READY_NS 90000000000ULL
/* A tool that waits for a scheduled backup asks again sooner. */
#define SCHEDULE_HELD_MS 5000U

/* Of a part whose order says that it waits. */
enum part_step { PART_PREPARES, PART_IS_READY, PART_MAY_PIN, PART_HAS_PINNED, PART_HAS_RESUMED };

struct backups {
    const struct program_access *program;
    struct str data_dir; /* heap */
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    struct backup_progress progress;

    /* Under the mutex. */
    enum part_step step;
    struct backup_schedule *schedule; /* or NULL */
    uint64_t schedule_held_until_ms;

    /* Under the mutex. While a backup runs, only its thread changes them. */
    bool is_closed;
    bool is_running;
    struct node *node;
    enum backup_scope scope;
    json_t
        *order; /* with its `id`, and `nodes` and `older_nodes` once known; NULL: there was none */
    uint64_t started_s;
    uint64_t ended_s;
    int rc;
    struct backup_failure failure;
    json_t *claims; /* of a finished part */
};

struct backups *backups_new(const struct program_access *program, const char *data_dir)
{
    struct backups *backups = mem_alloc_zero(sizeof *backups);

    backups->program = program;
    backups->data_dir = str_dup(str_from_c(data_dir));
    pthread_mutex_init(&backups->mutex, NULL);
    pthread_cond_init(&backups->changed, NULL);
    return backups;
}

void backups_free(struct backups *backups)
{
    json_decref(backups->order);
    json_decref(backups->claims);
    str_free(backups->data_dir);
    pthread_cond_destroy(&backups->changed);
    pthread_mutex_destroy(&backups->mutex);
    mem_free(backups);
}

void backups_close(struct backups *backups)
{
    struct backup_schedule *schedule;

    pthread_mutex_lock(&backups->mutex);
    schedule = backups->schedule;
    backups->schedule = NULL;
    backups->is_closed = true;
    backups->progress.must_stop = true;
    pthread_cond_broadcast(&backups->changed);
    if (backups->is_running)
        log_info("interrupting the backup, because the node stops", "copied_bytes=%llu",
                 (unsigned long long)backups->progress.written_bytes);
    while (backups->is_running)
        pthread_cond_wait(&backups->changed, &backups->mutex);
    pthread_mutex_unlock(&backups->mutex);
    backup_schedule_stop(schedule);
}

void backups_open(struct backups *backups, struct node *node)
{
    pthread_mutex_lock(&backups->mutex);
    backups->is_closed = false;
    backups->schedule =
        backup_schedule_start(backups->program, backups, node, backups->data_dir.data);
    pthread_mutex_unlock(&backups->mutex);
}

/* ---- the pin of a part ---- */

static int fail_as_abandoned(struct backup_failure *failure)
{
    return backup_fail(failure, ERR_REFUSED,
                       "the node that began the backup has not gone on with it");
}

static int await_pin_request(void *context, struct backup_failure *failure)
{
    struct backups *backups = context;
    uint64_t until_ns = clock_mono_ns() + READY_NS;
    bool has_time = true;
    bool may_pin;

    pthread_mutex_lock(&backups->mutex);
    backups->step = PART_IS_READY;
    while (backups->step == PART_IS_READY && !backups->progress.must_stop && has_time)
        has_time = thread_wait_until(&backups->changed, &backups->mutex, until_ns);
    may_pin = backups->step == PART_MAY_PIN;
    pthread_mutex_unlock(&backups->mutex);
    if (may_pin)
        return 0;
    return has_time ? backup_fail(failure, ERR_STOPPED, "it was interrupted")
                    : fail_as_abandoned(failure);
}

/* Under the mutex. False: the pause had run out. */
static bool resume(struct backups *backups, struct node *node)
{
    backups->step = PART_HAS_RESUMED;
    pthread_cond_broadcast(&backups->changed);
    return log_resume(node->log);
}

/* While confirms wait, the replay and the copy must not take the CPU and the disk from what ends the pause. */
static int await_resume(void *context, struct backup_failure *failure)
{
    struct backups *backups = context;
    uint64_t until_ns = clock_mono_ns() + BACKUP_PAUSE_MS * 1000000ULL;
    bool has_time = true;
    bool must_stop;

    pthread_mutex_lock(&backups->mutex);
    backups->step = PART_HAS_PINNED;
    pthread_cond_broadcast(&backups->changed);
    while (backups->step == PART_HAS_PINNED && !backups->progress.must_stop && has_time)
        has_time = thread_wait_until(&backups->changed, &backups->mutex, until_ns);
    must_stop = backups->progress.must_stop;
    if (must_stop)
        (void)resume(backups, backups->node);
    pthread_mutex_unlock(&backups->mutex);
    return must_stop ? backup_fail(failure, ERR_STOPPED, "it was interrupted") : 0;
}

/* Under the mutex. */
static bool has_id(const struct backups *backups, const char *id)
{
    return strcmp(id, json_string_in(backups->order, "id")) == 0;
}

bool backups_pin(struct backups *backups, const char *id)
{
    bool has_pinned;

    pthread_mutex_lock(&backups->mutex);
    if (has_id(backups, id) && backups->step == PART_IS_READY) {
        backups->step = PART_MAY_PIN;
        pthread_cond_broadcast(&backups->changed);
    }
    while (backups->is_running && backups->step == PART_MAY_PIN)
        pthread_cond_wait(&backups->changed, &backups->mutex);
    has_pinned = has_id(backups, id) && backups->step == PART_HAS_PINNED;
    pthread_mutex_unlock(&backups->mutex);
    return has_pinned;
}

/* An idle log stays at its pin for longer than the part waits, and that counts. */
bool backups_resume(struct backups *backups, struct node *node, const char *id)
{
    bool was_paused;

    pthread_mutex_lock(&backups->mutex);
    was_paused = has_id(backups, id) && backups->step == PART_HAS_PINNED && resume(backups, node);
    pthread_mutex_unlock(&backups->mutex);
    return was_paused;
}

/* ---- the thread ---- */

int backup_write_part(struct node *node, const struct backup_order *order,
                      struct backup_progress *progress, json_t **claims,
                      struct backup_failure *failure)
{
    if (order->number != 0)
        return backup_upload(node, order, progress, claims, failure);
    if (order->settings->key_file)
        return backup_fail(
            failure, ERR_REFUSED,
            "it has tokkimq.backup.key_file, and the node that began the backup has not");
    return backup_take(node, order, progress, claims, failure);
}

static int take_of_cluster(struct backups *backups, struct backup_order *order, json_t *parts,
                           struct backup_failure *failure)
{
    json_t *older;
    int rc;

    order->nodes =
        backup_cluster_nodes(backups->program, backups->node, order->number != 0, failure);
    if (!order->nodes)
        return ERR_REFUSED;
    pthread_mutex_lock(&backups->mutex);
    json_object_set_new(backups->order, "nodes", json_deep_copy(order->nodes));
    pthread_mutex_unlock(&backups->mutex);
    older = json_array();
    rc = backup_cluster_take(backups->program, backups->node, order, &backups->progress, older,
                             parts, failure);
    pthread_mutex_lock(&backups->mutex);
    json_object_set_new(backups->order, "older_nodes", older);
    pthread_mutex_unlock(&backups->mutex);
    json_decref(order->nodes);
    return rc;
}

static int take_part(struct backups *backups, const struct backup_order *order, json_t **claims,
                     struct backup_failure *failure)
{
    struct backup_watch *watch = backup_watch_begin(backups->program, backups, order);
    int rc = backup_write_part(backups->node, order, &backups->progress, claims, failure);

    return backup_watch_end(watch) && rc == ERR_STOPPED ? fail_as_abandoned(failure) : rc;
}

/* A backup_parts_fn. */
static int write_all_parts(void *context, struct backup_order *order, json_t *parts,
                           struct backup_failure *failure)
{
    struct backups *backups = context;
    json_t *claims = NULL;
    int rc;

    if (backups->scope == BACKUP_OF_CLUSTER)
        return take_of_cluster(backups, order, parts, failure);
    rc = backup_write_part(backups->node, order, &backups->progress, &claims, failure);
    if (claims)
        json_array_append_new(parts, claims);
    return rc;
}

static int take_into_repository(struct backups *backups, struct backup_order *order,
                                struct backup_failure *failure)
{
    struct backup_failure warning = {""};
    int rc = backup_into_repository(backups->node, order, &backups->progress, write_all_parts,
                                    backups, &warning, failure);

    pthread_mutex_lock(&backups->mutex);
    if (rc == 0 && warning.text[0] != '\0')
        json_object_set_new(backups->order, "warning", json_of_text(str_from_c(warning.text)));
    pthread_mutex_unlock(&backups->mutex);
    return rc;
}

static int take_whole(struct backups *backups, struct backup_order *order,
                      struct backup_failure *failure)
{
    json_t *parts;
    int rc;

    if (repository_is_meant(order->path, order->settings))
        return take_into_repository(backups, order, failure);
    parts = json_array();
    rc = write_all_parts(backups, order, parts, failure);
    json_decref(parts);
    return rc;
}

/* `asked` is the thread's own copy of the order. */
static int take(struct backups *backups, const json_t *asked, json_t **claims,
                struct backup_failure *failure)
{
    const struct backup_meeting meeting = {await_pin_request, await_resume, backups,
                                           BACKUP_PAUSE_MS};
    struct backup_order order = {
        .path = json_string_in(asked, "path"),
        .node_name = backups->program->node_name.data,
        .data_dir = backups->data_dir.data,
        .rate = json_count(asked, "rate"),
        .verifies = json_is_true(json_object_get(asked, "verify")),
        .settings = backups->program->backup,
        .number = json_count(asked, "number"),
        .describe = definitions_describe_catalog,
        .set = backups->scope == BACKUP_OF_NODE ? NULL : json_string_in(asked, "id"),
        .nodes = json_object_get(asked, "nodes"),
        .meeting = json_is_true(json_object_get(asked, "waits")) ? &meeting : NULL,
    };
    int rc;

    log_info("backup started", "path='%s' rate=%llu", order.path, (unsigned long long)order.rate);
    if (backups->scope == BACKUP_OF_PART)
        rc = take_part(backups, &order, claims, failure);
    else
        rc = take_whole(backups, &order, failure);
    if (rc == 0)
        log_info("backup finished", "path='%s' bytes=%llu copied_bytes=%llu", order.path,
                 (unsigned long long)backups->progress.total_bytes,
                 (unsigned long long)backups->progress.written_bytes);
    else
        log_warn(
            "the backup did not finish; the previous one is kept. Remove the cause and start it "
            "again",
            "path='%s' reason=\"%s\"", order.path, failure->text);
    return rc;
}

static void *backup_main(void *arg)
{
    struct backups *backups = arg;
    struct backup_failure failure = {0};
    json_t *claims = NULL;
    json_t *asked;
    int rc;

    pthread_mutex_lock(&backups->mutex);
    asked = json_deep_copy(backups->order);
    pthread_mutex_unlock(&backups->mutex);
    rc = take(backups, asked, &claims, &failure);
    json_decref(asked);
    pthread_mutex_lock(&backups->mutex);
    backups->rc = rc;
    backups->failure = failure;
    backups->claims = claims;
    backups->ended_s = clock_wall_s();
    backups->is_running = false;
    pthread_cond_broadcast(&backups->changed);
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
    json_object_set_new(description, "damaged_queues",
                        json_integer((json_int_t)progress->damaged_queues));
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
    json_decref(backups->claims);
    backups->order = json_deep_copy(order);
    backups->claims = NULL;
    backups->node = node;
    backups->scope = scope;
    backups->step = PART_PREPARES;
    backups->started_s = backups->ended_s = clock_wall_s();
    backups->progress.total_bytes = 0;
    backups->progress.done_bytes = 0;
    backups->progress.written_bytes = 0;
    backups->progress.damaged_queues = 0;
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
    if (!backups->is_closed && !backups->is_running &&
        (!json_object_get(order, "scheduled") ||
         clock_mono_ms() >= backups->schedule_held_until_ms)) {
        begin(backups, node, scope, order);
        description = describe(backups);
    }
    pthread_mutex_unlock(&backups->mutex);
    return description;
}

json_t *backups_describe(struct backups *backups)
{
    json_t *description;
    bool has_asked;

    pthread_mutex_lock(&backups->mutex);
    description = describe(backups);
    if (backups->schedule)
        json_object_set_new(description, "schedule", backup_schedule_describe(backups->schedule));
    has_asked = backups->scope == BACKUP_OF_CLUSTER;
    pthread_mutex_unlock(&backups->mutex);
    if (has_asked)
        backup_cluster_add_figures(backups->program, json_object_get(description, "nodes"),
                                   description);
    return description;
}

json_t *backups_describe_part(struct backups *backups, bool with_claims)
{
    json_t *description;

    pthread_mutex_lock(&backups->mutex);
    description = describe(backups);
    if (backups->is_running && backups->step == PART_IS_READY)
        json_object_set_new(description, "is_ready", json_true());
    if (json_object_get(backups->order, "scheduled"))
        json_object_set_new(description, "runs_scheduled", json_boolean(backups->is_running));
    else if (backups->scope != BACKUP_OF_PART &&
             (backups->is_running || clock_wall_s() - backups->ended_s < BACKUP_RESULT_KEPT_S))
        json_object_set_new(description, "serves_operator", json_true());
    if (with_claims && backups->claims)
        json_object_update_new(description, json_deep_copy(backups->claims));
    pthread_mutex_unlock(&backups->mutex);
    return description;
}

void backups_hold_schedule(struct backups *backups)
{
    pthread_mutex_lock(&backups->mutex);
    backups->schedule_held_until_ms = clock_mono_ms() + SCHEDULE_HELD_MS;
    pthread_mutex_unlock(&backups->mutex);
}

void backups_stop(struct backups *backups, const char *id)
{
    pthread_mutex_lock(&backups->mutex);
    if (backups->is_running && (!id || has_id(backups, id)))
        backups->progress.must_stop = true;
    pthread_cond_broadcast(&backups->changed);
    pthread_mutex_unlock(&backups->mutex);
}
