/* SPDX-License-Identifier: Apache-2.0 */
/* A version that is not known is never guessed too high, since an old node stops at what it cannot read. */
#include "broker/state/peer_versions.h"

#include "base/log.h"
#include "core/table.h"

#define VERSION_FIRST 1U
/* Release 0.5.0 brought replicated queues, MQTT, and the key "witness" in the facts of a node. */
#define VERSION_0_5 3U
/* Release 0.6.0 brought the ports of the stream protocol. */
#define VERSION_0_6 4U
/* Release 0.7.0 is the last one that does not state its version. */
#define VERSION_0_7 5U

/* The oldest version that writes facts like these. */
static uint32_t oldest_writer(const struct setting *setting, const struct peer_facts *facts)
{
    struct table_value unused;

    if (facts->streams.plain.port != 0 || facts->streams.tls.port != 0)
        return VERSION_0_6;
    return table_find(setting->value, STR("witness"), &unused) ? VERSION_0_5 : VERSION_FIRST;
}

/* Versions only rise, so the highest of the stored lower bounds holds for every node. */
static uint32_t stored_lower_bound(const struct node *node)
{
    struct peer_facts facts;
    struct hamt_iter iter;
    uint32_t bound = 0;

    peers_iter_init(&iter, node);
    while (peer_next(&iter, &facts))
        bound = MAX(bound, facts.lowest_heard);
    return bound;
}

/* A node that is down counts with what it has stated last, and one of an older release with the lowest level. */
void peer_versions_update_level(struct node *node)
{
    enum compatibility_level level = node->settings.level;
    struct str lowest = node->settings.name;
    struct peer_facts facts;
    struct hamt_iter iter;

    peers_iter_init(&iter, node);
    while (peer_next(&iter, &facts)) {
        if (facts.home == node->home || facts.level >= level)
            continue;
        level = facts.level;
        lowest = facts.name;
    }
    if (level == node_limits(node)->level)
        return;
    node_set_level(node, level);
    if (level == node->settings.level)
        log_info("all nodes have the configured compatibility level, and it is in effect",
                 "level=%s", compatibility_of(level)->name);
    else
        log_warn("the configured compatibility level is not in effect, because another node has a "
                 "lower one; set tokkimq.compatibility on all nodes",
                 "configured=%s level=%s node='%.*s'", compatibility_of(node->settings.level)->name,
                 compatibility_of(level)->name, STR_ARG(lowest));
}

void peer_versions_update(struct node *node, peer_version_heard *heard, void *context)
{
    uint32_t bound = stored_lower_bound(node);
    uint32_t lowest = PEER_VERSION_OWN;
    const struct setting *setting;
    struct hamt_iter iter;

    peers_iter_init(&iter, node);
    while ((setting = setting_next(&iter))) {
        struct peer_facts facts;
        uint32_t told;

        peer_facts_read(setting, &facts);
        told = facts.home == node->home ? PEER_VERSION_OWN : heard(context, facts.home);
        lowest = MIN(lowest, facts.version != 0 ? facts.version : VERSION_0_7);
        if (told != 0)
            lowest = MIN(lowest, told);
        else if (facts.version == 0)
            lowest = MIN(lowest, MAX(bound, oldest_writer(setting, &facts)));
    }
    atomic_store(&node->peers.has_old_node, lowest < VERSION_0_5);
    atomic_store(&node->peers.lowest_version, lowest);
}

uint32_t peer_versions_lowest_stated(const struct node *node)
{
    struct peer_facts facts;
    struct hamt_iter iter;
    uint32_t lowest = UINT32_MAX;

    peers_iter_init(&iter, node);
    while (peer_next(&iter, &facts))
        lowest = MIN(lowest, facts.version);
    return lowest;
}

bool peer_versions_are_stated(struct node *node, uint32_t version)
{
    struct reclaim_pin pin;
    bool are_stated;

    reclaim_pin(node->reclaim, &pin);
    are_stated = peer_versions_lowest_stated(node) >= version;
    reclaim_unpin(node->reclaim, &pin);
    return are_stated;
}

bool peer_versions_state(const struct node *node, struct peer_facts *own)
{
    uint32_t lowest = atomic_load(&node->peers.lowest_version);
    const struct peer_facts old = *own;

    own->version = PEER_VERSION_OWN;
    own->level = node->settings.level;
    if (lowest != 0 && lowest <= VERSION_0_7)
        own->lowest_heard = lowest;
    return own->version != old.version || own->level != old.level ||
           own->lowest_heard != old.lowest_heard;
}
