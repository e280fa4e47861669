/* SPDX-License-Identifier: Apache-2.0 */
/* What a node puts in the catalog about itself and its cluster: names, address and tags. */
#include "proto/stream/rsp.h"
#include "server/cluster/cluster_life_internal.h"

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/control/administration.h"
#include "broker/state/peer_versions.h"
#include "core/table.h"

#include <string.h>

/* `tag`: the type of `bytes` in a table. */
static int put_parameter(struct node *node, const char *name, char tag, struct str bytes)
{
    size_t size = bytes.len + 32;
    struct writer w = writer_of(mem_alloc(size), size);
    struct catalog_setting setting = {.kind = SETTING_GLOBAL_PARAMETER, .name = str_from_c(name)};
    int rc;

    table_put(&w, STR("value"), &(struct table_value){.tag = tag, .bytes = bytes});
    setting.value = str_of(w.start, writer_len(&w));
    rc = setting_put(node, NULL, STR(""), &setting, NULL);
    mem_free(w.start);
    return rc;
}

static int put_own_node(struct cluster_life *life, struct node *node, bool is_ram)
{
    struct peer_facts facts = {
        .name = str_from_c(life_name(life)),
        .host = str_from_c(life_host(life)),
        .port = door_port(life->door),
        .home = node->home,
        .is_ram = is_ram,
        .is_witness = node->settings.is_witness,
        .tags = node->settings.tags,
        .version = PEER_VERSION_OWN,
        .level = node->settings.level,
    };

    rsp_endpoints(node, &facts.streams);
    return cluster_life_put(node, &facts, SETTING_ANY);
}

/* All nodes call the cluster as its first node did. */
int life_put_founder(struct cluster_life *life, struct node *node)
{
    struct reclaim_pin pin;
    struct str name;
    int rc = put_own_node(life, node, false);

    reclaim_pin(node->reclaim, &pin);
    name = str_dup(node_cluster_name(node));
    reclaim_unpin(node->reclaim, &pin);
    if (rc == 0)
        rc = put_parameter(node, "cluster_name", 'S', name);
    mem_free((char *)(uintptr_t)name.data);
    return rc;
}

/* After rename_cluster_node, or with another port. The new entry comes first, so a crash never leaves the home without one. */
static int update_own_node(struct cluster_life *life, struct node *node, const struct roll *listed)
{
    const struct roll_node *own = roll_find(listed, life_name(life));
    const struct roll_node *former = roll_find_home(listed, node->home);
    int rc = 0;

    if (former && (!own || own->port != door_port(life->door)))
        rc = put_own_node(life, node, former->is_ram);
    for (uint32_t i = 0; i < listed->count && rc == 0; i++) {
        former = &listed->nodes[i];
        if (former == own || former->home != node->home)
            continue;
        log_info("this node was renamed", "from=%s to=%s", former->name, life_name(life));
        rc = setting_delete(node, NULL, STR(""), SETTING_CLUSTER_NODE, str_from_c(former->name),
                            STR(""));
    }
    return rc;
}

/* A single node needs the parameter only where an earlier one would hide the configured name. */
static bool has_cluster_name(const struct node *node, struct str name)
{
    struct reclaim_pin pin;
    bool is_equal;

    reclaim_pin(node->reclaim, &pin);
    is_equal = str_equals(node_cluster_name(node), name);
    reclaim_unpin(node->reclaim, &pin);
    return is_equal;
}

void cluster_life_announce(struct cluster_life *life, struct node *node)
{
    const struct settings *settings = &life->configuration->settings;
    struct roll listed;
    int rc;

    roll_from_node(node, &listed);
    rc = update_own_node(life, node, &listed);
    roll_fini(&listed);
    if (rc == 0 && settings->node.cluster_name.len > 0 &&
        (life->takes_part || !has_cluster_name(node, settings->node.cluster_name)))
        rc = put_parameter(node, "cluster_name", 'S', settings->node.cluster_name);
    if (rc == 0 && settings->cluster_tags.len > 0)
        rc = put_parameter(node, "cluster_tags", 'F', settings->cluster_tags);
    if (rc != 0)
        log_error("cannot record this node's name, port or tags in the cluster; the next start "
                  "tries again",
                  "error='%s'", err_text(rc));
}
