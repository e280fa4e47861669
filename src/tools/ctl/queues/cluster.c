/* SPDX-License-Identifier: Apache-2.0 */
/* Sections, lines and members are those of RabbitMQ's tools. */
#include "tools/ctl/queues/cluster.h"

#include "admin/json/json.h"
#include "base/clock.h"
#include "base/escape.h"
#include "tools/ctl/cli/help.h"
#include "tools/ctl/client/ask.h"
#include "tools/ctl/node/sole_copies.h"
#include "tools/ctl/node/status.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define LOOK_US (500 * 1000)
/* RabbitMQ's, when no --timeout is given. */
#define NODES_TIMEOUT_S 300

/* ---- changes ---- */

json_t *node_body(const struct invocation *invocation)
{
    return json_pack("{s:o}", "node", text_of(invocation, 0));
}

json_t *join_body(const struct invocation *invocation)
{
    return json_pack("{s:o, s:s}", "node", text_of(invocation, 0), "type",
                     invocation_option(invocation, "ram") ? "ram" : "disc");
}

json_t *type_body(const struct invocation *invocation)
{
    const char *type = invocation->arguments[0];

    if (strcmp(type, "disc") == 0 || strcmp(type, "ram") == 0)
        return json_pack("{s:s}", "type", type);
    tell_arguments(invocation, "Bad argument: The node type must be either disc or ram.");
    return NULL;
}

int run_cluster_change(struct invocation *invocation, const struct command *command)
{
    struct command quiet = *command;
    json_t *answer;
    int code = ask_node(invocation, command, &answer);

    if (code != EXIT_SUCCESS)
        return code;
    if (json_object_size(answer) == 0)
        quiet.done = NULL;
    print_result(invocation, &quiet);
    json_decref(answer);
    return EXIT_SUCCESS;
}

/* ---- all nodes ---- */

/* [{"name", "type", "status"}]: those of the cluster, or the one; who does not run has no status. The caller's. Takes
 * `own_status`. */
static json_t *gather_nodes(const struct invocation *invocation, json_t *own_status)
{
    const char *own_name = json_string_value(json_object_get(own_status, "node"));
    struct answer got = {0};
    json_t *node;
    size_t i;

    client_request(invocation, "GET", "/api/cluster/status", NULL, false, &got);
    if (json_array_size(got.body) == 0) {
        json_decref(got.body);
        return json_pack("[{s:s, s:s, s:o}]", "name", own_name, "type", "disc", "status",
                         own_status);
    }
    json_array_foreach(got.body, i, node)
    {
        if (strcmp(json_string_value(json_object_get(node, "name")), own_name) == 0)
            json_object_set(node, "status", own_status);
    }
    json_decref(own_status);
    return got.body;
}

static json_t *status_of(const json_t *node)
{
    return json_object_get(node, "status");
}

static const char *maintenance_of(const json_t *node)
{
    return json_is_true(json_object_get(status_of(node), "is_under_maintenance"))
               ? "marked for maintenance"
               : "not under maintenance";
}

/* Names of nodes; `type` NULL: of those that run. */
static json_t *names_of(const json_t *nodes, const char *type)
{
    json_t *names = json_array();
    const json_t *node;
    size_t i;

    json_array_foreach(nodes, i, node)
    {
        if (type ? strcmp(json_string_in(node, "type"), type) == 0 : status_of(node) != NULL)
            json_array_append(names, json_object_get(node, "name"));
    }
    return names;
}

/* What is wrong on any of them. */
static json_t *alarms_of(const json_t *nodes)
{
    json_t *alarms = json_array();
    const json_t *node;
    size_t i;

    json_array_foreach(nodes, i, node)
        json_array_extend(alarms, json_object_get(status_of(node), "alarms"));
    return alarms;
}

static bool has_vote(const json_t *node, const char *state)
{
    const char *vote = json_string_value(json_object_get(node, "etcd_vote"));

    return vote && strcmp(vote, state) == 0;
}

/* The names of the nodes whose etcd vote is "online", or "missing". */
static json_t *voters_of(const json_t *nodes, const char *state)
{
    json_t *names = json_array();
    const json_t *node;
    size_t i;

    json_array_foreach(nodes, i, node)
    {
        if (has_vote(node, state))
            json_array_append(names, json_object_get(node, "name"));
    }
    return names;
}

static json_t *warnings_of(const json_t *nodes)
{
    json_t *warnings = json_array();
    const json_t *node;
    size_t i;

    json_array_foreach(nodes, i, node)
    {
        if (json_object_get(node, "warning"))
            json_array_append(warnings, json_object_get(node, "warning"));
        if (has_vote(node, "missing"))
            json_array_append_new(warnings,
                                  json_sprintf("The etcd voter of %s is missing: %s.",
                                               json_string_in(node, "name"),
                                               status_of(node) ? "see that node's log"
                                                               : "start that node, or forget it"));
    }
    return warnings;
}

/* Members that RabbitMQ 3 does not have are left out while they are empty. Takes `value`. */
static void add_if_any(json_t *cluster, const char *name, json_t *value)
{
    if (json_array_size(value) > 0 || json_object_size(value) > 0)
        json_object_set(cluster, name, value);
    json_decref(value);
}

/* For each node that is cut off from others, their names. */
static json_t *partitions_of(const json_t *nodes)
{
    json_t *partitions = json_object();
    const json_t *node;
    size_t i;

    json_array_foreach(nodes, i, node)
    {
        json_t *names = json_object_get(status_of(node), "partitions");
        if (json_array_size(names) > 0)
            json_object_set(partitions, json_string_in(node, "name"), names);
    }
    return partitions;
}

static json_t *describe_cluster(const json_t *nodes, const char *cluster_name)
{
    json_t *maintenance = json_object();
    json_t *listeners = json_object();
    json_t *versions = json_object();
    json_t *cores = json_object();
    const json_t *node;
    size_t i;

    json_array_foreach(nodes, i, node)
    {
        const char *name = json_string_in(node, "name");
        json_t *status = status_of(node);
        if (!status)
            continue;
        json_object_set_new(maintenance, name, json_string(maintenance_of(node)));
        json_object_set(listeners, name, json_object_get(status, "listeners"));
        json_object_set(cores, name, json_object_get(status, "cpu_cores"));
        json_object_set_new(versions, name,
                            json_pack("{s:s, s:s}", "rabbitmq_name", "RabbitMQ", "rabbitmq_version",
                                      json_string_in(status, "rabbitmq_version")));
    }
    return json_pack("{s:o, s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "alarms",
                     alarms_of(nodes), "cluster_name", cluster_name, "disk_nodes",
                     names_of(nodes, "disc"), "ram_nodes", names_of(nodes, "ram"), "running_nodes",
                     names_of(nodes, NULL), "maintenance_status", maintenance, "partitions",
                     partitions_of(nodes), "listeners", listeners, "versions", versions,
                     "cpu_cores", cores);
}

/* ---- sections ---- */

static void print_name(const json_t *name, FILE *to)
{
    fprintf(to, "%s\n", json_string_value(name));
}

/* Takes `names`. */
static void print_names(const char *heading, json_t *names)
{
    print_heading(heading);
    print_each(names, print_name);
    json_decref(names);
}

/* Likewise; no section without names. */
static void print_if_any(const char *heading, json_t *names)
{
    if (json_array_size(names) > 0)
        print_names(heading, json_incref(names));
    json_decref(names);
}

static void print_tags(json_t *tags)
{
    const char *name;
    const json_t *value;

    if (json_object_size(tags) > 0)
        print_heading("Cluster Tags");
    json_object_foreach(tags, name, value)
    {
        escape_print_line(stdout, "%s: %s", name, json_string_in(tags, name));
    }
}

static void print_version(const json_t *node)
{
    printf("%s: RabbitMQ %s, as TokkiMQ %s\n", json_string_in(node, "name"),
           json_string_in(status_of(node), "rabbitmq_version"),
           json_string_in(status_of(node), "product_version"));
}

static void print_maintenance(const json_t *node)
{
    printf("Node: %s, status: %s\n", json_string_in(node, "name"), maintenance_of(node));
}

static void print_listeners(const json_t *node)
{
    const json_t *listener;
    size_t i;

    json_array_foreach(json_object_get(status_of(node), "listeners"), i, listener)
        printf("Node: %s, interface: %s, port: %d, protocol: %s, purpose: %s\n",
               json_string_in(node, "name"), json_string_in(listener, "interface"),
               (int)json_integer_value(json_object_get(listener, "port")),
               json_string_in(listener, "protocol"), json_string_in(listener, "purpose"));
}

static void print_running(const char *heading, const json_t *nodes,
                          void (*print)(const json_t *node))
{
    const json_t *node;
    size_t i;

    print_heading(heading);
    json_array_foreach(nodes, i, node)
    {
        if (status_of(node))
            print(node);
    }
}

static void print_partitions(const json_t *nodes)
{
    json_t *partitions = partitions_of(nodes);
    const char *node;
    json_t *names;

    print_heading("Network Partitions");
    json_object_foreach(partitions, node, names)
    {
        printf("Node %s cannot communicate with", node);
        for (size_t i = 0; i < json_array_size(names); i++)
            printf("%s %s", i > 0 ? "," : "", json_string_value(json_array_get(names, i)));
        putchar('\n');
    }
    if (json_object_size(partitions) == 0)
        puts("(none)");
    json_decref(partitions);
}

static void print_cluster(const json_t *nodes, const char *cluster_name, json_t *tags,
                          json_t *warnings)
{
    json_t *alarms = alarms_of(nodes);

    print_heading("Basics");
    escape_print_line(stdout, "Cluster name: %s", cluster_name);
    print_tags(tags);
    print_if_any("Warnings", json_incref(warnings));
    print_names("Disk Nodes", names_of(nodes, "disc"));
    print_if_any("RAM Nodes", names_of(nodes, "ram"));
    print_if_any("Witness Nodes", names_of(nodes, "witness"));
    print_names("Running Nodes", names_of(nodes, NULL));
    print_running("Versions", nodes, print_version);
    print_running("Maintenance status", nodes, print_maintenance);
    print_heading("Alarms");
    print_each(alarms, print_alarm);
    print_partitions(nodes);
    print_running("Listeners", nodes, print_listeners);
    print_if_any("Online etcd Voters", voters_of(nodes, "online"));
    print_if_any("Missing etcd Voters", voters_of(nodes, "missing"));
    json_decref(alarms);
}

/* The status is shown without them if the node cannot list them now. */
static void add_feature_flags(const struct invocation *invocation, json_t *cluster)
{
    struct answer flags = {0};

    client_request(invocation, "GET", "/api/feature-flags", NULL, false, &flags);
    if (json_is_array(flags.body))
        json_object_set(cluster, "feature_flags", flags.body);
    json_decref(flags.body);
}

int show_cluster_status(struct invocation *invocation, const struct command *command)
{
    json_t *status;
    json_t *nodes;
    json_t *cluster;
    json_t *tags;
    json_t *warnings;
    char name[1000];
    int code = ask_node(invocation, command, &status);

    if (code != EXIT_SUCCESS)
        return code;
    snprintf(name, sizeof name, "%s", json_string_in(status, "cluster_name"));
    tags = json_incref(json_object_get(status, "cluster_tags"));
    nodes = gather_nodes(invocation, status);
    cluster = describe_cluster(nodes, name);
    json_object_set_new(cluster, "cluster_tags", tags);
    add_if_any(cluster, "witness_nodes", names_of(nodes, "witness"));
    add_if_any(cluster, "online_etcd_voters", voters_of(nodes, "online"));
    add_if_any(cluster, "missing_etcd_voters", voters_of(nodes, "missing"));
    warnings = warnings_of(nodes);
    sole_copies_add_warnings(invocation, warnings);
    add_if_any(cluster, "warnings", json_incref(warnings));
    if (invocation->format == FORMAT_JSON)
        add_feature_flags(invocation, cluster);
    if (!print_as_data(invocation, cluster))
        print_cluster(nodes, name, json_object_get(cluster, "cluster_tags"), warnings);
    json_decref(warnings);
    json_decref(cluster);
    json_decref(nodes);
    return EXIT_SUCCESS;
}

int show_discovered_peers(struct invocation *invocation, const struct command *command)
{
    json_t *names;
    int code = ask_node(invocation, command, &names);

    if (code != EXIT_SUCCESS)
        return code;
    if (!print_as_data(invocation, names)) {
        if (json_array_size(names) > 0)
            print_each(names, print_name);
        else
            puts("No peers discovered");
    }
    json_decref(names);
    return EXIT_SUCCESS;
}

/* ---- waiting ---- */

static size_t count_running(const struct invocation *invocation)
{
    struct answer got = {0};
    json_t *nodes;
    json_t *names;
    size_t count;

    client_request(invocation, "GET", "/api/node/status", NULL, false, &got);
    if (got.status != 200 || !got.body) {
        json_decref(got.body);
        return 0;
    }
    nodes = gather_nodes(invocation, got.body);
    names = names_of(nodes, NULL);
    count = json_array_size(names);
    json_decref(names);
    json_decref(nodes);
    return count;
}

int await_online_nodes(struct invocation *invocation, const struct command *command)
{
    long count = strtol(invocation->arguments[0], NULL, 10);
    uint64_t end_ms;

    if (count <= 0) {
        tell_arguments(invocation, "Bad argument: Argument must be a positive integer");
        return EXIT_DATA;
    }
    if (!invocation->has_timeout)
        invocation->timeout_s = NODES_TIMEOUT_S;
    end_ms = clock_mono_ms() + (uint64_t)invocation->timeout_s * 1000;
    (void)node_answers(invocation);
    print_remark(invocation, command->banner);
    while (count_running(invocation) < (size_t)count) {
        if (clock_mono_ms() >= end_ms) {
            fprintf(
                stderr,
                "Error:\nError: timed out while waiting. Not enough nodes joined %s's cluster.\n",
                invocation->node_name);
            return EXIT_SOFTWARE;
        }
        usleep(LOOK_US);
    }
    return EXIT_SUCCESS;
}
