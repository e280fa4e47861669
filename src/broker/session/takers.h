/* SPDX-License-Identifier: Apache-2.0 */
/* Tells a publisher which queues behind an exchange that remembers have taken its message. */
#ifndef TOKKI_BROKER_SESSION_TAKERS_H
#define TOKKI_BROKER_SESSION_TAKERS_H

#include "broker/state/broker_shard.h"

/* The broker retries dead letters and due messages until all their queues have them. A retry puts the takers of the earlier
 * tries into its itinerary (itinerary.h), so that they get no further copy. It still passes the exchange, which therefore
 * records a deduplication key only when every queue has the message, and gives the message to queues that were bound meanwhile.
 *
 * Only a queue's own confirm makes it a taker. So a missing report can cause a duplicate, but never a loss.
 *
 * Owner: who embeds it; {0} is an empty one. Freed by: takers_fini. */
struct takers {
    /* Each is the incarnation of a queue or a delayed exchange, or the result of taker_of_memory. */
    uint64_t *ids;
    uint32_t count;
    uint32_t capacity;
};

#define TAKER_IS_NO_TARGET (UINT64_C(1) << 63)

/* Returns the id which says that this exchange has remembered the message or its key. The exchange routes a retry as a plain one does. */
static inline uint64_t taker_of_memory(uint64_t exchange)
{
    return exchange | TAKER_IS_NO_TARGET;
}

void takers_add(struct takers *takers, const uint64_t *ids, uint32_t count);
void takers_fini(struct takers *takers);

/* Sends a copy of `takers` to session_events.taken. Call this before publish `seq` is answered. */
void takers_tell(struct broker_shard *here, struct session_ref to, uint64_t seq,
                 const struct takers *takers);

#endif
