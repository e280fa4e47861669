/* SPDX-License-Identifier: Apache-2.0 */
/* Where a cancel is risky, acks are withheld until the prefetch is used up or the queue is empty. Then only a message
 * that enters the queue at that moment can cross the cancel. */
#include "links/run/wind_down.h"

#include "links/run/bridge.h"

#define POLL_MS 10U
/* A destination may refuse for good, and a source may serve only its single active consumer. */
#define IDLE_POLLS_MAX 500U
/* The first count may overtake deliveries. */
#define EMPTY_COUNTS 2U

static void on_cancelled(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;

    (void)reply;
    if (bridge->wind_down.stage != WIND_DOWN_CANCELS)
        return;
    bridge->wind_down.stage = WIND_DOWN_FORWARDS;
    mover_release_acks(&bridge->mover);
    bridge_stop_if_drained(bridge);
}

static void on_counted(void *context, const struct end_reply *reply)
{
    struct wind_down *self = &((struct bridge *)context)->wind_down;

    self->empty_counts = reply->message_count == 0 ? self->empty_counts + 1 : 0;
}

static bool may_cancel(const struct wind_down *self, const struct mover *mover)
{
    return !mover->withholds_acks || mover->pending + mover->withheld >= self->prefetch ||
           self->empty_counts >= EMPTY_COUNTS || self->idle_polls >= IDLE_POLLS_MAX;
}

static void end_deliveries(struct bridge *bridge)
{
    struct wind_down *self = &bridge->wind_down;
    struct end *source = bridge->mover.source;

    if (self->stage != WIND_DOWN_WAITS || source->is_asking)
        return;
    if (source->ops->drain) {
        self->stage = WIND_DOWN_FORWARDS;
        source->ops->drain(source);
    } else if (may_cancel(self, &bridge->mover)) {
        self->stage = WIND_DOWN_CANCELS;
        end_ask(source, AMQP_BASIC_CANCEL,
                &(struct amqp_basic_cancel){.consumer_tag = self->consumer_tag}, on_cancelled);
    } else {
        end_count(source, self->queue, on_counted);
    }
}

static void poll_later(struct bridge *bridge)
{
    struct shard *shard = bridge_broker(bridge)->shard;

    timer_start(&shard->timers, &bridge->wind_down.poll, shard->now_ms + POLL_MS);
}

/* A broker that only owes a confirm or a reply has all of the bridge's patience. */
static bool is_stalled(const struct wind_down *self, const struct mover *mover)
{
    return self->idle_polls >= IDLE_POLLS_MAX && mover_in_flight(mover) == 0 &&
           (mover->pending > 0 || mover->source->is_paused || mover->source->owes_deliveries);
}

static void on_poll(struct timer *timer)
{
    struct bridge *bridge = CONTAINER_OF(timer, struct bridge, wind_down.poll);
    struct wind_down *self = &bridge->wind_down;

    poll_later(bridge);
    self->idle_polls = self->forwarded == bridge->mover.forwarded ? self->idle_polls + 1 : 0;
    self->forwarded = bridge->mover.forwarded;
    if (is_stalled(self, &bridge->mover))
        wind_down_end(bridge);
    end_deliveries(bridge);
    if (wind_down_is_busy(bridge))
        bridge->plan.kind->tick(bridge);
    bridge_stop_if_drained(bridge);
}

void wind_down_arm(struct bridge *bridge, const struct amqp_basic_consume *request,
                   uint16_t prefetch)
{
    bridge->wind_down = (struct wind_down){.stage = WIND_DOWN_ARMED,
                                           .queue = request->queue,
                                           .consumer_tag = request->consumer_tag,
                                           .prefetch = prefetch};
    timer_init(&bridge->wind_down.poll, on_poll);
}

void wind_down_begin(struct bridge *bridge)
{
    if (bridge->wind_down.stage != WIND_DOWN_ARMED)
        return;
    bridge->wind_down.stage = WIND_DOWN_WAITS;
    bridge->mover.withholds_acks = wind_down_is_cancel_risky(bridge->mover.source);
    poll_later(bridge);
    end_deliveries(bridge);
}

bool wind_down_is_busy(const struct bridge *bridge)
{
    if (bridge->wind_down.stage == WIND_DOWN_FORWARDS)
        return bridge->mover.pending > 0 || bridge->mover.source->owes_deliveries;
    return bridge->wind_down.stage >= WIND_DOWN_WAITS;
}

void wind_down_end(struct bridge *bridge)
{
    if (bridge->wind_down.stage == WIND_DOWN_OFF)
        return;
    bridge->wind_down.stage = WIND_DOWN_OFF;
    timer_stop(&bridge_broker(bridge)->shard->timers, &bridge->wind_down.poll);
    mover_release_acks(&bridge->mover);
}
