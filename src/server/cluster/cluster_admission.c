/* SPDX-License-Identifier: Apache-2.0 */
/* A running node changes the list of nodes: it admits, dismisses and forgets others. */
#include "server/cluster/cluster_tasks_internal.h"

#include "admin/json/json.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "broker/metadata/agreed.h"
#include "broker/state/peer_versions.h"
#include "server/settings/cluster_settings.h"

#include <string.h>
#include <sys/random.h>
#include <unistd.h>

/* For the catalog to find etcd again, after this node has gone on alone. */
#define ALONE_MS 30000U
#define RETRY_US (200 * 1000)

/* Queues of a home that is gone must never be taken for those of another one. */
static uint32_t new_home(void)
{
    uint32_t home = 0;

    while (home == 0)
        if (getrandom(&home, sizeof home, 0) != (ssize_t)sizeof home)
            home = 0;
    return home;
}

static bool find_peer(struct node *node, const char *name, struct roll_node *out)
{
    const struct roll_node *found;
    struct roll listed;
    bool is_there;

    roll_from_node(node, &listed);
    found = roll_find(&listed, name);
    is_there = found != NULL;
    if (is_there)
        *out = *found;
    roll_fini(&listed);
    return is_there;
}

static int remove_voter(const struct errand *errand, const struct roll_node *peer)
{
    char error[MEMBER_ERROR_MAX];
    char door[MEMBER_URL_MAX];

    member_url(peer->host, peer->port, door);
    if (errand->life->membership && membership_forget(errand->life->membership, door, error) != 0)
        return errand_decline(errand, ERR_AGAIN, "no majority of the cluster's nodes answers: %s",
                              error);
    return 0;
}

static int remove_peer(const struct errand *errand, const char *name)
{
    struct roll_node peer;
    int rc;

    if (!find_peer(errand->node, name, &peer))
        return ERR_NOT_FOUND;
    /* A removal that is proposed takes effect whenever etcd is back, long after its command has failed. */
    if (!errand->life->membership && agreed_lacks_majority(errand->node))
        return errand_decline(errand, ERR_AGAIN, "etcd takes no changes, so no node was removed");
    if ((rc = remove_voter(errand, &peer)) != 0)
        return rc;
    rc = life_delete_node(errand->node, &peer);
    cluster_life_follow(errand->life, errand->node);
    if (rc != 0 && agreed_lacks_majority(errand->node))
        return errand_decline(errand, rc,
                              "etcd has not confirmed the removal of %s and its queues, which may "
                              "still take effect",
                              name);
    return rc;
}

/* The answer from this port of its host, or NULL. The caller's. */
static json_t *ask_roll_at(const struct errand *errand, const struct roll_node *peer, uint16_t port)
{
    const struct neighbour neighbour = {peer->name, peer->host, port};
    const struct neighbour_request request = {"GET", "/api/cluster/roll", NULL, ASK_MS};
    struct neighbour_reply reply;

    neighbour_ask(errand->life->neighbours, &neighbour, &request, &reply);
    return reply.body;
}

static bool does_run(const struct errand *errand, const struct roll_node *peer)
{
    json_t *answer = ask_roll_at(errand, peer, peer->port);
    enum sighting seen = sighting_of(peer->name, answer);

    json_decref(answer);
    return seen == SIGHTING_MEMBER || seen == SIGHTING_SINGLE;
}

static bool is_of_this_cluster(const struct errand *errand, const json_t *answer)
{
    struct roll theirs;
    bool is_ours;

    roll_read(answer, &theirs);
    is_ours = theirs.count > 0 && theirs.cluster == atomic_load(&errand->node->peers.history);
    roll_fini(&theirs);
    return is_ours;
}

/* Silence proves nothing: the node may be stopped or cut off while a second one uses its name. So the name has to lead to a node
 * without this cluster's data, at `port`, and the old one must be gone. Unless an operator joins it, it has to be blank. */
static bool has_lost_disk(const struct errand *errand, const struct roll_node *peer, uint16_t port,
                          bool is_by_operator)
{
    json_t *answer = ask_roll_at(errand, peer, peer->port);
    enum sighting seen;
    bool is_new;

    if (sighting_of(peer->name, answer) == SIGHTING_SILENT && port != peer->port) {
        json_decref(answer);
        answer = ask_roll_at(errand, peer, port);
    }
    seen = sighting_of(peer->name, answer);
    is_new = is_by_operator ? seen == SIGHTING_BUSY && !is_of_this_cluster(errand, answer)
                            : (seen == SIGHTING_BLANK || seen == SIGHTING_BLANK_WITNESS) &&
                                  !peer_is_heard(errand->node, peer->home);
    json_decref(answer);
    return is_new;
}

/* Is each of `others` but `peer` forgotten by the operator, or blank right now? A blank one is not remembered, since it may come
 * back with its disk. By home: a forgotten one may have joined anew. */
static bool are_all_gone(const struct errand *errand, const struct roll *others,
                         const struct roll_node *peer)
{
    for (uint32_t i = 0; i < others->count; i++) {
        const struct roll_node *each = &others->nodes[i];
        if (each->home == peer->home)
            continue;
        if (roll_find_home(&errand->life->given_up, each->home)
                ? does_run(errand, each)
                : !has_lost_disk(errand, each, each->port, false))
            return false;
    }
    return true;
}

/* Nodes that the operator has forgotten are deleted. Blank ones stay on the list, and find their queues when they join. */
static int go_on_alone(const struct errand *errand)
{
    struct cluster_life *life = errand->life;
    const struct roll *forgotten = &life->given_up;
    uint64_t end_ms = clock_mono_ms() + ALONE_MS;
    char error[MEMBER_ERROR_MAX];
    int rc = 0;

    if (history_go_alone(life, errand->node, error) != 0)
        return errand_decline(errand, ERR_REFUSED, "%s", error);
    while (agreed_lacks_majority(errand->node) && clock_mono_ms() < end_ms)
        usleep(RETRY_US);
    for (uint32_t i = 0; i < forgotten->count && (rc == 0 || rc == ERR_NOT_FOUND); i++)
        while ((rc = life_delete_node(errand->node, &forgotten->nodes[i])) != 0 &&
               rc != ERR_NOT_FOUND && clock_mono_ms() < end_ms)
            usleep(RETRY_US); /* until the catalog, too, has found the new majority */
    roll_fini(&life->given_up);
    cluster_life_follow(life, errand->node);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* A refused forget_cluster_node counts only while this outage lasts. If the catalog has moved on, a majority was back. */
static void drop_old_refusals(const struct errand *errand)
{
    uint64_t place = atomic_load(&errand->node->catalog_seen);

    if (place != errand->life->given_up_place)
        roll_fini(&errand->life->given_up);
    errand->life->given_up_place = place;
}

/* No majority can remove `peer`. This node goes on alone if all others are gone, too: then nobody can have another opinion. */
static int give_up(const struct errand *errand, const struct roll_node *peer, bool is_by_operator)
{
    struct roll others;
    int rc;

    if (!errand->life->membership)
        return errand_decline(errand, ERR_REFUSED, "the external etcd does not answer");
    drop_old_refusals(errand);
    (void)agreed_mark(errand->node->agreed); /* so the catalog moves as soon as it can */
    if (is_by_operator)
        roll_add(&errand->life->given_up, peer);
    cluster_life_roll(errand->life, &others);
    roll_remove(&others, errand_own_name(errand));
    if (are_all_gone(errand, &others, peer))
        rc = go_on_alone(errand);
    else
        rc = errand_decline(
            errand, ERR_REFUSED,
            "the remaining nodes have no majority. Start more of them. If all others are gone for "
            "good, forget them too, and this node continues alone. Confirmed messages that it has "
            "not received are then lost");
    roll_fini(&others);
    return rc;
}

/* A node has lost its disk, and with it its vote, which the majority may have needed. It keeps its home: so its queues come back
 * empty with their bindings, and it stays a member of replicated ones. */
static int remove_former_vote(const struct errand *errand, const struct roll_node *former,
                              uint16_t new_port)
{
    bool is_by_operator = !json_is_true(json_object_get(errand->order, "by_discovery"));
    int rc;

    if (strcmp(former->name, errand_own_name(errand)) == 0 || does_run(errand, former))
        return errand_decline(errand, ERR_REFUSED, "a node named %s runs in the cluster already",
                              former->name);
    if (!has_lost_disk(errand, former, new_port, is_by_operator))
        return errand_decline(errand, ERR_REFUSED,
                              "the cluster has another node named %s, which may still have its "
                              "data; if it is gone for good, use forget_cluster_node",
                              former->name);
    log_warn_rarely("a node rejoins without its data: its unreplicated queues are empty now; "
                    "publish their messages again if you can",
                    "name=%s", former->name);
    rc = remove_voter(errand, former);
    return rc == ERR_AGAIN ? give_up(errand, former, false) : rc;
}

/* A cluster whose nodes are all upgraded uses notes and commands at which an older node would stop. */
static int read_version(const struct errand *errand, const char *name, uint32_t *out)
{
    static const struct {
        uint32_t version;
        const char *release;
    } steps[] = {{PEER_VERSION_0_8, "0.8.0"}, {PEER_VERSION_EPHEMERAL, "0.10.0"}};
    json_int_t version = json_integer_value(json_object_get(errand->order, "version"));
    const char *needed = NULL;

    *out = version >= PEER_VERSION_0_8 && version <= UINT16_MAX ? (uint32_t)version : 0;
    for (size_t i = 0; i < ARRAY_LEN(steps); i++)
        if (*out < steps[i].version && peer_versions_are_stated(errand->node, steps[i].version))
            needed = steps[i].release;
    if (!needed)
        return 0;
    log_warn_rarely("a node of an older release was not admitted to the cluster: upgrade it first",
                    "name=%s needed=%s", name, needed);
    return errand_decline(errand, ERR_REFUSED,
                          "node %s runs a version older than %s, and all nodes of this cluster "
                          "run %s or later: upgrade it before it joins",
                          name, needed, needed);
}

/* The joining node erases its data once it is admitted, so its start must not fail for lack of a way back to it. Peer discovery
 * joins only blank nodes, whose names may resolve later. */
static int check_way_back(const struct errand *errand, const char *name, uint16_t port)
{
    const struct neighbour joiner = {name, errand_text(errand, "host"), port};
    char error[MEMBER_ERROR_MAX];

    if (!json_is_true(json_object_get(errand->order, "is_new")) ||
        json_is_true(json_object_get(errand->order, "by_discovery")))
        return 0;
    if (life_check_door(errand->life, error) != 0)
        return errand_decline(errand, ERR_REFUSED, "node %s cannot begin a cluster: %s",
                              errand_own_name(errand), error);
    return errand_check_reach(errand, &joiner);
}

/* Queues grow as soon as the new node can be reached, which is before it has stated its tags itself. That also repairs
 * tags that cannot be read here. */
static struct str read_tags(const struct errand *errand, uint8_t room[TAGS_BYTES_MAX])
{
    const json_t *tags = json_object_get(errand->order, "tags");
    struct writer table = writer_of(room, TAGS_BYTES_MAX);

    if (!json_is_object(tags) || json_write_table(tags, &table) != 0)
        return STR("");
    return str_of(room, writer_len(&table));
}

int task_admit(const struct errand *errand)
{
    json_int_t port = json_integer_value(json_object_get(errand->order, "port"));
    struct peer_facts facts = {.host = str_from_c(errand_text(errand, "host")),
                               .port = (uint16_t)port,
                               .is_ram = strcmp(errand_text(errand, "type"), "ram") == 0,
                               .is_witness = strcmp(errand_text(errand, "type"), "witness") == 0};
    char error[MEMBER_ERROR_MAX] = "";
    char name[NODE_NAME_MAX];
    uint8_t tags[TAGS_BYTES_MAX];
    struct roll_node before;
    bool replaces = false;
    int rc;

    if (!errand_node_name(errand, "name", name) || facts.host.len == 0 || port <= 0 ||
        port > UINT16_MAX)
        return errand_decline(errand, ERR_USAGE, "The request needs name, host and port");
    if (json_is_true(json_object_get(errand->order, "external_etcd")) !=
        life_has_external_etcd(errand->life))
        return errand_decline(
            errand, ERR_REFUSED,
            "cluster_formation.etcd.endpoints must be set on both nodes or on neither");
    if ((rc = read_version(errand, name, &facts.version)) != 0 ||
        (rc = check_way_back(errand, name, facts.port)) != 0)
        return rc;
    rc = cluster_life_found(errand->life, errand->node, error);
    if (rc != 0)
        return errand_decline(errand, rc, "node %s cannot begin a cluster: %s",
                              errand_own_name(errand), error);
    facts.name = str_from_c(name);
    facts.home = new_home();
    facts.tags = read_tags(errand, tags);
    facts.level = compatibility_from_number(
        (uint64_t)json_integer_value(json_object_get(errand->order, "level")));
    if (find_peer(errand->node, name, &before)) {
        facts.home = before.home;
        replaces = json_is_true(json_object_get(errand->order, "is_new"));
        if (replaces && (rc = remove_former_vote(errand, &before, facts.port)) != 0)
            return rc;
    }
    rc = cluster_life_put(errand->node, &facts, replaces ? SETTING_MUST_EXIST : SETTING_ANY);
    if (rc != 0)
        return errand_decline(errand, rc, "node %s cannot be added to the cluster: %s", name,
                              err_text(rc));
    log_info("a node joins the cluster", "name=%s", name);
    cluster_life_follow(errand->life, errand->node);
    return task_show(errand);
}

int task_dismiss(const struct errand *errand)
{
    char name[NODE_NAME_MAX];
    int rc;

    if (!errand_node_name(errand, "node", name))
        return errand_decline(errand, ERR_USAGE, "The request needs a node");
    /* The node that asks is stopped, so one that runs under its name has replaced it and must stay. Only a link
     * tells that, since a request may take an open connection to the old address. */
    if (life_has_link(errand->node, name))
        return errand_decline(errand, ERR_REFUSED, "another node named %s runs in the cluster",
                              name);
    rc = remove_peer(errand, name);
    if (rc == 0)
        log_info("a node leaves the cluster", "name=%s", name);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* ---- forget_cluster_node ---- */

int task_forget(const struct errand *errand)
{
    char name[NODE_NAME_MAX];
    struct roll_node peer;
    int rc;

    if (!errand_node_name(errand, "node", name))
        return errand_decline(errand, ERR_USAGE, "The request needs a node");
    if (!errand->node)
        return errand_decline(
            errand, ERR_REFUSED,
            "You are trying to remove a node from an offline node. That is dangerous, but "
            "can be done with the --offline flag. Please consult the manual for "
            "rabbitmqctl for more information.");
    if (strcmp(name, errand_own_name(errand)) == 0 ||
        (find_peer(errand->node, name, &peer) && does_run(errand, &peer)))
        return errand_decline(
            errand, ERR_REFUSED,
            "RabbitMQ on node %s must be stopped with 'rabbitmqctl -n %s stop_app' before "
            "it can be removed",
            name, name);
    rc = remove_peer(errand, name);
    if (rc == ERR_NOT_FOUND)
        return errand_decline(errand, ERR_REFUSED, "The node selected is not in the cluster.");
    if (rc == ERR_AGAIN)
        rc = give_up(errand, &peer, true);
    if (rc == 0)
        log_info("a node was forgotten", "name=%s", name);
    return rc;
}
