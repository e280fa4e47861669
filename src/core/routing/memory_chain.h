/* SPDX-License-Identifier: Apache-2.0 */
/* Routing from a deduplication or recent-history exchange to further exchanges of these types. */
#ifndef TOKKI_CORE_ROUTING_MEMORY_CHAIN_H
#define TOKKI_CORE_ROUTING_MEMORY_CHAIN_H

#include "core/routing/route.h"

/* Where the message is when routing begins. */
enum chain_start {
    CHAIN_BEFORE_MEMORY,
    CHAIN_BEHIND_MEMORY, /* It has passed the memory of the exchange, if that has one. */
    CHAIN_IN_ITINERARY,  /* Likewise, and its paths are known to meet. */
};

/* Works as route(): the next memories become targets, and each publishes the message again.
 *
 * Separate publishes would reach a queue twice where their paths meet, and would never leave a cycle. In such a topology these
 * targets have `paths_meet`, and the message needs an itinerary (broker/session/itinerary.h). */
void route_stop_at_memories(const struct vhost_view *view, const struct exchange *exchange,
                            const struct route_input *input, enum chain_start start,
                            struct route_result *out);

/* Routing has reached an exchange with a memory. Returns whether the message passes it like a fanout. */
bool route_passes_memory(const struct route_result *out, const struct exchange *exchange);

#endif
