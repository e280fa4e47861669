/* SPDX-License-Identifier: Apache-2.0 */
/* A slow consumer looks like one that has stopped, so nobody is closed for an alarm that has another cause. */
#include "broker/limits/unread_output.h"

#include "broker/limits/alarm.h"
#include "broker/session/session.h"
#include "broker/state/broker_shard.h"
#include "broker/state/connection.h"
#include "broker/state/memory_use.h"

#include <stdio.h>

/* A client counts as stopped when its socket has taken no output for this many seconds. So does a subscription
 * whose deliveries have waited that long for credit. */
#define STOPPED_S 30U
/* A client that has been silent for STOPPED_S gets only this many seconds more to take its one delivery. Otherwise a crowd
 * of frozen consumers would pass large messages on, a few at a time, and each would keep them for STOPPED_S. */
#define SILENT_STOPPED_S 5U
/* The large messages that are under way when their pause begins must not pause the small ones, too. */
#define OVERSHOOT_BYTES ((uint64_t)64 << 20)

static bool has_taken_nothing(const struct stream *stream, uint64_t seconds)
{
    return stream->out_bytes > 0 && !list_is_linked(&stream->dirty) &&
           stream->shard->now_ms >= stream->last_sent_ms + seconds * 1000;
}

/* While we do not read a connection, silence says nothing about its client. */
static bool is_silent(const struct stream *stream)
{
    return !stream->is_paused &&
           stream->shard->now_ms >= stream->last_received_ms + STOPPED_S * 1000ULL;
}

static bool loses_by_close(const struct subscription *subscription)
{
    const struct session *session = subscription->session;
    const struct queue_record *record =
        view_find_queue(broker_view(session->broker, session->vhost), subscription->queue_name);

    return subscription->no_ack || !record || record->auto_delete;
}

/* Returns true if the unread output is the client's only delivery, so that it cannot be busy with another. A close must
 * also return that delivery to a queue that stays. */
static bool has_only_unread_delivery(const struct connection *connection)
{
    uint64_t unacknowledged = 0;

    if (!list_is_empty(&connection->exclusive_queues))
        return false;
    LIST_FOR_EACH (link, &connection->sessions) {
        const struct session *session = CONTAINER_OF(link, struct session, link);

        unacknowledged += session->ledger.total;
        LIST_FOR_EACH (at, &session->subscriptions)
            if (loses_by_close(CONTAINER_OF(at, struct subscription, link)))
                return false;
    }
    return unacknowledged == 1;
}

static bool seems_frozen(const struct connection *connection)
{
    const struct stream *stream = connection->stream;

    return has_taken_nothing(stream, SILENT_STOPPED_S) && is_silent(stream) &&
           has_only_unread_delivery(connection) &&
           stream_send_pause_ms(stream) >= SILENT_STOPPED_S * 1000U;
}

uint64_t unread_output_stopped_bytes(struct connection *connection)
{
    const struct connection_events *events = connection->events;
    bool has_stopped;

    if (!events->drop)
        return 0;
    has_stopped = has_taken_nothing(connection->stream, STOPPED_S) || seems_frozen(connection);
    return (has_stopped ? stream_pinned_bytes(connection->stream) : 0) +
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
    if (!has_taken_nothing(connection->stream, STOPPED_S) && seems_frozen(connection))
        (void)snprintf(reason, sizeof reason,
                       "the client has sent nothing for %u s and read nothing for %u s, and "
                       "the node needs the memory of its output (%llu bytes)",
                       STOPPED_S, SILENT_STOPPED_S, (unsigned long long)bytes);
    else
        (void)snprintf(
            reason, sizeof reason,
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
