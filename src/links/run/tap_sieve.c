/* SPDX-License-Identifier: Apache-2.0 */
/* A quorum queue may reorder returned messages, so the sieve looks at a whole prefetch of them. */
#include "links/run/tap_sieve.h"

#include "links/run/forwarding.h"

#define POLL_MS 100U
#define QUIET_MS 1000U

uint16_t tap_sieve_begin(struct tap_sieve *self, struct bridge *bridge)
{
    self->has_taken = self->has_skipped = false;
    bridge->mover.acks_singly = tap_sieve_is_on(bridge);
    return self->careful_reads > 0 && !tap_sieve_is_on(bridge) ? 1 : BRIDGE_PREFETCH;
}

bool tap_sieve_takes(struct tap_sieve *self, struct bridge *bridge, const struct parcel *parcel)
{
    if (tap_sieve_is_on(bridge)) {
        self->active_ms = bridge_broker(bridge)->shard->now_ms;
        self->has_taken |= parcel->needs_amqp10;
        self->has_skipped |= !parcel->needs_amqp10;
        return parcel->needs_amqp10;
    }
    if (self->careful_reads == 0 || --self->careful_reads > 0)
        return true;
    bridge_stop(bridge, BRIDGE_SWITCHES);
    return false;
}

void tap_sieve_tick(const struct tap_sieve *self, struct bridge *bridge)
{
    bool is_quiet =
        bridge->mover.pending == 0 &&
        bridge_broker(bridge)->shard->now_ms > MAX(self->active_ms, bridge->since_ms) + QUIET_MS;

    if (!tap_sieve_is_on(bridge))
        return;
    if (is_quiet || (self->has_taken && self->has_skipped))
        bridge_stop(bridge, BRIDGE_SWITCHES);
    else
        bridge_tick_in(bridge, POLL_MS);
}

void tap_sieve_end(struct bridge *bridge)
{
    bridge->amqp10_definition = STR("");
}

void tap_sieve_note_failure(struct tap_sieve *self, struct bridge *bridge)
{
    const struct forwarding *forwarding = forwarding_find(bridge->host, bridge->plan.vhost);
    struct writer w = writer_of(self->definition, sizeof self->definition);

    if (!tap_sieve_is_on(bridge) && bridge_has_remote_crashed(bridge) && forwarding &&
        forwarding->bridge.mover.source->stores_amqp10) {
        table_put_longstr(&w, STR("src-address"), STR("/queues/" FORWARDING_TAP));
        self->careful_reads = 2 * BRIDGE_PREFETCH;
    }
    bridge->amqp10_definition = writer_text(&w);
}
