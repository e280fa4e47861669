/* SPDX-License-Identifier: Apache-2.0 */
/* Limits: the settings that protocols and the broker read, and that may change while the node runs. */
#ifndef TOKKI_CORE_LIMITS_H
#define TOKKI_CORE_LIMITS_H

#include "core/compatibility.h"
#include "core/ref.h"

#include <stdint.h>

#define NO_LIMIT UINT64_MAX

/* These limits have a default that depends on the compatibility level. */
enum limit_of_level {
    LIMIT_MESSAGE_SIZE = 1 << 0,
    LIMIT_INITIAL_FRAME = 1 << 1,
    LIMIT_MEMORY = 1 << 2,
};

/* Immutable: a changed configuration is a new one (node_set_limits). What a connection has agreed on with its
 * client stays as it is. */
struct limits {
    enum compatibility_level level; /* that is in effect (node_set_level) */
    unsigned follow_level;          /* enum limit_of_level: those that nobody has set */

    /* Clients. */
    uint32_t heartbeat_s;       /* offered; 0: none */
    uint32_t frame_max;         /* bytes, offered */
    uint32_t initial_frame_max; /* what a client may send before that */
    uint32_t channel_max;       /* per connection, offered */
    uint32_t handshake_ms;      /* from accept to connection.open-ok */
    uint64_t message_max_bytes; /* of a body */
    uint64_t ack_timeout_ms; /* a delivery without acknowledgement closes its channel; 0: never */
    uint64_t disconnected_timeout_ms; /* QUEUE_SETTLE_UNREACHABLE */

    uint32_t consumer_prefetch; /* of consumers whose client sets none */
    uint32_t channel_prefetch;  /* likewise, also of all consumers of a channel together; 0: none */

    /* How many there may be; NO_LIMIT: any number. */
    uint64_t connections_max;
    uint64_t channels_max;  /* of all connections */
    uint64_t consumers_max; /* per channel */
    uint64_t vhosts_max;
    uint64_t queues_max; /* in all vhosts */
    uint64_t exchanges_max;
    uint64_t policies_max; /* likewise */
    uint64_t operator_policies_max;
    uint64_t vhost_limits_max; /* vhosts that have limits */
    uint64_t shovels_max;      /* dynamic ones, in all vhosts */
    uint64_t upstreams_max;
    uint64_t upstream_sets_max;
    uint32_t partitions_max; /* of a super stream */
    bool takes_queues[QUEUE_TYPES];
    bool takes_local_random; /* exchanges of that type may be declared */

    /* Each of these is 1 if its key deprecated_features.permit.* is false. */
    uint32_t denies_transient_queues; /* unless they are exclusive */
    uint32_t denies_global_qos;
    uint32_t denies_master_locator;

    /* Resources. */
    uint64_t memory_total_bytes; /* relative limits are parts of this */
    uint64_t memory_bytes;       /* more used memory raises the memory alarm */
    uint64_t
        queue_memory_bytes; /* waiting messages above it leave memory (core/queue/paging/page.c) */
    uint64_t disk_free_bytes; /* less free than this raises the disk alarm */
    uint64_t undo_window_ms;  /* purged messages and deleted queues are kept so long */
    uint64_t
        alarm_headroom_bytes; /* light publishers go on until memory is so far above its limit */
};

static inline void limits_set_level(struct limits *limits, enum compatibility_level level)
{
    const struct compatibility *defaults = compatibility_of(level);

    limits->level = level;
    if (limits->follow_level & LIMIT_MESSAGE_SIZE)
        limits->message_max_bytes = defaults->message_max_bytes;
    if (limits->follow_level & LIMIT_INITIAL_FRAME)
        limits->initial_frame_max = defaults->initial_frame_max;
    if (limits->follow_level & LIMIT_MEMORY)
        limits->memory_bytes = limits->memory_total_bytes / 10 * defaults->memory_tenths;
}

/* What RabbitMQ 3.13 does without a configuration; the resources are 0. */
#define LIMITS_DEFAULT                                                                             \
    {                                                                                              \
        .heartbeat_s = 60, .frame_max = 131072, .initial_frame_max = 4096, .channel_max = 2047,    \
        .handshake_ms = 10000, .message_max_bytes = 128ULL << 20, .ack_timeout_ms = 1800000,       \
        .connections_max = NO_LIMIT, .channels_max = NO_LIMIT, .consumers_max = NO_LIMIT,          \
        .vhosts_max = NO_LIMIT, .queues_max = NO_LIMIT, .exchanges_max = NO_LIMIT,                 \
        .policies_max = NO_LIMIT, .operator_policies_max = NO_LIMIT, .vhost_limits_max = NO_LIMIT, \
        .shovels_max = NO_LIMIT, .upstreams_max = NO_LIMIT, .upstream_sets_max = NO_LIMIT,         \
        .partitions_max = 1000, .takes_local_random = true, .takes_queues = {                      \
            true,                                                                                  \
            true,                                                                                  \
            true                                                                                   \
        }                                                                                          \
    }

#endif
