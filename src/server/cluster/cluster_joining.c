/* SPDX-License-Identifier: Apache-2.0 */
/* A stopped node joins or leaves a cluster by asking a running one. */
#include "server/cluster/cluster_tasks_internal.h"

#include "admin/json/json.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/state/peer_versions.h"

#include <stdio.h>
#include <string.h>

/* The other node may have to begin a cluster first. */
#define ADMIT_MS 90000U

/* Have one of the others do it. Takes `body`. False: none of them can, and `reply` says why. */
static bool ask_any(const struct errand *errand, const struct roll *roll, const char *path,
                    json_t *body, struct neighbour_reply *reply)
{
    const struct neighbour_request request = {"POST", path, body, ADMIT_MS};
    uint32_t count;
    struct neighbour *others = cluster_life_others(errand->life, roll, &count);
    bool is_done = false;

    *reply = (struct neighbour_reply){0};
    for (uint32_t i = 0; i < count && !is_done && errand->life->neighbours; i++) {
        json_decref(reply->body);
        neighbour_ask(errand->life->neighbours, &others[i], &request, reply);
        is_done = neighbour_has_done(reply);
    }
    json_decref(body);
    mem_free(others);
    return is_done;
}

int task_leave(const struct errand *errand)
{
    struct neighbour_reply reply = {0};
    struct roll roll;
    int rc = 0;

    if (errand_node_runs(errand))
        return ERR_STOPPED;
    cluster_life_roll(errand->life, &roll);
    if (roll.count > 1 && !ask_any(errand, &roll, "/api/cluster/dismiss",
                                   json_pack("{s:s}", "node", errand_own_name(errand)), &reply))
        rc = errand_decline(errand, ERR_REFUSED,
                            "no other node of its cluster can record the reset: %s. Start them; if "
                            "they wait for this node, run 'start_app' here. "
                            "'force_reset' resets it anyway, and loses the confirmed messages that "
                            "only this node has",
                            reply.error);
    json_decref(reply.body);
    roll_fini(&roll);
    return rc;
}

/* RabbitMQ's words, as scripts may look for them. */
static int tell_unreachable(const struct errand *errand, const char *name, const char *error)
{
    return errand_decline(
        errand, ERR_NOT_FOUND,
        "unable to perform an operation on node '%s'. Please see diagnostics information "
        "and suggestions below.\n\nMost common reasons for this are:\n\n"
        " * Target node is unreachable (e.g. due to hostname resolution, TCP connection or "
        "firewall issues)\n * The cookies of the nodes differ\n"
        " * Target node is not running\n\nattempted to contact: [%s]: %s",
        name, name, error);
}

/* The node `name` may have answered through its local socket. The way that cluster nodes take is tried before the
 * admission, because that turns a single node into a cluster for good. Nodes before 0.12.0 do not tell their port. */
static int check_stated_port(const struct errand *errand, const char *name, const json_t *answer)
{
    json_int_t port = json_integer_value(json_object_get(answer, "port"));

    if (port <= 0 || port > UINT16_MAX)
        return 0;
    return errand_check_reach(errand,
                              &(struct neighbour){name, node_name_host(name), (uint16_t)port});
}

/* Who the cluster of `name` has. */
static int ask_roll(const struct errand *errand, const char *name, struct roll *out)
{
    const struct neighbour neighbour = {.name = name};
    const struct neighbour_request request = {"GET", "/api/cluster/roll", NULL, ASK_MS};
    struct neighbour_reply reply;
    const char *who;
    int rc = 0;

    *out = (struct roll){0};
    neighbour_ask(errand->life->neighbours, &neighbour, &request, &reply);
    who = json_string_value(json_object_get(reply.body, "node"));
    if (!neighbour_has_done(&reply))
        rc = tell_unreachable(errand, name, reply.error);
    else if (!who || strcmp(who, name) != 0)
        rc = tell_unreachable(errand, name, "another node answers there");
    else if (life_compare_cookies(errand->life, name, reply.error) != 0)
        rc = tell_unreachable(errand, name, reply.error);
    else if (!json_is_true(json_object_get(reply.body, "running")))
        rc = errand_decline(errand, ERR_REFUSED, "mnesia_not_running");
    else
        rc = check_stated_port(errand, name, reply.body);
    if (rc == 0)
        roll_read(reply.body, out);
    json_decref(reply.body);
    return rc;
}

static json_t *describe_self(const struct cluster_life *life, const char *type, bool is_new)
{
    return json_pack("{s:s, s:s, s:i, s:s, s:b, s:b, s:b, s:i, s:i, s:o}", "name", life_name(life),
                     "host", life_host(life), "port", door_port(life->door), "type",
                     life->configuration->settings.node.is_witness ? "witness" : type, "is_new",
                     is_new, "external_etcd", life_has_external_etcd(life), "by_discovery",
                     life->seeking != SEEKING_NOT, "version", PEER_VERSION_OWN, "level",
                     (int)life->configuration->settings.node.level, "tags",
                     json_of_table(life->configuration->settings.node.tags));
}

int life_ask_admission(const struct cluster_life *life, const char *name, const char *type,
                       struct roll *roll, char error[NEIGHBOUR_ERROR_MAX])
{
    const struct neighbour neighbour = {.name = name};
    json_t *self = describe_self(life, type, true);
    const struct neighbour_request request = {"POST", "/api/cluster/admit", self, ADMIT_MS};
    struct neighbour_reply reply;

    neighbour_ask(life->neighbours, &neighbour, &request, &reply);
    roll_read(neighbour_has_done(&reply) ? reply.body : NULL, roll);
    memcpy(error, reply.error, sizeof reply.error);
    json_decref(reply.body);
    json_decref(self);
    if (roll_find(roll, life_name(life)))
        return 0;
    /* An older release answers with an outdated list while its disk is full. With that list, this node could never start. */
    if (error[0] == '\0')
        (void)snprintf(error, NEIGHBOUR_ERROR_MAX,
                       "node %s does not list this node yet; check its disk, and try again", name);
    roll_fini(roll);
    *roll = (struct roll){0};
    return ERR_REFUSED;
}

/* Takes back an admission that this node cannot follow. */
static void withdraw(const struct errand *errand, const struct roll *joined)
{
    struct neighbour_reply reply;

    if (!ask_any(errand, joined, "/api/cluster/dismiss",
                 json_pack("{s:s}", "node", errand_own_name(errand)), &reply))
        log_warn("the join has failed, but the other cluster still lists this node; run "
                 "'rabbitmqctl forget_cluster_node' there",
                 "error='%s'", reply.error);
    json_decref(reply.body);
}

static int check_way_there(const struct errand *errand, const struct roll *joined, const char *name)
{
    const struct roll_node *other = roll_find(joined, name);

    return other ? errand_check_reach(errand, &(struct neighbour){name, other->host, other->port})
                 : 0;
}

static bool share_another_node(const struct errand *errand, const struct roll *ours,
                               const struct roll *theirs)
{
    for (uint32_t i = 0; i < ours->count; i++)
        if (strcmp(ours->nodes[i].name, errand_own_name(errand)) != 0 &&
            roll_find(theirs, ours->nodes[i].name))
            return true;
    return false;
}

/* Fills `joined`. Leaving a cluster deletes this node's queues there, so it comes last. But a node that is on both lists would take
 * the goodbye for one from the new cluster, so then it comes first. */
static int change_cluster(const struct errand *errand, const char *name, const struct roll *ours,
                          const struct roll *theirs, struct roll *joined)
{
    bool leaves_first = share_another_node(errand, ours, theirs);
    int rc = leaves_first ? task_leave(errand) : 0;

    if (rc == 0)
        rc = life_ask_admission(errand->life, name, errand_text(errand, "type"), joined,
                                errand->answer->reason);
    if (rc != 0)
        return rc;
    rc = check_way_there(errand, joined, name);
    if (rc == 0 && !leaves_first)
        rc = task_leave(errand);
    /* A node that was listed before has lost its disk, and its queues wait for it. */
    if (rc != 0 && !roll_find(theirs, errand_own_name(errand)))
        withdraw(errand, joined);
    return rc;
}

/* The others know of it first: if this ends half-way, it can be done again. */
static int join_at(const struct errand *errand, const char *name, const struct roll *ours,
                   const struct roll *theirs)
{
    char error[MEMBER_ERROR_MAX];
    struct roll roll = {0};
    int rc;

    if (!life_has_external_etcd(errand->life) && member_check(errand_own_name(errand), error) != 0)
        return errand_decline(errand, ERR_REFUSED, "%s", error);
    rc = change_cluster(errand, name, ours, theirs, &roll);
    if (rc != 0) {
        roll_fini(&roll);
        return rc;
    }
    rc = errand->erase(errand->life->context);
    if (rc == 0)
        rc = cluster_life_set_roll(errand->life, &roll);
    roll_fini(&roll);
    return rc == 0
               ? 0
               : errand_decline(errand, ERR_REFUSED, "%s; see the log for details", err_text(rc));
}

/* The node that a stopped one is told to ask. */
static int read_other_node(const struct errand *errand, char name[NODE_NAME_MAX])
{
    char error[MEMBER_ERROR_MAX];

    name[0] = '\0';
    if (errand_node_runs(errand))
        return ERR_STOPPED;
    if (life_check_door(errand->life, error) != 0)
        return errand_decline(errand, ERR_REFUSED, "%s", error);
    return errand_node_name(errand, "node", name)
               ? 0
               : errand_decline(errand, ERR_USAGE, "The request needs a node");
}

int task_join(const struct errand *errand)
{
    char name[NODE_NAME_MAX];
    struct roll theirs;
    struct roll ours;
    bool is_member;
    int rc;

    rc = read_other_node(errand, name);
    if (rc != 0)
        return rc;
    if (strcmp(name, errand_own_name(errand)) == 0)
        return errand_decline(errand, ERR_EXISTS, "Error: cannot cluster node with itself: %s",
                              name);
    rc = ask_roll(errand, name, &theirs);
    if (rc != 0)
        return rc;
    cluster_life_roll(errand->life, &ours);
    is_member = theirs.cluster == ours.cluster && roll_find(&theirs, errand_own_name(errand)) &&
                roll_find(&ours, name);
    if (is_member)
        errand->answer->json = json_pack("{s:b}", "already_member", 1);
    else
        rc = join_at(errand, name, &ours, &theirs);
    roll_fini(&theirs);
    roll_fini(&ours);
    return rc;
}

/* Only a start changes the history of a member (cluster_history.c). */
static int take_nodes(struct cluster_life *life, struct roll *theirs)
{
    struct roll ours;

    cluster_life_roll(life, &ours);
    if (ours.count > 0) {
        theirs->cluster = ours.cluster;
        theirs->generation = ours.generation;
    }
    roll_fini(&ours);
    return cluster_life_set_roll(life, theirs);
}

int task_learn_from(const struct errand *errand)
{
    char name[NODE_NAME_MAX];
    struct roll theirs;
    int rc;

    rc = read_other_node(errand, name);
    if (rc != 0)
        return rc;
    rc = ask_roll(errand, name, &theirs);
    if (rc == 0 && !roll_find(&theirs, errand_own_name(errand)))
        rc = errand_decline(errand, ERR_REFUSED,
                            "Node %s is not in the cluster of node %s: join it with 'join_cluster'",
                            errand_own_name(errand), name);
    if (rc == 0)
        rc = take_nodes(errand->life, &theirs);
    roll_fini(&theirs);
    return rc;
}

int task_change_type(const struct errand *errand)
{
    const char *type = errand_text(errand, "type");
    struct neighbour_reply reply = {0};
    const struct roll_node *own;
    struct roll roll;
    int rc = 0;

    if (errand_node_runs(errand))
        return ERR_STOPPED;
    cluster_life_roll(errand->life, &roll);
    own = roll_find(&roll, errand_own_name(errand));
    if (!own || roll.count == 1) {
        rc = errand_decline(errand, ERR_REFUSED,
                            "Cannot change the type of a node that is not clustered");
    } else if (own->is_ram == (strcmp(type, "ram") == 0)) {
        errand->answer->json = json_pack("{s:b}", "already", 1);
    } else if (ask_any(errand, &roll, "/api/cluster/admit",
                       describe_self(errand->life, type, false), &reply)) {
        roll_fini(&roll);
        roll_read(reply.body, &roll);
        rc = take_nodes(errand->life, &roll);
    } else {
        rc = errand_decline(errand, ERR_REFUSED,
                            "no other node of the cluster can record the change: %s", reply.error);
    }
    json_decref(reply.body);
    roll_fini(&roll);
    return rc;
}
