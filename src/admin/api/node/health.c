/* SPDX-License-Identifier: Apache-2.0 */
/* Health checks: 200 when all is well, 503 and the reason when not; load balancers and probes look at the status only. */
#include "admin/api/node/unreplicated.h"
#include "admin/api/routes.h"
#include "admin/views/copies.h"
#include "admin/totals/etcd_voters.h"
#include "admin/totals/node_rows.h"
#include "admin/request/missing_nodes.h"
#include "admin/json/json.h"
#include "admin/json/protocol_name.h"
#include "broker/control/administration.h"
#include "broker/limits/alarm.h"
#include "broker/node/disk_watch.h"
#include "broker/remote/replicas.h"
#include "broker/stats/listing.h"
#include "broker/state/peers.h"
#include "broker/state/port.h"
#include "core/catalog/catalog.h"

#include <stdio.h>
#include <stdlib.h>

#define NO_LISTENER "No active listener"
#define SHARDS_MS 10000U

static void pass(struct request *request)
{
    request_answer(request, json_pack("{s:s}", "status", "ok"));
}

/* Takes `details`, an object. */
static void fail(struct request *request, const char *reason, json_t *details)
{
    json_object_set_new(details, "status", json_string("failed"));
    json_object_set_new(details, "reason", json_string(reason));
    request_answer(request, details);
    request->status = 503;
}

/* ---- alarms ---- */

/* Takes `alarms`. */
static void check_alarms(struct request *request, json_t *alarms, const char *reason)
{
    json_t *alarm;
    size_t i;

    if (json_array_size(alarms) == 0) {
        json_decref(alarms);
        pass(request);
        return;
    }
    json_array_foreach(alarms, i, alarm)
    {
        json_object_del(alarm, "type");
    }
    fail(request, reason, json_pack("{s:o}", "alarms", alarms));
}

static void check_all_alarms(struct request *request)
{
    json_t *alarms = node_alarm_rows(request);
    json_t *of_peers = node_peer_alarm_rows(request);

    json_array_extend(alarms, of_peers);
    json_decref(of_peers);
    check_alarms(request, alarms, "There are alarms in effect in the cluster");
}

static void check_local_alarms(struct request *request)
{
    check_alarms(request, node_alarm_rows(request), "There are alarms in effect on the node");
}

/* ---- listeners ---- */

/* The values of one column, each once. The caller's. */
static json_t *column_of(const json_t *rows, const char *column)
{
    json_t *values = json_array();
    const json_t *row;
    size_t i;

    json_array_foreach(rows, i, row)
    {
        json_t *value = json_object_get(row, column);
        size_t k = 0;
        while (k < json_array_size(values) && !json_equal(json_array_get(values, k), value))
            k++;
        if (k == json_array_size(values))
            json_array_append(values, value);
    }
    return values;
}

/* Takes `wanted`. */
static void check_listener(struct request *request, const char *column, const char *list,
                           json_t *wanted)
{
    json_t *rows = node_open_listener_rows(request);
    json_t *there = column_of(rows, column);

    if (json_has_value(there, wanted))
        request_answer(request, json_pack("{s:s, s:O}", "status", "ok", column, wanted));
    else
        fail(request, NO_LISTENER, json_pack("{s:O, s:O}", "missing", wanted, list, there));
    json_decref(there);
    json_decref(rows);
    json_decref(wanted);
}

static void check_port(struct request *request)
{
    char text[8];
    char *end;
    long port;

    (void)snprintf(text, sizeof text, "%.*s", STR_ARG(request->names[0]));
    port = strtol(text, &end, 10);
    if (end == text || *end != '\0' || request->names[0].len > 5)
        request_refuse(request, REQUEST_BAD, "Invalid port");
    else
        check_listener(request, "port", "ports", json_integer(port));
}

/* Several protocols have commas between them, and each must have a listener. */
static void check_protocols(struct request *request, struct str names)
{
    json_t *rows = node_open_listener_rows(request);
    json_t *there = column_of(rows, "protocol");
    json_t *missing = json_array();

    for (size_t at = 0, len; at <= names.len; at += len + 1) {
        const char *comma = memchr(names.data + at, ',', names.len - at);
        json_t *wanted;

        len = comma ? (size_t)(comma - names.data) - at : names.len - at;
        wanted = json_of_text(protocol_listed_name(str_of(names.data + at, len)));
        if (!json_has_value(there, wanted))
            json_array_append(missing, wanted);
        json_decref(wanted);
    }
    request_answer_check(request, NO_LISTENER, "missing", missing);
    json_object_set_new(request->answer, "protocols", there);
    json_decref(missing);
    json_decref(rows);
}

static void check_protocol(struct request *request)
{
    struct str names = request->names[0];

    if (memchr(names.data, ',', names.len))
        check_protocols(request, names);
    else
        check_listener(request, "protocol", "protocols", json_of_text(protocol_listed_name(names)));
}

/* ---- one node ---- */

static void look_at_shard(struct listing *listing, const struct broker_shard *broker)
{
    (void)listing;
    (void)broker;
}

/* Returns 0 if every shard answers in time, which the request may name. */
static int ask_shards(const struct request *request)
{
    static const struct collector collector = {.shard = look_at_shard};
    struct listing *listing;
    int rc = listing_collect(request->node, &collector, NULL,
                             request->timeout_ms ? request->timeout_ms : SHARDS_MS, &listing);

    listing_free(listing);
    return rc;
}

/* The shards serve the vhost's queues. RabbitMQ 3 makes a queue for this check, which stays. */
static void check_aliveness(struct request *request)
{
    int rc;

    if (!request_finds_vhost(request, request->names[0]))
        return;
    rc = ask_shards(request);
    if (rc == 0)
        pass(request);
    else
        request_end(request, rc);
}

/* A virtual host has no process of its own. All of them share the shards, so they fail together. */
static void check_vhosts(struct request *request)
{
    if (atomic_load(&request->node->has_failed))
        fail(request, "Some virtual hosts are down: the node's storage has failed", json_object());
    else if (ask_shards(request) != 0)
        fail(request, "Some virtual hosts are down: a thread that serves queues does not answer",
             json_object());
    else
        pass(request);
}

/* RabbitMQ's old check of a node. */
static void check_node_health(struct request *request)
{
    json_t *partitions = node_partitions(request);

    if (json_array_size(partitions) > 0)
        fail(request, "cluster partition in effect", json_pack("{s:O}", "partitions", partitions));
    else if (node_yields_to_older_cluster(request->node))
        fail(request, YIELDING_TEXT, json_object());
    else if (etcd_voters_miss_own(request))
        fail(request, "the etcd voter of this node is missing", json_object());
    else
        check_all_alarms(request);
    json_decref(partitions);
}

/* Returns NULL, or why the node is out of service. */
static const char *service_obstacle(const struct node *node)
{
    if (atomic_load(&node->is_drained))
        return "the rabbit node is in maintenance mode";
    if (disk_watch_is_hung(node))
        return "the disk of the node's data directory does not answer";
    return node_pause_reason(node);
}

static const char *limit_obstacle(const struct node *node)
{
    bool is_full = atomic_load(&node->open_connections) >= node_limits(node)->connections_max;
    return is_full ? "node connection limit is reached" : NULL;
}

static const char *listener_obstacle(const struct node *node)
{
    bool has_listener = false;

    if (listeners_suspensions(node) != 0)
        return "the node's listeners are suspended";
    if (alarm_lacks_descriptors(node))
        return "the node has no file descriptor left for new connections";
    for (uint32_t i = 0; i < node->port_count; i++)
        has_listener |= !node->ports[i].is_disabled;
    return has_listener ? NULL : "the node has no listener for clients";
}

static void judge(struct request *request, const char *obstacle)
{
    if (obstacle)
        fail(request, obstacle, json_object());
    else
        pass(request);
}

static void check_service(struct request *request)
{
    judge(request, service_obstacle(request->node));
}

static void check_connection_limit(struct request *request)
{
    judge(request, limit_obstacle(request->node));
}

/* Would the node accept one more client? */
static void check_readiness(struct request *request)
{
    const char *obstacle = service_obstacle(request->node);

    if (!obstacle)
        obstacle = listener_obstacle(request->node);
    judge(request, obstacle ? obstacle : limit_obstacle(request->node));
}

static void check_cluster_size(struct request *request)
{
    bool is_short = peers_count_running(request->node) < replicas_size_hint(request->node);

    judge(request, is_short
                       ? "fewer nodes run than cluster_formation.target_cluster_size_hint names"
                       : NULL);
}

/* A node that has not read its metadata yet does not get here: its requests are answered with 503. */
static const char *metadata_obstacle(const struct node *node)
{
    return atomic_load(&node->has_failed) ? "the node's storage has failed" : NULL;
}

static void check_metadata(struct request *request)
{
    judge(request, metadata_obstacle(request->node));
}

static void check_metadata_with_data(struct request *request)
{
    const char *obstacle = metadata_obstacle(request->node);
    struct reclaim_pin pin;
    struct hamt_iter iter;

    reclaim_pin(request->node->reclaim, &pin);
    hamt_iter_init(&iter, catalog_vhosts(request->node->catalog));
    if (!obstacle && !catalog_next_vhost(&iter))
        obstacle = "the metadata store has no virtual host";
    reclaim_unpin(request->node->reclaim, &pin);
    judge(request, obstacle);
}

/* ---- replicated queues ---- */

struct queue_check {
    bool (*fails)(const struct copies *copies, uint32_t here);
    const char *reason;
    void (*add_others)(const struct request *request, json_t *failed); /* may be NULL */
    struct str vhost;                                                  /* without data: all */
    struct str pattern;
    const struct request *request;
    json_t *failed;
};

/* Returns the replicas as the catalog and the links show them, but those on nodes that have not answered are offline. */
static struct copies read_answering(const struct request *request, struct copies copies)
{
    for (uint32_t i = 0; i < copies.group.count; i++) {
        struct str name = home_name(request->node, copies.group.members[i].node);

        copies.is_online[i] &= !name.data || !missing_nodes_have(request, name);
    }
    return copies;
}

static void check_queue(const struct visited_queue *queue, void *context)
{
    struct queue_check *check = context;
    struct str name = queue->exchange ? queue->exchange->name : queue->record->name;
    struct copies copies = read_answering(check->request, queue->copies);
    char readable[600];

    if ((check->vhost.data && !str_equals(check->vhost, queue->vhost->name)) ||
        !check->fails(&copies, check->request->node->home))
        return;
    snprintf(readable, sizeof readable, "%s '%.*s' in vhost '%.*s'",
             queue->exchange ? "exchange" : "queue", STR_ARG(name), STR_ARG(queue->vhost->name));
    json_array_append_new(check->failed,
                          json_pack("{s:o, s:o, s:o, s:s}", "name", json_of_text(name),
                                    "readable_name", json_of_text(str_from_c(readable)),
                                    "virtual_host", json_of_text(queue->vhost->name), "type",
                                    queue->exchange ? exchange_type_name(queue->exchange->type)
                                                    : queue_type_name(queue->copies.type)));
}

static void check_queues(struct request *request, struct queue_check check)
{
    check.request = request;
    check.failed = json_array();
    if (copies_visit(request, STR(""), check.pattern, check_queue, &check) &&
        copies_visit_hidden(request, check.pattern, check_queue, &check)) {
        if (check.add_others)
            check.add_others(request, check.failed);
        if (json_array_size(check.failed) > 0)
            fail(request, check.reason, json_pack("{s:O}", "queues", check.failed));
        else
            pass(request);
    }
    json_decref(check.failed);
}

static bool is_alone(const struct node *node)
{
    struct peer_facts facts;
    struct reclaim_pin pin;
    struct hamt_iter iter;
    uint32_t count = 0;

    reclaim_pin(node->reclaim, &pin);
    peers_iter_init(&iter, node);
    while (peer_next(&iter, &facts))
        count++;
    reclaim_unpin(node->reclaim, &pin);
    return count <= 1;
}

/* Whether this node may stop is no question when it is the only one. */
static void check_in_cluster(struct request *request, struct queue_check check)
{
    if (is_alone(request->node))
        request_answer(request,
                       json_pack("{s:s, s:s}", "status", "ok", "reason", "single node cluster"));
    else
        check_queues(request, check);
}

/* A node that hangs keeps its link for some seconds, in which a stop must not count on its replicas. So all nodes are asked. */
static void check_before_stop(struct request *request, struct queue_check check)
{
    if (!is_alone(request->node))
        json_decref(nodes_read(request, NULL, "/api/node"));
    check_in_cluster(request, check);
    json_object_clear(request->missing_nodes); /* The answer lacks nothing of those nodes. */
}

/* A drained node is about to stop, so two overlapping stops must not count on each other's replicas. */
static uint32_t count_others_in_sync(const struct copies *copies, uint32_t here)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < copies->group.count; i++)
        count += copies->group.members[i].node != here && copies_can_lead(copies, i) &&
                 !copies->is_drained[i];
    return count;
}

static bool is_quorum_critical(const struct copies *copies, uint32_t here)
{
    return copies->kind == COPIES_QUORUM && group_find(&copies->group, here) &&
           count_others_in_sync(copies, here) < copies->majority;
}

static bool is_sync_critical(const struct copies *copies, uint32_t here)
{
    return copies->kind == COPIES_MIRRORED && group_copy_of(&copies->group, here) != 0 &&
           count_others_in_sync(copies, here) == 0;
}

static bool is_joining(const struct copies *copies, uint32_t here)
{
    const struct group_member *member = group_find(&copies->group, here);

    return member && member->is_joining;
}

static bool is_leaderless(const struct copies *copies, uint32_t here)
{
    (void)here;
    return copies->kind == COPIES_QUORUM && !copies_serve(copies);
}

/* No waiting would give such state a replica, so it does not fail the check. */
static void mention_unreplicated(struct request *request)
{
    json_t *rows = is_alone(request->node) ? NULL : unreplicated_describe(request);

    if (json_array_size(rows) > 0)
        json_object_set(request->answer, "unreplicated", rows);
    json_decref(rows);
}

/* The list names exchanges of all vhosts, so only the tools get it. */
static void mention_sole_copies(struct request *request)
{
    json_t *rows = request->caller.is_local ? unreplicated_find_sole_copies(request->node) : NULL;

    if (json_array_size(rows) > 0)
        json_object_set(request->answer, "sole_copies", rows);
    json_decref(rows);
}

static void check_quorum_critical(struct request *request)
{
    const char *reason =
        "There are quorum queues that would lose their quorum if the target node is shut down";

    check_before_stop(request, (struct queue_check){.fails = is_quorum_critical,
                                                    .reason = reason,
                                                    .add_others = etcd_voters_add_if_critical});
    mention_unreplicated(request);
    mention_sole_copies(request);
}

static void check_mirror_sync_critical(struct request *request)
{
    const char *reason = "There are classic mirrored queues without online synchronised mirrors";

    check_before_stop(request, (struct queue_check){.fails = is_sync_critical, .reason = reason});
}

static void check_initial_sync(struct request *request)
{
    const char *reason = "There are quorum queues whose new member on this node has not caught up";

    check_in_cluster(request, (struct queue_check){.fails = is_joining, .reason = reason});
}

static void check_leaders(struct request *request, struct str vhost, struct str pattern)
{
    const char *reason = "Detected quorum queues without an elected leader";

    check_queues(request,
                 (struct queue_check){
                     .fails = is_leaderless, .reason = reason, .vhost = vhost, .pattern = pattern});
}

static void check_all_leaders(struct request *request)
{
    check_leaders(request, str_of(NULL, 0), request->names[0]);
}

static void check_leaders_of_vhost(struct request *request)
{
    if (request_finds_vhost(request, request->names[0]))
        check_leaders(request, request->names[0], request->names[1]);
}

static void check_etcd_voters(struct request *request)
{
    json_t *voters = etcd_voters_now(request);

    request_answer_check(request, "etcd voters are missing", "missing",
                         json_object_get(voters, "missing"));
    json_decref(voters);
}

/* ---- routes ---- */

#define LEADERLESS "/api/health/checks/quorum-queues-without-elected-leaders"

static const struct admin_operation aliveness_operations[] = {
    ROUTE("GET", "/api/aliveness-test/*", check_aliveness, FOR_MANAGEMENT,
          .outsiders = OUTSIDERS_NONE,
          .help = "check that every thread that serves queues responds", .vhost = 1),
};
const struct route_table aliveness_routes = ROUTE_TABLE(aliveness_operations);

static const struct admin_operation health_check_operations[] = {
    ROUTE("GET", "/api/health/checks/alarms", check_all_alarms, FOR_MANAGEMENT,
          .help = "check for alarms in the cluster; 503 if there are any"),
    ROUTE("GET", "/api/health/checks/local-alarms", check_local_alarms, FOR_MANAGEMENT,
          .help = "check for alarms on this node; 503 if there are any"),
    ROUTE("GET", "/api/health/checks/port-listener/*", check_port, FOR_MANAGEMENT,
          .help = "check that the node listens on a port; a suspended listener does not count"),
    ROUTE(
        "GET", "/api/health/checks/protocol-listener/*", check_protocol, FOR_MANAGEMENT,
        .help =
            "check that the node has a listener for a protocol, or for each of a list with commas; "
            "a suspended listener does not count"),
    ROUTE("GET", "/api/health/checks/virtual-hosts", check_vhosts, FOR_MANAGEMENT,
          .help = "check that all virtual hosts are running"),
    ROUTE("GET", "/api/health/checks/is-in-service", check_service, FOR_EVERYBODY,
          .help = "check that the node accepts clients and is not in maintenance mode"),
    ROUTE("GET", "/api/health/checks/ready-to-serve-clients", check_readiness, FOR_EVERYBODY,
          .help = "check that the node would accept one more client"),
    ROUTE("GET", "/api/health/checks/below-node-connection-limit", check_connection_limit,
          FOR_EVERYBODY, .help = "check that the node has fewer connections than connection_max"),
    ROUTE(
        "GET", "/api/health/checks/reached-target-cluster-size", check_cluster_size, FOR_EVERYBODY,
        .help = "check that as many nodes run as cluster_formation.target_cluster_size_hint names"),
    ROUTE("GET", "/api/health/checks/metadata-store/initialized", check_metadata, FOR_MANAGEMENT,
          .help = "check that the node has read its metadata"),
    ROUTE("GET", "/api/health/checks/metadata-store/initialized/with-data",
          check_metadata_with_data, FOR_MANAGEMENT,
          .help = "check that it also has a virtual host"),
    ROUTE("GET", "/api/health/checks/node-is-mirror-sync-critical", check_mirror_sync_critical,
          FOR_MANAGEMENT,
          .help = "fails if this node leads a mirrored queue without a synchronised mirror"),
    ROUTE("GET", "/api/health/checks/node-is-quorum-critical", check_quorum_critical,
          FOR_MANAGEMENT,
          .help = "fails if a quorum queue or etcd would lose its majority without this node"),
    ROUTE("GET", "/api/health/checks/etcd-voters", check_etcd_voters, FOR_MANAGEMENT,
          .help = "fails if a voter of the cluster's etcd is missing"),
    ROUTE("GET", "/api/health/checks/initial-sync", check_initial_sync, FOR_MANAGEMENT,
          .help = "fails until new quorum queue replicas on this node have caught up"),
    ROUTE("GET", LEADERLESS "/all-vhosts", check_all_leaders, FOR_MANAGEMENT,
          .help = "fails if a quorum queue has no leader or no majority"),
    ROUTE("GET", LEADERLESS "/all-vhosts/pattern/*", check_all_leaders, FOR_MANAGEMENT,
          .any_text = 1, .help = "check the leaders of quorum queues that match a pattern"),
    ROUTE("GET", LEADERLESS "/vhost/*", check_leaders_of_vhost, FOR_MANAGEMENT,
          .help = "check the leaders of quorum queues in a virtual host", .vhost = 1),
    ROUTE("GET", LEADERLESS "/vhost/*/pattern/*", check_leaders_of_vhost, FOR_MANAGEMENT,
          .any_text = 2, .help = "check the leaders of matching quorum queues in a virtual host",
          .vhost = 1),
};
const struct route_table health_check_routes = ROUTE_TABLE(health_check_operations);

static const struct admin_operation legacy_health_check_operations[] = {
    ROUTE("GET", "/api/healthchecks/node", check_node_health, FOR_MANAGEMENT,
          .help = "check for alarms, partitions and a missing etcd voter; 503 if there are any"),
    ROUTE("GET", "/api/healthchecks/node/*", check_node_health, FOR_MANAGEMENT,
          .help = "the same for the named node", .is_of_node = true),
};
const struct route_table legacy_health_check_routes = ROUTE_TABLE(legacy_health_check_operations);
