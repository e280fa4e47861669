/* SPDX-License-Identifier: Apache-2.0 */
/* Counters: what is counted about queues, channels, connections, exchanges and the node, by one set of names. */
#ifndef TOKKI_CORE_COUNTERS_H
#define TOKKI_CORE_COUNTERS_H

#include "base/attr.h"

#include <stdint.h>

/* Names and meanings are those of RabbitMQ's HTTP API. No object has all of them. */
enum counter {
    /* Of an exchange: messages, and copies of them that went to queues. */
    COUNTER_PUBLISH_IN,
    COUNTER_PUBLISH_OUT,
    /* Of a channel. A queue has the first, too. */
    COUNTER_PUBLISH,
    COUNTER_CONFIRM,
    COUNTER_RETURN_UNROUTABLE,
    COUNTER_DROP_UNROUTABLE,
    COUNTER_PUBLISH_CONFIRMING, /* publishes that wanted a confirm */
    /* Of a queue or a channel. */
    COUNTER_DELIVER,
    COUNTER_DELIVER_NO_ACK,
    COUNTER_GET,
    COUNTER_GET_NO_ACK,
    COUNTER_GET_EMPTY,
    COUNTER_REDELIVER,
    COUNTER_ACK,
    /* Of a queue: messages that it gave up, in the order of enum queue_death; and dead letters whose copy is safe. */
    COUNTER_DEAD_REJECTED,
    COUNTER_DEAD_EXPIRED,
    COUNTER_DEAD_MAXLEN,
    COUNTER_DEAD_DELIVERY_LIMIT,
    COUNTER_DEAD_CONFIRMED,
    /* Of a queue: how many messages it has now. */
    COUNTER_READY,
    COUNTER_UNACKED,
    /* Of a connection. */
    COUNTER_RECEIVED_BYTES,
    COUNTER_SENT_BYTES,
    /* Of the node: objects that came and went. */
    COUNTER_CONNECTION_CREATED,
    COUNTER_CONNECTION_CLOSED,
    COUNTER_CHANNEL_CREATED,
    COUNTER_CHANNEL_CLOSED,
    COUNTER_QUEUE_DECLARED,
    COUNTER_QUEUE_CREATED,
    COUNTER_QUEUE_DELETED,
    /* Of the node: what its threads did. */
    COUNTER_TURNS,
    COUNTER_BUSY_NS,
    COUNTER_LOG_SYNCS,
    COUNTER_LOG_BYTES,
    /* Of the node: what it has now. */
    COUNTER_SOCKETS,
    COUNTER_FILES,
    COUNTER_MEMORY_BYTES,
    COUNTER_DISK_FREE_BYTES,
    /* Of a queue and the node: messages. Nodes before PEER_VERSION_0_12 know only the counters above. */
    COUNTER_DISK_READS,
    COUNTER_DISK_WRITES,
    /* Of a queue: its delayed messages and kept dead letters. */
    COUNTER_WITHHELD,
    COUNTER_COUNT,
};

/* The counters of deliveries follow each other, beginning with COUNTER_DELIVER. */
#define DELIVERY_COUNTERS (COUNTER_ACK - COUNTER_DELIVER + 1)

/* A set of counters. */
typedef uint64_t counter_set;
static_assert(COUNTER_COUNT <= 64, "a bit for each counter");
#define COUNTER_BIT(counter) ((counter_set)1 << (counter))

/* A queue's message count is the sum of these counters. */
#define COUNTER_LENGTHS                                                                            \
    (COUNTER_BIT(COUNTER_READY) | COUNTER_BIT(COUNTER_UNACKED) | COUNTER_BIT(COUNTER_WITHHELD))

/* These go up and down. All others only rise, or begin anew at 0. */
#define COUNTER_LEVELS                                                                             \
    (COUNTER_LENGTHS | COUNTER_BIT(COUNTER_SOCKETS) | COUNTER_BIT(COUNTER_FILES) |                 \
     COUNTER_BIT(COUNTER_MEMORY_BYTES) | COUNTER_BIT(COUNTER_DISK_FREE_BYTES))

/* What an object has counted; 0 for what it does not have. */
struct counters {
    uint64_t values[COUNTER_COUNT];
};

/* What has become of published messages. */
struct publish_outcomes {
    uint64_t confirmed;
    uint64_t returned; /* unroutable, like the next */
    uint64_t dropped;
};

/* For each counter of a set, the lowest first. */
#define COUNTERS_FOR_EACH(counter, set)                                                            \
    for (counter_set counter##_rest = (set), counter;                                              \
         counter##_rest != 0 && (counter = (counter_set)__builtin_ctzll(counter##_rest), true);    \
         counter##_rest &= counter##_rest - 1)

/* The place of `counter` among those of `set`. */
static inline uint32_t counter_place(counter_set set, counter_set counter)
{
    return (uint32_t)__builtin_popcountll(set & (((counter_set)1 << counter) - 1));
}

static inline counter_set counters_in_use(const struct counters *counters)
{
    counter_set set = 0;

    for (uint32_t i = 0; i < COUNTER_COUNT; i++)
        set |= (counter_set)(counters->values[i] != 0) << i;
    return set;
}

#endif
