/* SPDX-License-Identifier: Apache-2.0 */
/* How changes of ephemeral queues travel (broker/metadata/ephemeral.h). The home sends them on the link that the other node
 * has dialled, so a node learns of these queues on the same link by which it publishes to them. */
#ifndef TOKKI_PROTO_PEER_EPHEMERAL_LINKS_H
#define TOKKI_PROTO_PEER_EPHEMERAL_LINKS_H

#include "proto/peer/ephemeral_copies.h"

/* The home's end, in a struct peer_server. */
struct ephemeral_sender {
    bool has_sent_set;
    uint64_t acknowledged; /* the number of a change; 0: not even the set */
    uint32_t neighbours;   /* a digest of the other node and those that are linked to it */
};

/* The other end, in a struct peer_client. */
struct ephemeral_receiver {
    struct ephemeral_changes received; /* not handed to the catalog shard yet */
    bool has_received_set;             /* on this link */
    bool has_applied_set;              /* on this link */
    bool knows_queues;                 /* the catalog may have some of this node */
    bool has_applied_any;              /* its own set or a copy, since this node started */
    uint32_t link;                     /* counts the links that were lost */
    uint32_t told_neighbours;          /* on this link */
    struct ephemeral_copies copies;
};

/* ---- the home ---- */

/* The other node has greeted. */
void ephemeral_links_send_set(struct peer_server *server);
/* One frame for each change. */
void ephemeral_links_write(struct peer_server *server, const struct ephemeral_changes *changes);
/* far_ops.send_ephemeral */
void ephemeral_links_send(struct broker_shard *here, const struct ephemeral_changes *changes);
void ephemeral_links_take_note(struct peer_server *server, const struct peer_note *note);

/* ---- the other node ---- */

enum link_progress ephemeral_links_receive(struct peer_client *client, struct cursor *in);
/* The link is gone. */
void ephemeral_links_reset(struct peer_client *client);
/* The node has left the cluster, and its queues go with it. */
void ephemeral_links_forget(struct peer_client *client);
/* Do this node's clients see the queues that the other node had when the link came up, and those of
 * which it had a copy? */
bool ephemeral_links_are_known(const struct peer_client *client);

/* Each turn: hand over what was received, and say what all nodes have acknowledged. */
void ephemeral_links_turn(struct peer_links *links);

#endif
