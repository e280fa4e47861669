/* SPDX-License-Identifier: Apache-2.0 */
/* Services: the parts of the broker that keep state of their own on the node or on each shard. */
#ifndef TOKKI_BROKER_SERVICE_H
#define TOKKI_BROKER_SERVICE_H

#include <stddef.h>

struct broker_shard;
struct node;

/* A service keeps its state in a slot of node->services, of broker_shard->services, or of both. Only the service knows
 * the type of that state. Its row in node/services.c says when it runs; the order here means nothing. */
enum service_id {
    SERVICE_ACK_TIMEOUT,
    SERVICE_AGREED,
    SERVICE_ALARMS,
    SERVICE_BIOGRAPHIES,
    SERVICE_BYTE_WINDOWS,
    SERVICE_CATALOG_TURN,
    SERVICE_CATALOG_WATCHES,
    SERVICE_CLIENT_ACKS,
    SERVICE_CLOCK_WATCH,
    SERVICE_CLOSED_QUEUES,
    SERVICE_DEAD_LETTERS,
    SERVICE_DEADLOCK,
    SERVICE_DELAYED_ENTRY,
    SERVICE_DIVIDED_BALANCE,
    SERVICE_DROPS,
    SERVICE_DURABLE,
    SERVICE_EPHEMERAL,
    SERVICE_EVENTS,
    SERVICE_EXCHANGE_MEMORIES,
    SERVICE_FAILOVER,
    SERVICE_FORECAST,
    SERVICE_HOLDINGS,
    SERVICE_IN_TRANSIT,
    SERVICE_LINK_MEMORY,
    SERVICE_LIMITS,
    SERVICE_LISTENERS,
    SERVICE_MAIL,
    SERVICE_MEMORY_USE,
    SERVICE_MESSAGE_SIZES,
    SERVICE_OFFSET_TRACKING,
    SERVICE_OWN_MESSAGES,
    SERVICE_PAIR_COUNTS,
    SERVICE_IMPORT_BARRIER,
    SERVICE_POLICY_WALK,
    SERVICE_QUEUE_NAMES,
    SERVICE_QUOTAS,
    SERVICE_REPLICAS,
    SERVICE_SAMPLER,
    SERVICE_SETTING_CHANGES,
    SERVICE_SHARES,
    SERVICE_SPILL,
    SERVICE_TRANSACTIONS,
    SERVICE_DISK_BUDGET,
    SERVICE_UNDO,
    SERVICE_COUNT,
};

/* These put zeroed state into the service's empty slot, and return it. The node frees what is still in a slot after the
 * last hook of the last service has run. */
void *node_service_new(struct node *node, enum service_id id, size_t bytes);
void *shard_service_new(struct broker_shard *here, enum service_id id, size_t bytes);

#endif
