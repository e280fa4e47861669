/* SPDX-License-Identifier: Apache-2.0 */
/* The list of the cluster's nodes as this program knows it: on disk (the roll) and in the catalog. */
#include "server/cluster/cluster_life_internal.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/control/administration.h"
#include "broker/exchange/divided.h"
#include "broker/ops/remote_changes.h"

#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

const char *life_name(const struct cluster_life *life)
{
    return life->configuration->node_name;
}

const char *life_directory(const struct cluster_life *life)
{
    return life->configuration->settings.data_dir;
}

const struct discovery_settings *life_formation(const struct cluster_life *life)
{
    return &life->configuration->settings.formation;
}

const char *life_host(const struct cluster_life *life)
{
    return node_name_host(life_name(life));
}

int cluster_life_init(struct cluster_life *life, struct lines *errors)
{
    int rc = roll_load(life_directory(life), &life->roll);

    pthread_mutex_init(&life->mutex, NULL);
    pthread_mutex_init(&life->saving, NULL);
    if (rc != 0)
        lines_add(errors, "%s/cluster.json cannot be read, so this node's cluster is unknown: %s",
                  life_directory(life), err_text(rc));
    return rc;
}

void cluster_life_set_door(struct cluster_life *life, struct door *door)
{
    life->neighbours = door ? neighbours_new(life->cookie) : NULL;
    life->door = door;
}

void cluster_life_fini(struct cluster_life *life)
{
    neighbours_free(life->neighbours);
    json_decref(life->sole_copies);
    roll_fini(&life->given_up);
    roll_fini(&life->roll);
    pthread_mutex_destroy(&life->mutex);
    pthread_mutex_destroy(&life->saving);
}

void cluster_life_roll(struct cluster_life *life, struct roll *out)
{
    pthread_mutex_lock(&life->mutex);
    roll_copy(&life->roll, out);
    pthread_mutex_unlock(&life->mutex);
}

struct neighbour *cluster_life_others(const struct cluster_life *life, const struct roll *roll,
                                      uint32_t *count)
{
    struct neighbour *others = mem_alloc_zero((roll->count + 1) * sizeof *others);

    *count = 0;
    for (uint32_t i = 0; i < roll->count; i++) {
        const struct roll_node *node = &roll->nodes[i];
        if (strcmp(node->name, life_name(life)) != 0)
            others[(*count)++] = (struct neighbour){node->name, node->host, node->port};
    }
    return others;
}

const char *const *life_doors(const struct cluster_life *life, const struct roll *roll,
                              struct arena *texts)
{
    const char **doors = arena_take(texts, (roll->count + 1) * sizeof *doors);
    char url[MEMBER_URL_MAX];
    size_t count = 0;

    for (uint32_t i = 0; i < roll->count; i++) {
        if (strcmp(roll->nodes[i].name, life_name(life)) == 0)
            continue;
        member_url(roll->nodes[i].host, roll->nodes[i].port, url);
        doors[count++] = arena_copy(texts, str_from_c(url)).data;
    }
    return doors;
}

/* `saving` is held, as for the next function. */
static int save_roll(struct cluster_life *life, const struct roll *roll)
{
    int rc = roll_save(life_directory(life), roll);

    if (rc != 0)
        log_error("cannot save the list of the cluster's nodes; check the disk of the data "
                  "directory",
                  "error='%s'", err_text(rc));
    else
        life->is_roll_unsaved = false;
    return rc;
}

static void take_roll(struct cluster_life *life, const struct roll *roll)
{
    struct arena texts = {0};

    pthread_mutex_lock(&life->mutex);
    roll_fini(&life->roll);
    roll_copy(roll, &life->roll);
    life->outsiders[0] = '\0'; /* One of them may have joined. */
    pthread_mutex_unlock(&life->mutex);
    if (life->membership)
        membership_set_others(life->membership, life_doors(life, roll, &texts));
    arena_fini(&texts);
}

int cluster_life_set_roll(struct cluster_life *life, const struct roll *roll)
{
    int rc;

    pthread_mutex_lock(&life->saving);
    rc = save_roll(life, roll);
    if (rc == 0)
        take_roll(life, roll);
    pthread_mutex_unlock(&life->saving);
    return rc;
}

void roll_from_catalog(const struct catalog *catalog, struct roll *out)
{
    struct peer_facts facts;
    struct hamt_iter iter;

    settings_iter_init(&iter, catalog_settings(catalog), SETTING_CLUSTER_NODE);
    while (peer_next(&iter, &facts)) {
        struct roll_node each = {.port = facts.port,
                                 .home = facts.home,
                                 .is_ram = facts.is_ram,
                                 .is_witness = facts.is_witness};
        snprintf(each.name, sizeof each.name, "%.*s", STR_ARG(facts.name));
        snprintf(each.host, sizeof each.host, "%.*s", STR_ARG(facts.host));
        roll_add(out, &each);
    }
}

void roll_from_node(struct node *node, struct roll *out)
{
    struct reclaim_pin pin;

    *out = (struct roll){0};
    reclaim_pin(node->reclaim, &pin);
    roll_from_catalog(node->catalog, out);
    reclaim_unpin(node->reclaim, &pin);
}

/* Other nodes and tools get their answers from the roll, so it follows the catalog even if it cannot be saved. Only a node that
 * begins a cluster must save it first, because it would otherwise start alone again. */
static void follow_roll(struct cluster_life *life, const struct roll *now)
{
    bool has_changed = !roll_equals(now, &life->roll);

    if ((has_changed || life->is_roll_unsaved) && save_roll(life, now) != 0) {
        if (life->roll.count == 0)
            return;
        life->is_roll_unsaved = true;
    }
    if (has_changed) {
        take_roll(life, now);
        life_warn_of_pair(now);
    }
}

void cluster_life_follow(struct cluster_life *life, struct node *node)
{
    struct roll found;
    struct roll now;
    uint64_t place;

    /* During a forced start the roll says who was forgotten offline, and the catalog does not yet. */
    if (!life->takes_part || life->begins_again || !node)
        return;
    pthread_mutex_lock(&life->saving);
    place = atomic_load(&node->catalog_place);
    roll_from_node(node, &found);
    now = life->roll;
    now.nodes = found.nodes;
    now.count = found.count;
    if (roll_find(&now, life_name(life)))
        follow_roll(life, &now);
    if (roll_equals(&now, &life->roll))
        atomic_store(&life->roll_place, place);
    pthread_mutex_unlock(&life->saving);
    roll_fini(&found);
}

uint64_t cluster_new_number(void)
{
    uint64_t number;

    if (getrandom(&number, sizeof number, 0) != (ssize_t)sizeof number)
        number = clock_wall_ms();
    return number >> 1 | 1;
}

int life_delete_node(struct node *node, const struct roll_node *gone)
{
    int rc = agreed_forget_home(node, gone->home);

    if (rc != 0)
        return rc;
    log_warn("removing a node from the cluster: the queues that only it had are deleted", "name=%s",
             gone->name);
    rc = setting_delete(node, NULL, STR(""), SETTING_CLUSTER_NODE, str_from_c(gone->name), STR(""));
    if (rc == 0)
        node_follow_divisions(node); /* A sharded exchange may have lost all its queues. */
    return rc;
}

static bool shows(struct node *node, const struct peer_facts *facts)
{
    struct peer_facts found;
    struct reclaim_pin pin;
    bool is_there;

    reclaim_pin(node->reclaim, &pin);
    is_there = peer_find_named(node, facts->name, &found) && found.home == facts->home &&
               found.is_ram == facts->is_ram;
    reclaim_unpin(node->reclaim, &pin);
    return is_there;
}

int cluster_life_put(struct node *node, const struct peer_facts *facts,
                     enum setting_condition condition)
{
    uint64_t end_ms = clock_mono_ms() + ASK_MS;
    struct str value = peer_facts_write(facts);
    const struct catalog_setting setting = {
        .kind = SETTING_CLUSTER_NODE, .name = facts->name, .value = value, .condition = condition};
    int rc = setting_put(node, NULL, STR(""), &setting, NULL);

    mem_free((char *)(uintptr_t)value.data);
    while (rc == 0 && !shows(node, facts) && clock_mono_ms() < end_ms)
        usleep(1000); /* the answer may be faster than the catalog that readers see */
    return rc;
}
