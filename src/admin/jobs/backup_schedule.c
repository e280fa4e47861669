/* SPDX-License-Identifier: Apache-2.0 */
/* Every node reads the repository's index, so the schedule survives restarts, and passes from node to node without a handover.
 * The first running node starts the backups. If two nodes do, the index lets only one of them commit. */
#include "admin/jobs/backup_schedule.h"

#include "admin/json/json.h"
#include "admin/request/first_node.h"
#include "backup/owner.h"
#include "backup/repository/ownership.h"
#include "backup/repository/status.h"
#include "backup/standby/standby.h"
#include "base/chore.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/metadata/agreed.h"
#include "broker/remote/replicas.h"

#include <errno.h>

#define TICK_PAUSE_MS 200U
/* With a longer interval, the index is still read and a failed backup repeated so often. */
#define PERIOD_MAX_MS 60000U

struct backup_schedule {
    const struct program_access *program;
    struct backups *backups;
    struct node *node;
    const char *data_dir;
    struct chore chore;
    _Atomic bool must_stop;

    pthread_mutex_t mutex;
    json_t *kept; /* under the mutex */

    /* These belong to the thread. The times are monotonic. */
    struct backup_facts facts;
    struct backup_failure of_backup; /* why the last backup or its pruning has failed here */
    struct backup_failure of_index;
    json_t *last_id; /* of the last backup whose end was noted */
    uint64_t next_look_ms;
    uint64_t next_try_ms;
};

static uint64_t period_ms(const struct backup_schedule *schedule)
{
    return MIN(schedule->program->backup->interval_s * 1000ULL, PERIOD_MAX_MS);
}

/* ---- the index ---- */

static void note_index(struct backup_schedule *schedule, const struct backup_index *index)
{
    uint64_t newest_ms = index->count > 0 ? index_newest(index)->time_ms : 0;
    json_t *kept = json_array();

    for (size_t i = index->count; i-- > 0;)
        json_array_append_new(kept, json_pack("{s:I, s:I}", "time",
                                              (json_int_t)(index->kept[i].time_ms / 1000), "bytes",
                                              (json_int_t)index->kept[i].bytes));
    pthread_mutex_lock(&schedule->mutex);
    json_decref(schedule->kept);
    schedule->kept = kept;
    pthread_mutex_unlock(&schedule->mutex);
    schedule->facts.newest_ms = newest_ms;
    schedule->facts.is_refused = false;
    schedule->of_index.text[0] = '\0';
}

static void read_index(struct backup_schedule *schedule)
{
    const struct backup_settings *settings = schedule->program->backup;
    struct repository repository = {.place = settings->place,
                                    .settings = settings,
                                    .patience = patience_unless(&schedule->must_stop)};
    struct claim claim = {.repository = &repository,
                          .owner = owner_find(schedule->node),
                          .node_name = schedule->program->node_name.data};
    struct backup_index index = {0};
    int rc = repository_open(&repository, &schedule->of_index);

    if (rc == 0)
        rc = standby_complete_promotion(schedule->data_dir, &claim, &schedule->of_index);
    if (rc == 0)
        rc = index_read(&repository, &index, &schedule->of_index);
    if (rc == 0 && ownership_check(&index, owner_find(schedule->node), settings->place,
                                   &schedule->of_index) != 0)
        schedule->facts.is_refused = true;
    else if (rc == 0 || rc == -ENOENT)
        note_index(schedule, &index);
    index_fini(&claim.index);
    index_fini(&index);
    repository_close(&repository);
    schedule->facts.error =
        schedule->of_index.text[0] != '\0' ? schedule->of_index : schedule->of_backup;
    backup_status_set(schedule->program->backup_status, &schedule->facts);
    schedule->next_look_ms = clock_mono_ms() + period_ms(schedule);
}

/* ---- backups ---- */

/* Notes the end of any backup to the place, also of an operator's. Returns whether the next backup may start. */
static bool follow_last_backup(struct backup_schedule *schedule)
{
    json_t *last = backups_describe_part(schedule->backups, false);
    json_t *id = json_object_get(last, "id");
    bool has_ended = strcmp(json_string_in(last, "state"), "running") != 0;
    bool is_awaited = !json_object_get(last, "scheduled") &&
                      clock_wall_s() - json_count(last, "ended_at") < BACKUP_RESULT_KEPT_S;

    if (has_ended && !json_equal(id, schedule->last_id) &&
        strcmp(json_string_in(last, "path"), schedule->program->backup->place) == 0) {
        (void)backup_fail(&schedule->of_backup, 0, "%s%s", json_string_in(last, "reason"),
                          json_string_in(last, "warning"));
        json_decref(schedule->last_id);
        schedule->last_id = json_incref(id);
        schedule->next_look_ms = 0;
    }
    json_decref(last);
    return has_ended && !is_awaited;
}

/* A new node that is about to join a cluster must not claim the cluster's place. */
static bool coordinates(const struct node *node)
{
    if (!node->agreed)
        return !node->settings.is_witness &&
               (!replicas_expect_nodes(node) || owner_find(node) != 0);
    return node_is_first_running(node) && !agreed_lacks_majority(node);
}

/* If the clock was set back, the difference wraps, and a backup is due. */
static bool is_due(const struct backup_schedule *schedule)
{
    return clock_mono_ms() >= schedule->next_try_ms &&
           clock_wall_ms() - schedule->facts.newest_ms >=
               schedule->program->backup->interval_s * 1000ULL;
}

/* A backup that began now would keep the operator's from being committed. */
static bool must_give_way(const struct backup_schedule *schedule)
{
    return schedule->node->agreed &&
           backup_cluster_has_flag(schedule->program, BACKUP_PART_PATH, "serves_operator");
}

static void start_backup(struct backup_schedule *schedule)
{
    json_t *order = json_pack("{s:o, s:i, s:b, s:b}", "path",
                              json_of_text(str_from_c(schedule->program->backup->place)), "rate", 0,
                              "verify", false, "scheduled", true);
    json_t *started =
        backups_start(schedule->backups, schedule->node,
                      schedule->node->agreed ? BACKUP_OF_CLUSTER : BACKUP_OF_NODE, order);

    if (started)
        schedule->next_try_ms = clock_mono_ms() + period_ms(schedule);
    json_decref(started);
    json_decref(order);
}

static uint32_t tick(void *context)
{
    struct backup_schedule *schedule = context;

    (void)follow_last_backup(schedule);
    if (clock_mono_ms() >= schedule->next_look_ms)
        read_index(schedule);
    /* Reading may have taken long. If a backup has ended meanwhile, the index is read again first. */
    if (is_due(schedule) && follow_last_backup(schedule) && schedule->next_look_ms != 0 &&
        coordinates(schedule->node) && !must_give_way(schedule) && !schedule->must_stop)
        start_backup(schedule);
    return TICK_PAUSE_MS;
}

/* ---- life ---- */

static void free_schedule(struct backup_schedule *schedule)
{
    json_decref(schedule->kept);
    json_decref(schedule->last_id);
    pthread_mutex_destroy(&schedule->mutex);
    mem_free(schedule);
}

struct backup_schedule *backup_schedule_start(const struct program_access *program,
                                              struct backups *backups, struct node *node,
                                              const char *data_dir)
{
    struct backup_facts facts = backup_status_get(program->backup_status);
    struct backup_schedule *schedule;
    int rc;

    if (facts.role == BACKUP_ROLE_DRILL)
        return NULL;
    facts = (struct backup_facts){.role = program->backup->place ? BACKUP_ROLE_SCHEDULED
                                                                 : BACKUP_ROLE_NONE,
                                  .since_ms = clock_wall_ms(),
                                  .newest_ms = facts.newest_ms,
                                  .promoted_ms = facts.promoted_ms};
    backup_status_set(program->backup_status, &facts);
    if (!program->backup->place)
        return NULL;
    schedule = mem_alloc(sizeof *schedule);
    *schedule = (struct backup_schedule){
        .program = program,
        .backups = backups,
        .node = node,
        .data_dir = data_dir,
        .kept = json_array(),
        .facts = facts,
        .chore = {.name = "backup-schedule", .run = tick, .context = schedule}};
    schedule->next_try_ms = clock_mono_ms() + period_ms(schedule);
    pthread_mutex_init(&schedule->mutex, NULL);
    rc = chore_start(&schedule->chore);
    if (rc == 0)
        return schedule;
    log_error("cannot start a thread, so this node starts no scheduled backups; restart it",
              "error='%s'", err_text(rc));
    free_schedule(schedule);
    return NULL;
}

void backup_schedule_stop(struct backup_schedule *schedule)
{
    if (!schedule)
        return;
    schedule->must_stop = true;
    chore_stop(&schedule->chore);
    free_schedule(schedule);
}

json_t *backup_schedule_describe(struct backup_schedule *schedule)
{
    const struct backup_settings *settings = schedule->program->backup;
    const struct backup_facts facts = backup_status_get(schedule->program->backup_status);
    json_t *kept;

    pthread_mutex_lock(&schedule->mutex);
    kept = json_deep_copy(schedule->kept);
    pthread_mutex_unlock(&schedule->mutex);
    return json_pack("{s:o, s:I, s:I, s:o, s:o}", "place",
                     json_of_text(str_from_c(settings->place)), "interval",
                     (json_int_t)settings->interval_s, "age", (json_int_t)backup_age_s(&facts),
                     "error", json_of_text(str_from_c(facts.error.text)), "backups", kept);
}
