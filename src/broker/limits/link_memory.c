/* SPDX-License-Identifier: Apache-2.0 */
/* The reports are a moment old, but the used memory is current. So links stop at once when something else grows. */
#include "broker/limits/link_memory.h"

#include "broker/limits/alarm.h"
#include "broker/state/broker_shard.h"
#include "broker/state/memory_use.h"
#include "broker/state/service.h"

/* Links that hold less than this part of the watermark are no cause of the alarm. */
#define CAUSE_PART 8U
/* Links leave this part of the memory above the watermark unused. */
#define RESERVE_PART 4U

/* Owner: the node. Thread: any, but each shard uses only its own report. */
struct link_memory {
    _Atomic uint64_t bytes; /* This is the sum of the reports. */
    _Atomic bool are_peers_exempting;
    uint64_t reports[SHARDS_MAX];
};

static struct link_memory *link_memory_of(const struct node *node)
{
    return node->services[SERVICE_LINK_MEMORY];
}

void link_memory_node_init(struct node *node)
{
    node_service_new(node, SERVICE_LINK_MEMORY, sizeof(struct link_memory));
}

static uint64_t ceiling_bytes(const struct limits *limits)
{
    uint64_t total = limits->memory_total_bytes;

    return total - (total - MIN(total, limits->memory_bytes)) / RESERVE_PART;
}

/* Links cause the alarm if it would end without their bytes. Those count twice, because a large message stays in memory
 * until all of it is sent, and the reports have only its unsent rest. */
static bool exempts_links(const struct node *node)
{
    const struct limits *limits = node_limits(node);
    uint64_t watermark = limits->memory_bytes;
    uint64_t bytes = link_memory_of(node)->bytes;

    return watermark > 0 && bytes > watermark / CAUSE_PART && !alarm_is_held(node, ALARM_MEMORY) &&
           node_memory_used(node) < MIN(watermark + 2 * bytes, ceiling_bytes(limits));
}

uint32_t link_memory_alarms(const struct node *node, uint32_t alarms)
{
    if ((alarms & ALARM_MEMORY) && exempts_links(node))
        alarms &= ~(uint32_t)ALARM_MEMORY;
    if ((alarms & ALARM_FAR_MEMORY) && link_memory_of(node)->are_peers_exempting)
        alarms &= ~(uint32_t)ALARM_FAR_MEMORY;
    return alarms;
}

uint64_t link_memory_if_fitting(const struct node *node, uint64_t bytes)
{
    return bytes <= node_limits(node)->memory_bytes / 2 ? bytes : 0;
}

static uint64_t buffered_bytes(const struct node *node, struct connection *connection)
{
    const struct connection_events *events = connection->events;
    struct unfinished input = {0};

    if (events->count_unfinished)
        events->count_unfinished(connection, &input);
    return link_memory_if_fitting(node, input.own_bytes) + connection->stream->out_bytes +
           (events->stalled_bytes ? events->stalled_bytes(connection, 0) : 0);
}

static void set_report(struct broker_shard *here, uint64_t bytes)
{
    struct link_memory *all = link_memory_of(here->node);

    all->bytes += bytes - all->reports[here->shard->id];
    all->reports[here->shard->id] = bytes;
}

void link_memory_report(struct broker_shard *here, uint64_t bytes)
{
    LIST_FOR_EACH (link, &here->connections) {
        struct connection *connection = CONTAINER_OF(link, struct connection, link);

        if (connection->is_link && connection->port)
            bytes += buffered_bytes(here->node, connection);
    }
    set_report(here, bytes);
}

void link_memory_forget(struct broker_shard *here)
{
    set_report(here, 0);
}

void link_memory_set_peers_exempt(struct node *node, bool are_exempting)
{
    if (are_exempting != link_memory_of(node)->are_peers_exempting)
        link_memory_of(node)->are_peers_exempting = are_exempting;
}
