/* SPDX-License-Identifier: Apache-2.0 */
/* Checks the cookies and ports of other nodes, before a join erases this node's data and while a start waits for its cluster. */
#include "server/cluster/cluster_life_internal.h"

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"

#include <stdio.h>
#include <string.h>

/* On a busy machine the first handshake may time out, because both sides derive their keys in it. */
#define DOOR_TRIES 2U

int life_compare_cookies(const struct cluster_life *life, const char *name,
                         char error[NEIGHBOUR_ERROR_MAX])
{
    const struct neighbour neighbour = {.name = name};
    const struct neighbour_request request = {"GET", "/api/node/cookie-hash", NULL, ASK_MS};
    struct neighbour_reply reply;
    char ours[COOKIE_HASH_MAX];
    const char *theirs;
    bool do_differ;

    neighbour_ask(life->neighbours, &neighbour, &request, &reply);
    theirs = json_string_value(json_object_get(reply.body, "value"));
    cookie_hash(life->cookie, ours);
    do_differ = theirs && ours[0] != '\0' && strcmp(theirs, ours) != 0;
    json_decref(reply.body);
    if (!do_differ)
        return 0;
    (void)snprintf(error, NEIGHBOUR_ERROR_MAX, NEIGHBOUR_OTHER_COOKIE);
    return ERR_REFUSED;
}

int life_try_door(const struct cluster_life *life, const struct neighbour *other,
                  char error[NEIGHBOUR_ERROR_MAX])
{
    const struct neighbour_request request = {"GET", "/api/cluster/roll", NULL, ASK_MS};
    struct neighbour_reply reply = {0};
    enum sighting seen;

    for (uint32_t i = 0; i < DOOR_TRIES && reply.status == 0; i++)
        neighbour_ask_at_door(life->neighbours, other, &request, &reply);
    seen = sighting_of(other->name, reply.body);
    json_decref(reply.body);
    if (seen != SIGHTING_SILENT)
        return 0;
    (void)snprintf(error, NEIGHBOUR_ERROR_MAX, "%s",
                   neighbour_has_done(&reply) ? "another node answers there" : reply.error);
    return ERR_REFUSED;
}

/* ---- a start that waits ---- */

/* Only a running node has told the cluster of its port, so that the voters of etcd are found there too. */
static bool follow_port(struct roll *roll, const char *name, const json_t *answer)
{
    struct roll_node *known = &roll->nodes[roll_find(roll, name) - roll->nodes];
    const struct roll_node *told;
    struct roll theirs;
    bool has_moved;

    if (sighting_of(name, answer) != SIGHTING_MEMBER)
        return false;
    roll_read(answer, &theirs);
    told = roll_find(&theirs, name);
    has_moved = told && told->home == known->home && told->port != known->port &&
                (theirs.cluster == roll->cluster || theirs.generation > roll->generation);
    if (has_moved) {
        log_info("a node of the cluster has another distribution port now",
                 "node=%s port=%u former_port=%u", name, told->port, known->port);
        known->port = told->port;
    }
    roll_fini(&theirs);
    return has_moved;
}

static void warn_of_cookie(const struct cluster_life *life, const char *name,
                           struct neighbour_reply *reply)
{
    if (reply->status != 0 ? life_compare_cookies(life, name, reply->error) != 0
                           : strcmp(reply->error, NEIGHBOUR_OTHER_COOKIE) == 0)
        log_warn_rarely("this node cannot rejoin its cluster, because " NEIGHBOUR_OTHER_COOKIE,
                        "node=%s", name);
}

/* etcd finds its other voters at the ports that a majority has agreed on. */
static void warn_of_own_port(const struct cluster_life *life, const struct roll *roll)
{
    uint16_t known = roll_find(roll, life_name(life))->port;

    if (life->door && !roll->has_external_etcd && known != door_port(life->door))
        log_warn_rarely(
            "this node has another distribution port than its cluster knows, so it needs a "
            "majority that runs without it. If there is none, start it with its former port, "
            "and change the ports one node at a time",
            "port=%u former_port=%u", door_port(life->door), known);
}

bool life_look_for_others(const struct cluster_life *life, struct roll *roll)
{
    const struct neighbour_request request = {"GET", "/api/cluster/roll", NULL, ASK_MS};
    struct neighbour_reply *replies = mem_alloc_zero((roll->count + 1) * sizeof *replies);
    uint32_t count;
    struct neighbour *others = cluster_life_others(life, roll, &count);
    bool has_moved = false;

    for (uint32_t i = 0; i < count; i++)
        others[i].port = 0;
    if (life->neighbours)
        neighbours_ask(life->neighbours, others, count, &request, replies);
    for (uint32_t i = 0; i < count; i++) {
        has_moved |= follow_port(roll, others[i].name, replies[i].body);
        warn_of_cookie(life, others[i].name, &replies[i]);
        json_decref(replies[i].body);
    }
    if (!has_moved)
        warn_of_own_port(life, roll);
    mem_free(others);
    mem_free(replies);
    return has_moved;
}
