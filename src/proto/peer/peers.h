/* SPDX-License-Identifier: Apache-2.0 */
/* Peers: the links of a node to all other nodes of its cluster. */
#ifndef TOKKI_PROTO_PEER_PEERS_H
#define TOKKI_PROTO_PEER_PEERS_H

#include "broker/state/node.h"
#include "cluster/net/cookie.h"

#define PEER_NAME_MAX 256U

/* From now on this node links itself to all that its catalog names as nodes of the cluster (broker/state/peers.h), and they may use
 * its queues. After node_recover and before node_start. `cookie` stays as long as the node, whose are the links. */
void peers_start(struct node *node, const struct cookie *cookie);

/* Another node has called: `fd` is a connected socket, taken, whose TLS handshake has not begun (its ClientHello may have been
 * looked at with MSG_PEEK). Any thread. */
void peer_accept(struct node *node, int fd);

/* What cluster_status tells of another node. */
struct peer_status {
    char name[PEER_NAME_MAX];
    bool is_up;      /* this node can use its queues */
    bool was_tried;  /* it has told of its ephemeral queues, or it could not be reached */
    bool is_cut_off; /* its link fell silent, and its host has not answered since */
    bool has_memory_alarm;
    bool has_disk_alarm;
};

/* Returns how many there are, of which the first `max` are filled. 0: also when the node stops. Any thread but a shard's. */
uint32_t peers_status(struct node *node, struct peer_status *out, uint32_t max);

/* Before the node has clients: wait until each other node is linked or cannot be reached, or this time is over. Else the first
 * clients were told that queues are down. Likewise. */
void peers_await(struct node *node, uint32_t timeout_ms);

#endif
