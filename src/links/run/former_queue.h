/* SPDX-License-Identifier: Apache-2.0 */
/* This finds out whether a renamed link may empty the upstream queue that has its cluster's former name.
 *
 * RabbitMQ's link never touches that queue again, so the link's user may have no permission for it.
 *
 * Another cluster may still have the former name. Its link is a *rival*, and the queue and its collectors are left to it. A
 * rival that leaves no mark (upstream_mark.h), as RabbitMQ does not, is known only by its consumer. But a consumer may also
 * belong to the link's own last connection. So the link binds its new queue, and waits without consuming until the other
 * consumer has gone, or has stayed for longer than that connection can. */
#ifndef TOKKI_LINKS_RUN_FORMER_QUEUE_H
#define TOKKI_LINKS_RUN_FORMER_QUEUE_H

#include "links/run/exchange_link.h"

/* An upstream notices a lost connection within a few heartbeats, and removes its consumer then. */
#define FORMER_QUEUE_LINGER_MS 30000U

/* Call this with the number of the former queue's consumers before the link consumes. It returns true if the queue is a
 * rival's, and otherwise sets upstream_queue.rival_seen_ms. */
MUST_CHECK bool former_queue_has_rival(struct bridge *bridge, uint32_t consumer_count);
/* The running link calls this at each tick. The link reconnects if its wait is over, or if a rival has joined it. */
void former_queue_watch(struct bridge *bridge);
/* The link's last connection, or that of its predecessor, may not have been closed in good order. */
void former_queue_note_lost_connection(struct bridge *bridge);
/* This is the link's bridge_kind.failing. It sets upstream_queue.refused. */
void former_queue_note_failure(struct bridge *bridge, const struct end *end, const char *reason);

#endif
