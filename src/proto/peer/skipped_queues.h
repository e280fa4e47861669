/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the queues on a node without a link that do not fail their publishers. There are two kinds:
 *
 * 1. The subscribers of clean MQTT sessions with QoS 0 have asked for "at most once".
 * 2. Exclusive queues have ended with their node's process, but cannot be deleted while etcd is down (absence.h). Other transient
 *    queues still refuse messages, because a client may declare them again and expect those. */
#ifndef TOKKI_PROTO_PEER_SKIPPED_QUEUES_H
#define TOKKI_PROTO_PEER_SKIPPED_QUEUES_H

#include "base/id_map.h"

struct peer_client;

/* Owner: the peer_client of that node. Thread: the link shard. Freed by: skipped_queues_clear. */
struct skipped_queues {
    struct id_map of_qos0; /* These two are sets of incarnations, whose values mean nothing. */
    struct id_map ended;
    uint64_t searched_place; /* The last search saw the catalog at this place. */
    uint64_t next_search_ms; /* It is 0 before the first search. */
};

/* May a publish be confirmed although this queue of the client's node may have missed it? If so, that is logged. */
bool skipped_queues_has(struct peer_client *client, uint64_t incarnation);
void skipped_queues_clear(struct skipped_queues *queues);

#endif
