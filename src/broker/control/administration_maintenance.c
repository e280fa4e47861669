/* SPDX-License-Identifier: Apache-2.0 */
/* What a node tells the cluster of itself while it runs: maintenance mode, its tags, its ports for streams, and its version. */
#include "base/mem.h"
#include "broker/control/administration.h"
#include "broker/state/peer_versions.h"

static bool is_same(struct endpoint a, struct endpoint b)
{
    return a.port == b.port && str_equals(a.host, b.host);
}

/* Returns whether they have changed. `streams` NULL: those stay. */
static bool update(const struct node *node, struct peer_facts *facts,
                   const struct stream_endpoints *streams)
{
    const struct peer_facts old = *facts;
    bool has_new_version = peer_versions_state(node, facts);

    facts->is_drained = node->is_drained;
    facts->tags = node->settings.tags;
    if (streams)
        facts->streams = *streams;
    return has_new_version || old.is_drained != facts->is_drained ||
           !str_equals(old.tags, facts->tags) ||
           !is_same(old.streams.plain, facts->streams.plain) ||
           !is_same(old.streams.tls, facts->streams.tls);
}

int node_advertise(struct node *node, const struct stream_endpoints *streams)
{
    struct catalog_setting setting = {
        .kind = SETTING_CLUSTER_NODE, .name = node->settings.name, .condition = SETTING_MUST_EXIST};
    struct peer_facts facts;
    struct reclaim_pin pin;
    int rc;

    reclaim_pin(node->reclaim, &pin);
    if (peer_find_named(node, setting.name, &facts) && update(node, &facts, streams))
        setting.value = peer_facts_write(&facts);
    reclaim_unpin(node->reclaim, &pin);
    rc = setting.value.data ? setting_put(node, NULL, STR(""), &setting, NULL) : 0;
    str_free(setting.value);
    return rc;
}

int node_set_drained(struct node *node, bool is_drained)
{
    atomic_store(&node->is_drained, is_drained);
    return node_advertise(node, NULL);
}
