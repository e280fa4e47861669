/* SPDX-License-Identifier: Apache-2.0 */
/* The backup of a cluster has two phases. Each node writes its part beside the previous one. Only when all parts are there,
 * and together have every queue, the nodes remove the previous ones. So whoever fails, one whole backup is left.
 *
 * The parts are one state: when all have their checkpoints, the others pin and pause, this node pins, and the others resume.
 * They are told both at the same time, so that none waits for a slow one. */
#include "admin/jobs/backups.h"

#include "admin/json/json.h"
#include "backup/leaders.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "broker/state/peers.h"

#include <stdio.h>
#include <time.h>

#define PIN_PATH BACKUP_PART_PATH "/pin"
#define LOOK_NS 100000000
/* A pause may run out on a machine that is busy for a moment, and a queue may change its leader. */
#define TRIES 3
/* The id of a try is that of the backup, a dot and its number. */
#define ID_MAX 64U
/* A node whose target hangs must not keep this one from stopping. What it leaves goes with the next backup. */
#define STOP_PATIENCE_MS 30000U
/* The others are to resume before their pauses run out, also when one node is frozen. */
#define PIN_PATIENCE_MS (BACKUP_PAUSE_MS / 2)
/* Where only a late answer can still save the backup: the pause of an idle log does not run out. */
#define LAST_PATIENCE_MS 30000U

/* One try. */
struct coordinator {
    const struct program_access *program;
    const struct backup_order *order;
    struct backup_progress *progress;
    uint32_t pin_patience_ms;
    json_t *request;       /* what every node is told of the backup */
    size_t started;        /* nodes; the first is this one */
    json_t *waiting;       /* names of the others that pin when they are told */
    json_t *older;         /* and of those that do not wait, because they run 0.9.0 */
    bool may_be_paused;    /* those that wait */
    bool was_too_slow;     /* a node has not pinned in time, or a pause has run out */
    bool has_met_move;     /* no part has a queue, and a leader has changed during this try */
    bool has_other_failed; /* `failure` names that node */
    json_t *claims;
    struct backup_failure *failure;
};

static const char *name_at(const json_t *nodes, size_t i)
{
    return json_string_value(json_array_get(nodes, i));
}

/* The body of a good answer; borrowed. NULL: `failure` says why there is none. */
static json_t *body_of(const json_t *answer, const char *node, struct backup_failure *failure)
{
    json_t *body = json_object_get(answer, "body");

    if (json_count(answer, "status") == 200 && body)
        return body;
    (void)backup_fail(failure, 0, "node %s: %s", node,
                      answer ? json_string_in(body, "reason") : "it does not answer");
    return NULL;
}

/* As body_of, but the result is the caller's. */
static json_t *ask(const struct program_access *program, const char *node, const char *method,
                   const char *path, const json_t *body, struct backup_failure *failure)
{
    json_t *answers = program->send_on(program->program, node, method, path, body);
    json_t *result = json_incref(body_of(json_array_get(answers, 0), node, failure));

    json_decref(answers);
    return result;
}

json_t *backup_cluster_id(const struct node *node)
{
    if (!node->agreed)
        return json_string("");
    return json_sprintf("%016llx", (unsigned long long)atomic_load(&node->peers.history));
}

static void pause_briefly(void)
{
    (void)nanosleep(&(struct timespec){.tv_nsec = LOOK_NS}, NULL);
}

/* Returns an array of answers, which the caller owns. A silent node is awaited only while its link is up. */
static json_t *ask_who_runs(const struct program_access *program, const struct node *node)
{
    uint64_t until_ms = clock_mono_ms() + LAST_PATIENCE_MS;

    for (;;) {
        json_t *by_name = program->read_from(program->program, NULL, BACKUP_PART_PATH, false);
        json_t *answers = json_array();
        uint32_t running = 1;
        const char *name;
        json_t *answer;

        json_object_foreach(by_name, name, answer)
        {
            json_array_append(answers, answer);
            running += peer_named_is_heard(node, str_from_c(name));
        }
        json_decref(by_name);
        if (running >= peers_count_running(node) || clock_mono_ms() >= until_ms)
            return answers;
        json_decref(answers);
        pause_briefly();
    }
}

json_t *backup_cluster_nodes(const struct program_access *program, const struct node *node,
                             bool is_for_repository, struct backup_failure *failure)
{
    json_t *answers = ask_who_runs(program, node);
    json_t *nodes = json_pack("[o]", json_of_text(program->node_name));
    json_t *id = backup_cluster_id(node);

    for (size_t i = 0; i < json_array_size(answers) && nodes; i++) {
        const json_t *answer = json_array_get(answers, i);
        const json_t *body = json_object_get(answer, "body");
        json_t *name = json_object_get(body, "node");
        bool is_member = json_is_string(name) && json_equal(id, json_object_get(body, "cluster"));

        if (is_member)
            json_array_append(nodes, name);
        if (is_member && is_for_repository && !json_object_get(body, "has_repositories"))
            (void)backup_fail(
                failure, 0,
                "node %s runs a version without S3, encrypted and scheduled backups; upgrade it",
                json_string_value(name));
        else if (json_count(answer, "status") != 404)
            continue;
        else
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

bool backup_cluster_has_flag(const struct program_access *program, const char *path,
                             const char *flag)
{
    json_t *answers = program->read_from(program->program, NULL, path, false);
    bool has_flag = false;
    const char *name;
    json_t *answer;

    json_object_foreach(answers, name, answer)
    {
        has_flag |= json_is_true(json_object_get(json_object_get(answer, "body"), flag));
    }
    json_decref(answers);
    return has_flag;
}

static bool is_of(const json_t *part, const json_t *whole)
{
    return part && json_equal(json_object_get(part, "id"), json_object_get(whole, "id"));
}

bool backup_cluster_is_try_of(const char *id, const json_t *description)
{
    return str_equals(str_of(id, strcspn(id, ".")), json_text(json_object_get(description, "id")));
}

void backup_cluster_add_figures(const struct program_access *program, const json_t *nodes,
                                json_t *description)
{
    static const char *const figures[] = {"bytes", "bytes_done", "bytes_copied", "damaged_queues"};
    struct backup_failure failure;

    for (size_t i = 1; i < json_array_size(nodes); i++) {
        json_t *part = ask(program, name_at(nodes, i), "GET", BACKUP_PART_PATH, NULL, &failure);
        bool counts = backup_cluster_is_try_of(json_string_in(part, "id"), description);

        for (size_t k = 0; k < ARRAY_LEN(figures) && counts; k++)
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
        const char *node = name_at(self->order->nodes, self->started++);
        json_t *part =
            ask(self->program, node, "POST", BACKUP_PART_PATH, self->request, self->failure);
        bool waits;

        if (!part)
            return ERR_REFUSED;
        waits = json_is_true(json_object_get(part, "waits"));
        json_array_append_new(waits ? self->waiting : self->older, json_string(node));
        if (!waits)
            log_warn("a node of an older version takes its part of the backup at another moment, "
                     "so a message that moves between nodes may be missing. Upgrade it",
                     "node=%s", node);
        json_decref(part);
    }
    return 0;
}

/* 0: its part is done, or if `is_before_pin` ready to pin. ERR_AGAIN: not yet. */
static int look_at(struct coordinator *self, const char *node, bool is_before_pin,
                   struct backup_failure *failure)
{
    json_t *part =
        ask(self->program, node, "GET", BACKUP_PART_PATH "?left-out=true", NULL, failure);
    const char *state = json_string_in(part, "state");
    int rc = 0;

    if (!part)
        rc = ERR_REFUSED;
    else if (!is_of(part, self->request))
        rc = backup_fail(failure, ERR_REFUSED, "node %s has restarted, or begun another backup",
                         node);
    else if (strcmp(state, "running") == 0)
        rc = is_before_pin && json_is_true(json_object_get(part, "is_ready")) ? 0 : ERR_AGAIN;
    else if (strcmp(state, "done") != 0)
        rc = backup_fail(failure, ERR_REFUSED, "node %s: %s", node, json_string_in(part, "reason"));
    else
        json_array_append(self->claims, part);
    json_decref(part);
    return rc;
}

static int await_part(struct coordinator *self, const char *node, bool is_before_pin)
{
    int rc;

    while ((rc = look_at(self, node, is_before_pin, self->failure)) == ERR_AGAIN) {
        if (self->progress->must_stop)
            return backup_fail(self->failure, ERR_STOPPED, "it was interrupted");
        pause_briefly();
    }
    return rc;
}

/* POST pins, and PUT resumes. The answers by name are the caller's. */
static json_t *tell_waiting(struct coordinator *self, const char *method, uint32_t patience_ms)
{
    return self->program->send_to_each(self->program->program, self->waiting, method, PIN_PATH,
                                       self->request, patience_ms);
}

/* The first node without a good answer; NULL: all have given one. */
static const char *find_failed(const struct coordinator *self, const json_t *answers,
                               struct backup_failure *failure)
{
    for (size_t i = 0; i < json_array_size(self->waiting); i++) {
        const char *node = name_at(self->waiting, i);

        if (!body_of(json_object_get(answers, node), node, failure))
            return node;
    }
    return NULL;
}

/* This node pins last, so it needs no pause. */
static int pin_others(void *context, struct backup_failure *failure)
{
    struct coordinator *self = context;
    const char *failed;
    json_t *answers;
    int rc = 0;

    for (size_t i = 0; i < json_array_size(self->waiting) && rc == 0; i++)
        rc = await_part(self, name_at(self->waiting, i), true);
    self->has_other_failed = rc != 0;
    if (rc != 0)
        return rc;
    self->may_be_paused = true;
    answers = tell_waiting(self, "POST", self->pin_patience_ms);
    failed = find_failed(self, answers, failure);
    self->was_too_slow = failed && !json_object_get(answers, failed);
    self->has_other_failed = failed != NULL;
    json_decref(answers);
    return failed ? ERR_REFUSED : 0;
}

static int resume_others(void *context, struct backup_failure *failure)
{
    struct coordinator *self = context;
    json_t *answers = tell_waiting(self, "PUT", LAST_PATIENCE_MS);
    int rc = find_failed(self, answers, failure) ? ERR_REFUSED : 0;

    for (size_t i = 0; i < json_array_size(self->waiting) && rc == 0; i++) {
        const char *node = name_at(self->waiting, i);
        const json_t *body = body_of(json_object_get(answers, node), node, failure);

        if (json_is_true(json_object_get(body, "was_paused")))
            continue;
        self->was_too_slow = true;
        rc = backup_fail(failure, ERR_REFUSED,
                         "node %s could not hold back its confirms until all nodes had taken "
                         "their states; check the network and the load of the nodes",
                         node);
    }
    self->may_be_paused = false;
    self->has_other_failed = rc != 0;
    json_decref(answers);
    return rc;
}

static int take_own_part(struct coordinator *self, struct node *node)
{
    const struct backup_meeting meeting = {pin_others, resume_others, self, 0};
    struct backup_order order = *self->order;
    json_t *claims = NULL;
    int rc;

    order.meeting = &meeting;
    rc = backup_write_part(node, &order, self->progress, &claims, self->failure);
    if (rc == 0)
        json_array_append_new(self->claims, claims);
    else if (!self->has_other_failed)
        (void)backup_fail_within(self->failure, rc, "node %s", order.node_name);
    if (self->may_be_paused) /* it has failed in between, and no answer changes why */
        json_decref(tell_waiting(self, "PUT", PIN_PATIENCE_MS));
    return rc;
}

static int take_parts(struct coordinator *self, struct node *node)
{
    json_t *leaders = leaders_sample(node);
    const char *missing;
    int rc = start_others(self);

    if (rc == 0)
        rc = take_own_part(self, node);
    for (size_t i = 1; i < self->started && rc == 0; i++)
        rc = await_part(self, name_at(self->order->nodes, i), false);
    missing = rc == 0 ? leaders_find_missing(self->claims) : NULL;
    self->has_met_move = missing && leaders_have_changed(node, leaders);
    json_decref(leaders);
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

    (void)snprintf(path, sizeof path, BACKUP_PART_PATH "?id=%s", self->order->set);
    for (size_t i = 1; i < self->started; i++)
        json_decref(
            ask(self->program, name_at(self->order->nodes, i), "DELETE", path, NULL, &failure));
    for (size_t i = 1; i < self->started; i++)
        while (look_at(self, name_at(self->order->nodes, i), false, &failure) == ERR_AGAIN &&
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
                                      BACKUP_PART_PATH, self->request, &failure);
        bool is_done = i == 0 ? backup_settle(self->order, keeps, &failure) == 0 : answer != NULL;

        if (!is_done && keeps)
            log_warn("cannot remove the previous backup of a node; the next backup tries again",
                     "reason=\"%s\"", failure.text);
        json_decref(answer);
    }
}

/* ERR_AGAIN: the nodes were too slow, or a leader has changed. */
static int try_once(struct coordinator *self, struct node *node)
{
    const struct backup_order *order = self->order;
    int rc;

    self->request = json_pack("{s:o, s:s, s:s, s:I, s:O, s:b, s:b, s:I}", "cluster",
                              backup_cluster_id(node), "id", order->set, "path", order->path,
                              "rate", (json_int_t)order->rate, "nodes", order->nodes, "waits", true,
                              "verify", order->verifies, "number", (json_int_t)order->number);
    self->started = 1;
    self->waiting = json_array();
    json_array_clear(self->claims);
    json_array_clear(self->older);
    rc = take_parts(self, node);
    if (rc != 0)
        stop_others(self);
    if (order->number == 0) /* In a repository, the commit is the second phase. */
        settle(self, rc == 0);
    json_decref(self->request);
    json_decref(self->waiting);
    if (self->was_too_slow || self->has_met_move)
        return ERR_AGAIN;
    return rc == ERR_AGAIN ? ERR_REFUSED : rc;
}

/* Each try has an id of its own, so that a part which an earlier one has left behind completes no later one. */
int backup_cluster_take(const struct program_access *program, struct node *node,
                        const struct backup_order *order, struct backup_progress *progress,
                        json_t *older, json_t *claims, struct backup_failure *failure)
{
    struct backup_order of_try = *order;
    char id[ID_MAX];
    int rc = ERR_AGAIN;

    of_try.set = id;
    for (int i = 1; i <= TRIES && rc == ERR_AGAIN; i++) {
        struct coordinator self = {
            .program = program,
            .order = &of_try,
            .progress = progress,
            .pin_patience_ms = i < TRIES ? PIN_PATIENCE_MS : LAST_PATIENCE_MS,
            .older = older,
            .claims = claims,
            .failure = failure,
        };

        if (progress->must_stop)
            return backup_fail(failure, ERR_STOPPED, "it was interrupted");
        if (i > 1)
            log_info("the backup begins again", "reason=\"%s\"", failure->text);
        (void)snprintf(id, sizeof id, "%s.%d", order->set, i);
        rc = try_once(&self, node);
    }
    return rc;
}
