/* SPDX-License-Identifier: Apache-2.0 */
/* The order to start without waiting (force_boot), and the metadata that such a start begins with.
 *
 * It takes the newest among the nodes that answer. A node that stopped in order has a snapshot, which is copied. A node that crashed
 * has only the files of its etcd. So the order is passed on to it, it starts first, and this node follows. With an external etcd,
 * a crashed node makes a snapshot of its journal when it is forced, or finds that etcd empty. */
#include "server/cluster/cluster_tasks_internal.h"

#include "base/err.h"
#include "base/file_replace.h"
#include "base/log.h"
#include "base/mem.h"
#include "cluster/metadata/proposal.h"
#include "server/node/cluster_state.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* A snapshot may have hundreds of megabytes. */
#define SNAPSHOT_MS 60000U
/* A line of the file: ten digits and its end. */
#define LINE_BYTES 12U

/* ---- the file ---- */

static void force_path(const struct cluster_life *life, char path[PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%s/" CLUSTER_FORCE_FILE, life_directory(life));
}

bool life_take_force(const struct cluster_life *life)
{
    char path[PATH_MAX];

    force_path(life, path);
    return unlink(path) == 0;
}

int force_clear(const struct cluster_life *life)
{
    return life_take_force(life) || errno == ENOENT ? 0 : -errno;
}

static bool is_ordered(const struct cluster_life *life)
{
    char path[PATH_MAX];

    force_path(life, path);
    return access(path, F_OK) == 0;
}

bool force_is_due(const struct cluster_life *life, const struct hearing *heard)
{
    if (heard->does_any_run && life_take_force(life))
        log_warn("force_boot is ignored, because another node of the cluster runs", "%s", "");
    return !heard->does_any_run && is_ordered(life);
}

/* The homes of the nodes that were forgotten offline; the caller's. */
static json_t *read_forgotten(const struct cluster_life *life)
{
    json_t *homes = json_array();
    char line[LINE_BYTES];
    char path[PATH_MAX];
    FILE *file;

    force_path(life, path);
    file = fopen(path, "re");
    while (file && fgets(line, sizeof line, file)) {
        char *end;
        uint32_t home = (uint32_t)strtoul(line, &end, 10);

        if (end != line && *end == '\n')
            json_array_append_new(homes, json_integer(home));
    }
    if (file)
        (void)fclose(file);
    return homes;
}

static int write_order(const struct cluster_life *life, const json_t *forgotten)
{
    char text[ROLL_MAX * LINE_BYTES];
    char path[PATH_MAX];
    size_t len = 0;

    for (size_t i = 0; i < MIN(json_array_size(forgotten), ROLL_MAX); i++)
        if (json_is_integer(json_array_get(forgotten, i)))
            len += (size_t)snprintf(text + len, LINE_BYTES, "%u\n",
                                    (uint32_t)json_integer_value(json_array_get(forgotten, i)));
    force_path(life, path);
    return file_replace(path, str_of(text, len), 0644);
}

/* ---- the node that was forced ---- */

int force_prepare(const struct cluster_life *life, struct lines *errors)
{
    int rc = is_ordered(life) ? standing_recover_snapshot(life) : 0;

    if (rc != 0) {
        (void)life_take_force(life);
        lines_add(errors,
                  "force_boot is cancelled: this node cannot make a snapshot of its metadata: %s. "
                  "Check the disk of %s, and run force_boot again",
                  err_text(rc), life_directory(life));
    }
    return rc;
}

/* Nodes that are missing from the roll are deleted after a forced start. So it gets those that have joined in the meantime. */
static void add_newcomers(struct roll *roll, const json_t *answer)
{
    struct roll theirs;

    roll_read(answer, &theirs);
    for (uint32_t i = 0; i < theirs.count; i++)
        if (!roll_find_home(roll, theirs.nodes[i].home))
            roll_add(roll, &theirs.nodes[i]);
    roll_fini(&theirs);
}

static void remove_forgotten(const struct cluster_life *life, struct roll *roll,
                             const json_t *forgotten)
{
    for (size_t i = 0; i < json_array_size(forgotten); i++) {
        const struct roll_node *found =
            roll_find_home(roll, (uint32_t)json_integer_value(json_array_get(forgotten, i)));

        if (found && found != roll_find(roll, life_name(life))) {
            const struct roll_node gone = *found;

            roll_remove(roll, gone.name);
        }
    }
}

static int copy_snapshot(struct cluster_life *life, struct roll *roll,
                         const struct neighbour *newest, struct neighbour_reply *reply)
{
    const struct neighbour_request request = {"GET", "/api/cluster/snapshot", NULL, SNAPSHOT_MS};
    struct str state;
    int rc;

    neighbour_ask(life->neighbours, newest, &request, reply);
    if (!neighbour_has_done(reply))
        return ERR_REFUSED;
    state = etcd_read_bytes(reply->body, "snapshot");
    rc = catalog_state_last_incarnation(state) != 0
             ? cluster_state_write(life_directory(life), state)
             : ERR_CORRUPT;
    str_free(state);
    if (rc != 0) {
        (void)snprintf(reply->error, sizeof reply->error, "%s", err_text(rc));
        return ERR_REFUSED;
    }
    log_info("forced start: this node takes the newer metadata of another node", "node=%s",
             newest->name);
    add_newcomers(roll, reply->body);
    return 0;
}

static int pass_order_on(struct cluster_life *life, const struct neighbour *newest,
                         json_t *forgotten, struct neighbour_reply *reply)
{
    json_t *order = json_pack("{s:O}", "forgotten", forgotten);
    const struct neighbour_request request = {"POST", "/api/cluster/force", order, ASK_MS};

    neighbour_ask(life->neighbours, newest, &request, reply);
    json_decref(order);
    if (!neighbour_has_done(reply))
        return ERR_REFUSED;
    log_info("forced start: another node has newer metadata, so it starts first, and this node "
             "follows it",
             "node=%s", newest->name);
    (void)life_take_force(life);
    return ERR_AGAIN;
}

/* Whoever forces this node expects its queues to survive. */
static int refuse_older(const struct cluster_life *life, const char *other, struct lines *errors)
{
    (void)life_take_force(life);
    lines_add(
        errors,
        "force_boot is cancelled: this node has no usable copy of its metadata, "
        "and that of node %s is older. Restore etcd's data, or force that node. " GIVES_UP_QUEUES,
        other);
    return ERR_REFUSED;
}

int force_take_newest(struct cluster_life *life, struct roll *roll, const struct hearing *heard,
                      struct lines *errors)
{
    const struct roll_node *found = roll_find(roll, heard->newest);
    struct neighbour_reply reply = {0};
    json_t *forgotten;
    int rc = 0;

    if (heard->knew_more)
        return refuse_older(life, heard->newest, errors);
    forgotten = read_forgotten(life);
    if (heard->unranked[0] != '\0')
        log_warn("forced start: a node of an older release cannot say whether its metadata is "
                 "newer; if it stopped later, its newer queues are given up",
                 "node=%s", heard->unranked);
    if (found) {
        const struct neighbour newest = {found->name, found->host, found->port};

        rc = heard->has_snapshot ? copy_snapshot(life, roll, &newest, &reply)
                                 : pass_order_on(life, &newest, forgotten, &reply);
    }
    if (rc == ERR_REFUSED)
        lines_add(errors,
                  "force_boot cannot take the newer metadata of node %s: %s. Start again, or stop "
                  "that node first to do without its metadata",
                  heard->newest, reply.error);
    remove_forgotten(life, roll, forgotten);
    json_decref(reply.body);
    json_decref(forgotten);
    return rc;
}

/* The node's own list may lack them, because they were forgotten offline. */
int force_check_none_runs(const struct cluster_life *life, const struct roll *listed,
                          uint64_t cluster, struct lines *errors)
{
    const struct neighbour_request request = {"GET", "/api/cluster/roll", NULL, ASK_MS};
    struct neighbour_reply *replies = mem_alloc_zero((listed->count + 1) * sizeof *replies);
    uint32_t count;
    struct neighbour *others = cluster_life_others(life, listed, &count);
    int rc = 0;

    if (life->neighbours)
        neighbours_ask(life->neighbours, others, count, &request, replies);
    for (uint32_t i = 0; i < count; i++) {
        struct roll theirs;

        roll_read(replies[i].body, &theirs);
        if (rc == 0 && sighting_of(others[i].name, replies[i].body) == SIGHTING_MEMBER &&
            theirs.cluster == cluster) {
            lines_add(
                errors,
                "node %s runs with the same external etcd, so this forced start would remove it "
                "from its cluster. To start a copy as a separate broker, give it another "
                "cluster_formation.etcd.cluster_name",
                others[i].name);
            rc = ERR_REFUSED;
        }
        roll_fini(&theirs);
        json_decref(replies[i].body);
    }
    mem_free(others);
    mem_free(replies);
    return rc;
}

/* ---- the node that has the newest metadata ---- */

int task_snapshot(const struct errand *errand)
{
    struct str state;
    struct roll roll;
    int rc = errand->node ? ERR_STOPPED : cluster_state_read(life_directory(errand->life), &state);

    if (rc != 0)
        return errand_decline(errand, rc, "its metadata snapshot cannot be read: %s", err_text(rc));
    cluster_life_roll(errand->life, &roll);
    errand->answer->json = roll_write(&roll);
    json_object_set_new(errand->answer->json, "snapshot", etcd_bytes(state));
    roll_fini(&roll);
    str_free(state);
    return 0;
}

int task_force(const struct errand *errand)
{
    int rc;

    if (errand->node)
        return ERR_STOPPED;
    if (!errand->life->takes_part)
        return errand_decline(errand, ERR_REFUSED, "it does not wait for its cluster");
    rc = write_order(errand->life, json_object_get(errand->order, "forgotten"));
    if (rc != 0)
        return errand_decline(errand, ERR_REFUSED, "it cannot write " CLUSTER_FORCE_FILE ": %s",
                              err_text(rc));
    log_info("force_boot was run on another node, but this one has the newest metadata and starts "
             "first",
             "%s", "");
    return 0;
}
