/* SPDX-License-Identifier: Apache-2.0 */
/* Moves a subscription to another queue without its client's knowledge. */
#ifndef TOKKI_BROKER_CONSUMER_TRANSFER_H
#define TOKKI_BROKER_CONSUMER_TRANSFER_H

#include "broker/session/session.h"

/* A transfer has three steps, and the client may cancel during each:
 *
 * 1. The consumer leaves its queue. Its deliveries stay with the client, who settles them as after a cancel.
 * 2. With a prefetch it waits for those settles, because the next queue counts from 0.
 * 3. It joins the target if that still has no consumer, or else its former queue. If both refuse, it is cancelled.
 *
 * Owner: who embeds it. Thread: the session's shard. Freed by: transfer_fini, when the subscription ends. */
struct consumer_transfer {
    struct subscription *subscription;
    struct str target; /* It is on the heap, and has no data between transfers. */
    struct str
        queue_name; /* After a transfer the subscription borrows this name, which is on the heap. */
    struct consumer_ref former;
    uint32_t unsettled;    /* The client had so many of the former consumer's deliveries ... */
    uint64_t unsettled_ms; /* ... since this time. */
    struct timer timer;
    struct inquiry *inquiry; /* An authorization backend is being asked; or NULL. */
};

void transfer_init(struct consumer_transfer *transfer, struct subscription *subscription);
void transfer_fini(struct consumer_transfer *transfer);
/* Returns false while the subscription moves or ends. */
bool transfer_is_possible(const struct consumer_transfer *transfer);
/* Returns false if the user may not read `target`, or a backend has yet to say so.
 * Otherwise the subscription may have ended when this returns. */
bool transfer_start(struct consumer_transfer *transfer, struct str target);

#endif
