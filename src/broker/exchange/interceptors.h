/* SPDX-License-Identifier: Apache-2.0 */
/* Interceptors: what the node writes into each message that it receives or delivers, if its operator wants that. */
#ifndef TOKKI_BROKER_INTERCEPTORS_H
#define TOKKI_BROKER_INTERCEPTORS_H

#include "broker/session/session.h"

static inline bool interceptors_are_on(const struct node *node)
{
    return (node->settings.interceptors.timestamp | node->settings.interceptors.routing_node) != 0;
}

/* `message` may get another image, from which `publication` borrows then. Nobody else may have a reference to it. */
void interceptors_apply(struct broker_shard *here, struct publication *publication,
                        struct message *message);

static inline bool interceptors_stamp_deliveries(const struct broker_shard *here)
{
    return UNLIKELY(here->node->settings.interceptors.sent_time);
}

/* Gives `message` an image of its own with the time of sending. */
void interceptors_stamp(struct broker_shard *here, struct message *message);
/* Calls a protocol's `deliver` with such a copy of the borrowed `message`. */
void interceptors_deliver(struct subscription *subscription, struct message *message, uint64_t tag,
                          void (*deliver)(struct subscription *subscription,
                                          struct message *message, uint64_t tag));

#endif
