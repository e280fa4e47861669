/* SPDX-License-Identifier: Apache-2.0 */
/* The part asks, so this also works with a coordinator of an older version. */
#include "admin/jobs/backup_watch.h"

#include "admin/json/json.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"

#define ASK_EVERY_NS 1000000000ULL
/* The end of a part waits for a question that is under way. */
#define ANSWER_MS 2000U
/* A short fault of the network does not cost a backup that has run for an hour. Questions are counted instead of time, so
 * that a node which was frozen itself does not blame the coordinator. */
#define UNANSWERED_MAX 10U

struct backup_watch {
    const struct program_access *program;
    struct backups *backups;
    const char *id;
    const char *coordinator;
    pthread_t thread;
    bool has_stopped_part; /* the thread's, until it is joined */

    pthread_mutex_t mutex;
    pthread_cond_t changed;
    bool must_end; /* under the mutex */
};

enum coordinator_state { COORDINATOR_GOES_ON, COORDINATOR_HAS_ENDED, COORDINATOR_IS_SILENT };

static enum coordinator_state ask_coordinator(const struct backup_watch *watch)
{
    json_t *nodes = json_pack("[s]", watch->coordinator);
    json_t *answers = watch->program->send_to_each(watch->program->program, nodes, "GET",
                                                   BACKUP_PART_PATH, NULL, ANSWER_MS);
    const json_t *answer = json_object_get(answers, watch->coordinator);
    const json_t *body = json_object_get(answer, "body");
    enum coordinator_state state = COORDINATOR_HAS_ENDED;

    if (json_count(answer, "status") != 200)
        state = COORDINATOR_IS_SILENT;
    else if (strcmp(json_string_in(body, "state"), "running") == 0 &&
             backup_cluster_is_try_of(watch->id, body))
        state = COORDINATOR_GOES_ON;
    json_decref(answers);
    json_decref(nodes);
    return state;
}

/* False: the watch ends. */
static bool await_next_question(struct backup_watch *watch)
{
    uint64_t until_ns = clock_mono_ns() + ASK_EVERY_NS;
    bool has_time = true;
    bool goes_on;

    pthread_mutex_lock(&watch->mutex);
    while (!watch->must_end && has_time)
        has_time = thread_wait_until(&watch->changed, &watch->mutex, until_ns);
    goes_on = !watch->must_end;
    pthread_mutex_unlock(&watch->mutex);
    return goes_on;
}

static void *watch_main(void *arg)
{
    struct backup_watch *watch = arg;
    uint32_t unanswered = 0;

    while (!watch->has_stopped_part && await_next_question(watch)) {
        enum coordinator_state state = ask_coordinator(watch);

        unanswered = state == COORDINATOR_IS_SILENT ? unanswered + 1 : 0;
        watch->has_stopped_part = state == COORDINATOR_HAS_ENDED || unanswered == UNANSWERED_MAX;
    }
    if (watch->has_stopped_part)
        backups_stop(watch->backups, watch->id);
    return NULL;
}

static void free_watch(struct backup_watch *watch)
{
    pthread_cond_destroy(&watch->changed);
    pthread_mutex_destroy(&watch->mutex);
    mem_free(watch);
}

struct backup_watch *backup_watch_begin(const struct program_access *program,
                                        struct backups *backups, const struct backup_order *order)
{
    const char *coordinator = json_string_value(json_array_get(order->nodes, 0));
    struct backup_watch *watch;
    int rc;

    if (!coordinator || strcmp(coordinator, order->node_name) == 0)
        return NULL;
    watch = mem_alloc(sizeof *watch);
    *watch = (struct backup_watch){
        .program = program, .backups = backups, .id = order->set, .coordinator = coordinator};
    pthread_mutex_init(&watch->mutex, NULL);
    pthread_cond_init(&watch->changed, NULL);
    rc = thread_start(&watch->thread, "backup-watch", watch_main, watch);
    if (rc == 0)
        return watch;
    log_warn("cannot start a thread, so this part of the backup goes on even if the node that "
             "began it stops",
             "error='%s'", err_text(rc));
    free_watch(watch);
    return NULL;
}

bool backup_watch_end(struct backup_watch *watch)
{
    bool has_stopped_part;

    if (!watch)
        return false;
    pthread_mutex_lock(&watch->mutex);
    watch->must_end = true;
    pthread_cond_signal(&watch->changed);
    pthread_mutex_unlock(&watch->mutex);
    pthread_join(watch->thread, NULL);
    has_stopped_part = watch->has_stopped_part;
    free_watch(watch);
    return has_stopped_part;
}
