/* SPDX-License-Identifier: Apache-2.0 */
/* A forwarded message that the other broker has nacked is sent again, but only to the queues that may lack it. */
#ifndef TOKKI_LINKS_RUN_FORWARDING_RETRIES_H
#define TOKKI_LINKS_RUN_FORWARDING_RETRIES_H

#include "links/run/vouchers.h"
#include "links/run/witnesses.h"

/* A retry for the tap has the message's own address in these headers. */
#define RETRY_EXCHANGE_HEADER "x-tokki-exchange"
#define RETRY_KEY_HEADER "x-tokki-routing-key"

/* The outbox keeps each such message unacknowledged, and later messages pass it.
 * Owner: the outbound bridge. Thread: its shard. Freed by: retries_clear. */
struct retries {
    struct bridge *bridge; /* NULL until retries_start */
    struct list nacked;    /* messages that wait for a snapshot, oldest first */
    struct list owed;      /* messages whose queues are known, oldest first */
    struct timer timer;
    struct retry_target *in_flight; /* One retry is sent at a time. */
    struct witnesses witnesses;
    struct vouchers vouchers;
    uint64_t last_tag; /* of the last delivery for an exchange */
    /* A marker is an empty message to the tap. The tap has all messages between two confirmed markers. */
    bool awaits_marker;
    uint64_t marker_sent_ms;
    uint64_t marker_tag;       /* `last_tag` at that time */
    uint64_t first_marked_tag; /* UINT64_MAX until a marker is confirmed */
    uint64_t last_marked_tag;
};

/* Call this when the bridge has a new source. */
void retries_start(struct retries *self, struct bridge *bridge);
/* Call this before a delivery is published to an exchange. Returns false if the bridge has failed. */
MUST_CHECK bool retries_note_message(struct retries *self, const struct forwarding *forwarding,
                                     const struct message_draft *message, uint64_t tag);
/* mover.take_answer */
void retries_take_answer(struct retries *self, const struct parcel *parcel, uint64_t tag,
                         bool is_confirmed);
/* Call this when the source closes. The messages go back to the outbox. */
void retries_clear(struct retries *self);

#endif
