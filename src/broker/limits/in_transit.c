/* SPDX-License-Identifier: Apache-2.0 */
/* Shards check and count without a lock, so each shard can exceed an allowance by one message. */
#include "broker/limits/in_transit.h"

#include "broker/limits/disk_budget.h"
#include "broker/limits/share_growth.h"
#include "broker/state/memory_use.h"
#include "broker/state/service.h"

#define ALLOWANCE_MAX_BYTES ((uint64_t)64 << 20)
/* This leaves room for the passes of large messages, which may end a quarter above the watermark (alarm_take_pass). */
#define WATERMARK_PART 8U
#define WATERMARK_PART_MIN_BYTES ((uint64_t)4 << 20)
/* Messages in transit may take this part of the memory and of the disk space that is really left. */
#define ROOM_PART 2U

/* Owner: the node. Thread: any. */
struct in_transit {
    _Atomic uint64_t bytes; /* admitted during the node's present alarms */
};

static struct in_transit *in_transit_of(const struct node *node)
{
    return node->services[SERVICE_IN_TRANSIT];
}

void in_transit_node_init(struct node *node)
{
    node_service_new(node, SERVICE_IN_TRANSIT, sizeof(struct in_transit));
}

/* The senders of all nodes may feed the one node that is short of room. */
static uint64_t part_of_this_node(const struct node *node, uint64_t bytes)
{
    return MIN(bytes / (node->peers.count + 1U), ALLOWANCE_MAX_BYTES);
}

/* Operators set a watermark of 0 to stop publishers, so that value says nothing about the memory. */
static uint64_t memory_allowance(const struct node *node)
{
    const struct limits *limits = node_limits(node);
    uint64_t total = limits->memory_total_bytes;
    uint64_t watermark = limits->memory_bytes > 0 ? limits->memory_bytes : total;
    uint64_t left = total - MIN(total, node_memory_used(node));

    return MIN(MAX(watermark / WATERMARK_PART, WATERMARK_PART_MIN_BYTES), left / ROOM_PART);
}

/* A store that cannot grow needs its last room for acknowledgements. Older nodes report no room, so disk_free_limit stands
 * in for the free space of another node. */
static uint64_t disk_allowance(const struct node *node)
{
    uint32_t alarms = node_alarms(node);
    uint64_t left = disk_budget_least_room(node);

    if (alarms & (ALARM_DISK | ALARM_SPILL))
        return 0;
    if (alarms & ALARM_DISK_FREE)
        left = MIN(left, atomic_load(&node->disk_free_bytes));
    if (alarms & ALARM_FAR_DISK)
        left = MIN(left, node_limits(node)->disk_free_bytes);
    return left / ROOM_PART;
}

static uint64_t node_allowance(const struct node *node)
{
    return part_of_this_node(node, MIN(memory_allowance(node), disk_allowance(node)));
}

/* Offsets and dead letters count in the same sum, but may go twice as far (share_lets_pass). */
static uint64_t left_to_vhost(const struct share *share)
{
    uint64_t allowance = part_of_this_node(share->node, share_allowance(share));
    uint64_t passed = share->passed_bytes;

    return allowance - MIN(allowance, passed);
}

void in_transit_count(struct node *node, const struct vhost *vhost, uint64_t *own_bytes,
                      uint64_t bytes)
{
    if (vhost->alarms & ALARMS_OF_VHOST)
        (void)share_lets_pass(vhost, MIN(bytes, left_to_vhost(vhost->share)));
    if (node_alarms(node) != 0) {
        in_transit_of(node)->bytes += bytes;
        *own_bytes += bytes;
    }
}

bool in_transit_admit(struct node *node, const struct vhost *vhost, uint64_t *own_bytes,
                      uint64_t bytes)
{
    uint64_t all_bytes = in_transit_of(node)->bytes + bytes;

    if ((vhost->alarms & ALARMS_OF_VHOST) && bytes >= left_to_vhost(vhost->share))
        return false;
    if (node_alarms(node) != 0 && all_bytes + *own_bytes + bytes >= node_allowance(node))
        return false;
    in_transit_count(node, vhost, own_bytes, bytes);
    return true;
}

void in_transit_renew(struct node *node)
{
    if (UNLIKELY(in_transit_of(node)->bytes != 0) && node_alarms(node) == 0)
        in_transit_of(node)->bytes = 0;
}
