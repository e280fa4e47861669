/* SPDX-License-Identifier: Apache-2.0 */
/* Things are counted only where there is a limit. */
#include "broker/limits/room.h"

#include "broker/limits/entry.h"
#include "broker/metadata/agreed.h"

int check_room_for_vhost(const struct node *node, struct str name, struct refusal *refusal)
{
    uint64_t limit = node_limits(node)->vhosts_max;
    const struct vhost *each;
    struct hamt_iter iter;

    if (catalog_working_vhosts(node->catalog)->count < limit)
        return 0;
    hamt_iter_init(&iter, catalog_working_vhosts(node->catalog));
    while ((each = catalog_next_vhost(&iter)))
        if (str_equals(each->name, name)) /* it is there, and takes no more room */
            return 0;
    return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                  "cannot create vhost '%.*s': vhost limit of %llu is reached", STR_ARG(name),
                  (unsigned long long)limit);
}

uint64_t node_count_queues(const struct node *node)
{
    uint64_t count = 0;

    for (uint16_t i = 0; i < node->shards->count; i++)
        count += atomic_load_explicit(&node->queue_counts[i], memory_order_relaxed);
    return count;
}

/* Queues or exchanges, in all vhosts. */
static uint64_t count_declared(const struct node *node, enum catalog_command_kind kind)
{
    const struct vhost *each;
    struct hamt_iter iter;
    uint64_t count = 0;

    hamt_iter_init(&iter, catalog_working_vhosts(node->catalog));
    while ((each = catalog_next_vhost(&iter))) {
        const struct vhost_view *view = catalog_working_view(each);
        count += kind == CATALOG_QUEUE_DECLARE ? view->queues.count : view->exchanges.count;
    }
    return count;
}

uint64_t cluster_count_queues(const struct node *node)
{
    return node->agreed ? count_declared(node, CATALOG_QUEUE_DECLARE) : node_count_queues(node);
}

int check_room_for_queue(const struct node *node, struct str name, struct refusal *refusal)
{
    uint64_t limit = node_limits(node)->queues_max;

    if (limit == NO_LIMIT || cluster_count_queues(node) < limit)
        return 0;
    return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                  "cannot declare queue '%.*s': queue limit in cluster (%llu) is reached",
                  STR_ARG(name), (unsigned long long)limit);
}

int check_room_for_exchange(const struct node *node, struct str vhost, struct str name,
                            struct refusal *refusal)
{
    uint64_t limit = node_limits(node)->exchanges_max;

    if (limit == NO_LIMIT || count_declared(node, CATALOG_EXCHANGE_DECLARE) < limit)
        return 0;
    return refuse(
        refusal, REFUSAL_PRECONDITION_FAILED,
        "cannot declare exchange '%.*s' in vhost '%.*s': exchange limit of %llu is reached",
        STR_ARG(name), STR_ARG(vhost), (unsigned long long)limit);
}

/* ---- in a cluster ---- */

/* Other nodes use up the same room unseen. So each takes half its share at a time, and the last places one by one. */
static bool has_taken_share(const struct node *node, enum catalog_command_kind kind,
                            const struct vhost *vhost, uint64_t limit)
{
    uint64_t nodes = atomic_load(&node->peers.count) + 1U;
    uint64_t count;

    if (!node->agreed || limit == NO_LIMIT)
        return false;
    count = vhost ? view_queue_count(catalog_working_view(vhost)) : count_declared(node, kind);
    if (vhost)
        count -= catalog_working_view(vhost)->state_queues;
    return count < limit &&
           agreed_count_pending(node->agreed, kind, vhost) > (limit - count) / (2 * nodes);
}

bool room_for_queue_is_unsure(const struct node *node, const struct vhost *vhost)
{
    uint64_t of_vhost = vhost_limit(catalog_working_view(vhost), STR("max-queues"));

    return has_taken_share(node, CATALOG_QUEUE_DECLARE, vhost, of_vhost) ||
           has_taken_share(node, CATALOG_QUEUE_DECLARE, NULL, node_limits(node)->queues_max);
}

bool room_for_exchange_is_unsure(const struct node *node)
{
    return has_taken_share(node, CATALOG_EXCHANGE_DECLARE, NULL, node_limits(node)->exchanges_max);
}
