/* SPDX-License-Identifier: Apache-2.0 */
/* An end at an AMQP 1.0 server: what end_amqp10.c and the files of the two directions share. */
#ifndef TOKKI_SRC_LINKS_END_AMQP10_H
#define TOKKI_SRC_LINKS_END_AMQP10_H

#include "base/ring.h"
#include "links/client/amqp10_client.h"
#include "links/endpoint/amqp10_additions.h"
#include "links/endpoint/end.h"

#include <proton/engine.h>

/* One session with one link. Owner: see struct end. Thread: its shard. Freed by: the client's `closed`. */
struct amqp10_end {
    struct end end;
    struct amqp10_client client;
    pn_link_t *link;
    bool is_presettled; /* messages need no outcome */

    /* A source. */
    struct ring unsettled; /* of pn_delivery_t *; NULL: it is settled */
    uint64_t settled;      /* deliveries before these */
    uint32_t prefetch;
    bool is_pinging;
    bool is_skipping; /* The message whose frames are arriving is too large. */
    char *partial; /* This heap buffer has the end.partial_bytes of a message of several frames. */
    size_t partial_room;
    uint64_t last_large_bytes;

    /* A destination. */
    struct amqp10_additions additions;
    bool is_exchange;
};

static inline struct amqp10_end *amqp10_end_of(struct end *end)
{
    return CONTAINER_OF(end, struct amqp10_end, end);
}

/* end_amqp10_source.c */
void amqp10_end_receive(struct amqp10_end *self, struct str payload);
void amqp10_end_give_credit(struct amqp10_end *self);
void amqp10_end_ping(struct amqp10_end *self);
void amqp10_end_drain(struct end *end);
void amqp10_end_settle(struct end *end, uint64_t tag, bool multiple, enum queue_settle_how how);

/* end_amqp10_destination.c */
void amqp10_end_publish(struct end *end, const struct parcel *parcel);
void amqp10_end_take_outcome(struct amqp10_sender *sender, uint64_t number, enum composite outcome);
void amqp10_end_update_flow(struct amqp10_end *self);

#endif
