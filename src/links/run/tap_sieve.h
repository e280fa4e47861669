/* SPDX-License-Identifier: Apache-2.0 */
/* Takes the messages out of the tap that RabbitMQ 4 cannot deliver over AMQP 0-9-1. */
#ifndef TOKKI_LINKS_RUN_TAP_SIEVE_H
#define TOKKI_LINKS_RUN_TAP_SIEVE_H

#include "links/run/bridge.h"

/* RabbitMQ closes the connection when it cannot convert a message, such as one with a UUID property. The bridge then
 * sifts: it reads the tap over AMQP 1.0, and takes only the messages that need this protocol. The others go back, and
 * are read one at a time, so that the next crash repeats none.
 *
 * A zeroed one is idle. Owner: the inbound bridge. Thread: its shard. */
struct tap_sieve {
    uint32_t careful_reads; /* This many more messages are read one at a time. */
    uint64_t active_ms;     /* of the last delivery */
    bool has_taken;
    bool has_skipped;
    uint8_t definition[64];
};

static inline bool tap_sieve_is_on(const struct bridge *bridge)
{
    return bridge->amqp10_definition.len > 0;
}

/* Call this for each new source. Returns its prefetch. */
uint16_t tap_sieve_begin(struct tap_sieve *self, struct bridge *bridge);
/* Returns false if the delivery must stay unsettled. */
MUST_CHECK bool tap_sieve_takes(struct tap_sieve *self, struct bridge *bridge,
                                const struct parcel *parcel);
/* These serve the hooks `tick`, `stopping` and `failed` of the bridge. */
void tap_sieve_tick(const struct tap_sieve *self, struct bridge *bridge);
void tap_sieve_end(struct bridge *bridge);
void tap_sieve_note_failure(struct tap_sieve *self, struct bridge *bridge);

#endif
