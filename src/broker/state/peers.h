/* SPDX-License-Identifier: Apache-2.0 */
/* Peers: the other nodes of the cluster, numbered as this node met them, and what the cluster's settings say of each. */
#ifndef TOKKI_BROKER_PEERS_H
#define TOKKI_BROKER_PEERS_H

#include "broker/state/node.h"

/* Nodes know FAR_PROBE, FAR_ANNOTATE, QUEUE_SETTLE_RELEASE and messages with an origin from this version on. */
#define PEER_VERSION_AMQP10 4U
/* The protocol of release 0.8.0. What it has brought is used only when no older node remains (peers_have_older). */
#define PEER_VERSION_0_8 6U
/* The protocol of release 0.10.0, which has brought ephemeral queues (broker/metadata/ephemeral.h). */
#define PEER_VERSION_EPHEMERAL 7U
/* The protocol of release 0.11.0, in which nodes pass on each other's ephemeral queues (proto/peer/ephemeral_copies.h). */
#define PEER_VERSION_COPIES 8U
/* The protocol of release 0.12.0. Its nodes replicate the hidden queues of exchanges (state/hidden_queue.h). */
#define PEER_VERSION_0_12 9U

struct endpoint {
    struct str host;
    uint16_t port; /* 0: there is no such listener */
};

/* Where clients of the stream protocol find a node. */
struct stream_endpoints {
    struct endpoint plain;
    struct endpoint tls;
};

/* What SETTING_CLUSTER_NODE says of a node. The strings are the catalog's, for this turn or under a reclaim_pin. */
struct peer_facts {
    struct str name; /* rabbit@b */
    struct str host; /* where others reach it ... */
    uint16_t port;   /* ... for links, members of etcd and tools */
    uint32_t home;   /* queue_home of its queues */
    bool is_drained; /* under maintenance: it gets no new queues */
    bool is_ram;     /* as it was added: a word for listings */
    bool is_witness; /* it only votes: no queue or replica is placed there */
    struct str tags; /* a table: its node_tags.*; releases before 0.12.0 state none */
    struct stream_endpoints streams;
    uint32_t version; /* of the protocol between nodes; 0: not stated (peer_versions.h) */
    enum compatibility_level level; /* as it is configured there */
    uint32_t lowest_heard; /* the lowest version in the cluster that it has known of; or 0 */
};

/* The number of the peer with this home, for queue_ref.slot of its queues. A new one is added. Thread: the catalog's writer. */
uint32_t peer_of(struct node *node, uint32_t home);

/* What the link shard has heard from it (struct peers). */
void peer_set_up(struct node *node, uint32_t home, bool is_up);
void peer_set_disk_alarm(struct node *node, uint32_t home, bool is_on);
void peer_set_awaited(struct node *node, uint32_t home, uint64_t until_ms);
/* Until `until_ms`, the other node cannot have closed the link because of a stall of this node. */
void peer_set_steady(struct node *node, uint32_t home, uint64_t until_ms);
/* The deliveries up to `position` came over a link that has ended, so the other node has taken them back. */
void peer_set_lost_position(struct node *node, uint32_t home, uint64_t position);
void peer_has_seen(struct node *node, uint32_t home, uint64_t place);
struct peer_time {
    uint64_t run;
    uint64_t mono_ms;
    uint64_t wall_ms;
};
void peer_set_clock(struct node *node, uint32_t home, const struct peer_time *time);
/* What that node's monotonic clock shows now, and the last run of it that this node has heard from. `run` is 0 when there is
 * none. Thread: any. */
uint64_t peer_mono_ms(const struct node *node, uint32_t home, uint64_t *run);
/* What this node's wall clock calls a date of that node's. It is unchanged while that node has not told its time, which
 * releases before 0.12.0 never do. Thread: any. */
uint64_t peer_date_ms(const struct node *node, uint32_t home, uint64_t its_ms);
/* Returns the latest date that the clocks of most nodes have reached, so that one wrong clock does not count. It is 0 for
 * up to a minute after the start of a cluster's node, until another node has told its time. Thread: a shard. */
uint64_t peers_common_date_ms(const struct node *node);
/* Do the readers of all nodes that are not away see the agreement up to `place`? Thread: any. */
bool peers_have_seen(const struct node *node, uint64_t place);
/* Returns whether another node has told of a place in the agreement that this one has not reached. Thread: any. */
bool peers_are_ahead(const struct node *node);
/* Returns whether this node is connected to the cluster node whose id is `home`. Thread: any. */
bool peer_home_is_up(const struct node *node, uint32_t home);
/* Returns whether this node is connected to every other node that can have queues. Thread: a shard. */
bool peers_are_all_up(const struct node *node);
/* Give a number to each node that the settings name. Thread: the catalog's writer. */
void peers_number(struct node *node);

static inline bool peer_is_up(const struct node *node, uint32_t peer)
{
    return atomic_load_explicit(&node->peers.is_up[peer], memory_order_relaxed);
}

/* May a node of the cluster speak an older protocol than `version`? This is also true while a node's version is not
 * known (peer_versions.h). Thread: any. */
static inline bool peers_have_older(const struct node *node, uint32_t version)
{
    uint32_t lowest = atomic_load(&node->peers.lowest_version);

    return lowest != 0 && lowest < version;
}

/* Is there a link to or from the node with this home? Thread: any. */
bool peer_is_heard(const struct node *node, uint32_t home);
/* True for some seconds after a stall of this node. The other node has probably closed the link for that silence, and will
 * accept a new one, so a lost link does not mean that its queues are down. Thread: any. */
bool peer_is_awaited(const struct node *node, uint32_t home);
bool peer_named_is_heard(const struct node *node, struct str name);
/* This node and those that it hears. Thread: any. */
uint32_t peers_count_running(const struct node *node);
/* Returns the number of nodes in the cluster, including this one and those that are down. Thread: any. */
uint32_t peers_count_members(const struct node *node);
/* Thread: any. */
bool peer_has_disk_alarm(const struct node *node, uint32_t home);

/* And back. Thread: any shard. */
uint32_t peer_home(const struct node *node, uint32_t peer);

/* False: it has left the cluster, or is only just coming. Thread: any, see above. */
bool peer_find(const struct node *node, uint32_t home, struct peer_facts *out);
bool peer_find_named(const struct node *node, struct str name, struct peer_facts *out);

bool peer_is_witness(const struct node *node, uint32_t home);

/* All nodes of the cluster, this one included: peer_next until it says false. */
static inline void peers_iter_init(struct hamt_iter *iter, const struct node *node)
{
    settings_iter_init(iter, catalog_settings(node->catalog), SETTING_CLUSTER_NODE);
}
bool peer_next(struct hamt_iter *iter, struct peer_facts *out);

void peer_facts_read(const struct setting *setting, struct peer_facts *out);
/* The value of such a setting: fills `out` (mem_alloc'ed, the caller's). */
struct str peer_facts_write(const struct peer_facts *facts);

#endif
