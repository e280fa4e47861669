/* SPDX-License-Identifier: Apache-2.0 */
/* Requests use the node while it runs, and change settings one at a time. They wait for shards on threads of their own. */
#include "admin/server/server.h"

#include "admin/findings/findings.h"
#include "admin/http/open_ports.h"
#include "admin/http/statistics_switch.h"
#include "admin/jobs/backups.h"
#include "admin/jobs/jobs.h"
#include "admin/jobs/sponsor.h"
#include "admin/jobs/traces.h"
#include "admin/json/json_meter.h"
#include "admin/metrics/metrics_backups.h"
#include "admin/request/missing_nodes.h"
#include "admin/request/node_gate.h"
#include "admin/request/page.h"
#include "admin/request/reach.h"
#include "admin/request/relayed_user.h"
#include "admin/request/reverse_dns.h"
#include "admin/request/row_order.h"
#include "admin/server/admission.h"
#include "admin/server/request_audit.h"
#include "admin/server/routes.h"
#include "admin/server/shared_answers.h"
#include "backup/repository/status.h"
#include "base/clock.h"
#include "base/mem.h"
#include "base/stop_guard.h"
#include "base/timed_lock.h"
#include "broker/state/peers.h"

#include <stdio.h>

#define STILL_STARTING "The node is still starting"
#define CHANGE_WAIT_MS 10000U
#define CHANGE_LOOK_MS 500U
#define PERMISSIONS_MAX 8

struct admin_server {
    struct program_access program;
    struct node_gate gate;
    struct jobs jobs;
    struct lookups *host_names;
    struct traces traces;
    struct backups *backups;
    struct findings *findings;
    struct http_events events;
    struct open_ports ports;
    struct shared_answers *answers;
    char *metrics_path;        /* heap, or NULL */
    struct timed_lock changes; /* held by the one request that may change a setting */
};

/* The node that has answered does not know which columns were chosen here (statistics_switch.h). */
static void cut_remote_answer(struct request *request)
{
    if (request->policy && json_is_object(request->answer))
        page_finish(request);
}

static void try_answer(const struct admin_operation *operation, struct request *request)
{
    bool gathers = !request->is_part && reach_gathers(operation, request);

    if (reach_pass_on(operation, request)) {
        sponsor_follow(request);
        cut_remote_answer(request);
        return;
    }
    if (operation->needs_leader && !reach_finds_leader(operation->reach, request))
        return;
    request->is_part |= gathers;
    operation->handler(request);
    /* A change may need several permissions, and each time only one is missing. */
    for (int i = 0; request->must_ask && !rights_are_relayed(request->caller.identity.rights) &&
                    i < PERMISSIONS_MAX;
         i++) {
        json_decref(request->answer);
        request->answer = NULL;
        request->must_ask = false;
        rights_find_out(request->caller.identity.rights);
        operation->handler(request);
    }
    if (gathers)
        request->is_part = false;
    reach_finish(operation, request);
    admission_filter(operation, request);
    if (gathers && operation->gathered && request->status == 200)
        operation->gathered(request);
    relayed_user_ask(request);
    sponsor_follow(request);
    if (operation->order && !request->caller.is_local && !request->is_part)
        row_order_apply(request->answer, operation->order);
    if (!request->caller.is_local || request->wants_values)
        page_finish(request);
}

static void make_answer(void *context, struct request *request)
{
    uint64_t began_ms = clock_mono_ms();

    do
        try_answer(context, request);
    while (reach_awaits_leader(request, began_ms));
}

static void answer_as_standby(const struct admin_operation *operation, struct request *request)
{
    if (operation->access == FOR_SCRAPERS)
        metrics_answer_of_standby(request);
    else
        request_refuse(request, REQUEST_STOPPED,
                       "this node is a standby, and serves nobody until 'rabbitmqctl promote' "
                       "makes it a broker.");
}

/* `operation` may be NULL. A tool has a timeout of its own, and says whom the node waits for. */
static struct node *enter_gate(struct admin_server *server, const struct admin_operation *operation,
                               const struct request *request, bool waits, enum node_state *state)
{
    bool is_probe = operation && !request->caller.is_local &&
                    (operation->access == FOR_SCRAPERS ||
                     str_starts_with(str_from_c(operation->path), STR("/api/health")));

    return is_probe ? node_gate_enter_as_probe(&server->gate, waits, state)
                    : node_gate_enter(&server->gate, waits, state);
}

/* While it runs, the node stays. */
static void run(struct admin_server *server, const struct admin_operation *operation,
                struct request *request)
{
    if (operation->need == NEEDS_PROGRAM) {
        operation->handler(request);
        return;
    }
    request->node =
        enter_gate(server, operation, request, operation->need == NEEDS_NODE, &request->state);
    if (request->is_part && request->node && !request->node->agreed) {
        /* It was restored or reset under the name of a member, whose cluster still turns to it. */
        request_refuse(request, REQUEST_UNAVAILABLE, "Node '%.*s' is not in this cluster any more",
                       STR_ARG(server->program.node_name));
    } else if (request->node || operation->need == NEEDS_NOTHING) {
        /* Two logins of a name may have different rights when another backend knows them. */
        if (operation->is_shared && !request->caller.is_local && !request->caller.identity.rights)
            shared_answers_serve(server->answers, request, make_answer,
                                 (void *)(uintptr_t)operation);
        else
            make_answer((void *)(uintptr_t)operation, request);
    } else if (backup_status_role(server->program.backup_status) == BACKUP_ROLE_STANDBY) {
        answer_as_standby(operation, request);
    } else if (request->state == NODE_IS_STOPPED) {
        request_refuse(request, REQUEST_STOPPED,
                       "this command requires the 'rabbit' app to be running on the target node. "
                       "Start it with 'rabbitmqctl start_app'.");
    } else {
        request_refuse(request, REQUEST_UNAVAILABLE, STILL_STARTING);
    }
    node_gate_leave(&server->gate);
}

/* A watermark of 0 is the usual way to stop all publishers during maintenance, when imports must still work. */
static uint64_t watermark(void *context)
{
    struct admin_server *server = context;
    enum node_state state;
    const struct node *node = node_gate_enter(&server->gate, false, &state);
    const struct limits *limits = node ? node_limits(node) : NULL;
    uint64_t bytes = 0;

    if (limits)
        bytes = limits->memory_bytes > 0 ? limits->memory_bytes : limits->memory_total_bytes / 4;
    node_gate_leave(&server->gate);
    return bytes;
}

/* A change that closes an HTTP port waits for that port's requests, so these must not wait for it once their sockets are shut. */
static bool await_turn(struct admin_server *server, const struct request *request,
                       uint64_t since_ns)
{
    for (uint32_t waited_ms = 0; waited_ms < CHANGE_WAIT_MS; waited_ms += CHANGE_LOOK_MS) {
        if (timed_lock_acquire(&server->changes, CHANGE_LOOK_MS))
            return true;
        if (http_peer_has_left(request, since_ns))
            break;
    }
    return false;
}

/* If the client disconnected while waiting for its turn, do not start its change. */
static void run_change(struct admin_server *server, const struct admin_operation *operation,
                       struct request *request)
{
    uint64_t since_ns = clock_mono_ns();
    bool has_turn = await_turn(server, request, since_ns);

    if (!has_turn && !operation->is_urgent) {
        request_refuse(request, REQUEST_UNAVAILABLE, "Another change is still in progress");
        return;
    }
    if (http_peer_has_left(request, since_ns))
        request_refuse(request, REQUEST_UNAVAILABLE, "The client has disconnected");
    else
        run(server, operation, request);
    if (has_turn)
        timed_lock_release(&server->changes);
}

static void run_stop(struct admin_server *server, const struct admin_operation *operation,
                     struct request *request)
{
    atomic_fetch_add(server->program.stop_requests, 1);
    run_change(server, operation, request);
    atomic_fetch_sub(server->program.stop_requests, 1);
}

void admin_server_try_change(struct admin_server *server, void (*change)(void *context),
                             void *context)
{
    if (!timed_lock_acquire(&server->changes, 0))
        return;
    change(context);
    timed_lock_release(&server->changes);
}

/* ---- from http.c ---- */

static void refuse_absent_node(struct admin_server *server, struct request *request)
{
    enum node_state state;
    const struct node *node = node_gate_enter(&server->gate, false, &state);
    struct str name = request->names[0];
    struct peer_facts facts;
    struct reclaim_pin pin;

    if (node) {
        reclaim_pin(node->reclaim, &pin);
        if (peer_find_named(node, name, &facts))
            missing_nodes_add(request, name);
        reclaim_unpin(node->reclaim, &pin);
    }
    node_gate_leave(&server->gate);
    if (missing_nodes_have(request, name))
        request_refuse(request, REQUEST_NOT_FOUND, "Node '%.*s' does not answer", STR_ARG(name));
    else
        request_refuse(request, REQUEST_NOT_FOUND, "There is no such node");
}

/* False: the request is refused, or another node has answered. */
static bool is_for_this_node(struct admin_server *server, const struct admin_operation *operation,
                             struct request *request)
{
    char name[256];

    if (!str_equals(request->names[0], request->program->node_name)) {
        (void)snprintf(name, sizeof name, "%.*s", STR_ARG(request->names[0]));
        if (reach_node(operation, request, name))
            cut_remote_answer(request);
        else
            refuse_absent_node(server, request);
        return false;
    }
    for (size_t i = 1; i < REQUEST_NAMES_MAX; i++)
        request->names[i - 1] = request->names[i];
    return true;
}

static void dispatch(struct admin_server *server, const struct admin_operation *operation,
                     struct request *request)
{
    request->program = &server->program;
    request->routes = server->events.routes;
    request->ports = &server->ports;
    request->management = admin_server_numbers(server, HTTP_MANAGEMENT);
    request->metrics = admin_server_numbers(server, HTTP_METRICS);
    request->far_tools = admin_server_numbers(server, HTTP_TOOLS);
    request->host_names = server->host_names;
    request->began_ms = clock_mono_ms();
    request->jobs = &server->jobs;
    request->traces = &server->traces;
    request->backups = server->backups;
    request->findings = server->findings;
    if (!statistics_switch_apply(operation, request))
        return;
    if (operation->is_of_node && !is_for_this_node(server, operation, request))
        return;
    /* The node that asks holds up changes there. Two that ask each other at the same time must not wait for one another. */
    if (operation->is_parallel || request->is_part || strcmp(operation->method, "GET") == 0)
        run(server, operation, request);
    else if (operation->stops_node)
        run_stop(server, operation, request);
    else
        run_change(server, operation, request);
}

static void serve(void *context, const struct admin_operation *operation, struct request *request)
{
    struct admin_server *server = context;
    struct str names[REQUEST_NAMES_MAX];

    memcpy(names, request->names, sizeof names); /* is_for_this_node shifts them */
    missing_nodes_begin(request);
    dispatch(server, operation, request);
    missing_nodes_end(request);
    request_audit(operation, request, operation->is_of_node ? names : request->names,
                  server->program.node_name);
}

static void admit(void *context, enum http_role role, const struct admin_operation *operation,
                  const char *methods, struct request *request)
{
    struct admin_server *server = context;
    enum node_state state;
    bool needs_login =
        role == HTTP_MANAGEMENT || (role == HTTP_METRICS && server->events.metrics.needs_login);
    struct node *node = enter_gate(server, operation, request, needs_login, &state);

    if (state == NODE_STARTS && needs_login && operation && operation->access != FOR_EVERYBODY)
        request_refuse(request, REQUEST_UNAVAILABLE, STILL_STARTING);
    else
        admission_check(node, role, operation, methods, request);
    if (role == HTTP_METRICS && needs_login && request->status == 0)
        admission_check_monitor(node, request);
    node_gate_leave(&server->gate);
    if (operation && request->status != 0)
        request_audit(operation, request, request->names, server->program.node_name);
}

static void end(void *context)
{
    const struct admin_server *server = context;
    server->program.end(server->program.program);
}

/* ---- start and stop ---- */

int admin_server_start(const struct program_access *program, const char *data_dir,
                       struct admin_server **out)
{
    struct admin_server *server = mem_alloc_zero(sizeof *server);
    int rc;

    *out = NULL;
    server->program = *program;
    server->events = (struct http_events){.context = server,
                                          .routes = admin_routes,
                                          .admit = admit,
                                          .serve = serve,
                                          .watermark = watermark,
                                          .end = end};
    server->answers = shared_answers_new();
    json_meter_install();
    node_gate_init(&server->gate);
    server->host_names = reverse_dns_new();
    jobs_init(&server->jobs);
    server->backups = backups_new(&server->program, data_dir);
    traces_init(&server->traces, program->traces_dir, data_dir);
    timed_lock_init(&server->changes);
    open_ports_init(&server->ports);
    server->findings = findings_new(&server->program, &server->ports);
    rc = open_ports_open_tools(&server->ports, &server->events, data_dir, ADMIN_SOCKET);
    if (rc == 0)
        *out = server;
    else
        admin_server_stop(server);
    return rc;
}

void admin_server_open_far(struct admin_server *server, const char *address, uint16_t port,
                           struct tls_context *tls)
{
    open_ports_open_remote(&server->ports, address, port, tls);
}

void admin_server_admit(void *server, int fd, const struct sockaddr_storage *peer)
{
    http_port_admit(((struct admin_server *)server)->ports.by_role[HTTP_TOOLS], fd, peer);
}

int admin_server_listen(struct admin_server *server, enum http_role role,
                        const struct http_place *place, const struct http_policy *policy)
{
    return open_ports_open(&server->ports, &server->events, role, place, policy);
}

void admin_server_set_metrics_rules(struct admin_server *server, const struct metrics_rules *rules)
{
    mem_free(server->metrics_path);
    server->metrics_path =
        rules->path ? (char *)(uintptr_t)str_dup(str_from_c(rules->path)).data : NULL;
    server->events.metrics = *rules;
    server->events.metrics.path = server->metrics_path;
}

bool admin_server_is_open(const struct admin_server *server, enum http_role role)
{
    return server->ports.by_role[role] != NULL;
}

struct http_numbers admin_server_numbers(struct admin_server *server, enum http_role role)
{
    return open_ports_numbers(&server->ports, role);
}

struct http_numbers admin_server_second_numbers(struct admin_server *server)
{
    return open_ports_second_numbers(&server->ports);
}

void admin_server_refresh(struct admin_server *server)
{
    open_ports_refresh(&server->ports);
}

void admin_server_close_port(struct admin_server *server, enum http_role role)
{
    open_ports_close(&server->ports, role);
}

static void *stop_findings(void *server)
{
    findings_stop(((struct admin_server *)server)->findings);
    return NULL;
}

static void *close_jobs(void *server)
{
    jobs_close(&((struct admin_server *)server)->jobs);
    return NULL;
}

static void *close_backups(void *server)
{
    backups_close(((struct admin_server *)server)->backups);
    return NULL;
}

static void *close_traces(void *server)
{
    traces_close(&((struct admin_server *)server)->traces);
    return NULL;
}

static void *close_gate(void *server)
{
    node_gate_set(&((struct admin_server *)server)->gate, NULL, NODE_IS_STOPPED);
    return NULL;
}

static void *close_ports(void *server)
{
    for (uint32_t role = 0; role < HTTP_ROLES; role++)
        admin_server_close_port(server, role);
    return NULL;
}

/* Ends all work that uses the node. Nobody waits for a start any more. */
static void release_node(struct admin_server *server)
{
    struct stop_guard *guard = server->program.stop_guard;

    stop_guard_run(guard, "the findings, which read the TLS certificates", stop_findings, server);
    stop_guard_run(guard, "jobs", close_jobs, server);
    stop_guard_run(guard, "a backup", close_backups, server);
    stop_guard_run(guard, "writing trace files", close_traces, server);
    stop_guard_run(guard, "requests of the HTTP API or of a tool", close_gate, server);
}

void admin_server_set_node(struct admin_server *server, struct node *node)
{
    if (!server)
        return;
    if (!node) {
        release_node(server);
        return;
    }
    node_gate_set(&server->gate, node, NODE_RUNS);
    jobs_open(&server->jobs);
    backups_open(server->backups, node);
    traces_open(&server->traces);
}

void admin_server_start_findings(struct admin_server *server, struct node *node,
                                 const char *webhook_url, const struct tls_client_options *tls)
{
    if (server)
        findings_start(server->findings, node, webhook_url, tls);
}

void admin_server_stop(struct admin_server *server)
{
    if (!server)
        return;
    release_node(server);
    stop_guard_run(server->program.stop_guard, "closing the HTTP listeners", close_ports, server);
    if (server->program.stop_guard->has_abandoned)
        return;
    open_ports_fini(&server->ports);
    timed_lock_fini(&server->changes);
    mem_free(server->metrics_path);
    node_gate_fini(&server->gate);
    lookups_end(server->host_names);
    jobs_fini(&server->jobs);
    findings_free(server->findings);
    backups_free(server->backups);
    traces_fini(&server->traces);
    shared_answers_free(server->answers);
    mem_free(server);
}
