/* SPDX-License-Identifier: Apache-2.0 */
/* Shared by the files of peers.h: what the link shard knows. */
#ifndef TOKKI_PROTO_PEER_LINKS_INTERNAL_H
#define TOKKI_PROTO_PEER_LINKS_INTERNAL_H

#include "base/slot_table.h"
#include "broker/session/far.h"
#include "broker/state/peers.h"
#include "proto/peer/homes.h"
#include "proto/peer/link.h"
#include "proto/peer/peers.h"
#include "proto/peer/replication.h"

struct peer_client;
struct peer_server;

/* Owner: the link shard's broker_shard (far). Thread: the link shard's. Freed by: node_free. */
struct peer_links {
    struct far far;
    struct node *node;
    struct broker_shard *here;
    struct tls_context *tls;
    struct timer timer;
    struct list clients; /* to each other node; they stay when it leaves */
    struct peer_client *by_number[PEERS_MAX];
    struct list servers;       /* of each other node that has called */
    struct list handshakes;    /* of servers whose caller has not greeted yet, oldest first */
    uint64_t reported_place;   /* of the catalog, when all usage was last reported */
    uint64_t nodes_generation; /* of the settings from which `clients` was filled; 0: it was not */
    uint64_t told_share_changes; /* The shares had changed so often when they were last reported. */
    bool is_stopping;

    /* The client's side: queues of other nodes. */
    struct slot_table consumers; /* struct far_consumer */
    struct slot_table questions; /* struct peer_request */
    uint32_t generation;         /* of the last consumer */
    struct list waiting;         /* questions answered, but this node's catalog is not there yet */
    struct list transactions;    /* struct far_transaction */

    /* The server's side: queues of this node. */
    struct homes homes;
    struct homes followers;               /* of these: copies that another node leads */
    struct note_batch *notes[SHARDS_MAX]; /* for the copies on each shard; NULL: none */
    uint64_t known_place;                 /* `homes` has all that the catalog had at this place */
    bool is_asking;                       /* for more */
};

static inline struct peer_links *links_of(const struct broker_shard *here)
{
    return CONTAINER_OF(here->far, struct peer_links, far);
}

static inline uint64_t links_place(const struct peer_links *links)
{
    return atomic_load_explicit(&links->node->catalog_place, memory_order_acquire);
}

/* The output of some link has changed, or what another node says of itself: must publishers wait? */
void links_look_at_output(struct peer_links *links);

/* Does this node's catalog, and with it `homes`, have all that was there at `place`? If not, it is asked, and links that wait
 * go on when it is there. */
MUST_CHECK bool links_know(struct peer_links *links, uint64_t place);

#endif
