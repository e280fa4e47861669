/* SPDX-License-Identifier: Apache-2.0 */
/* What a topic exchange can tell about its bindings without a walk over them. */
#ifndef TOKKI_CORE_ROUTING_TOPIC_H
#define TOKKI_CORE_ROUTING_TOPIC_H

#include "core/routing/exchange.h"

/* How many bindings with just this pattern lead to the destination with this mark? They differ in their arguments.
 * The exchange must have topic_exchange_ops. Thread: any reader. */
uint32_t topic_count_bindings(const struct exchange *exchange, struct str pattern, uint32_t mark);

#endif
