/* SPDX-License-Identifier: Apache-2.0 */
/* A registry or a node that does not answer proves nothing, and causes no warning here. */
#include "server/cluster/cluster_outsiders.h"

#include "base/chore.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "server/cluster/cluster_life_internal.h"

#include <string.h>

#define LOOK_MS 10000U
/* A stop of the node waits for this question. */
#define QUESTION_MS 2000U

static bool runs_apart(struct cluster_life *life, const char *name, const json_t *answer)
{
    enum sighting seen = sighting_of(name, answer);
    struct roll theirs;
    struct roll ours;
    bool is_apart;

    if (seen != SIGHTING_MEMBER)
        return seen == SIGHTING_SINGLE;
    /* A node that has just joined may not be on this node's list yet, but it has the cluster's number. */
    roll_read(answer, &theirs);
    cluster_life_roll(life, &ours);
    is_apart = theirs.cluster != ours.cluster;
    roll_fini(&ours);
    roll_fini(&theirs);
    return is_apart;
}

/* The nodes on this cluster's list are left out, because cluster_status compares their histories. The caller frees the
 * result, which borrows from `names`. */
static struct neighbour *unknown_among(struct cluster_life *life, const json_t *names,
                                       uint32_t *count)
{
    struct neighbour *unknown = mem_alloc_zero((json_array_size(names) + 1) * sizeof *unknown);
    struct roll roll;

    *count = 0;
    cluster_life_roll(life, &roll);
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));

        if (strcmp(name, life_name(life)) != 0 && !roll_find(&roll, name))
            unknown[(*count)++].name = name;
    }
    roll_fini(&roll);
    return unknown;
}

static void find_outsiders(struct cluster_life *life, char found[AWAITED_MAX])
{
    const struct neighbour_request request = {"GET", "/api/cluster/roll", NULL, QUESTION_MS};
    char error[DISCOVERY_ERROR_MAX];
    json_t *names = discovery_list(life_formation(life), life_name(life), error);
    uint32_t count;
    struct neighbour *unknown = unknown_among(life, names, &count);
    struct neighbour_reply *replies = mem_alloc_zero((count + 1) * sizeof *replies);

    if (count > 0)
        neighbours_ask(life->neighbours, unknown, count, &request, replies);
    for (uint32_t i = 0; i < count; i++) {
        if (runs_apart(life, unknown[i].name, replies[i].body))
            awaited_add(found, unknown[i].name);
        json_decref(replies[i].body);
    }
    mem_free(replies);
    mem_free(unknown);
    json_decref(names);
}

static void set_outsiders(struct cluster_life *life, const char found[AWAITED_MAX])
{
    pthread_mutex_lock(&life->mutex);
    memcpy(life->outsiders, found, sizeof life->outsiders);
    pthread_mutex_unlock(&life->mutex);
}

static uint32_t look(void *context)
{
    char found[AWAITED_MAX] = "";

    find_outsiders(context, found);
    set_outsiders(context, found);
    if (found[0] != '\0')
        log_warn_rarely("SPLIT CLUSTER: peer discovery lists nodes that run apart from this one; "
                        "see 'rabbitmqctl cluster_status'",
                        "nodes='%s'", found);
    return LOOK_MS;
}

void cluster_outsiders_start(struct cluster_life *life)
{
    struct chore *chore;
    int rc;

    if (!life->registration || !life->neighbours)
        return;
    chore = mem_alloc(sizeof *chore);
    *chore = (struct chore){.name = "outsiders", .run = look, .context = life};
    rc = chore_start(chore);
    if (rc == 0) {
        life->outsider_watch = chore;
        return;
    }
    log_warn("peer discovery: this node will not notice a second cluster until it restarts",
             "error='%s'", err_text(rc));
    mem_free(chore);
}

void cluster_outsiders_stop(struct cluster_life *life)
{
    const char none[AWAITED_MAX] = "";

    if (!life->outsider_watch)
        return;
    chore_stop(life->outsider_watch);
    mem_free(life->outsider_watch);
    life->outsider_watch = NULL;
    set_outsiders(life, none);
}
