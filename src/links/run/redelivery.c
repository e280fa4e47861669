/* SPDX-License-Identifier: Apache-2.0 */
/* The wait polls, because the source's queue needs a regular declaration anyway. */
#include "links/run/redelivery.h"

#include "core/content.h"
#include "links/run/bridge.h"

#define POLL_FIRST_MS 4U
#define POLL_MAX_MS 1000U

uint64_t redelivery_count(const struct parcel *parcel)
{
    struct content_props props;

    if (parcel->is_redelivered && content_props_parse(parcel->message.properties, &props) == 0)
        return table_number(props.headers, STR("x-delivery-count"));
    return parcel->failed_deliveries;
}

/* The links of a migration have their own protection (queue_move.c). */
void redelivery_note_failure(struct bridge *bridge)
{
    struct redelivery *self = &bridge->redelivery;
    const struct mover *mover = &bridge->mover;
    bool is_stalled;

    if (self->reads_stream || !mover_has_active_source(mover) || bridge->state == BRIDGE_STARTING ||
        bridge->plan.kind->shared_title)
        return;
    is_stalled = mover->source->is_paused || mover->unsent > 0;
    self->starts_idle = is_stalled && (self->was_stalled || mover->pending > 0);
    self->fetches_singly |= is_stalled && self->is_repeating && mover->mode != ACK_NEVER;
    self->was_stalled = is_stalled;
}

/* A queue delivers its returned messages first, and AMQP cannot raise the prefetch of a running consumer. */
void redelivery_note_delivery(struct bridge *bridge, bool is_repeated)
{
    struct redelivery *self = &bridge->redelivery;

    self->was_stalled = self->starts_idle = false;
    self->is_repeating = is_repeated;
    if (LIKELY(!self->fetches_singly) || is_repeated || bridge->state != BRIDGE_RUNNING)
        return;
    self->fetches_singly = false;
    bridge_stop(bridge, BRIDGE_RESTARTS);
}

static void poll_in(struct bridge *bridge, uint32_t ms)
{
    struct shard *shard = bridge_broker(bridge)->shard;

    bridge->redelivery.poll_ms = ms;
    timer_start(&shard->timers, &bridge->redelivery.poll, shard->now_ms + ms);
}

/* A waiting link declares its source queue passively at each poll. That shows whether the queue is gone, and the
 * reply keeps the link's setup from timing out (check_progress in bridge.c). */
static void on_poll(struct timer *timer)
{
    struct bridge *bridge = CONTAINER_OF(timer, struct bridge, redelivery.poll);
    const struct redelivery *self = &bridge->redelivery;
    const struct mover *mover = &bridge->mover;

    if (bridge->state == BRIDGE_DRAINING)
        return;
    if (mover->window > 0 && mover->pending == 0 && !mover->destination->is_full) {
        self->consume(bridge);
        return;
    }
    poll_in(bridge, MIN(2 * self->poll_ms, POLL_MAX_MS));
    if (mover->source->is_asking)
        return;
    if (self->queue.len > 0)
        end_count(mover->source, self->queue, NULL);
    else
        end_then(mover->source, NULL);
}

void redelivery_await_destination(struct bridge *bridge, struct str queue,
                                  void (*consume)(struct bridge *bridge))
{
    struct redelivery *self = &bridge->redelivery;

    source_keeper_note_source(bridge, queue);
    if (!bridge->mover.is_source_idle) {
        consume(bridge);
        return;
    }
    self->queue = queue;
    self->consume = consume;
    timer_init(&self->poll, on_poll);
    poll_in(bridge, POLL_FIRST_MS);
    mover_start(&bridge->mover);
}

bool redelivery_is_waiting(const struct bridge *bridge)
{
    return timer_is_running(&bridge->redelivery.poll);
}

void redelivery_end_wait(struct bridge *bridge)
{
    if (redelivery_is_waiting(bridge))
        timer_stop(&bridge_broker(bridge)->shard->timers, &bridge->redelivery.poll);
}
