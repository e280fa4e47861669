/* SPDX-License-Identifier: Apache-2.0 */
/* A queue with a delivery limit may drop a message that goes back. So a bridge that stops first ends the deliveries
 * of such a source, and forwards all that it has got. */
#ifndef TOKKI_LINKS_RUN_WIND_DOWN_H
#define TOKKI_LINKS_RUN_WIND_DOWN_H

#include "links/endpoint/end.h"

struct bridge;

enum wind_down_stage {
    WIND_DOWN_OFF,
    WIND_DOWN_ARMED,
    WIND_DOWN_WAITS, /* for a safe moment to cancel */
    WIND_DOWN_CANCELS,
    WIND_DOWN_FORWARDS,
};

/* Owner: a bridge. Thread: its shard. */
struct wind_down {
    enum wind_down_stage stage;
    struct str queue;
    struct str consumer_tag;
    uint16_t prefetch;
    unsigned empty_counts; /* in a row */
    unsigned idle_polls;   /* since `forwarded` has changed */
    uint64_t forwarded;
    struct timer poll;
};

/* The kind calls this before it consumes. The names in `request` must live as long as the bridge. */
void wind_down_arm(struct bridge *bridge, const struct amqp_basic_consume *request,
                   uint16_t prefetch);
/* Call this when the bridge begins to drain. If it is armed, its kind goes on getting deliveries and ticks. */
void wind_down_begin(struct bridge *bridge);
bool wind_down_is_busy(const struct bridge *bridge);
/* The kind must call this when it ignores a delivery, because a later ack would cover that one. */
void wind_down_end(struct bridge *bridge);

/* RabbitMQ returns a delivery that crosses basic.cancel, and counts that. TokkiMQ does not count it. */
static inline bool wind_down_is_cancel_risky(const struct end *source)
{
    return !source->is_local && !source->is_tokkimq && !source->ops->drain;
}

#endif
