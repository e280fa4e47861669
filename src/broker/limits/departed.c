/* SPDX-License-Identifier: Apache-2.0 */
/* The number of departed publishers, and its limit. */
#include "broker/limits/departed.h"

#include "broker/state/usage.h"

#include <sys/resource.h>

#define DEPARTED_MAX 1000U
/* Departed publishers take at most this part of the limit of open files. */
#define DESCRIPTORS_PART 4U

/* Without an alarm, publishers are blocked by the limit of their own vhost. A vhost then gets only half of the room that
 * the others leave, so that it cannot take what they need in an alarm, or at their own limits. */
static uint64_t departed_limit(const struct node *node, const struct connection *connection)
{
    struct rlimit files;
    uint64_t limit = DEPARTED_MAX;

    if (getrlimit(RLIMIT_NOFILE, &files) == 0)
        limit = MIN(limit, (uint64_t)files.rlim_cur / DESCRIPTORS_PART);
    if (node_alarms(node) != 0 || !connection->vhost_usage)
        return limit;
    return limit - MIN(limit, (uint64_t)usage_departed(node->usage, connection->vhost_usage));
}

static void count_in_usage(struct node *node, const struct connection *connection, bool is_added)
{
    if (connection->vhost_usage)
        usage_count_departed(node->usage, connection->vhost_usage, is_added);
    if (connection->user_usage)
        usage_count_departed(node->usage, connection->user_usage, is_added);
}

bool departed_add(struct broker_shard *broker, struct connection *connection)
{
    struct node *node = broker->node;

    if (atomic_fetch_add(&node->departed_connections, 1) >= departed_limit(node, connection)) {
        atomic_fetch_sub(&node->departed_connections, 1);
        return false;
    }
    connection->has_departed = true;
    count_in_usage(node, connection, true);
    return true;
}

void departed_remove(struct broker_shard *broker, struct connection *connection)
{
    if (!connection->has_departed)
        return;
    connection->has_departed = false;
    count_in_usage(broker->node, connection, false);
    atomic_fetch_sub(&broker->node->departed_connections, 1);
}
