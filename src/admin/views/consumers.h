/* SPDX-License-Identifier: Apache-2.0 */
/* All consumers, as rows. */
#ifndef TOKKI_ADMIN_CONSUMERS_H
#define TOKKI_ADMIN_CONSUMERS_H

#include "admin/request/live.h"
#include "broker/stats/trend.h"

/* A consumer, for its session and for its queue. */
struct consumer_key {
    uint32_t shard;
    uint32_t session_slot;
    uint32_t session_generation;
    uint32_t subscription;
};

struct consumer_row {
    struct consumer_key key;
    uint64_t connection;
    uint32_t channel;
    uint32_t prefetch;
    uint64_t timeout_ms; /* for an acknowledgement; 0: none */
    struct connection_ends ends;
    struct str client;
    struct str user;
    struct str vhost;
    struct str tag;
    struct str arguments;
    struct str queue;
    uint64_t incarnation; /* the queue's */
    struct session_trend session_trend;
    struct consumer_trend trend;
    /* A consumer whose client and queue are on two nodes has a row on each (remote_consumers.h). */
    bool is_far;     /* the queue is on the other node */
    bool is_relayed; /* the client is on the other node */
    bool
        lacks_queue_state; /* the queue's node has not told `trend`, `consumed` and whose turn it is */
    uint32_t other_home;
    uint32_t number;                 /* on the client's node */
    const struct consumed *consumed; /* the listing's; NULL until it is counted (pairs.h) */
    uint8_t in_group; /* enum activity, of a single active consumer of the stream protocol */
    bool no_ack;
    bool lacks_credit; /* a receiver of AMQP 1.0 */
    bool is_exclusive;
    bool is_active;        /* else it waits for its turn ... */
    bool is_one_at_a_time; /* ... as the queue has a single active consumer */
};

/* Lists what this node knows, relayed consumers included. Rows are of struct consumer_row. NULL: the request is refused. The caller frees it. */
struct listing *consumers_list(struct request *request, const struct connection_filter *filter);

/* "queue" of a row. The caller's. */
json_t *consumer_queue(const struct consumer_row *row);

/* Add "consumer_details" of a queue (its `incarnation`, else 0) or of a channel to its row, and "deliveries", which has
 * what they got as pairs of channel and queue. False: the request is refused. */
MUST_CHECK bool row_add_consumers(struct request *request, json_t *row,
                                  const struct connection_filter *filter, uint64_t incarnation,
                                  uint32_t channel);

#endif
