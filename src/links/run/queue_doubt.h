/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the shovel of a migrating queue off the shared connection while that queue may be missing at the other broker.
 *
 * RabbitMQ may end the connection instead of refusing a request for such a queue (silent_refusal.h). Each retry would
 * then interrupt all moves of the vhost. So the shovel first waits for a snapshot of the forwarding that lists the queue.
 * Without snapshots, it looks for the queue over a short-lived connection of its own. */
#ifndef TOKKI_LINKS_RUN_QUEUE_DOUBT_H
#define TOKKI_LINKS_RUN_QUEUE_DOUBT_H

#include "links/run/bridge.h"

/* A zeroed one has no doubt. Owner: the shovel. Thread: its shard. Freed by: queue_doubt_end. */
struct queue_doubt {
    struct bridge *bridge; /* It is NULL unless the queue is in doubt. */
    struct str queue;      /* It is borrowed from the bridge. */
    bool is_suspect; /* The failure points to this queue, and not just to one of the connection. */
    uint64_t since_ms;
    struct end *probe;
    uint64_t probed_ms; /* The last probe began at this time. It is 0 before the first. */
};

/* Call this when the shovel's source or destination fails. It puts the queue in doubt if its absence may be the cause. */
void queue_doubt_note_failure(struct queue_doubt *doubt, struct bridge *bridge, struct str queue,
                              const struct end *end, const char *reason);
/* Returns 0 if the shovel may connect. Otherwise call it again after so many milliseconds. */
uint32_t queue_doubt_wait_ms(struct queue_doubt *doubt);
void queue_doubt_end(struct queue_doubt *doubt);

#endif
