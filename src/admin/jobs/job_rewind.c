/* SPDX-License-Identifier: Apache-2.0 */
/* A rewind reads only its leader's history. Unless that is known to be whole, the other replicas are asked what it lacks. */
#include "admin/jobs/jobs.h"

#include "admin/json/json.h"
#include "admin/views/copies.h"
#include "base/mem.h"
#include "broker/control/history_check.h"

#include <stdio.h>

#define ANSWER_MS 5000U
/* A history with more gaps than this is compared only up to there. */
#define RUNS_MAX 20000U
#define NODE_TEXT_MAX 256U

/* What the replicas have said. */
struct survey {
    uint64_t missing;            /* the most messages that one replica has, and the leader lacks */
    char fullest[NODE_TEXT_MAX]; /* that replica's node */
    char unasked[NODE_TEXT_MAX]; /* a node whose replica was not compared, or "" */
    bool has_whole;              /* A replica that was compared has missed nothing. */
    bool has_older;              /* A replica was there at the beginning of the span. */
};

static struct history_check check_of(const json_t *order)
{
    return (struct history_check){.vhost = json_text(json_object_get(order, "vhost")),
                                  .queue = json_text(json_object_get(order, "queue")),
                                  .from_s = (uint32_t)json_count(order, "from"),
                                  .to_s = (uint32_t)json_count(order, "to")};
}

/* ---- another replica answers ---- */

static bool read_runs(const json_t *borders, struct ring *runs)
{
    uint64_t end = 0;

    for (size_t i = 0; i + 1 < json_array_size(borders); i += 2) {
        const struct sequence_run run = {
            (uint64_t)json_integer_value(json_array_get(borders, i)),
            (uint64_t)json_integer_value(json_array_get(borders, i + 1))};

        if (run.first < end || run.end <= run.first)
            return false;
        *RING_PUSH(runs, struct sequence_run) = run;
        end = run.end;
    }
    return true;
}

json_t *job_compare_history(struct node *node, const json_t *question)
{
    struct history_check check = check_of(question);
    bool is_done = read_runs(json_object_get(question, "runs"), &check.runs) &&
                   history_compare(node, &check) == 0;

    mem_free(check.runs.items);
    return is_done ? json_pack("{s:I, s:b, s:b}", "missing", (json_int_t)check.missing, "is_whole",
                               check.is_whole, "is_younger", check.is_younger)
                   : NULL;
}

/* ---- the leader asks ---- */

static json_t *write_question(const json_t *order, const struct history_check *check)
{
    uint32_t count = MIN(check->runs.count, RUNS_MAX);
    json_t *borders = json_array();

    for (uint32_t i = 0; i < count; i++) {
        const struct sequence_run *run = RING_AT(&check->runs, struct sequence_run, i);

        json_array_append_new(borders, json_integer((json_int_t)run->first));
        json_array_append_new(
            borders, json_integer((json_int_t)(i + 1 == RUNS_MAX ? UINT64_MAX : run->end)));
    }
    return json_pack("{s:O, s:O, s:I, s:I, s:o}", "vhost", json_object_get(order, "vhost"), "queue",
                     json_object_get(order, "queue"), "from", (json_int_t)check->from_s, "to",
                     (json_int_t)check->to_s, "runs", borders);
}

/* Returns the names of the other members that are online. */
static json_t *find_others(struct node *node, const struct history_check *check,
                           struct survey *survey)
{
    json_t *names = json_array();
    struct reclaim_pin pin;
    struct copies copies;

    if (!copies_find(node, check->vhost, check->queue, &copies))
        return names;
    reclaim_pin(node->reclaim, &pin);
    for (uint32_t i = 0; i < copies.group.count; i++) {
        struct str name = home_name(node, copies.group.members[i].node);

        if (copies.group.members[i].node == node->home || !name.data)
            continue;
        if (copies.is_online[i])
            json_array_append_new(names, json_of_text(name));
        else
            (void)snprintf(survey->unasked, sizeof survey->unasked, "%.*s", STR_ARG(name));
    }
    reclaim_unpin(node->reclaim, &pin);
    return names;
}

static void take_answer(struct survey *survey, const char *name, const json_t *answer, bool is_cut)
{
    const json_t *body = json_object_get(answer, "body");

    if (json_count(answer, "status") != 200 || is_cut)
        (void)snprintf(survey->unasked, sizeof survey->unasked, "%s", name);
    if (json_count(answer, "status") != 200)
        return;
    survey->has_whole |= !is_cut && json_is_true(json_object_get(body, "is_whole"));
    survey->has_older |= !json_is_true(json_object_get(body, "is_younger"));
    if (json_count(body, "missing") <= survey->missing)
        return;
    survey->missing = json_count(body, "missing");
    (void)snprintf(survey->fullest, sizeof survey->fullest, "%s", name);
}

static void ask_others(struct node *node, const struct program_access *program, const json_t *order,
                       const struct history_check *check, struct survey *survey)
{
    json_t *names = find_others(node, check, survey);
    json_t *question = write_question(order, check);
    json_t *answers = json_array_size(names) == 0
                          ? NULL
                          : program->send_to_each(program->program, names, "POST",
                                                  "/api/cluster/history", question, ANSWER_MS);

    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));

        take_answer(survey, name, json_object_get(answers, name), check->runs.count > RUNS_MAX);
    }
    json_decref(answers);
    json_decref(question);
    json_decref(names);
}

static void describe(const struct survey *survey, char warning[JOB_WARNING_MAX])
{
    if (survey->missing > 0)
        (void)snprintf(warning, JOB_WARNING_MAX,
                       "the rewind is incomplete: the queue's leader lacks %llu message(s) of that "
                       "time, which the replica on node '%s' has. Move the lead there with "
                       "transfer_leadership and rewind again, which repeats the messages that both "
                       "have",
                       (unsigned long long)survey->missing, survey->fullest);
    else if (!survey->has_whole && survey->unasked[0] != '\0')
        (void)snprintf(
            warning, JOB_WARNING_MAX,
            "the rewind may be incomplete: the queue's leader was not in sync for all of "
            "that time, and could not be compared with the replica on node '%s'. When "
            "that node runs, move the lead there with transfer_leadership and rewind "
            "again, which repeats the messages that both have",
            survey->unasked);
    else if (!survey->has_whole && !survey->has_older)
        (void)snprintf(warning, JOB_WARNING_MAX,
                       "the rewind may be incomplete: all replicas of the queue were added after "
                       "the beginning of that time, and the earlier history went with the removed "
                       "ones. Only a backup can have it");
}

void job_check_history(struct node *node, const struct program_access *program, const json_t *order,
                       char warning[JOB_WARNING_MAX])
{
    struct history_check check = check_of(order);

    warning[0] = '\0';
    if (history_list(node, &check) == 0 && !check.is_whole) {
        struct survey survey = {.has_older = !check.is_younger};

        ask_others(node, program, order, &check, &survey);
        describe(&survey, warning);
    }
    mem_free(check.runs.items);
}
