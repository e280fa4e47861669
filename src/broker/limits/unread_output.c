/* SPDX-License-Identifier: Apache-2.0 */
/* A slow consumer looks like one that has stopped, so nobody is closed for an alarm that has another cause. */
#include "broker/limits/unread_output.h"

#include "broker/limits/alarm.h"
#include "broker/state/broker_shard.h"
#include "broker/state/connection.h"
#include "broker/state/memory_use.h"

#include <stdio.h>

/* A client counts as stopped when its socket has taken no output for this many seconds. So does a subscription
 * whose deliveries have waited that long for credit. */
#define STOPPED_S 30U
/* The large messages that are under way when their pause begins must not pause the small ones, too. */
#define OVERSHOOT_BYTES ((uint64_t)64 << 20)

uint64_t unread_output_stopped_bytes(struct connection *connection)
{
    const struct connection_events *events = connection->events;
    const struct stream *stream = connection->stream;
    bool has_stopped;

    if (!events->drop)
        return 0;
    has_stopped = stream->out_bytes > 0 && !list_is_linked(&stream->dirty) &&
                  stream->shard->now_ms >= stream->last_sent_ms + STOPPED_S * 1000ULL;
    return (has_stopped ? stream_pinned_bytes(stream) : 0) +
           (events->stalled_bytes ? events->stalled_bytes(connection, STOPPED_S * 1000ULL) : 0);
}

struct unread_output unread_output_survey(const struct broker_shard *here)
{
    struct unread_output found = {0};

    LIST_FOR_EACH (link, &here->connections) {
        uint64_t bytes = unread_output_stopped_bytes(CONTAINER_OF(link, struct connection, link));

        found.total_bytes += bytes;
        found.largest_bytes = MAX(found.largest_bytes, bytes);
    }
    return found;
}

void unread_output_close_if_stopped(struct connection *connection)
{
    uint64_t bytes = unread_output_stopped_bytes(connection);
    char reason[160];

    if (bytes == 0)
        return;
    (void)snprintf(reason, sizeof reason,
                   "the client has read nothing for %u s, or has given a consumer no credit, and "
                   "the node needs the memory of its output (%llu bytes)",
                   STOPPED_S, (unsigned long long)bytes);
    connection->events->drop(connection, reason);
}

/* With a watermark below the overhead, or with an alarm that was set by hand, the output makes no difference. */
bool unread_output_may_matter(const struct node *node)
{
    return (node_alarms(node) & ALARM_MEMORY) && !alarm_is_held(node, ALARM_MEMORY) &&
           !node_overhead_exceeds_watermark(node);
}

enum delivery_pause unread_output_own_pause(const struct node *node)
{
    uint64_t quarter;
    uint64_t used;

    if (LIKELY(!unread_output_may_matter(node)))
        return PAUSE_NONE;
    quarter = node_limits(node)->memory_bytes / 4;
    used = node_memory_used(node);
    if (used <= 5 * quarter || node_excess_output(node) <= used / 2)
        return PAUSE_NONE;
    return used > 6 * quarter + OVERSHOOT_BYTES ? PAUSE_ALL : PAUSE_LARGE;
}

enum delivery_pause unread_output_pause(const struct node *node)
{
    enum delivery_pause own;

    if (LIKELY(node_alarms(node) == 0))
        return PAUSE_NONE;
    own = unread_output_own_pause(node);
    return own == PAUSE_NONE && node_peer_has_excess_output(node) ? PAUSE_LARGE : own;
}

void unread_output_relieve(struct broker_shard *here, struct unread_output of_node)
{
    if (of_node.total_bytes < node_memory_used(here->node) / 4)
        return;
    LIST_FOR_EACH_SAFE (link, &here->connections) {
        struct connection *connection = CONTAINER_OF(link, struct connection, link);

        if (unread_output_stopped_bytes(connection) > of_node.largest_bytes / 2)
            unread_output_close_if_stopped(connection);
    }
}
