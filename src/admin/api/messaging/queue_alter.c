/* SPDX-License-Identifier: Apache-2.0 */
/* The route that alters a queue. A conversion to a quorum queue has three phases: all replicas store their transient
 * messages, the catalog changes, and new replicas catch up. A node cannot stop during a request, so a request waits only for
 * a limited time. It keeps no state, and the same request continues the work. */
#include "admin/api/routes.h"
#include "admin/json/json.h"
#include "admin/request/object_answer.h"
#include "admin/views/copies.h"
#include "base/clock.h"
#include "base/log.h"
#include "broker/control/alter.h"
#include "broker/limits/alarm.h"
#include "broker/state/peers.h"

#include <unistd.h>

#define WAIT_MAX_S 15
#define POLL_US 50000U
#define PREPARE_PATH "/api/node/store-transient"

struct alter_request {
    struct request *request;
    struct alter_order order;
    bool is_forced;
    bool is_dry_run;
    bool takes_unfinished; /* the client has named a "wait", so it looks at the result */
    uint64_t until_ms;
    struct alteration plan;
    bool has_one_replica; /* The conversion has ended, and the other nodes are down. */
};

/* ---- the replicas ---- */

static void store_transient(struct request *request)
{
    struct str vhost;
    struct str name;

    if (request_text(request, "vhost", &vhost) && request_text(request, "name", &name))
        request_answer(request,
                       json_pack("{s:b}", "stored", alter_prepare(request->node, vhost, name)));
}

static bool prepare_other_node(const struct request *request, uint32_t home)
{
    json_t *body = json_pack("{s:o, s:o}", "vhost", json_of_text(request->names[0]), "name",
                             json_of_text(request->names[1]));
    struct reclaim_pin pin;
    json_t *answers;
    json_t *node;
    bool is_stored;

    reclaim_pin(request->node->reclaim, &pin);
    node = json_of_text(home_name(request->node, home));
    reclaim_unpin(request->node->reclaim, &pin);
    answers = request->program->send_on(request->program->program, json_string_value(node), "POST",
                                        PREPARE_PATH, body);
    is_stored = json_is_true(
        json_object_get(json_object_get(json_array_get(answers, 0), "body"), "stored"));
    json_decref(answers);
    json_decref(node);
    json_decref(body);
    return is_stored;
}

/* A mirror that is down is awaited until its leader has taken it out of the set in sync. */
static bool prepare_replicas(const struct request *request, const struct copies *copies)
{
    bool are_ready = true;

    for (uint32_t i = 0; i < copies->group.count; i++) {
        const struct group_member *member = &copies->group.members[i];

        if (member->node == request->node->home)
            are_ready &= alter_prepare(request->node, request->names[0], request->names[1]);
        else if (copies->is_online[i])
            are_ready &= prepare_other_node(request, member->node);
        else
            are_ready &= member->copy == 0;
    }
    return are_ready;
}

static bool has_node_for_replica(const struct node *node, const struct replica_group *group)
{
    struct peer_facts facts;
    struct reclaim_pin pin;
    struct hamt_iter iter;
    bool has_one = false;

    reclaim_pin(node->reclaim, &pin);
    peers_iter_init(&iter, node);
    while (!has_one && peer_next(&iter, &facts))
        has_one = !facts.is_witness && !facts.is_drained && !group_find(group, facts.home) &&
                  home_is_online(node, facts.home);
    reclaim_unpin(node->reclaim, &pin);
    return has_one;
}

/* Returns true while a quorum queue is about to get a replica on a running node. */
static bool is_replicating(const struct request *request)
{
    struct copies copies;

    if (!copies_find(request->node, request->names[0], request->names[1], &copies) ||
        copies.type != QUEUE_QUORUM || !copies.has_leader)
        return false;
    for (uint32_t i = 0; i < copies.group.count; i++)
        if (copies.is_online[i] && copies.group.members[i].is_joining)
            return true;
    return copies.missing > 0 && (copies.group.revision == 0 || copies.group.is_growing) &&
           has_node_for_replica(request->node, &copies.group);
}

/* Returns whether a converted queue has yet to get its second replica in sync. */
static bool awaits_second_replica(const struct request *request, struct copies *out)
{
    uint32_t whole = 0;

    if (!copies_find(request->node, request->names[0], request->names[1], out) ||
        out->type != QUEUE_QUORUM)
        return false;
    for (uint32_t i = 0; i < out->group.count; i++)
        whole += !out->group.members[i].is_joining;
    return whole == 1 && (out->group.count > 1 || (out->missing > 0 && (out->group.revision == 0 ||
                                                                        out->group.is_growing)));
}

/* ---- answers ---- */

static void answer(const struct alter_request *alter, const char *result)
{
    struct str arguments = alter->plan.command.arguments;
    json_t *risks = json_array();

    for (uint32_t i = 0; i < alter->plan.risk_count; i++)
        json_array_append_new(risks, json_string(alter->plan.risks[i]));
    if (alter->has_one_replica)
        json_array_append_new(risks,
                              json_string("only one node has its messages and confirms new ones, "
                                          "until other nodes run and their replicas are in sync"));
    request_answer(alter->request,
                   json_pack("{s:s, s:s, s:o, s:o}", "result", result, "type",
                             queue_type_name(queue_arguments_type(arguments)), "arguments",
                             json_of_table(arguments), "risks", risks));
}

/* Returns false if the time is over, and has then answered the request. */
static bool wait_for(const struct alter_request *alter, const char *phase)
{
    if (clock_mono_ms() < alter->until_ms) {
        usleep(POLL_US);
        return true;
    }
    if (alter->takes_unfinished)
        answer(alter, phase);
    else
        request_refuse(alter->request, REQUEST_TIMEOUT,
                       "The queue is still %s its messages; repeat the request", phase);
    return false;
}

static void refuse_risks(const struct alter_request *alter)
{
    char text[ALTERATION_RISKS_MAX * 80];
    struct writer w = writer_of(text, sizeof text);

    for (uint32_t i = 0; i < alter->plan.risk_count; i++) {
        writer_str(&w, i > 0 ? STR("; ") : STR(""));
        writer_str(&w, str_from_c(alter->plan.risks[i]));
    }
    request_refuse(alter->request, REQUEST_BAD,
                   "This change of queue '%.*s' can lose messages: %.*s. To make it anyway, add %s",
                   STR_ARG(alter->order.name), STR_ARG(writer_text(&w)),
                   alter->request->caller.is_local ? "--force" : "\"force\": true");
}

/* ---- steps: each returns false if it has answered the request ---- */

static bool make_plan(struct alter_request *alter)
{
    struct refusal refusal;
    int rc;

    alteration_fini(&alter->plan);
    rc = alter_plan(alter->request->node, &alter->order, &alter->plan, &refusal);
    if (rc != 0)
        object_refuse(alter->request, rc, &refusal);
    else if (alter->is_dry_run)
        answer(alter, alter->plan.changes_queue ? "planned" : "unchanged");
    else if (alter->plan.risk_count > 0 && !alter->is_forced)
        refuse_risks(alter);
    else
        return true;
    return false;
}

static bool find_replicas_to_convert(struct request *request, struct copies *out)
{
    if (!copies_find(request->node, request->names[0], request->names[1], out) || !out->has_leader)
        request_refuse(request, REQUEST_UNAVAILABLE,
                       "Queue '%.*s' cannot become a quorum queue while it is down",
                       STR_ARG(request->names[1]));
    else if (node_alarms(request->node) & ALARM_DISK)
        request_refuse(request, REQUEST_UNAVAILABLE,
                       "Queue '%.*s' cannot become a quorum queue during a disk alarm",
                       STR_ARG(request->names[1]));
    else
        return true;
    return false;
}

/* Each round makes a new plan, because rights, policies and the queue may change during the wait. */
static bool prepare(struct alter_request *alter)
{
    struct copies copies;

    do {
        if (!make_plan(alter))
            return false;
        if (!alter->plan.becomes_quorum)
            return true;
        if (!find_replicas_to_convert(alter->request, &copies))
            return false;
        if (prepare_replicas(alter->request, &copies))
            return true;
    } while (wait_for(alter, "storing"));
    return false;
}

static bool commit(const struct alter_request *alter)
{
    struct refusal refusal;
    int rc = alter_commit(alter->request->node, alter->order.vhost, &alter->plan, &refusal);

    if (rc != 0)
        object_refuse(alter->request, rc, &refusal);
    else
        log_text(LOG_QUEUE, LOG_INFO, "queue '%.*s' in vhost '%.*s' was altered, and has type %s",
                 STR_ARG(alter->order.name), STR_ARG(alter->order.vhost),
                 queue_type_name(queue_arguments_type(alter->plan.command.arguments)));
    return rc == 0;
}

/* The operator takes a success for the sign that the queue survives the loss of its node. */
static bool finish_conversion(struct alter_request *alter)
{
    struct copies copies;

    while (is_replicating(alter->request))
        if (!wait_for(alter, "replicating"))
            return false;
    alter->has_one_replica = awaits_second_replica(alter->request, &copies);
    if (!alter->has_one_replica || copies.has_leader)
        return true;
    request_refuse(alter->request, REQUEST_UNAVAILABLE,
                   "Queue '%.*s' is a quorum queue now, but its node went down before another one "
                   "had all messages; start that node, and repeat this",
                   STR_ARG(alter->order.name));
    return false;
}

static void run(struct alter_request *alter)
{
    bool asks_for_quorum = queue_arguments_type(alter->order.changes) == QUEUE_QUORUM;

    if (!prepare(alter) || (alter->plan.changes_queue && !commit(alter)))
        return;
    if (asks_for_quorum && alter->plan.command.alterations.is_converted &&
        !finish_conversion(alter))
        return;
    answer(alter, alter->plan.changes_queue ? "altered" : "unchanged");
}

/* ---- the request ---- */

/* A misspelled or misplaced "dry_run" must not make the change. */
static bool has_known_fields(struct request *request)
{
    static const char *const known[] = {"arguments", "force", "dry_run", "end_rollout", "wait"};
    size_t count = 0;

    if (request_has_safeguard(request, "dry_run")) {
        request_refuse(request, REQUEST_BAD, "'dry_run' belongs in the body, not in the URL");
        return false;
    }
    for (size_t i = 0; i < ARRAY_LEN(known); i++)
        count += json_object_get(request->body, known[i]) != NULL;
    if (count == json_object_size(request->body))
        return true;
    request_refuse(request, REQUEST_BAD,
                   "The body may only have arguments, force, dry_run, end_rollout and wait");
    return false;
}

static bool read_wait(struct alter_request *alter)
{
    const json_t *wait = json_object_get(alter->request->body, "wait");
    json_int_t seconds = wait ? json_integer_value(wait) : WAIT_MAX_S;

    if (wait && (!json_is_integer(wait) || seconds < 0 || seconds > WAIT_MAX_S)) {
        request_refuse(alter->request, REQUEST_BAD, "'wait' must be 0 to %d seconds", WAIT_MAX_S);
        return false;
    }
    alter->takes_unfinished = wait != NULL;
    alter->until_ms = clock_mono_ms() + (uint64_t)seconds * 1000;
    return true;
}

static void alter_queue(struct request *request)
{
    struct alter_request alter = {.request = request,
                                  .order = {.by.identity = caller_identity(&request->caller),
                                            .vhost = request->names[0],
                                            .name = request->names[1]}};

    if (!has_known_fields(request) || !read_wait(&alter) ||
        !object_flag_read(request, "force", &alter.is_forced) ||
        !object_flag_read(request, "dry_run", &alter.is_dry_run) ||
        !object_flag_read(request, "end_rollout", &alter.order.ends_rollout) ||
        !object_arguments_read(request, &alter.order.changes))
        return;
    run(&alter);
    alteration_fini(&alter.plan);
    str_free(alter.order.changes);
}

static const struct admin_operation queue_alter_operations[] = {
    ROUTE("POST", "/api/queues/*/*/alter", alter_queue, FOR_MANAGEMENT,
          .help = "change arguments or type: {\"arguments\": {\"x-queue-type\": \"quorum\"}}",
          .vhost = 1, .is_parallel = true),
    ROUTE("POST", PREPARE_PATH, store_transient, FOR_TOOLS, .is_parallel = true),
};
const struct route_table queue_alter_routes = ROUTE_TABLE(queue_alter_operations);
