/* SPDX-License-Identifier: Apache-2.0 */
/* The list of usages, and how vhosts share a limit. */
#include "proto/mqtt/store/quota.h"

#include "base/mem.h"

struct mqtt_usage *mqtt_usage_of(struct mqtt_service *service, const struct vhost *vhost)
{
    for (;;) {
        struct mqtt_usage *first = atomic_load(&service->usages);
        struct mqtt_usage *usage;
        for (usage = first; usage; usage = usage->next)
            if (usage->vhost == vhost)
                return usage;
        usage = mem_alloc_zero(sizeof *usage + service->shard_count * sizeof *usage->counts);
        usage->vhost = vhost;
        usage->next = first;
        if (atomic_compare_exchange_strong(&service->usages, &first, usage))
            return usage;
        mem_free(usage);
    }
}

struct mqtt_counts *mqtt_counts_of(const struct mqtt_shard *shard, const struct vhost *vhost)
{
    return &mqtt_usage_of(shard->service, vhost)->counts[shard->broker->shard->id];
}

void mqtt_usages_free(struct mqtt_service *service)
{
    struct mqtt_usage *usage;

    while ((usage = service->usages)) {
        service->usages = usage->next;
        mem_free(usage);
    }
}

/* One of several vhosts gets three quarters of what the others leave, so there is always room for another. */
bool mqtt_quota_allows(const struct node *node, uint64_t own_bytes, uint64_t total_bytes,
                       uint64_t limit_bytes)
{
    uint64_t reserve_bytes = catalog_vhosts(node->catalog)->count > 1 ? own_bytes / 3 : 0;

    return total_bytes + reserve_bytes <= limit_bytes;
}
