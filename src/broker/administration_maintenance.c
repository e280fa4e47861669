/* SPDX-License-Identifier: Apache-2.0 */
/* Maintenance mode is a fact of the node in the catalog, so that no node places new queues there. */
#include "base/mem.h"
#include "broker/administration.h"
#include "broker/peers.h"

/* The node's changed facts, the caller's (heap). None: it is in no cluster, or the catalog says so already. */
static struct str changed_facts(struct node *node, bool is_drained)
{
    struct str value = {0};
    struct peer_facts facts;
    struct reclaim_pin pin;

    reclaim_pin(node->reclaim, &pin);
    if (peer_find_named(node, node->settings.name, &facts) && facts.is_drained != is_drained) {
        facts.is_drained = is_drained;
        value = peer_facts_write(&facts);
    }
    reclaim_unpin(node->reclaim, &pin);
    return value;
}

int node_set_drained(struct node *node, bool is_drained)
{
    const struct catalog_setting setting = {.kind = SETTING_CLUSTER_NODE,
                                            .name = node->settings.name,
                                            .value = changed_facts(node, is_drained),
                                            .condition = SETTING_MUST_EXIST};
    int rc;

    atomic_store(&node->is_drained, is_drained);
    rc = setting.value.data ? setting_put(node, NULL, STR(""), &setting, NULL) : 0;
    mem_free((char *)(uintptr_t)setting.value.data);
    return rc;
}
