/* SPDX-License-Identifier: Apache-2.0 */
/* Nodes that do not run tell each other their standing: who outlived them, and how new their metadata is. From that a waiting node
 * knows whom it waits for, and a forced start knows whose metadata to take. A standing never decides whether a node may start. */
#include "server/cluster/cluster_life_internal.h"

#include "admin/json/json.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "cluster/metadata/metadata_journal.h"
#include "cluster/metadata/proposal.h"
#include "cluster/util/json_file.h"
#include "server/cluster/cluster_stamp.h"
#include "server/node/cluster_state.h"

#include <stdio.h>
#include <string.h>

/* From an orderly stop to the next start: "cluster", "generation", "place", and "index" and "outlived_by" as in struct stop_order,
 * but with homes. */
#define STOP_FILE "cluster.stop"

static bool is_set(const json_t *json, const char *name)
{
    return json_is_true(json_object_get(json, name));
}

/* ---- this node's ---- */

static json_t *list_survivors(const struct roll *roll, const struct stop_order *order)
{
    json_t *homes = json_array();
    char door[MEMBER_URL_MAX];

    for (uint32_t i = 0; i < roll->count; i++) {
        member_url(roll->nodes[i].host, roll->nodes[i].port, door);
        for (uint32_t k = 0; k < order->count; k++)
            if (strcmp(order->outlived_by[k], door) == 0)
                json_array_append_new(homes, json_integer(roll->nodes[i].home));
    }
    return homes;
}

static int save_stop(const struct cluster_life *life, const struct roll *roll, uint64_t place,
                     const struct stop_order *order)
{
    return json_file_save(
        life_directory(life), STOP_FILE,
        json_pack("{s:I, s:I, s:I, s:I, s:o}", "cluster", (json_int_t)roll->cluster, "generation",
                  (json_int_t)roll->generation, "place", (json_int_t)place, "index",
                  (json_int_t)order->index, "outlived_by", list_survivors(roll, order)));
}

void cluster_life_stopped(struct cluster_life *life, uint64_t place)
{
    struct stop_order order;
    struct roll roll;
    int rc = 0;

    life_leave_etcd(life, &order);
    cluster_life_roll(life, &roll);
    if (roll.count > 0)
        rc = save_stop(life, &roll, place, &order);
    if (rc != 0)
        log_warn("cannot write " STOP_FILE ", so the next start may not know which node stopped "
                 "last; check the disk of the data directory",
                 "error='%s'", err_text(rc));
    roll_fini(&roll);
    cluster_life_leave(life);
}

int cluster_life_forget_stop(const char *directory)
{
    return json_file_save(directory, STOP_FILE, NULL);
}

/* The stamp shows whether the journal has missed declarations, as it has if an older release ran in between. */
static int save_journaled(const struct cluster_life *life, const struct roll *roll,
                          const struct journaled_metadata *found)
{
    uint64_t stamped;
    uint64_t place;
    int rc;

    cluster_stamp_read(life_directory(life), roll->cluster, &stamped, &place);
    if (catalog_state_last_incarnation(found->state) < stamped) {
        log_warn("this node's copy of the cluster's metadata is not used, because it lacks "
                 "declarations that the node has seen",
                 "file='%s/" METADATA_JOURNAL_FILE "'", life_directory(life));
        return 0;
    }
    if (found->ignored_bytes > 0)
        log_warn("the end of this node's copy of the cluster's metadata is incomplete or damaged, "
                 "so its last changes may be missing",
                 "file='%s/" METADATA_JOURNAL_FILE "' bytes=%zu", life_directory(life),
                 found->ignored_bytes);
    rc = save_stop(life, roll, found->place, &(struct stop_order){0});
    return rc == 0 ? cluster_state_write(life_directory(life), found->state) : rc;
}

int standing_recover_snapshot(const struct cluster_life *life)
{
    struct journaled_metadata found;
    int rc;

    if (!life->roll.has_external_etcd || cluster_state_exists(life_directory(life)))
        return 0;
    rc = metadata_journal_read(life_directory(life), life->roll.cluster, &found);
    if (rc == ERR_CORRUPT)
        log_warn("this node's copy of the cluster's metadata is not used, because it is damaged "
                 "or needs a newer version",
                 "file='%s/" METADATA_JOURNAL_FILE "'", life_directory(life));
    if (rc != 0)
        return rc == ERR_NOT_FOUND || rc == ERR_CORRUPT ? 0 : rc;
    rc = save_journaled(life, &life->roll, &found);
    str_free(found.state);
    return rc;
}

/* Without a snapshot the metadata is in the node's etcd, which says nothing before it has a majority. The stamp is a lower bound. */
json_t *standing_describe(const struct cluster_life *life, const struct roll *roll)
{
    const char *directory = life_directory(life);
    uint64_t last = cluster_state_last_incarnation(directory);
    bool has_snapshot = last != 0;
    uint64_t place;
    json_t *standing;

    if (json_file_load(directory, STOP_FILE, &standing) != 0 || !standing)
        standing = json_pack("{s:I, s:I}", "cluster", (json_int_t)roll->cluster, "generation",
                             (json_int_t)roll->generation);
    place = json_count(standing, "place");
    if (!has_snapshot)
        cluster_stamp_read(directory, roll->cluster, &last, &place);
    json_object_update_new(
        standing,
        json_pack("{s:b, s:b, s:b, s:I, s:I}", "snapshot", has_snapshot, "etcd_data",
                  member_has_data(directory) || member_has_kept(directory), "starting",
                  (int)life->takes_part, "last", (json_int_t)last, "place", (json_int_t)place));
    return standing;
}

/* ---- those of all nodes ---- */

struct ranked {
    const struct roll_node *node;
    const json_t *standing; /* NULL: it tells none */
};

static bool was_outlived_by(const json_t *standing, uint32_t home)
{
    const json_t *homes = json_object_get(standing, "outlived_by");

    for (size_t i = 0; i < json_array_size(homes); i++)
        if (json_integer_value(json_array_get(homes, i)) == home)
            return true;
    return false;
}

/* A crashed node's stamp may lag, but its etcd has all that was agreed before the stops that it outlived. */
static bool has_crashed_after(const struct ranked *one, const struct ranked *other)
{
    return !is_set(one->standing, "snapshot") && was_outlived_by(other->standing, one->node->home);
}

/* A node that has crashed can offer its metadata only by starting with it. */
static bool has_metadata(const struct ranked *each, bool is_own)
{
    return is_set(each->standing, "snapshot") ||
           (is_set(each->standing, "etcd_data") && (is_own || is_set(each->standing, "starting")));
}

static bool is_newer(const struct ranked *one, const struct ranked *other)
{
    const char *key = "generation";

    if (json_count(one->standing, key) == json_count(other->standing, key)) {
        if (has_crashed_after(one, other) != has_crashed_after(other, one))
            return has_crashed_after(one, other);
        key = json_count(one->standing, "last") != json_count(other->standing, "last") ? "last"
                                                                                       : "place";
    }
    return json_count(one->standing, key) > json_count(other->standing, key);
}

static void find_newest(const struct ranked *all, uint32_t count, const struct ranked *own,
                        struct hearing *heard)
{
    const struct ranked *newest = has_metadata(own, true) ? own : NULL;

    for (uint32_t i = 0; i < count; i++)
        if (has_metadata(&all[i], false) && (!newest || is_newer(&all[i], newest)))
            newest = &all[i];
    if (!newest || newest == own)
        return;
    (void)snprintf(heard->newest, sizeof heard->newest, "%s", newest->node->name);
    heard->has_snapshot = is_set(newest->standing, "snapshot");
    heard->knew_more =
        heard->has_snapshot &&
        json_count(own->standing, "generation") == json_count(newest->standing, "generation") &&
        json_count(own->standing, "last") > json_count(newest->standing, "last");
}

/* The latest stop that is known in this history, or NULL. */
static const json_t *find_last_stop(const struct ranked *all, const struct roll *roll)
{
    const json_t *last = NULL;

    for (uint32_t i = 0; i < roll->count; i++)
        if (json_count(all[i].standing, "cluster") == roll->cluster &&
            json_count(all[i].standing, "index") > json_count(last, "index"))
            last = all[i].standing;
    return last;
}

void awaited_add(char names[AWAITED_MAX], const char *name)
{
    size_t len = strlen(names);

    (void)snprintf(names + len, AWAITED_MAX - len, "%s%s", len > 0 ? ", " : "", name);
}

/* Names the nodes that neither run nor start. With `stop`, only those that have outlived it. */
static void name_absent(const struct ranked *all, const json_t *const *answers, uint32_t count,
                        const struct ranked *own, const json_t *stop, char out[AWAITED_MAX])
{
    for (uint32_t i = 0; i < count; i++)
        if (&all[i] != own && !is_set(answers[i], "running") &&
            !is_set(all[i].standing, "starting") &&
            (!stop || was_outlived_by(stop, all[i].node->home)))
            awaited_add(out, all[i].node->name);
}

void standings_compare(const struct cluster_life *life, const struct roll *roll,
                       const json_t *const *answers, struct hearing *heard)
{
    struct ranked *all = mem_alloc_zero(roll->count * sizeof *all);
    struct ranked *own = &all[roll_find(roll, life_name(life)) - roll->nodes];
    json_t *own_standing = standing_describe(life, roll);

    for (uint32_t i = 0; i < roll->count; i++) {
        all[i] = (struct ranked){&roll->nodes[i], json_object_get(answers[i], "standing")};
        if (answers[i] && !all[i].standing)
            (void)snprintf(heard->unranked, sizeof heard->unranked, "%s", roll->nodes[i].name);
    }
    own->standing = own_standing;
    find_newest(all, roll->count, own, heard);
    name_absent(all, answers, roll->count, own, find_last_stop(all, roll), heard->awaited.names);
    if (heard->awaited.names[0] == '\0')
        name_absent(all, answers, roll->count, own, NULL, heard->awaited.names);
    json_decref(own_standing);
    mem_free(all);
}
