/* SPDX-License-Identifier: Apache-2.0 */
/* What all shards of a node share: the catalog, the stores, limits and alarms. */
#ifndef TOKKI_BROKER_NODE_H
#define TOKKI_BROKER_NODE_H

#include "base/clock.h"
#include "base/reclaim.h"
#include "broker/state/node_settings.h"
#include "core/catalog/catalog.h"
#include "io/shard.h"

struct archive;
struct broker_shard;
struct checkpoint_run;
struct login_service;
struct port;
struct settings_watcher;
struct usage_table;

/* The shard that applies catalog commands. */
#define CATALOG_SHARD 0

enum alarm {
    ALARM_MEMORY = 1 << 0,
    ALARM_DISK = 1 << 1,      /* no room for the log's next segment */
    ALARM_SPILL = 1 << 2,     /* the same of the spill */
    ALARM_DISK_FREE = 1 << 3, /* less free than the limit */
    ALARM_FAR_MEMORY =
        1
        << 4, /* another node of the cluster has such an alarm, which stops publishers everywhere */
    ALARM_FAR_DISK = 1 << 5,
    /* Only a vhost has these: it is at its max-bytes, here or on another node (limits/share.h). */
    ALARM_SHARE = 1 << 6,
    ALARM_FAR_SHARE = 1 << 7,
};
/* The causes of this node's disk alarm. */
#define ALARMS_OF_DISK ((uint32_t)(ALARM_DISK | ALARM_SPILL | ALARM_DISK_FREE))
#define ALARMS_OF_VHOST ((uint32_t)(ALARM_SHARE | ALARM_FAR_SHARE))
#define ALARM_COUNT 4U /* of this node's own */

#define PEERS_MAX 255U

/* What another node has last said of its clocks. Thread: the link shard writes, all shards read. */
struct peer_clock {
    _Atomic uint64_t wall_offset_ms; /* its wall clock minus our monotonic one; 0: unknown */
    _Atomic uint64_t mono_offset_ms; /* its monotonic clock minus ours ... */
    _Atomic uint64_t run;            /* ... in this run of it; 0 while the two do not match */
};

/* Homes of other nodes of the cluster, by their numbers here (peers.h). Thread: the catalog's writer adds, all shards read. */
struct peers {
    /* The cluster's number (cluster/etcd/roll.h); 0: none. Only nodes with the same number link. Set by the program. */
    _Atomic uint64_t history;
    /* Of the protocol between nodes, over all of them (peer_versions.h); 0: this node has no links. */
    _Atomic uint32_t lowest_version;
    _Atomic uint32_t count;
    uint32_t homes[PEERS_MAX];
    _Atomic bool has_old_node; /* one of them knows no replicated queues: the link shard says so */
    _Atomic bool is_up[PEERS_MAX]; /* this node can use its queues: the link shard says so */
    _Atomic uint64_t changed_s;    /* by the steady clock: when one of these changed last */
    _Atomic bool has_disk_alarm[PEERS_MAX];       /* the link shard says so */
    _Atomic uint64_t awaited_until_ms[PEERS_MAX]; /* see peer_is_awaited */
    _Atomic uint64_t steady_until_ms[PEERS_MAX];  /* see peer_set_steady */
    _Atomic uint64_t lost_position[PEERS_MAX];    /* see peer_set_lost_position */
    struct peer_clock clocks[PEERS_MAX];
    _Atomic uint64_t seen
        [PEERS_MAX]; /* the newest place of the agreement that its clients see; UINT64_MAX: it is away */
};

/* Free slots of one shard's queue table. Thread: the catalog's writer. */
struct slot_allocator {
    uint32_t *free;
    uint32_t free_count;
    uint32_t free_capacity;
    _Atomic uint32_t used; /* slots ever handed out; read by all shards */
};

/* Who follows the catalog from a layer above (links/run/bridges.c). */
struct node_watcher {
    /* The catalog has a new commit, or a peer came or went. On any shard, so it must be short. */
    void (*changed)(struct node_watcher *watcher);
};

/* This leaves room for more services (service.h), so that a new one does not change this header. */
#define SERVICE_SLOTS 48U

/* A feature adds no field here: it keeps its state in `services` (service.h).
 * Owner: main. Thread: immutable once shards run, but for the atomics and the writer's fields. Freed by: node_free. */
struct node {
    struct node_settings settings;
    _Atomic(const struct limits *) limits;
    uint64_t started_s;        /* since 1970 */
    uint64_t steady_offset_ms; /* wall clock minus monotonic clock, at the start */
    uint64_t run;              /* random: tells this start from all others */
    uint64_t token_secret;     /* makes direct reply-to addresses hard to guess */
    struct shard_set *shards;
    struct broker_shard *brokers[SHARDS_MAX];
    void *services[SERVICE_SLOTS];

    /* The catalog. */
    struct reclaim *reclaim;
    struct catalog *catalog;
    struct node_watcher *watcher;              /* or NULL */
    struct settings_watcher *settings_watcher; /* operation_setting.h; or NULL */
    struct slot_allocator slots[SHARDS_MAX];   /* the writer's */
    _Atomic uint32_t queue_counts[SHARDS_MAX]; /* queues placed per shard */
    _Atomic uint64_t catalog_lsn;     /* of the newest catalog record, on CATALOG_SHARD's stream */
    _Atomic uint64_t catalog_commits; /* rises before anybody learns of a change */

    /* The cluster. */
    struct agreed *_Atomic agreed; /* set by the catalog shard; NULL: it decides alone */
    uint32_t home;                 /* queue_home of the queues that are here; likewise */
    bool tells_homes;              /* the link shard hears of them (far.h); likewise */
    struct peers peers;
    _Atomic uint64_t
        catalog_seen; /* of the newest entry of the cluster's agreement that all readers have */
    _Atomic uint64_t
        catalog_place; /* of the newest entry of the agreement that readers see, or are about to; 0: no cluster */

    /* The stores. */
    struct log *log;         /* NULL: nothing is kept */
    struct log *spill;       /* core/queue/paging/spill.h; or NULL */
    struct archive *archive; /* streams.h; NULL without a log */
    _Atomic uint64_t last_transaction;
    _Atomic bool wants_checkpoint;
    _Atomic(struct checkpoint_run *) checkpoint; /* under way between the shards */
    _Atomic uint64_t set_aside_messages; /* core/queue/paging/set_aside.h; since the start */

    /* Clients. */
    struct login_service *logins;
    struct usage_table *usage;
    struct port *ports;          /* PORTS_MAX of them */
    _Atomic uint32_t port_count; /* only rises, when the new port is complete */
    _Atomic uint32_t open_channels;
    _Atomic uint64_t open_connections;
    _Atomic uint64_t departed_connections; /* of these (limits/departed.h) */
    _Atomic uint64_t next_connection;

    /* The node's health. */
    _Atomic uint64_t disk_free_bytes; /* by disk_watch.h */
    _Atomic uint64_t open_files;      /* likewise */
    _Atomic uint64_t
        shards_behind; /* bit i: queues of shard i are behind with their dead letters */
    /* These two have a home_bit for each other node whose link's output is over its limit. The second also has those
     * whose queues are behind. */
    _Atomic uint64_t full_homes;
    _Atomic uint64_t homes_behind;
    _Atomic uint32_t alarms; /* enum alarm bits */
    _Atomic bool has_failed; /* the log: nothing is promised any more */
    /* load_definitions has not been imported yet. It may raise a limit or declare a dead-letter exchange, so stream
     * retention, the trimming of histories and dead-lettering wait. */
    _Atomic bool awaits_definitions;
    _Atomic bool is_drained;       /* under maintenance: no clients */
    _Atomic bool is_about_to_stop; /* Requests that wait for others are to give up. */
    _Atomic bool ignores_disk;     /* an administrator's wish: the alarm stays as it is */
};

/* The last shard of a node with links. It has neither clients nor queues, but queues of other nodes look from here as if they
 * were on it: the slot of their queue_ref is the number of the peer (peers.h). */
static inline uint16_t node_link_shard(const struct node *node)
{
    return node->settings.shards;
}

/* The node can not keep its promises any more: nothing is confirmed from now on, and it stops. Any thread. */
void node_fail(struct node *node, int error);

/* The limits in effect. Valid until the node ends, but read them anew for each decision. Any thread. */
static inline const struct limits *node_limits(const struct node *node)
{
    return atomic_load_explicit(&node->limits, memory_order_acquire);
}
/* Returns what holds at the compatibility level that is in effect. Any thread. */
static inline const struct compatibility *node_compatibility(const struct node *node)
{
    return compatibility_of(node_limits(node)->level);
}
/* New limits hold from now on. Any thread. */
void node_set_limits(struct node *node, const struct limits *limits);
void node_set_memory_limit(struct node *node, uint64_t bytes);
void node_set_disk_free_limit(struct node *node, uint64_t bytes);
/* The cluster's compatibility level has changed (peer_versions.h). Any thread. */
void node_set_level(struct node *node, enum compatibility_level level);
void node_init_limits(struct node *node);
void node_free_limits(struct node *node);

/* Samples must stay in order and evenly spaced, so statistics have a steady clock: the wall clock as it was at the start,
 * without the steps since. This converts from the monotonic clock. Any thread. */
static inline uint64_t node_steady_ms(const struct node *node, uint64_t mono_ms)
{
    return mono_ms + node->steady_offset_ms;
}

/* How far the wall clock has stepped since the start, to the nearest second. Any thread. */
static inline int64_t node_stepped_s(const struct node *node)
{
    int64_t ms = clock_wall_offset_ms() - (int64_t)node->steady_offset_ms;

    return (ms + (ms < 0 ? -500 : 500)) / 1000;
}

/* What the wall clock of today calls a second of the steady clock, such as started_s. 0 stays 0. Any thread. */
static inline uint64_t node_date_s(const struct node *node, uint64_t steady_s)
{
    return steady_s ? (uint64_t)MAX((int64_t)steady_s + node_stepped_s(node), 1) : 0;
}

static inline uint64_t node_uptime_s(const struct node *node)
{
    return node_steady_ms(node, clock_mono_ms()) / 1000U - node->started_s;
}

/* As set_cluster_name or the configuration says. Valid within a shard's turn, or under a reclaim_pin. */
struct str node_cluster_name(const struct node *node);

/* `number` is the slot of a remote queue's ref. Nodes may share a bit, and then wait for each other. */
static inline uint64_t home_bit(uint32_t number)
{
    return 1ULL << number % 64;
}
/* A table; valid as long. */
struct str node_cluster_tags(const struct node *node);
/* Made with the data directory; likewise. "": an import has brought none. */
struct str node_cluster_id(const struct node *node);
#define CLUSTER_NAME_MAX 255U

static inline void node_tell_watcher(const struct node *node)
{
    if (node->watcher)
        node->watcher->changed(node->watcher);
}

static inline bool node_has_failed(const struct node *node)
{
    return atomic_load_explicit(&node->has_failed, memory_order_relaxed);
}

static inline uint32_t node_alarms(const struct node *node)
{
    return atomic_load_explicit(&node->alarms, memory_order_relaxed);
}

/* All that blocks the publishers of `vhost`, which may be NULL: the node's alarms and its own. Any thread. */
static inline uint32_t vhost_alarms(const struct node *node, const struct vhost *vhost)
{
    return node_alarms(node) |
           (vhost ? atomic_load_explicit(&vhost->alarms, memory_order_relaxed) : 0);
}

#endif
