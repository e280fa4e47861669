/* SPDX-License-Identifier: Apache-2.0 */
/* A node that cannot reach a home asks the other nodes for their copies of that home's ephemeral queues. It may have started
 * since these were made, or the home may have taken it for stopped. It would then confirm their messages as unroutable.
 *
 * That can be true of the node that is asked, too. So each new link asks, and a copy only adds to what is known. It may add
 * queues that have ended. Publishes to these are refused until the home's own set replaces all. */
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

/* The link is new: ask about each home that has no link to this node. */
void ephemeral_copies_ask(struct peer_client *client);
/* The link to this home has fallen silent, and may have been dead for seconds: ask all other nodes about it. */
void ephemeral_copies_ask_about(const struct peer_client *home);
/* Ask all nodes about the homes of which nothing is known. One that had no copy may have got one since. */
void ephemeral_copies_ask_again(struct peer_links *links);
enum link_progress ephemeral_copies_take_note(struct peer_client *client,
                                              const struct peer_note *note);
/* The next change of the copy, which decodes. */
void ephemeral_copies_receive(struct peer_client *client, struct str change, bool is_last);

void ephemeral_copies_answer(struct peer_server *server, uint32_t home);

#endif
