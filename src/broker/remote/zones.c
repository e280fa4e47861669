/* SPDX-License-Identifier: Apache-2.0 */
/* A policy, an argument or the configuration names the tag, and each node states its own tags in the catalog. */
#include "broker/remote/zones.h"

#include "broker/policy/argument_rules.h"
#include "broker/remote/replicas_internal.h"
#include "broker/state/peers.h"

static struct str find_tag(const struct node *node, struct policy_cache *policies,
                           const struct vhost_view *view, const struct queue_record *queue)
{
    const char *configured = replicas_settings_of(node)->placement_tag;
    struct rule_tables tables = {.type = type_bit_of(queue->ref.type),
                                 .arguments = queue->arguments};
    struct policy_match match;
    struct table_value value;

    (void)policy_find(policies, view, tables.type, queue->name, &match);
    tables.policy = match.definition;
    tables.operator_policy = match.operator_definition;
    if (rule_find_value(rule_of_key(STR("member-placement-tag")), &tables, &value) != SOURCE_NONE)
        return value.bytes;
    return configured ? str_from_c(configured) : STR("");
}

static void add_node(struct zones *zones, uint32_t home, struct str tags)
{
    struct node_zone zone = {.home = home};

    if (zones->count < ARRAY_LEN(zones->nodes) && table_find_longstr(tags, zones->tag, &zone.name))
        zones->nodes[zones->count++] = zone;
}

/* A node that is in no cluster has no entry in the catalog. */
void zones_read(const struct node *node, struct policy_cache *policies,
                const struct vhost_view *view, const struct queue_record *queue, struct zones *out)
{
    struct peer_facts facts;
    struct hamt_iter iter;

    out->tag = find_tag(node, policies, view, queue);
    out->count = 0;
    if (out->tag.len == 0)
        return;
    add_node(out, node->home, node->settings.tags);
    peers_iter_init(&iter, node);
    while (peer_next(&iter, &facts))
        if (facts.home != node->home)
            add_node(out, facts.home, facts.tags);
}

struct str zones_name(const struct zones *zones, uint32_t home)
{
    for (uint32_t i = 0; i < zones->count; i++)
        if (zones->nodes[i].home == home)
            return zones->nodes[i].name;
    return STR("");
}

uint32_t zones_count_members(const struct zones *zones, const struct replica_group *group,
                             uint32_t home)
{
    struct str name = zones_name(zones, home);
    uint32_t count = 0;

    for (uint32_t i = 0; i < group->count; i++)
        count += str_equals(zones_name(zones, group->members[i].node), name);
    return count;
}
