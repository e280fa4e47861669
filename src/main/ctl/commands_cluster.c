/* SPDX-License-Identifier: Apache-2.0 */
/* Commands that concern several nodes, where there is one: the answers are RabbitMQ's for a cluster of one. */
#include "main/ctl/ask.h"
#include "main/ctl/cluster.h"
#include "main/ctl/quorum.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ALONE "Node $N seems to be the only one in a single node cluster, the check does not apply"

/* Nothing is to be done for a queue, if it is there. */
static int find_queue(struct invocation *invocation, const struct command *command)
{
    json_t *queues;
    const json_t *queue;
    size_t i;
    bool is_there = false;
    int code = ask_node(invocation, command, &queues);

    if (code != EXIT_SUCCESS)
        return code;
    json_array_foreach(queues, i, queue)
    {
        const char *name = json_string_value(json_object_get(queue, "name"));
        is_there |= strcmp(name, invocation->arguments[0]) == 0;
    }
    json_decref(queues);
    if (is_there) {
        print_remark(invocation, command->done);
        return EXIT_SUCCESS;
    }
    fprintf(stderr, "Error:\nnot_found\n");
    return EXIT_UNAVAILABLE;
}

/* One node has all leaders. */
static int rebalance(struct invocation *invocation, const struct command *command)
{
    static const char *const types[] = {"all", "classic", "quorum", "stream"};

    for (size_t i = 0; i < ARRAY_LEN(types); i++)
        if (strcmp(invocation->arguments[0], types[i]) == 0)
            return begin_command(invocation, command);
    fprintf(stderr, "Error:\ntype %s is not supported. Try one of all, classic, quorum.\n",
            invocation->arguments[0]);
    return EXIT_UNAVAILABLE;
}

static const struct command commands[] = {
    {.name = "cluster_status",
     .usage = "",
     .banner = "Cluster status of node $N ...",
     .method = "GET",
     .path = "/api/node/status",
     .run = show_cluster_status,
     .help = "the nodes of the cluster: which run, versions, alarms, ports"},
    {.name = "join_cluster",
     .usage = "[--disc|--ram] <existing_cluster_member>",
     .options = "disc ram",
     .least = 1,
     .most = 1,
     .banner = "Clustering node $N with $1",
     .method = "POST",
     .path = "/api/cluster/join",
     .body = join_body,
     .run = run_cluster_change,
     .done = "The node is already a member of this cluster",
     .help = "after stop_app: become one of that node's cluster; what this one has is forgotten"},
    {.name = "forget_cluster_node",
     .usage = "[--offline] <existing_cluster_member_node>",
     .least = 1,
     .most = 1,
     .banner = "Removing node $1 from the cluster",
     .method = "POST",
     .path = "/api/cluster/forget",
     .body = node_body,
     .run = forget_node,
     .help = "a node that is stopped, or gone for good"},
    {.name = "rename_cluster_node",
     .usage = "<oldnode1> <newnode1> [oldnode2] [newnode2] ...",
     .least = 2,
     .most = ARGUMENTS_MAX,
     .banner = "Renaming cluster nodes: $1 -> $2 ...",
     .run = rename_nodes,
     .help = "while the program is stopped; then start it under the new name"},
    {.name = "change_cluster_node_type",
     .usage = "<disc | ram>",
     .least = 1,
     .most = 1,
     .banner = "Turning $N into a $1 node",
     .method = "POST",
     .path = "/api/cluster/type",
     .body = type_body,
     .bad_body = EXIT_DATA,
     .run = run_cluster_change,
     .done = "Node type is already $1",
     .help = "after stop_app. Every node keeps all on its disk: it is a word in cluster_status"},
    {.name = "update_cluster_nodes",
     .usage = "<seed_node>",
     .least = 1,
     .most = 1,
     .banner = "Will seed $N from $1 on next start",
     .method = "POST",
     .path = "/api/cluster/seed",
     .body = node_body,
     .help = "after stop_app: learn from that node who is in the cluster"},
    {.name = "discover_peers",
     .usage = "",
     .tools = TOOL_DIAGNOSTICS,
     .banner = "Discovering peers nodes ...",
     .method = "GET",
     .path = "/api/cluster/discovered",
     .run = show_discovered_peers,
     .help = "the nodes that peer discovery finds now"},
    {.name = "await_online_nodes",
     .usage = "<count>",
     .least = 1,
     .most = 1,
     .banner = "Will wait for at least $1 nodes to join the cluster of $N. Timeout: $T seconds.",
     .run = await_online_nodes,
     .help = "wait until the cluster has so many nodes"},
    {.name = "sync_queue",
     .usage = "[-p <vhost>] <queue>",
     .least = 1,
     .most = 1,
     .banner = "Synchronising queue '$1' in vhost '$p' ...",
     .method = "GET",
     .path = "/api/queues/$p?columns=name",
     .run = find_queue,
     .help = "a queue on one node has no mirrors that could be behind"},
    {.name = "cancel_sync_queue",
     .usage = "[-p <vhost>] <queue>",
     .least = 1,
     .most = 1,
     .banner = "Stopping synchronising queue '$1' in vhost '$p' ...",
     .method = "GET",
     .path = "/api/queues/$p?columns=name",
     .run = find_queue,
     .done = "not_syncing",
     .help = "likewise"},
    {.name = "restart_vhost",
     .usage = "[-p <vhost>]",
     .banner = "Trying to restart vhost '$p' on node '$N' ...",
     .method = "GET",
     .path = "/api/vhosts/$p/permissions",
     .done = "Vhost '$p' is already running on node '$N'",
     .help = "a virtual host runs as long as the node does"},
    {.name = "reconcile_vhosts",
     .usage = "",
     .banner = "Will try to initiate virtual host reconciliation on all reachable cluster nodes...",
     .method = "GET",
     .path = "/api/node",
     .done = "Will reconcile all virtual hosts in the cluster. This operation is asynchronous.",
     .help = "a virtual host is there on the one node, or nowhere"},
    {.name = "force_boot",
     .usage = "",
     .run = force_boot,
     .help = "have the next start not wait for other nodes: those that stopped later are lost"},

    {.name = "check_if_node_is_quorum_critical",
     .usage = "",
     .tools = TOOL_QUEUES | TOOL_DIAGNOSTICS,
     .banner = "Checking if node $N is critical for quorum of any quorum queues ...",
     .method = "GET",
     .path = "/api/node",
     .done = ALONE,
     .help = "fails when queues need this node"},
    {.name = "check_if_node_is_mirror_sync_critical",
     .usage = "",
     .tools = TOOL_QUEUES | TOOL_DIAGNOSTICS,
     .banner = "Checking if node $N is critical for data safety of any classic mirrored queues ...",
     .method = "GET",
     .path = "/api/node",
     .done = ALONE,
     .help = "the same for mirrored queues"},
    {.name = "quorum_status",
     .usage = "[-p <vhost>] <queue>",
     .tools = TOOL_QUEUES | TOOL_DIAGNOSTICS,
     .least = 1,
     .most = 1,
     .banner = "Status of quorum queue $1 on node $N ...",
     .method = "GET",
     .path = "/api/queues/$p?columns=name,type",
     .run = show_quorum_status,
     .help = "which nodes a quorum queue is on, and which leads"},
    {.name = "rebalance",
     .usage = "all|classic|quorum|stream [--vhost-pattern <pattern>] [--queue-pattern <pattern>]",
     .tools = TOOL_QUEUES,
     .options = "vhost-pattern= queue-pattern=",
     .least = 1,
     .most = 1,
     .banner = "Re-balancing leaders of $1 queues...",
     .method = "GET",
     .path = "/api/node",
     .run = rebalance,
     .help = "one node has all leaders"},

    {.name = "await_online_quorum_plus_one",
     .usage = "",
     .tools = TOOL_UPGRADE,
     .banner = "Will wait for a quorum + 1 of nodes to be online for all quorum queues for $T "
               "seconds...",
     .method = "GET",
     .path = "/api/node",
     .done = "Target node seems to be the only one in a single node cluster, the command does not "
             "apply",
     .help = "wait until this node may stop"},
    {.name = "await_online_synchronized_mirror",
     .usage = "",
     .tools = TOOL_UPGRADE,
     .banner = "Will wait for a synchronised mirror be online for all classic mirrored queues for "
               "$T seconds...",
     .method = "GET",
     .path = "/api/node",
     .done = "Target node seems to be the only one in a single node cluster, the command does not "
             "apply",
     .help = "the same for mirrored queues"},
    {.name = "drain",
     .usage = "",
     .tools = TOOL_UPGRADE,
     .banner = "Will put node $N into maintenance mode. The node will no longer serve any client "
               "traffic!",
     .method = "POST",
     .path = "/api/node/drain",
     .help = "before maintenance: close the ports and all connections, until revive or a restart"},
    {.name = "revive",
     .usage = "",
     .tools = TOOL_UPGRADE,
     .banner = "Will put node $N back into regular operating mode. The node will again serve "
               "client traffic and host primary queue replicas.",
     .method = "POST",
     .path = "/api/node/revive",
     .help = "open the ports again"},
    {.name = "post_upgrade",
     .usage = "",
     .tools = TOOL_UPGRADE,
     .banner = "Executing post upgrade tasks...",
     .method = "GET",
     .path = "/api/node",
     .help = "nothing is left to do after an upgrade"},
};

const struct command_table cluster_commands = {"Cluster", commands, ARRAY_LEN(commands)};
