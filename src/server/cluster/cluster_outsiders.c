/* SPDX-License-Identifier: Apache-2.0 */
/* A registry or a node that does not answer proves nothing. It causes no warning here, and neither begins nor ends a pause. */
#include "server/cluster/cluster_outsiders.h"

#include "admin/json/json.h"
#include "base/chore.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/control/administration.h"
#include "broker/limits/room.h"
#include "server/cluster/cluster_life_internal.h"

#include <stdio.h>
#include <string.h>

#define LOOK_MS 10000U
#define NEW_LOOK_MS 2000U
/* A stop of the node waits for this question. */
#define QUESTION_MS 2000U
#define NEW_MS 300000U
/* A joining node learns the age of its cluster with a delay, so closer ages do not tell which side is older. */
#define AGE_ERROR_MS 2000U
/* Older releases lack these members of an answer, so their nodes are never new, and count as empty while they are single. */
#define NEW_FOR "new_for_ms"
#define HAS_QUEUES "has_queues"

/* Owner: the cluster_life. Thread: the chore's. */
struct outsider_watch {
    struct chore chore;
    struct cluster_life *life;
    struct node *node;
    uint32_t node_count; /* The cluster had so many nodes at the last look. */
    /* This member of an older cluster has caused the pause, or it is "". */
    char paused_by[NODE_NAME_MAX];
    bool has_closed_all;
};

struct findings {
    char names[AWAITED_MAX];
    char older[NODE_NAME_MAX]; /* This is one of them that belongs to an older cluster, or "". */
};

/* ---- the age of the cluster ---- */

static uint64_t new_for_ms(const struct cluster_life *life)
{
    uint64_t until_ms = atomic_load(&life->new_until_ms);

    return until_ms - MIN(until_ms, clock_mono_ms());
}

static void stay_new_for(struct cluster_life *life, uint64_t ms)
{
    atomic_store(&life->new_until_ms, clock_mono_ms() + ms);
}

void cluster_outsiders_note_founding(struct cluster_life *life)
{
    stay_new_for(life, NEW_MS);
}

void cluster_outsiders_note_joining(struct cluster_life *life, const json_t *answer)
{
    stay_new_for(life, MIN(json_count(answer, NEW_FOR), (uint64_t)NEW_MS));
}

void cluster_outsiders_describe(const struct cluster_life *life, const struct node *node,
                                json_t *answer)
{
    json_object_set_new(answer, NEW_FOR, json_integer((json_int_t)new_for_ms(life)));
    json_object_set_new(answer, HAS_QUEUES, json_boolean(node && node_count_queues(node) > 0));
}

/* ---- finding them ---- */

/* A node that has just joined may not be on this node's list yet, but it has the cluster's number. */
static bool is_of_another_cluster(struct cluster_life *life, const json_t *answer)
{
    struct roll theirs;
    struct roll ours;
    bool is_other;

    roll_read(answer, &theirs);
    cluster_life_roll(life, &ours);
    is_other = theirs.count > 0 && theirs.cluster != ours.cluster;
    roll_fini(&ours);
    roll_fini(&theirs);
    return is_other;
}

/* A member may have messages also while it waits for its other nodes. A single node without queues is usually one that a
 * script has started, and is about to let join. */
static bool may_have_messages(const char *name, const json_t *answer)
{
    const struct roll_node *member;
    struct roll roll;
    bool may_have;

    roll_read(answer, &roll);
    member = roll_find(&roll, name);
    may_have = member ? !member->is_witness : json_is_true(json_object_get(answer, HAS_QUEUES));
    roll_fini(&roll);
    return may_have;
}

static void judge_node(struct cluster_life *life, const char *name, const json_t *answer,
                       struct findings *found)
{
    enum sighting seen = sighting_of(name, answer);
    bool is_foreign = seen != SIGHTING_SILENT && is_of_another_cluster(life, answer);
    uint64_t own_ms = new_for_ms(life);
    bool is_older = (is_foreign || seen == SIGHTING_SINGLE) && may_have_messages(name, answer) &&
                    json_count(answer, NEW_FOR) < own_ms - MIN(own_ms, (uint64_t)AGE_ERROR_MS);
    bool runs_apart = seen == SIGHTING_SINGLE || (seen == SIGHTING_MEMBER && is_foreign);

    if (is_older)
        (void)snprintf(found->older, sizeof found->older, "%s", name);
    /* Other backends may still list a node that has left on purpose. */
    if (is_older || (runs_apart && life->registration))
        awaited_add(found->names, name);
}

/* The nodes on this cluster's list are left out, because cluster_status compares their histories. The caller frees the
 * result, which borrows from `names`. */
static struct neighbour *unknown_among(const struct cluster_life *life, const struct roll *roll,
                                       const json_t *names, uint32_t *count)
{
    struct neighbour *unknown = mem_alloc_zero((json_array_size(names) + 1) * sizeof *unknown);

    *count = 0;
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));

        if (strcmp(name, life_name(life)) != 0 && !roll_find(roll, name))
            unknown[(*count)++].name = name;
    }
    return unknown;
}

static void find_outsiders(struct cluster_life *life, const struct roll *roll,
                           struct findings *found)
{
    const struct neighbour_request question = {"GET", "/api/cluster/roll", NULL, QUESTION_MS};
    char error[DISCOVERY_ERROR_MAX];
    json_t *names = discovery_list(life_formation(life), life_name(life), error);
    uint32_t count;
    struct neighbour *unknown = unknown_among(life, roll, names, &count);
    struct neighbour_reply *replies = mem_alloc_zero((count + 1) * sizeof *replies);

    if (count > 0)
        neighbours_ask(life->neighbours, unknown, count, &question, replies);
    for (uint32_t i = 0; i < count; i++) {
        judge_node(life, unknown[i].name, replies[i].body, found);
        json_decref(replies[i].body);
    }
    mem_free(replies);
    mem_free(unknown);
    json_decref(names);
}

static void set_outsiders(struct cluster_life *life, const char names[AWAITED_MAX])
{
    pthread_mutex_lock(&life->mutex);
    memcpy(life->outsiders, names, sizeof life->outsiders);
    pthread_mutex_unlock(&life->mutex);
}

/* ---- pausing ---- */

/* A paused node stays as new as can be. So the nodes that join it pause too, and the other side never does. */
static void keep_paused(struct outsider_watch *watch)
{
    stay_new_for(watch->life, NEW_MS);
    if (watch->has_closed_all)
        return;
    watch->has_closed_all = node_pause(watch->node, SUSPENDED_BY_OLDER_CLUSTER, YIELDING_TEXT);
    node_tell_watcher(watch->node); /* Its shovels and federation links stop. */
}

static void end_pause(struct outsider_watch *watch)
{
    int rc = listeners_resume(watch->node, SUSPENDED_BY_OLDER_CLUSTER);

    if (rc != 0) {
        log_warn_rarely("this node cannot open its listeners after a pause, and tries again",
                        "error='%s'", err_text(rc));
        return;
    }
    log_info("the node of the older cluster has joined this one, so this node is no longer paused",
             "node=%s", watch->paused_by);
    watch->paused_by[0] = '\0';
    watch->has_closed_all = false;
    node_tell_watcher(watch->node);
}

/* The older cluster's nodes usually restart during the repair, so their silence must not end the pause. */
static void update_pause(struct outsider_watch *watch, const struct roll *roll, const char *older)
{
    if (older[0] != '\0' && watch->paused_by[0] == '\0')
        log_error(
            "this node closes its listeners, connections and links, because it has just "
            "formed a second cluster beside an older one. To keep the older one, repair it, and "
            "then run stop_app, force_reset, join_cluster and start_app here. To keep this "
            "one, or to save messages that it has taken, restart its nodes. The pause also ends "
            "when the older node joins without its data",
            "older_node=%s", older);
    if (older[0] != '\0')
        (void)snprintf(watch->paused_by, sizeof watch->paused_by, "%s", older);
    if (watch->paused_by[0] == '\0')
        return;
    if (roll_find(roll, watch->paused_by))
        end_pause(watch);
    else
        keep_paused(watch);
}

/* ---- the thread ---- */

static uint32_t look(void *context)
{
    struct outsider_watch *watch = context;
    struct cluster_life *life = watch->life;
    struct findings found = {0};
    struct roll roll;

    cluster_life_roll(life, &roll);
    if (roll.count < watch->node_count)
        stay_new_for(life, 0);
    watch->node_count = roll.count;
    if (life->registration || new_for_ms(life) > 0)
        find_outsiders(life, &roll, &found);
    update_pause(watch, &roll, found.older);
    roll_fini(&roll);
    if (found.names[0] == '\0') /* A pause stays visible while its cause is silent. */
        awaited_add(found.names, watch->paused_by);
    set_outsiders(life, found.names);
    if (found.names[0] != '\0')
        log_warn_rarely("SPLIT CLUSTER: peer discovery lists nodes that run apart from this one; "
                        "see 'rabbitmqctl cluster_status'",
                        "nodes='%s'", found.names);
    return new_for_ms(life) > 0 ? NEW_LOOK_MS : LOOK_MS;
}

void cluster_outsiders_start(struct cluster_life *life, struct node *node)
{
    struct outsider_watch *watch;
    int rc;

    if (!life->neighbours || (!life->registration && new_for_ms(life) == 0))
        return;
    watch = mem_alloc(sizeof *watch);
    *watch = (struct outsider_watch){
        .chore = {.name = "outsiders", .run = look, .context = watch}, .life = life, .node = node};
    rc = chore_start(&watch->chore);
    if (rc == 0) {
        life->outsider_watch = watch;
        return;
    }
    log_warn("peer discovery: this node will not notice a second cluster until it restarts",
             "error='%s'", err_text(rc));
    mem_free(watch);
}

void cluster_outsiders_stop(struct cluster_life *life)
{
    const char none[AWAITED_MAX] = "";

    if (life->outsider_watch)
        chore_stop(&life->outsider_watch->chore);
    mem_free(life->outsider_watch);
    life->outsider_watch = NULL;
    stay_new_for(life, 0);
    set_outsiders(life, none);
}
