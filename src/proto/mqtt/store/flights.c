/* SPDX-License-Identifier: Apache-2.0 */
/* Finding flights and free packet identifiers. */
#include "proto/mqtt/store/flights.h"

#include "proto/mqtt/codec/id_set.h"
#include "proto/mqtt/store/tokens.h"

/* How many ids in a row are free behind `last_id`. */
static uint16_t count_free_ids(const struct flights *flights)
{
    uint32_t next_used = UINT16_MAX + 1;

    for (uint32_t i = 0; i < flights->ring.count; i++) {
        uint32_t id = flight_at(flights, i)->id;
        if (id > flights->last_id && id < next_used)
            next_used = id;
    }
    return (uint16_t)(next_used - flights->last_id - 1);
}

uint16_t flights_add(struct flights *flights, struct flight flight)
{
    while (flights->free_ids == 0 && (flights->free_ids = count_free_ids(flights)) == 0)
        flights->last_id++; /* over a used id, or from the highest to 0 */
    flights->free_ids--;
    flight.id = ++flights->last_id;
    *RING_PUSH(&flights->ring, struct flight) = flight;
    return flight.id;
}

struct flight *flights_find(const struct flights *flights, uint16_t id)
{
    for (uint32_t i = 0; i < flights->ring.count; i++)
        if (flight_at(flights, i)->id == id)
            return flight_at(flights, i);
    return NULL;
}

struct flight *flights_find_awaiting(const struct flights *flights, uint64_t token)
{
    for (uint32_t i = 0; flights->awaiting_message > 0 && i < flights->ring.count; i++) {
        struct flight *flight = flight_at(flights, i);
        if (flight->state == FLIGHT_AWAITS_MESSAGE && tokens_equal(flight->token, token))
            return flight;
    }
    return NULL;
}

bool flights_have_fingerprint(const struct flights *flights, uint64_t fingerprint)
{
    for (uint32_t i = 0; i < flights->ring.count; i++)
        if (flight_at(flights, i)->fingerprint == fingerprint)
            return true;
    return false;
}

void flights_set_state(struct flights *flights, struct flight *flight, enum flight_state state)
{
    flights->awaiting_message -= flight->state == FLIGHT_AWAITS_MESSAGE;
    flight->state = state;
}

void flights_remove(struct flights *flights, const struct flight *flight)
{
    uint32_t i = 0;

    while (flight_at(flights, i) != flight)
        i++;
    for (; i > 0; i--)
        *flight_at(flights, i) = *flight_at(flights, i - 1);
    ring_pop(&flights->ring);
}

void flights_write(const struct flights *flights, struct writer *w)
{
    for (uint32_t i = 0; i < flights->ring.count; i++) {
        const struct flight *flight = flight_at(flights, i);
        if (flight->state == FLIGHT_AWAITS_PUBACK)
            continue;
        writer_u16(w, flight->id);
        writer_u64(w, flight->state == FLIGHT_AWAITS_PUBCOMP ? 0 : flight->token);
    }
}

/* An AMQP client can write to the queue of the state, too. With one id twice, a delivery would be settled twice. */
void flights_read(struct flights *flights, struct cursor *in)
{
    struct id_set seen = {0};

    while (!in->failed && cursor_left(in) > 0 && flights->ring.count < 2 * FLIGHTS_MAX) {
        struct flight flight = {.id = cursor_u16(in)};
        in->failed |= flight.id == 0 || id_set_has(&seen, flight.id);
        id_set_add(&seen, flight.id);
        flight.token = cursor_u64(in);
        flight.state = flight.token != 0 ? FLIGHT_AWAITS_MESSAGE : FLIGHT_AWAITS_PUBCOMP;
        flights->awaiting_message += flight.token != 0;
        flights->last_id = flight.id;
        *RING_PUSH(&flights->ring, struct flight) = flight;
    }
    id_set_fini(&seen);
}
