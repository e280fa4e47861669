/* SPDX-License-Identifier: Apache-2.0 */
/* Nodes that join, leave or are forgotten. The program around the node does all of it. */
#include "admin/api/node/cluster_nodes.h"

#include "admin/api/node/unreplicated.h"
#include "admin/api/routes.h"
#include "admin/totals/etcd_voters.h"
#include "base/err.h"

static void refuse_task(struct request *request, int rc, const struct cluster_answer *answer)
{
    if (rc == ERR_STOPPED)
        request_refuse(request, REQUEST_STOPPED,
                       "this command requires the 'rabbit' app to be stopped on the target node. "
                       "Stop it with 'rabbitmqctl stop_app'.");
    else if (answer->reason[0] == '\0')
        request_end(request, rc);
    else
        request_refuse(request, rc == ERR_EXISTS ? REQUEST_EXISTS : REQUEST_UNAVAILABLE, "%s",
                       answer->reason);
}

/* False: the request is refused. */
static bool run(struct request *request, enum cluster_task task)
{
    struct cluster_answer answer = {0};
    int rc = request->program->cluster(request->program->program, task, request->node,
                                       request->body, &answer);

    if (rc != 0)
        refuse_task(request, rc, &answer);
    else if (answer.json)
        request_answer(request, answer.json);
    else
        request_end(request, 0);
    return rc == 0;
}

static void join_cluster(struct request *request)
{
    (void)run(request, CLUSTER_JOIN);
}

bool leave_cluster(struct request *request)
{
    return run(request, CLUSTER_LEAVE);
}

static void forget_cluster_node(struct request *request)
{
    (void)run(request, CLUSTER_FORGET);
}

static void update_cluster_nodes(struct request *request)
{
    (void)run(request, CLUSTER_SEED);
}

static void change_cluster_node_type(struct request *request)
{
    (void)run(request, CLUSTER_TYPE);
}

static void get_cluster_status(struct request *request)
{
    (void)run(request, CLUSTER_STATUS);
}

static void get_sole_copies(struct request *request)
{
    (void)run(request, CLUSTER_SOLE_COPIES);
}

static void get_stranded_queues(struct request *request)
{
    request_answer(request, unreplicated_find_stranded(request));
}

static void get_discovered_peers(struct request *request)
{
    (void)run(request, CLUSTER_DISCOVER);
}

static void get_cluster_roll(struct request *request)
{
    (void)run(request, CLUSTER_SHOW);
}

static void admit_cluster_node(struct request *request)
{
    (void)run(request, CLUSTER_ADMIT);
}

static void dismiss_cluster_node(struct request *request)
{
    (void)run(request, CLUSTER_DISMISS);
}

static void get_cluster_snapshot(struct request *request)
{
    (void)run(request, CLUSTER_SNAPSHOT);
}

static void force_waiting_node(struct request *request)
{
    (void)run(request, CLUSTER_FORCE);
}

/* ---- the metadata store, with the columns that RabbitMQ has ---- */

static json_t *describe_member(const json_t *member)
{
    static const char *const columns[][2] = {
        {"Node Name", "name"},       {"Raft State", "state"},       {"Membership", "membership"},
        {"Last Applied", "applied"}, {"Commit Index", "committed"}, {"Term", "term"},
        {"etcd Version", "version"},
    };
    json_t *row = json_object();

    for (size_t i = 0; i < ARRAY_LEN(columns); i++) {
        json_t *value = json_object_get(member, columns[i][1]);
        json_object_set_new(row, columns[i][0], value ? json_incref(value) : json_string(""));
    }
    return row;
}

static void get_metadata_store_status(struct request *request)
{
    json_t *voters = etcd_voters_now(request);
    const json_t *members = json_object_get(voters, "members");
    json_t *rows = json_array();

    for (size_t i = 0; i < json_array_size(members); i++)
        json_array_append_new(rows, describe_member(json_array_get(members, i)));
    request_answer(request, rows);
    json_decref(voters);
}

/* ---- routes ---- */

static const struct admin_operation cluster_membership_operations[] = {
    ROUTE("GET", "/api/cluster/status", get_cluster_status, FOR_TOOLS),
    ROUTE("GET", "/api/cluster/metadata-store", get_metadata_store_status, FOR_TOOLS),
    ROUTE("GET", "/api/cluster/discovered", get_discovered_peers, FOR_TOOLS),
    ROUTE("GET", "/api/cluster/sole-copies", get_sole_copies, FOR_TOOLS, .need = NEEDS_NOTHING),
    ROUTE("GET", UNREPLICATED_STRANDED_PATH, get_stranded_queues, FOR_TOOLS, .need = NEEDS_NOTHING),
    ROUTE("POST", "/api/cluster/join", join_cluster, FOR_TOOLS, .need = NEEDS_PROGRAM),
    ROUTE("POST", "/api/cluster/forget", forget_cluster_node, FOR_TOOLS, .need = NEEDS_NOTHING),
    ROUTE("POST", "/api/cluster/seed", update_cluster_nodes, FOR_TOOLS, .need = NEEDS_PROGRAM),
    ROUTE("POST", "/api/cluster/type", change_cluster_node_type, FOR_TOOLS, .need = NEEDS_PROGRAM),
    /* For other nodes. */
    ROUTE("GET", "/api/cluster/roll", get_cluster_roll, FOR_TOOLS, .need = NEEDS_NOTHING),
    ROUTE("POST", "/api/cluster/admit", admit_cluster_node, FOR_TOOLS),
    ROUTE("POST", "/api/cluster/dismiss", dismiss_cluster_node, FOR_TOOLS),
    ROUTE("GET", "/api/cluster/snapshot", get_cluster_snapshot, FOR_TOOLS, .need = NEEDS_NOTHING),
    ROUTE("POST", "/api/cluster/force", force_waiting_node, FOR_TOOLS, .need = NEEDS_NOTHING,
          .is_parallel = true),
};
const struct route_table cluster_membership_routes = ROUTE_TABLE(cluster_membership_operations);
