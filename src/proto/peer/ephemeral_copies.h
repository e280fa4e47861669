/* SPDX-License-Identifier: Apache-2.0 */
/* A node that starts while it cannot reach a home asks the other nodes for their copy of that home's ephemeral queues.
 * Without one it would take messages for these queues as unroutable, and confirm them.
 *
 * Any node's copy is complete: a change that this node did not acknowledge has taken the agreed way. A copy may have queues
 * that have ended since. Publishes to them are refused until the home's own set replaces it. */
#ifndef TOKKI_PROTO_PEER_EPHEMERAL_COPIES_H
#define TOKKI_PROTO_PEER_EPHEMERAL_COPIES_H

#include "cluster/metadata/ephemeral_change.h"
#include "proto/peer/link.h"

struct peer_client;
struct peer_server;

/* The asking end, in the struct peer_client of the node that is asked. It ends with the link. */
struct ephemeral_copies {
    uint32_t unanswered; /* questions whose answer has not come, or is not applied yet */
    bool is_receiving;   /* the changes that come now are a copy */
    uint32_t home;       /* whose queues it has */
    struct ephemeral_changes received;
};

/* Ask this node about each home of which nothing is known yet, unless answers are still due. */
void ephemeral_copies_ask(struct peer_client *client);
/* The same for all nodes. One that had no copy may have got one since. */
void ephemeral_copies_ask_all(struct peer_links *links);
enum link_progress ephemeral_copies_take_note(struct peer_client *client,
                                              const struct peer_note *note);
/* The next change of the copy, which decodes. */
void ephemeral_copies_receive(struct peer_client *client, struct str change, bool is_last);

void ephemeral_copies_answer(struct peer_server *server, uint32_t home);

#endif
