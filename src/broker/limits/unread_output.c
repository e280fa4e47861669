/* SPDX-License-Identifier: Apache-2.0 */
/* A slow consumer looks like one that has stopped, so nobody is closed for an alarm that has another cause. */
#include "broker/limits/unread_output.h"

#include "broker/state/broker_shard.h"
#include "broker/state/connection.h"
#include "broker/state/memory_use.h"

#include <stdio.h>

/* RabbitMQ closes a client after this time even if it has memory to spare. */
#define STOPPED_S 30U

static uint64_t bytes_if_stopped(const struct connection *connection)
{
    const struct stream *stream = connection->stream;

    if (!connection->events->drop || stream->out_bytes == 0 || list_is_linked(&stream->dirty))
        return 0;
    return stream->shard->now_ms >= stream->last_sent_ms + STOPPED_S * 1000ULL ? stream->out_bytes
                                                                               : 0;
}

struct unread_output unread_output_survey(const struct broker_shard *here)
{
    struct unread_output found = {0};

    LIST_FOR_EACH (link, &here->connections) {
        uint64_t bytes = bytes_if_stopped(CONTAINER_OF(link, struct connection, link));

        found.total_bytes += bytes;
        found.largest_bytes = MAX(found.largest_bytes, bytes);
    }
    return found;
}

void unread_output_close_if_stopped(struct connection *connection)
{
    uint64_t bytes = bytes_if_stopped(connection);
    char reason[160];

    if (bytes == 0)
        return;
    (void)snprintf(reason, sizeof reason,
                   "the client has read nothing for %u s, and the node needs the memory of its "
                   "output (%llu bytes)",
                   STOPPED_S, (unsigned long long)bytes);
    connection->events->drop(connection, reason);
}

/* With a watermark below the overhead, the alarm would stay on without any output. */
void unread_output_relieve(struct broker_shard *here, struct unread_output of_node)
{
    uint64_t used = node_memory_used(here->node);
    uint64_t overhead = used - MIN(used, node_bytes_in_use(here->node));

    if (of_node.total_bytes < used / 4 || overhead >= node_limits(here->node)->memory_bytes)
        return;
    LIST_FOR_EACH_SAFE (link, &here->connections) {
        struct connection *connection = CONTAINER_OF(link, struct connection, link);

        if (bytes_if_stopped(connection) > of_node.largest_bytes / 2)
            unread_output_close_if_stopped(connection);
    }
}
