/* SPDX-License-Identifier: Apache-2.0 */
/* What cluster_status and the log warn of: a cluster of two nodes, a lone witness, a split cluster, an external etcd's outage,
 * lost files and sole copies. */
#include "server/cluster/cluster_life_internal.h"

#include "admin/api/node/unreplicated.h"
#include "backup/directory.h"
#include "base/log.h"
#include "broker/control/administration.h"
#include "broker/metadata/agreed.h"
#include "server/cluster/cluster_stamp.h"

#include <string.h>

#define PAIR_RISK                                                                                  \
    "if one of them crashes, the other has no majority: nothing can be declared and no queue "     \
    "fails over"
#define PAIR_REMEDY "a third node or a witness (tokkimq --witness)"

void life_warn_of_pair(const struct roll *roll)
{
    if (roll->count == 2 && !roll->has_external_etcd)
        log_warn("the cluster has only two nodes; " PAIR_RISK, "remedy='%s'", PAIR_REMEDY);
}

void life_warn_of_lone_witness(const struct cluster_life *life, const struct roll *roll)
{
    if (roll->count == 0 && life->configuration->settings.node.is_witness)
        log_warn("this witness is in no cluster, and has no listeners for clients; let it join "
                 "one, or start it without --witness",
                 "%s", "");
}

/* The file cluster.stamp proves that this directory once had both a message store and cluster.json: only a running member
 * writes it, and a reset removes all three. */
void life_warn_of_lost_files(const struct cluster_life *life, const struct roll *roll,
                             bool is_blank)
{
    const char *directory = life_directory(life);

    if (!directory_has(directory, CLUSTER_STAMP_FILE))
        return;
    if (roll->count == 0 && !is_blank)
        log_warn("this node was in a cluster, but its cluster.json is gone, so it starts alone. "
                 "Other nodes' queues look empty here, and what clients send here can be lost when "
                 "it rejoins. Unless that is intended, stop it and put the file back",
                 "path='%s'", directory);
    else if (roll->count > 0 && is_blank)
        log_warn("this node has its cluster's files, but its message store is gone, so its "
                 "unreplicated queues start empty. If the store's files still exist, stop the node "
                 "and restore the whole data directory",
                 "path='%s'", directory);
}

/* It does not run in this cluster, whatever it says of itself. */
static void mark_foreign(json_t *node, const char *name)
{
    json_object_del(node, "status");
    json_object_set_new(
        node, "warning",
        json_sprintf(
            "SPLIT CLUSTER: %s runs with another cluster generation and shares nothing with this "
            "node. After force_boot, restart the nodes that were not forced. Otherwise, or if they "
            "had lost their data, run stop_app, force_reset, join_cluster and start_app on the "
            "side that you give up.",
            name));
}

/* A single node has no row, so it gets one for this warning. */
static void warn_of_outsiders(struct cluster_life *life, const struct node *node, json_t *own,
                              json_t *nodes)
{
    char names[AWAITED_MAX];
    const char *earlier = json_string_in(own, "warning");

    pthread_mutex_lock(&life->mutex);
    memcpy(names, life->outsiders, sizeof names);
    pthread_mutex_unlock(&life->mutex);
    if (names[0] == '\0')
        return;
    if (!own) {
        own = json_pack("{s:s, s:s}", "name", life_name(life), "type", "disc");
        json_array_append_new(nodes, own);
    }
    json_object_set_new(
        own, "warning",
        json_sprintf("SPLIT CLUSTER: peer discovery lists nodes that run apart from this one, and "
                     "share nothing with it: %s. Save the messages of the side that you give up, "
                     "and run stop_app, force_reset, join_cluster and start_app there.%s%s%s",
                     names,
                     node && node_yields_to_older_cluster(node)
                         ? " This node is paused until then, or until it restarts."
                         : "",
                     earlier[0] ? " " : "", earlier));
}

void life_add_warnings(struct cluster_life *life, const struct node *node, const struct roll *roll,
                       json_t *nodes)
{
    uint32_t running = 1;
    json_t *own = NULL;

    for (uint32_t i = 0; i < roll->count; i++) {
        json_t *row = json_array_get(nodes, i);
        const json_t *status = json_object_get(row, "status");
        const json_t *history = json_object_get(status, "history");
        if (strcmp(roll->nodes[i].name, life_name(life)) == 0)
            own = row;
        else if (history && (uint64_t)json_integer_value(history) != roll->cluster)
            mark_foreign(row, roll->nodes[i].name);
        else if (status)
            running++;
    }
    if (own && running == 2 && !roll->has_external_etcd)
        json_object_set_new(
            own, "warning",
            json_string("Only two nodes run; " PAIR_RISK ". Start " PAIR_REMEDY "."));
    if (own && node && roll->has_external_etcd && agreed_lacks_majority(node))
        json_object_set_new(
            own, "warning",
            json_string("The external etcd takes no changes from this node, so "
                        "nothing can be declared and no queue fails over: see the node's log."));
    warn_of_outsiders(life, node, own, nodes);
}

void cluster_life_note_sole_copies(struct cluster_life *life, const struct node *node)
{
    json_t *rows = node ? unreplicated_find_sole_copies(node) : NULL;

    for (size_t i = 0; i < json_array_size(rows); i++)
        log_warn("a delayed exchange has no replicas; keep the data directory of its node",
                 "reason=\"%s\"", json_string_in(json_array_get(rows, i), "warning"));
    pthread_mutex_lock(&life->mutex);
    json_decref(life->sole_copies);
    life->sole_copies = rows;
    pthread_mutex_unlock(&life->mutex);
}
