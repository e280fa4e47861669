/* SPDX-License-Identifier: Apache-2.0 */
/* The start of a node that is in a cluster already, also a forced one (force_boot). */
#include "main/cluster_life_internal.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/administration.h"
#include "main/cluster_state.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#define ROUNDS 10U
#define LOOK_MS 250U

static int disagree(const struct cluster_life *life, const char *other, struct lines *errors)
{
    lines_add(errors, "Node %s thinks it's clustered with node %s, but %s disagrees",
              life_name(life), other, other);
    return ERR_NOT_FOUND;
}

/* What a node that runs says. True: it has not heard of this one. */
static bool is_forgotten(const struct cluster_life *life, const json_t *answer, uint64_t *cluster)
{
    struct roll theirs;
    bool is_there;

    if (!json_is_true(json_object_get(answer, "running")))
        return false;
    roll_read(answer, &theirs);
    is_there = roll_find(&theirs, life_name(life)) != NULL;
    if (is_there)
        *cluster = theirs.cluster;
    roll_fini(&theirs);
    return !is_there;
}

/* Who was forgotten while it was away has to hear of it: it may not become a member of etcd again. `cluster`: of the others that
 * run; 0: none does. */
static int ask_others(struct cluster_life *life, const struct roll *roll, uint64_t *cluster,
                      struct lines *errors)
{
    const struct neighbour_request request = {"GET", "/api/cluster/roll", NULL, ASK_MS};
    struct neighbour_reply *replies = mem_alloc_zero((roll->count + 1) * sizeof *replies);
    uint32_t count;
    struct neighbour *others = cluster_life_others(life, roll, &count);
    int rc = 0;

    *cluster = 0;
    if (life->neighbours)
        neighbours_ask(life->neighbours, others, count, &request, replies);
    for (uint32_t i = 0; i < count; i++) {
        if (is_forgotten(life, replies[i].body, cluster) && rc == 0)
            rc = disagree(life, others[i].name, errors);
        json_decref(replies[i].body);
    }
    mem_free(others);
    mem_free(replies);
    return rc;
}

/* The others have begun anew without this node (force_boot): what its member of etcd has is history. */
static int follow_cluster(struct cluster_life *life, struct roll *roll, uint64_t cluster)
{
    int rc;

    if (cluster == 0 || cluster == roll->cluster)
        return 0;
    log_info("the other nodes have begun their cluster anew, and this one follows", "%s", "");
    roll->cluster = cluster;
    rc = member_erase(life_directory(life));
    return rc == 0 ? cluster_life_set_roll(life, roll) : rc;
}

struct waiting {
    bool (*goes_on)(void *context);
    void *context;
    uint64_t round_ends_ms;
    uint32_t rounds_left;
};

/* False: that was long enough. */
static bool waits_on(struct waiting *waiting, const char *reason)
{
    if (!waiting->goes_on(waiting->context))
        return false;
    if (clock_mono_ms() < waiting->round_ends_ms)
        return true;
    if (waiting->rounds_left == 0)
        return false;
    waiting->rounds_left--;
    waiting->round_ends_ms = clock_mono_ms() + ROUND_MS;
    log_warn("this node waits for others of its cluster", "reason='%s' retries_left=%u", reason,
             waiting->rounds_left);
    return true;
}

static int wait_for_others(const struct cluster_life *life, struct waiting *waiting,
                           char reason[MEMBER_ERROR_MAX])
{
    while (!membership_wait(life->membership, LOOK_MS, reason))
        if (!waits_on(waiting, reason))
            return -ETIMEDOUT;
    return 0;
}

static int wait_for_catalog(struct agreed *agreed, struct waiting *waiting,
                            char reason[MEMBER_ERROR_MAX])
{
    int rc;

    snprintf(reason, MEMBER_ERROR_MAX, "no majority of the nodes answers");
    while ((rc = agreed_wait(agreed, LOOK_MS)) == -ETIMEDOUT)
        if (!waits_on(waiting, reason))
            return rc;
    if (rc == ERR_NOT_FOUND)
        snprintf(reason, MEMBER_ERROR_MAX, "its cluster has nothing yet");
    else if (rc != 0)
        snprintf(reason, MEMBER_ERROR_MAX, "%s; the log says more", err_text(rc));
    return rc;
}

static int restore_state(const struct cluster_life *life, char reason[MEMBER_ERROR_MAX])
{
    const struct agreement_etcd_settings settings =
        life_agreement_settings(life, cluster_new_number());
    int rc = cluster_state_restore(life_directory(life), &settings);

    if (rc != 0)
        snprintf(reason, MEMBER_ERROR_MAX, "it has not kept what the cluster had: %s",
                 err_text(rc));
    return rc;
}

static int take_seat(struct cluster_life *life, const struct roll *roll, struct waiting *waiting,
                     struct cluster_seat *seat, struct lines *errors)
{
    const struct roll nobody = {0};
    char reason[MEMBER_ERROR_MAX] = "";
    bool has_data = member_has_data(life_directory(life));
    bool begins = life->begins_again;
    int rc = life_open_membership(life, begins ? &nobody : roll, begins && has_data, reason);

    if (rc == 0)
        rc = wait_for_others(life, waiting, reason);
    if (rc == 0 && begins && !has_data)
        rc = restore_state(life, reason);
    if (rc == 0)
        rc = life_open_agreed(life, &seat->agreed, reason);
    if (rc == 0)
        rc = wait_for_catalog(seat->agreed, waiting, reason);
    if (rc != 0)
        lines_add(errors, "this node cannot go on in its cluster: %s", reason);
    else if (!agreed_find_home(seat->agreed, str_from_c(life_name(life)), &seat->home))
        rc = disagree(life, "any other", errors);
    return rc;
}

static void force_path(const struct cluster_life *life, char path[PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%s/" CLUSTER_FORCE_FILE, life_directory(life));
}

/* `cluster`: of others that run; then nothing has to be forced. */
static bool is_forced(const struct cluster_life *life, uint64_t cluster)
{
    char path[PATH_MAX];

    force_path(life, path);
    return access(path, F_OK) == 0 && (cluster == 0 || unlink(path) != 0);
}

static int enter(struct cluster_life *life, struct roll *roll, struct waiting *waiting,
                 struct cluster_seat *seat, struct lines *errors)
{
    uint64_t cluster;
    int rc = ask_others(life, roll, &cluster, errors);

    if (rc != 0)
        return rc;
    life->begins_again = is_forced(life, cluster);
    rc = follow_cluster(life, roll, cluster);
    return rc == 0 ? take_seat(life, roll, waiting, seat, errors) : rc;
}

int cluster_life_enter(struct cluster_life *life, bool (*goes_on)(void *context),
                       struct cluster_seat *seat, struct lines *errors)
{
    struct waiting waiting = {goes_on, life->context, clock_mono_ms() + ROUND_MS, ROUNDS - 1};
    struct roll roll;
    int rc = 0;

    *seat = (struct cluster_seat){.cookie = life->door ? life->cookie : NULL};
    cluster_life_roll(life, &roll);
    if (roll.count > 0)
        rc = enter(life, &roll, &waiting, seat, errors);
    roll_fini(&roll);
    if (rc != 0) {
        agreed_close(seat->agreed);
        *seat = (struct cluster_seat){0};
        cluster_life_leave(life);
    }
    return rc;
}

/* Those that were forgotten while the node was down. */
static int delete_forgotten(struct node *node, const struct roll *roll)
{
    struct roll found;
    int rc = 0;

    roll_from_catalog(node, &found);
    for (uint32_t i = 0; i < found.count && rc == 0; i++)
        if (!roll_find(roll, found.nodes[i].name))
            rc = setting_delete(node, NULL, STR(""), SETTING_CLUSTER_NODE,
                                str_from_c(found.nodes[i].name), STR(""));
    roll_fini(&found);
    return rc;
}

void cluster_life_started(struct cluster_life *life, struct node *node)
{
    char path[PATH_MAX];
    struct roll roll;
    int rc = 0;

    if (life->begins_again) {
        cluster_life_roll(life, &roll);
        rc = delete_forgotten(node, &roll);
        roll_fini(&roll);
        if (rc == 0)
            rc = life_renumber(life);
        force_path(life, path);
        if (rc == 0 && unlink(path) != 0)
            rc = -errno;
        if (rc != 0)
            log_error("the next start will be forced, too", "error='%s'", err_text(rc));
    }
    cluster_life_set_starting(life, NULL);
    life->begins_again = false;
    cluster_state_forget(life_directory(life));
    cluster_life_follow(life, node);
}
