/* SPDX-License-Identifier: Apache-2.0 */
/* Each level of pointers is requested as a whole before the next one is followed. */
#include "cluster/replica/cache_hints.h"

#include "cluster/replica/replica_internal.h"
#include "core/queue/classic/classic.h"

/* A prefetch never faults, so `bytes` may reach past the object. */
static inline void request(const void *object, size_t bytes)
{
    for (size_t at = 0; at < bytes; at += CACHE_LINE_BYTES)
        __builtin_prefetch((const char *)object + at);
}

HOT void cache_hint_follower(const struct queue *queue)
{
    const struct lane *lane;

    request(queue, sizeof(struct classic_queue));
    request(replica_of(queue), sizeof(struct replica));
    __builtin_prefetch(queue->extensions);
    lane = queue_lane(queue, 0);
    if (!lane)
        return;
    __builtin_prefetch(lane->spans.items);
    __builtin_prefetch(lane->entries.ring);
}

HOT void cache_hint_leader(const struct replica *replica)
{
    const struct leader *leader = replica->leader;

    if (!leader)
        return;
    request(leader, sizeof *leader);
    cache_hint_follower(replica->queue);
    for (uint32_t i = 0; i < leader->feed_count; i++)
        request(leader->feeds[i], sizeof(struct feed));
    __builtin_prefetch(leader->paces);
    __builtin_prefetch(leader->rounds.items);
    for (uint32_t i = 0; i < leader->feed_count; i++)
        __builtin_prefetch(leader->feeds[i]->lanes);
}
