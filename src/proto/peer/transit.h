/* SPDX-License-Identifier: Apache-2.0 */
/* Deliveries count as in transit for their vhost (broker/limits/share_output.h) until a link has sent them. */
#ifndef TOKKI_PROTO_PEER_TRANSIT_H
#define TOKKI_PROTO_PEER_TRANSIT_H

#include "broker/session/byte_window.h"
#include "proto/peer/link.h"

/* Owner: a peer_server, which zeroes it. Thread: the link shard. Freed by: transit_clear. */
struct transit {
    struct ring marks;
};

/* Keeps `ping` until `link` has sent the deliveries before it. If the link is closed, the ping is released at once. */
void transit_add(struct transit *transit, const struct peer_link *link, struct byte_ping ping);
/* Stops counting the deliveries that `stream` has sent. Call this in each turn. */
void transit_review(struct transit *transit, const struct stream *stream);
void transit_clear(struct transit *transit);

#endif
