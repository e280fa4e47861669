/* SPDX-License-Identifier: Apache-2.0 */
/* The limit on callers that offer a link and have not proved yet that they have the cookie. */
#ifndef TOKKI_PROTO_PEER_HANDSHAKE_H
#define TOKKI_PROTO_PEER_HANDSHAKE_H

#include "base/list.h"
#include "proto/peer/link.h"

/* Owner: the server that embeds it. Thread: the link shard's. Freed by: its owner, after handshake_end. */
struct handshake {
    struct list link;
    struct peer_link *wire;
    uint64_t host; /* a hash of the caller's address */
};

/* `wire` is about to be opened on `fd`. If `all` is full, the link of another handshake is closed to make room. */
void handshake_begin(struct handshake *handshake, struct list *all, struct peer_link *wire, int fd);

/* The caller has greeted, or is gone. Safe to call twice. */
static inline void handshake_end(struct handshake *handshake)
{
    list_remove(&handshake->link);
}

#endif
