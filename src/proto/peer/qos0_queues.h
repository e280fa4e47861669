/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the QoS 0 queues of clean MQTT sessions on a node to which there is no link. Their subscribers have asked for
 * "at most once", so a message that cannot reach them does not fail its publisher. */
#ifndef TOKKI_PROTO_PEER_QOS0_QUEUES_H
#define TOKKI_PROTO_PEER_QOS0_QUEUES_H

#include "base/id_map.h"

struct peer_client;

/* Owner: the peer_client of that node. Thread: the link shard. Freed by: qos0_queues_clear. */
struct qos0_queues {
    struct id_map incarnations; /* This is a set, whose values mean nothing. */
    uint64_t searched_place;    /* The last search saw the catalog at this place. */
    uint64_t next_search_ms;    /* It is 0 before the first search. */
};

/* May a publish be confirmed although this queue of the client's node may have missed it? If so, that is logged. */
bool qos0_queue_may_miss(struct peer_client *client, uint64_t incarnation);
void qos0_queues_clear(struct qos0_queues *queues);

#endif
