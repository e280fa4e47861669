/* SPDX-License-Identifier: Apache-2.0 */
/* What all parts of the broker share on one shard. */
#ifndef TOKKI_BROKER_BROKER_SHARD_H
#define TOKKI_BROKER_BROKER_SHARD_H

#include "auth/user/grants.h"
#include "base/slot_table.h"
#include "broker/policy/policy.h"
#include "broker/state/connection.h"
#include "broker/state/node.h"
#include "core/queue/model/host.h"
#include "core/routing/route.h"

struct far;
struct operation;
struct requester;
struct session;
struct session_observer;

/* A session's handle across shards. */
struct session_ref {
    uint16_t shard;
    uint32_t slot;
    uint32_t generation;
};

/* Where a direct reply goes (deliver.h). */
struct reply_address {
    struct session_ref session;
    uint32_t home;         /* the number of its node (peers.h) */
    uint32_t sender_vhost; /* reply_vhost_number; 0: a node before 0.12.0 has not said it */
    uint64_t token;
};

/* A run of publishes of one session that this shard's queues have answered, to be told to its shard. */
struct confirm_run {
    uint16_t shard;
    uint32_t slot;
    uint32_t generation;
    uint64_t first;
    uint64_t count;  /* 0: nothing gathered */
    bool is_refused; /* a queue would not take them */
};

/* A feature adds no field here: it keeps its state in `services` (service.h).
 * Owner: the node. Thread: its shard. Freed by: node_free. */
struct broker_shard {
    struct shard *shard;
    struct node *node;
    struct far *far; /* far.h; NULL but on the link shard */
    bool is_reading; /* this shard is online as a reader of the catalog */

    /* Queues and their storage. */
    struct stage stage;
    struct stage spill;
    struct commit_source commits; /* the log (durable.h) */
    struct queue_host queues;

    /* Clients. */
    struct list connections;
    struct slot_table session_slots; /* of struct session */
    uint64_t channel_count;
    const struct session_observer *observer; /* session.h */
    struct list confirming;                  /* sessions with confirms to send this turn */
    struct list sharing; /* sessions whose places are looked at before the next dispatch */
    uint64_t work; /* messages enqueued, over all their queues: bounds what one parse may do */
    /* Clients' messages for several queues store this much beyond their own bytes (disk_budget_count_copies). */
    uint64_t copied_bytes;
    size_t chunks_in_work; /* of the queues' pool, which `work` has counted */
    uint64_t other_bytes;  /* unfinished contents and parked frames */

    /* What is derived from the catalog. */
    struct grants_table grants; /* of its connections */
    struct policy_cache policies;
    struct route_result route; /* scratch of the publish path */

    /* Only the catalog shard changes these. */
    bool catalog_changed;
    bool follows_others;              /* the command comes from another node, which tells of it */
    const struct requester *proposer; /* who asked for the command that is applied now */
    struct operation *after_commit;   /* steps that follow the commit */
    void (*commit_catalog)(struct broker_shard *here); /* shows readers what was applied */

    void *services[SERVICE_SLOTS];
};

static inline struct broker_shard *broker_of(struct shard *shard)
{
    return (struct broker_shard *)shard->upper;
}

/* The vhost's view for this shard: what is committed, and on the catalog shard what is applied. Valid
 * until the turn ends or (there) the next command is applied. */
const struct vhost_view *broker_view(struct broker_shard *broker, const struct vhost *vhost);

/* The committed view, for routing (caches compare its version). The catalog shard commits first. */
const struct vhost_view *broker_route_view(struct broker_shard *broker, const struct vhost *vhost);

#endif
