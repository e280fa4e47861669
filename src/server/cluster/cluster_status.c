/* SPDX-License-Identifier: Apache-2.0 */
/* What this node tells tools and other nodes about its cluster. */
#include "server/cluster/cluster_tasks_internal.h"

#include "admin/api/node/unreplicated.h"
#include "admin/json/json.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/thread.h"
#include "server/cluster/cluster_outsiders.h"

int task_show(const struct errand *errand)
{
    struct roll roll;
    uint64_t place;

    cluster_life_follow(errand->life, errand->node);
    place = atomic_load(&errand->life->roll_place);
    cluster_life_roll(errand->life, &roll);
    errand->answer->json = roll_write(&roll);
    json_object_set_new(errand->answer->json, "place", json_integer((json_int_t)place));
    json_object_update_new(errand->answer->json,
                           json_pack("{s:i, s:s, s:b, s:o}", "seeking", (int)errand->life->seeking,
                                     "node", errand_own_name(errand), "running",
                                     errand->node != NULL, "links",
                                     cluster_life_links(errand->life, errand->node)));
    if (errand->life->door) /* The list of a single node is empty, so it does not tell the port. */
        json_object_set_new(errand->answer->json, "port",
                            json_integer(door_port(errand->life->door)));
    cluster_outsiders_describe(errand->life, errand->node, errand->answer->json);
    if (!errand->node && roll.count > 0)
        json_object_set_new(errand->answer->json, "standing",
                            standing_describe(errand->life, &roll));
    roll_fini(&roll);
    return 0;
}

/* A node that hangs holds up both its status and its vote, so the voters are asked at the same time as the nodes. */
struct vote_survey {
    const struct errand *errand;
    json_t *voters;
};

static void *survey_votes(void *context)
{
    struct vote_survey *survey = context;

    survey->voters = life_describe_voters(survey->errand->life, survey->errand->node, true);
    return NULL;
}

/* Sets "etcd_vote" to "online" or "missing", except on nodes that need no vote. */
static void add_votes(const json_t *voters, json_t *nodes)
{
    const json_t *member;
    json_t *node;
    size_t i;
    size_t k;

    json_array_foreach(nodes, i, node)
    {
        const json_t *name = json_object_get(node, "name");

        json_array_foreach(json_object_get(voters, "members"), k, member)
        {
            if (json_equal(json_object_get(member, "name"), name) &&
                json_object_get(member, "term"))
                json_object_set_new(node, "etcd_vote", json_string("online"));
        }
        if (json_has_value(json_object_get(voters, "missing"), name))
            json_object_set_new(node, "etcd_vote", json_string("missing"));
    }
}

int task_status(const struct errand *errand)
{
    const struct neighbour_request request = {"GET", "/api/node/status", NULL, ASK_MS};
    struct neighbour_reply *replies;
    struct neighbour *others;
    struct roll roll;
    json_t *nodes;
    uint32_t count;
    struct vote_survey survey = {.errand = errand};
    pthread_t thread;
    bool has_thread;

    cluster_life_follow(errand->life, errand->node);
    cluster_life_roll(errand->life, &roll);
    others = cluster_life_others(errand->life, &roll, &count);
    replies = mem_alloc_zero((count + 1) * sizeof *replies);
    nodes = roll_describe(&roll);
    has_thread =
        !roll.has_external_etcd && thread_start(&thread, "votes", survey_votes, &survey) == 0;
    if (count > 0)
        neighbours_read(errand->life->neighbours, others, count, &request, replies);
    for (uint32_t i = 0; i < count; i++) {
        size_t at = (size_t)(roll_find(&roll, others[i].name) - roll.nodes);
        if (neighbour_has_done(&replies[i]))
            json_object_set(json_array_get(nodes, at), "status", replies[i].body);
        json_decref(replies[i].body);
    }
    life_add_warnings(errand->life, errand->node, &roll, nodes);
    if (has_thread)
        pthread_join(thread, NULL);
    else if (!roll.has_external_etcd)
        (void)survey_votes(&survey);
    add_votes(survey.voters, nodes);
    json_decref(survey.voters);
    mem_free(replies);
    mem_free(others);
    roll_fini(&roll);
    errand->answer->json = nodes;
    return 0;
}

int task_sole_copies(const struct errand *errand)
{
    struct cluster_life *life = errand->life;

    if (errand->node) {
        errand->answer->json = unreplicated_find_sole_copies(errand->node);
        return 0;
    }
    pthread_mutex_lock(&life->mutex);
    errand->answer->json = life->sole_copies ? json_deep_copy(life->sole_copies) : json_array();
    pthread_mutex_unlock(&life->mutex);
    return 0;
}

int task_awaited(const struct errand *errand)
{
    const struct awaited_nodes *awaited = &errand->life->awaited;

    pthread_mutex_lock(&errand->life->mutex);
    errand->answer->json =
        json_pack("{s:s*}", "waits_for", awaited->names[0] ? awaited->names : NULL);
    if (awaited->without_data[0] != '\0')
        json_object_set_new(
            errand->answer->json, "advice",
            json_sprintf("these nodes run without their data: %s; " WITHOUT_DATA_ADVICE,
                         awaited->without_data));
    pthread_mutex_unlock(&errand->life->mutex);
    return 0;
}

int task_discover(const struct errand *errand)
{
    errand->answer->json = discovery_list(life_formation(errand->life), errand_own_name(errand),
                                          errand->answer->reason);
    return errand->answer->json ? 0 : ERR_REFUSED;
}
