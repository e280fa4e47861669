/* SPDX-License-Identifier: Apache-2.0 */
/* The part asks, so this also works with a coordinator of an older version. */
#include "admin/jobs/backup_watch.h"

#include "admin/json/json.h"
#include "base/chore.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"

#define ASK_EVERY_MS 1000U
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
    struct chore chore;

    /* The chore's, until it has stopped. */
    uint32_t unanswered;
    bool has_stopped_part;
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

static uint32_t look(void *context)
{
    struct backup_watch *watch = context;
    enum coordinator_state state = ask_coordinator(watch);

    watch->unanswered = state == COORDINATOR_IS_SILENT ? watch->unanswered + 1 : 0;
    if (state == COORDINATOR_HAS_ENDED || watch->unanswered == UNANSWERED_MAX) {
        watch->has_stopped_part = true;
        backups_stop(watch->backups, watch->id);
    }
    return ASK_EVERY_MS;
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
    watch->chore = (struct chore){.name = "backup-watch", .run = look, .context = watch};
    rc = chore_start(&watch->chore);
    if (rc == 0)
        return watch;
    log_warn("cannot start a thread, so this part of the backup goes on even if the node that "
             "began it stops",
             "error='%s'", err_text(rc));
    mem_free(watch);
    return NULL;
}

bool backup_watch_end(struct backup_watch *watch)
{
    bool has_stopped_part;

    if (!watch)
        return false;
    chore_stop(&watch->chore);
    has_stopped_part = watch->has_stopped_part;
    mem_free(watch);
    return has_stopped_part;
}
