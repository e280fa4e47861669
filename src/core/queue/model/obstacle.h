/* SPDX-License-Identifier: Apache-2.0 */
/* What holds a consumer back, for people who ask. */
#ifndef TOKKI_CORE_QUEUE_OBSTACLE_H
#define TOKKI_CORE_QUEUE_OBSTACLE_H

#include "core/queue/model/consumer.h"

enum obstacle {
    OBSTACLE_NONE,
    OBSTACLE_TURN,             /* another one is the single active consumer */
    OBSTACLE_PREFETCH,         /* it has as many messages as it may */
    OBSTACLE_CHANNEL_PREFETCH, /* all consumers of its channel together have */
    OBSTACLE_OUTPUT,           /* its client does not read */
    OBSTACLE_FLOW,             /* its client wants nothing (channel.flow) */
    OBSTACLE_SESSION,          /* something of its session, which another shard knows */
    OBSTACLES,
};

/* Of a session's gate (enum consumer_gate). */
static inline enum obstacle obstacle_of_gate(uint8_t gate)
{
    if (gate & GATE_OUTPUT_FULL)
        return OBSTACLE_OUTPUT;
    if (gate & GATE_FLOW_STOPPED)
        return OBSTACLE_FLOW;
    return gate & GATE_SESSION_LIMIT ? OBSTACLE_CHANNEL_PREFETCH : OBSTACLE_NONE;
}

/* Whether or not there is a message for it. Thread: its queue's shard. */
static inline enum obstacle obstacle_of_consumer(const struct consumer *consumer)
{
    if (consumer->is_waiting || consumer->is_yielding)
        return OBSTACLE_TURN;
    if (consumer->prefetch > 0 && consumer->unacked >= consumer->prefetch)
        return OBSTACLE_PREFETCH;
    if (*consumer->gate == GATE_IN_TRANSIT || (*consumer->gate == 0 && consumer->window == 0))
        return OBSTACLE_SESSION;
    return obstacle_of_gate(*consumer->gate);
}

#endif
