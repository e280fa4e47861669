/* SPDX-License-Identifier: Apache-2.0 */
/* The thread that looks for symptoms in rounds, and the answers that are made of its findings. */
#include "admin/findings/findings.h"

#include "admin/findings/announcer.h"
#include "admin/findings/symptoms.h"
#include "admin/request/first_node.h"
#include "admin/request/missing_nodes.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/percent.h"
#include "base/thread.h"
#include "broker/state/peers.h"
#include "core/catalog/replicated.h"

#include <stdio.h>

/* Trends include the samples of a tick one second after it (broker/stats/trend.c). */
#define AFTER_TICK_MS 1100U
/* Each so many symptoms add a tick to the pause between rounds, which bounds the CPU time that they take. */
#define SYMPTOMS_PER_TICK 20000U
#define ANNOUNCED_MAX 1000U
#define PATH_MAX_BYTES 2000U

static_assert(ROUND_S * 1000 == TICK_MS, "a round follows each sample");

struct findings {
    const struct program_access *program;
    struct open_ports *ports;
    struct node *node; /* NULL: there is no thread */
    struct announcer *announcer;
    pthread_t thread;
    _Atomic bool stops;

    pthread_mutex_t mutex; /* for what follows */
    pthread_cond_t stopping;
    struct tracker tracker;
    json_t *announcer_state; /* NULL: this node is no candidate */
};

/* ---- answers ---- */

static json_t *own_rows(const struct request *request, const struct row_choice *choice)
{
    struct findings *findings = request->findings;
    json_t *rows;

    pthread_mutex_lock(&findings->mutex);
    rows = finding_rows_of(&findings->tracker, choice, request->program->node_name,
                           node_stepped_s(request->node));
    pthread_mutex_unlock(&findings->mutex);
    return rows;
}

json_t *findings_for_peer(const struct request *request, const struct row_choice *choice)
{
    struct findings *findings = request->findings;
    json_t *state;

    pthread_mutex_lock(&findings->mutex);
    state =
        request_has_flag(request, "announcer") ? json_deep_copy(findings->announcer_state) : NULL;
    pthread_mutex_unlock(&findings->mutex);
    return json_pack("{s:o, s:I, s:o*}", "rows", own_rows(request, choice), "uptime",
                     (json_int_t)node_uptime_s(request->node), "announcer", state);
}

static void write_name(struct writer *w, struct str argument, struct str name)
{
    if (!name.data)
        return;
    writer_str(w, argument);
    percent_encode(w, name);
}

/* Adds the rows of the other nodes, and returns their answers. */
static json_t *ask_peers(const struct request *request, const struct row_choice *choice,
                         bool is_announcer, json_t *rows)
{
    char path[PATH_MAX_BYTES];
    int len = snprintf(path, sizeof path, FINDINGS_PEER_PATH "?announcer=%s&objects=%llu",
                       is_announcer ? "true" : "false", (unsigned long long)choice->limit);
    struct writer w = writer_of(path + len, sizeof path - (size_t)len);
    const char *name;
    json_t *answers;
    json_t *answer;

    write_name(&w, STR("&vhost="), choice->vhost);
    write_name(&w, STR("&object="), choice->name);
    writer_u8(&w, 0);
    answers = request->node->agreed && !w.failed ? nodes_read(request, NULL, path) : NULL;
    json_object_foreach(answers, name, answer)
    {
        if (json_count(answer, "status") != 200) /* It runs a release without findings. */
            missing_nodes_add(request, str_from_c(name));
        finding_rows_merge(rows, json_object_get(json_object_get(answer, "body"), "rows"));
    }
    return answers;
}

json_t *findings_of_cluster(const struct request *request, const struct row_choice *choice)
{
    json_t *rows = own_rows(request, choice);

    json_decref(ask_peers(request, choice, false, rows));
    return rows;
}

void findings_count(const struct request *request, uint64_t counts[FINDING_TYPES])
{
    struct findings *findings = request->findings;
    bool is_first = node_is_first_running(request->node);

    memset(counts, 0, FINDING_TYPES * sizeof *counts);
    pthread_mutex_lock(&findings->mutex);
    LIST_FOR_EACH (link, &findings->tracker.active) {
        const struct finding_rule *rule = CONTAINER_OF(link, struct finding, order)->symptom.rule;

        counts[rule - finding_rules] += is_first || !rule->is_seen_by_all;
    }
    pthread_mutex_unlock(&findings->mutex);
}

/* ---- rounds ---- */

/* The newest tick whose round is due. */
static uint64_t current_tick(const struct node *node)
{
    return (node_steady_ms(node, clock_mono_ms()) - AFTER_TICK_MS) / TICK_MS;
}

static bool is_led_elsewhere(const struct node *node, const struct symptom *symptom)
{
    const struct vhost *vhost = catalog_find_vhost(node->catalog, symptom->vhost);
    const struct vhost_view *view = vhost ? catalog_view(vhost) : NULL;
    const struct queue_record *queue = view ? view_find_queue(view, symptom->name) : NULL;
    const struct replicated_queue *replicated =
        queue ? view_find_replicated(view, queue->ref.incarnation) : NULL;

    return replicated && replicated->group.leader != node->home;
}

static void note_moves(const struct node *node, struct tracker *tracker)
{
    struct reclaim_pin pin;

    reclaim_pin(node->reclaim, &pin);
    LIST_FOR_EACH (link, &tracker->active) {
        struct finding *finding = CONTAINER_OF(link, struct finding, order);
        const struct finding_rule *rule = finding->symptom.rule;

        finding->has_moved = !finding->is_reported && rule->object == ABOUT_QUEUE &&
                             !rule->is_seen_by_all &&
                             rule != &finding_rules[FINDING_STUCK_PUBLISHERS] &&
                             is_led_elsewhere(node, &finding->symptom);
    }
    reclaim_unpin(node->reclaim, &pin);
}

/* Returns the number of symptoms. If the shards do not answer, the findings stay as they are. */
static size_t examine(struct request *request, struct symptom_memory *memory)
{
    struct findings *findings = request->findings;
    uint64_t now_s = current_tick(request->node) * ROUND_S;
    struct listing *symptoms =
        symptoms_of_traffic(request->node, findings->tracker.round_s / ROUND_S);
    size_t count;

    if (!symptoms)
        return 0;
    symptoms_add_of_node(request, memory, symptoms);
    count = symptoms->count;
    symptoms_excuse(request->node, memory, symptoms);
    pthread_mutex_lock(&findings->mutex);
    for (size_t i = 0; i < symptoms->count; i++)
        tracker_report(&findings->tracker, (const struct symptom *)symptoms->rows + i);
    note_moves(request->node, &findings->tracker);
    tracker_end_round(&findings->tracker, now_s);
    pthread_mutex_unlock(&findings->mutex);
    listing_free(symptoms);
    return count;
}

static void announce(const struct request *request)
{
    const struct row_choice all = {.limit = ANNOUNCED_MAX};
    struct findings *findings = request->findings;
    json_t *state = NULL;

    if (announcer_is_candidate(findings->announcer, request->node)) {
        json_t *rows = own_rows(request, &all);
        json_t *peers = ask_peers(request, &all, true, rows);

        state = announcer_round(findings->announcer, request, rows, peers);
        json_decref(peers);
        json_decref(rows);
    }
    pthread_mutex_lock(&findings->mutex);
    json_decref(findings->announcer_state);
    findings->announcer_state = state;
    pthread_mutex_unlock(&findings->mutex);
}

/* Returns false when the thread is to end. */
static bool await_round(struct findings *findings, uint64_t ticks)
{
    const struct node *node = findings->node;
    uint64_t due_ms =
        (current_tick(node) + ticks) * TICK_MS + AFTER_TICK_MS - node->steady_offset_ms;
    bool waits = true;

    pthread_mutex_lock(&findings->mutex);
    while (waits && !findings->stops)
        waits = thread_wait_until(&findings->stopping, &findings->mutex, due_ms * 1000000U);
    pthread_mutex_unlock(&findings->mutex);
    return !findings->stops;
}

static void *run_rounds(void *context)
{
    struct findings *findings = context;
    struct symptom_memory memory = {0};
    size_t symptoms = 0;

    while (await_round(findings, 1 + symptoms / SYMPTOMS_PER_TICK)) {
        /* A round reads the node as a tool's request would. */
        struct request request = {.node = findings->node,
                                  .program = findings->program,
                                  .ports = findings->ports,
                                  .findings = findings,
                                  .missing_nodes = json_object(),
                                  .caller.is_local = true};

        symptoms = examine(&request, &memory);
        announce(&request);
        json_decref(request.missing_nodes);
    }
    json_decref(memory.certificates);
    json_decref(memory.routes);
    return NULL;
}

/* ---- life ---- */

struct findings *findings_new(const struct program_access *program, struct open_ports *ports)
{
    struct findings *findings = mem_alloc_zero(sizeof *findings);

    findings->program = program;
    findings->ports = ports;
    pthread_mutex_init(&findings->mutex, NULL);
    pthread_cond_init(&findings->stopping, NULL);
    tracker_init(&findings->tracker, 0);
    return findings;
}

void findings_start(struct findings *findings, struct node *node, const char *webhook_url,
                    const struct tls_client_options *tls)
{
    int rc;

    findings->stops = false;
    findings->node = node;
    findings->tracker.round_s = current_tick(node) * ROUND_S;
    findings->announcer = announcer_new(webhook_url, tls, &findings->stops);
    rc = thread_start(&findings->thread, "findings", run_rounds, findings);
    if (rc == 0)
        return;
    log_warn("findings and alerts are disabled because their thread cannot start; raise the limit "
             "on threads and restart the node",
             "errno=%d", -rc);
    announcer_free(findings->announcer);
    findings->node = NULL;
}

void findings_stop(struct findings *findings)
{
    if (!findings->node)
        return;
    pthread_mutex_lock(&findings->mutex);
    findings->stops = true;
    pthread_cond_signal(&findings->stopping);
    pthread_mutex_unlock(&findings->mutex);
    pthread_join(findings->thread, NULL);
    announcer_free(findings->announcer);
    findings->node = NULL;
    pthread_mutex_lock(&findings->mutex);
    tracker_fini(&findings->tracker);
    json_decref(findings->announcer_state);
    findings->announcer_state = NULL;
    pthread_mutex_unlock(&findings->mutex);
}

void findings_free(struct findings *findings)
{
    findings_stop(findings);
    pthread_cond_destroy(&findings->stopping);
    pthread_mutex_destroy(&findings->mutex);
    mem_free(findings);
}
