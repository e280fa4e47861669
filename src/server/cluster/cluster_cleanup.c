/* SPDX-License-Identifier: Apache-2.0 */
/* Removing a node deletes the queues that only it had, so every doubt keeps it: the list must name this node itself,
 * the other must be missing at two checks in a row, and a majority of the cluster must agree. */
#include "server/cluster/cluster_cleanup.h"

#include "admin/json/json.h"
#include "base/clock.h"
#include "base/err.h"
#include "server/cluster/cluster_life_internal.h"
#include "server/cluster/cluster_tasks.h"

#include <string.h>

#define INTERVAL_DEFAULT_S 60U

/* A node that an administrator has stopped with stop_app still answers. */
static bool is_unreachable(struct cluster_life *life, struct node *node,
                           const struct roll_node *other)
{
    const struct neighbour neighbour = {other->name, other->host, other->port};
    const struct neighbour_request request = {"GET", "/api/cluster/roll", NULL, ASK_MS};
    struct neighbour_reply reply;
    bool is_silent;

    if (strcmp(other->name, life_name(life)) == 0 || peer_is_heard(node, other->home))
        return false;
    neighbour_ask(life->neighbours, &neighbour, &request, &reply);
    is_silent = sighting_of(other->name, reply.body) == SIGHTING_SILENT;
    json_decref(reply.body);
    return is_silent;
}

/* Returns the caller's list, or NULL if it proves nothing. */
static json_t *list_nodes(const struct cluster_life *life)
{
    char error[DISCOVERY_ERROR_MAX] = "it does not list this node";
    json_t *names = discovery_list(life_formation(life), life_name(life), error);

    if (json_has_string(names, life_name(life)))
        return names;
    log_warn_rarely("node cleanup keeps an unreachable node, because peer discovery has failed. "
                    "Check the discovery backend",
                    "error='%s'", error);
    json_decref(names);
    return NULL;
}

static void find_absent(struct cluster_life *life, struct node *node, struct roll *out)
{
    json_t *names = NULL;
    struct roll all;

    cluster_life_roll(life, &all);
    for (uint32_t i = 0; i < all.count; i++) {
        if (!is_unreachable(life, node, &all.nodes[i]))
            continue;
        if (!names && !(names = list_nodes(life)))
            break;
        if (!json_has_string(names, all.nodes[i].name))
            roll_add(out, &all.nodes[i]);
    }
    json_decref(names);
    roll_fini(&all);
}

static void remove_node(struct cluster_life *life, struct node *node, const char *name)
{
    json_t *order = json_pack("{s:s}", "node", name);
    struct cluster_answer answer = {0};
    int rc = cluster_task_run(life, CLUSTER_DISMISS, node, order, NULL, &answer);

    if (rc != 0)
        log_warn("node cleanup cannot remove a node, and tries again at its next check",
                 "name=%s reason='%s'", name, answer.reason[0] ? answer.reason : err_text(rc));
    json_decref(answer.json);
    json_decref(order);
}

bool cluster_cleanup_is_due(const struct cluster_cleanup *cleanup, const struct cluster_life *life)
{
    const struct discovery_settings *settings = life_formation(life);

    return (settings->cleanup_interval_s > 0 || !settings->cleanup_only_warns) &&
           life->neighbours && discovery_is_complete(settings, life_name(life)) &&
           clock_mono_ms() >= cleanup->due_ms;
}

void cluster_cleanup_run(struct cluster_cleanup *cleanup, struct cluster_life *life,
                         struct node *node)
{
    const struct discovery_settings *settings = life_formation(life);
    uint64_t interval_s =
        settings->cleanup_interval_s > 0 ? settings->cleanup_interval_s : INTERVAL_DEFAULT_S;
    struct roll absent = {0};

    find_absent(life, node, &absent);
    for (uint32_t i = 0; i < absent.count; i++) {
        const struct roll_node *other = &absent.nodes[i];
        if (!settings->cleanup_only_warns && roll_find_home(&cleanup->absent, other->home))
            remove_node(life, node, other->name);
        else
            log_warn("a node is unreachable, and peer discovery does not list it. Start it, or "
                     "remove it with forget_cluster_node",
                     "name=%s removed_at_next_check=%s", other->name,
                     settings->cleanup_only_warns ? "false" : "true");
    }
    roll_fini(&cleanup->absent);
    cleanup->absent = absent;
    cleanup->due_ms = clock_mono_ms() + 1000 * interval_s;
}

void cluster_cleanup_fini(struct cluster_cleanup *cleanup)
{
    roll_fini(&cleanup->absent);
}
