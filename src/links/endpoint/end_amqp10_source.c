/* SPDX-License-Identifier: Apache-2.0 */
/* A receiving link: transfers become parcels, and credit stands for the prefetch. */
#include "links/endpoint/end_amqp10.h"

#include "base/array.h"
#include "links/endpoint/amqp10_parcel.h"

/* RabbitMQ 3.13 does not subtract the messages in flight from new credit, so it may send a prefetch too many. */
#define EXCESS_MAX UINT16_MAX
#define FIRST_GUESS_BYTES ((uint64_t)8 << 20)

static void hand_over(struct amqp10_end *self, const struct amqp10_sections *sections)
{
    struct amqp10_parcel made;

    if (amqp10_parcel_init(&made, &self->end, *sections, STR("")))
        self->end.owner.events->delivered(self->end.owner.context, &made.parcel,
                                          self->settled + self->unsettled.count);
    else
        end_refuse(&self->end, &made.parcel, "the properties of a message are too large");
    amqp10_parcel_fini(&made);
}

static void take_whole(struct amqp10_end *self, pn_delivery_t *delivery, struct str bytes)
{
    struct amqp10_sections sections;

    pn_link_advance(self->link);
    *RING_PUSH(&self->unsettled, pn_delivery_t *) = delivery;
    if (self->is_skipping)
        self->is_skipping = false;
    else if (amqp10_sections_parse(bytes, &sections) == 0)
        hand_over(self, &sections);
    else
        end_refuse(&self->end, NULL, "a message is malformed");
    if (self->is_presettled)
        amqp10_end_settle(&self->end, self->settled + 1, false, QUEUE_SETTLE_ACK);
}

/* Returns all that has come of the message. */
static struct str add_to_partial(struct amqp10_end *self, struct str payload)
{
    size_t len = self->end.partial_bytes + payload.len;

    ARRAY_RESERVE(self->partial, self->partial_room, len + 1, 1);
    memcpy(self->partial + self->end.partial_bytes, payload.data, payload.len);
    self->end.partial_bytes = len;
    return str_of(self->partial, len);
}

/* AMQP 1.0 does not tell a message's size in advance, so that of the last large one stands in. */
static void announce_if_large(struct amqp10_end *self)
{
    uint64_t guess = self->last_large_bytes != 0 ? self->last_large_bytes : FIRST_GUESS_BYTES;

    if (self->end.partial_bytes > END_BUFFER_BYTES)
        end_announce(&self->end, MAX(self->end.partial_bytes, guess));
}

static void drop_partial(struct amqp10_end *self)
{
    if (self->end.partial_bytes > END_BUFFER_BYTES)
        self->last_large_bytes = self->end.partial_bytes;
    mem_free(self->partial);
    self->partial = NULL;
    self->end.partial_bytes = self->partial_room = 0;
}

/* Each delivery is taken at its last frame, so the payload belongs to the link's current one. */
void amqp10_end_receive(struct amqp10_end *self, struct str payload)
{
    pn_delivery_t *delivery = pn_link_current(self->link);

    if (!self->is_skipping)
        self->is_skipping = !end_admits(&self->end, NULL, self->end.partial_bytes + payload.len);
    if (self->end.is_stuck) {
        /* Reading stops, because Proton would keep each later delivery in memory. */
        client_reader_pause(&self->client.reader, true);
    } else if (!delivery || pn_link_credit(self->link) <= -EXCESS_MAX) {
        amqp10_client_fail(&self->client, "the server sent a message without credit");
    } else if (pn_delivery_aborted(delivery)) {
        self->is_skipping = false;
        pn_delivery_settle(delivery);
    } else if (!pn_delivery_partial(delivery)) {
        take_whole(self, delivery, self->partial ? add_to_partial(self, payload) : payload);
    } else if (!self->is_skipping) {
        add_to_partial(self, payload);
        announce_if_large(self);
        return;
    }
    drop_partial(self);
}

/* Proton cannot ask for an echo. But a server can use up or return an additional credit only after it has read this flow. */
void amqp10_end_ping(struct amqp10_end *self)
{
    self->is_pinging = true;
    pn_link_drain(self->link, 1 - MIN(pn_link_credit(self->link), 0));
    amqp10_client_wake(&self->client);
}

static void finish_ping(struct amqp10_end *self)
{
    self->is_pinging = false;
    amqp10_client_wake(&self->client);
    end_answer(&self->end, &(struct end_reply){0});
}

/* A server that does not read our outcomes gets no more credit. */
void amqp10_end_give_credit(struct amqp10_end *self)
{
    int credit = pn_link_credit(self->link);
    int64_t more = (int64_t)self->prefetch - self->unsettled.count - credit;

    self->end.owes_deliveries &= credit > 0;
    if (self->is_pinging) {
        if (credit <= 0)
            finish_ping(self);
        return;
    }
    if (self->unsettled.count >= self->prefetch || more <= 0 || more < credit ||
        !(pn_link_state(self->link) & PN_REMOTE_ACTIVE) ||
        self->client.socket.stream.out_bytes > END_BUFFER_BYTES)
        return;
    pn_link_flow(self->link, (int)more);
    amqp10_client_wake(&self->client);
}

/* The server uses up the credit, or gives it back. */
void amqp10_end_drain(struct end *end)
{
    struct amqp10_end *self = amqp10_end_of(end);

    self->prefetch = 0;
    end->owes_deliveries = pn_link_credit(self->link) > 0;
    if (!end->owes_deliveries)
        return;
    pn_link_drain(self->link, 0);
    amqp10_client_wake(&self->client);
}

void amqp10_end_settle(struct end *end, uint64_t tag, bool multiple, enum queue_settle_how how)
{
    struct amqp10_end *self = amqp10_end_of(end);
    uint64_t count = tag - self->settled;

    for (uint64_t i = multiple ? 0 : count - 1; i < count; i++) {
        pn_delivery_t **delivery = RING_AT(&self->unsettled, pn_delivery_t *, i);
        if (!*delivery)
            continue;
        pn_delivery_update(*delivery, how == QUEUE_SETTLE_ACK ? PN_ACCEPTED : PN_REJECTED);
        pn_delivery_settle(*delivery);
        *delivery = NULL;
    }
    for (; self->unsettled.count > 0 && !*RING_AT(&self->unsettled, pn_delivery_t *, 0);
         self->settled++)
        ring_pop(&self->unsettled);
    amqp10_client_wake(&self->client);
}
