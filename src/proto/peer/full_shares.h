/* SPDX-License-Identifier: Apache-2.0 */
/* Nodes tell each other which vhosts have reached their max-bytes (broker/limits/share.h), or are stalled. */
#ifndef TOKKI_PROTO_PEER_FULL_SHARES_H
#define TOKKI_PROTO_PEER_FULL_SHARES_H

#include "proto/peer/links_internal.h"

/* Once a turn, what has changed goes to all linked nodes. Once a second the timer repeats which vhosts are full, for a node
 * that did not know one of them yet. */
void full_shares_send(struct peer_links *links, bool is_timer);
/* A PEER_FULL_SHARE frame. */
enum link_progress full_shares_take(struct peer_server *server, struct cursor *in);
/* The link is gone. No publisher here can fill that node any more, so none waits for it. */
void full_shares_forget(struct peer_server *server);

#endif
