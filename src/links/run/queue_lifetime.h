/* SPDX-License-Identifier: Apache-2.0 */
/* This finds out whether a link's source queue is auto-delete or expires.
 *
 * AMQP 0-9-1 shows a queue's properties only in the refusal of a different declaration, which the server may log. So the
 * answer lacks the policies of a remote queue, and is only a cautious guess for a user who may not configure it. */
#ifndef TOKKI_LINKS_RUN_QUEUE_LIFETIME_H
#define TOKKI_LINKS_RUN_QUEUE_LIFETIME_H

#include "links/endpoint/end.h"

struct bridge;

/* Owner: a source keeper. Thread: its shard. */
struct queue_lifetime {
    bool is_known;
    /* The queue expires within seconds, or it may be auto-delete and has a consumer. An auto-delete queue without one is
     * safe, and a first consumer would endanger it. */
    bool needs_consumer;
    uint64_t expires_ms; /* It is 0 if the queue may be auto-delete, or no expiry was found. */
    /* The queue is remote, is not auto-delete, and may be a quorum queue, which a policy can make expire. */
    bool may_expire_by_policy;
    bool has_consumer;
    end_replied *then;
};

/* Fills the lifetime of the bridge's keeper through its watcher, and calls `then`. A missing queue fails the watcher. */
void queue_lifetime_find(struct bridge *bridge, end_replied *then);

#endif
