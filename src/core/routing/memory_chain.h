/* SPDX-License-Identifier: Apache-2.0 */
/* Routing from a deduplication or recent-history exchange to further exchanges of these types. */
#ifndef TOKKI_CORE_ROUTING_MEMORY_CHAIN_H
#define TOKKI_CORE_ROUTING_MEMORY_CHAIN_H

#include "core/routing/route.h"

/* Works as route() for a message that has passed the memory of `exchange`, if it has one. The next memories become targets,
 * and each publishes the message again.
 *
 * Separate publishes would reach a queue twice where their paths meet, and would never leave a cycle. In such a topology the
 * further exchanges only route, and the answer has the queues behind them. */
void route_stop_at_memories(const struct vhost_view *view, const struct exchange *exchange,
                            const struct route_input *input, struct route_result *out);

/* Routing has reached an exchange with a memory. Returns whether the message passes it like a fanout. */
bool route_passes_memory(const struct route_result *out, const struct exchange *exchange);

#endif
