/* SPDX-License-Identifier: Apache-2.0 */
/* A forwarded message stays in the outbox until each of its queues has confirmed it, provably has it, or is gone. */
#ifndef TOKKI_LINKS_RUN_FORWARDING_RETRIES_H
#define TOKKI_LINKS_RUN_FORWARDING_RETRIES_H

#include "links/run/vouchers.h"

/* A retry for the tap has the message's own address in these headers. */
#define RETRY_EXCHANGE_HEADER "x-tokki-exchange"
#define RETRY_KEY_HEADER "x-tokki-routing-key"
#define RETRY_COPIES_HEADER "x-tokki-cc"
/* Such a retry is for this broker's subscribers, unless it names one queue, or no queue has got the message. */
#define RETRY_QUEUE_HEADER "x-tokki-queue"
#define RETRY_UNROUTED_HEADER "x-tokki-unrouted"
#define RETRY_HEADERS                                                                              \
    RETRY_EXCHANGE_HEADER " " RETRY_KEY_HEADER " " RETRY_COPIES_HEADER " " RETRY_QUEUE_HEADER      \
                          " " RETRY_UNROUTED_HEADER

/* The outbox keeps each doubtful message unacknowledged, and later messages pass it.
 * Owner: the outbound bridge. Thread: its shard. Freed by: retries_clear. */
struct retries {
    struct bridge *bridge; /* NULL until retries_start */
    struct list answered;  /* messages that wait for a snapshot, oldest first */
    struct list unproven;  /* messages that wait for their witnesses, oldest first */
    struct list owed;      /* messages whose queues are known, oldest first */
    struct timer timer;
    struct retry_target *in_flight; /* One retry is sent at a time. */
    struct kept_message *in_flight_message;
    /* The outbox answers a count behind earlier deliveries, so it tells how long later ones were under way. */
    uint64_t asked_ms; /* when the last count was requested */
    uint64_t
        counted_ms; /* the same, of the last one that was answered while deliveries were taken */
    uint64_t sent_after_ms; /* The outbox has sent all further deliveries after this time. */
    bool is_flowing;        /* The last delivery since that count had the outbox's promise. */
    bool has_late_messages; /* The last count said so (broker/session/outbox_confirms.h). */
    uint64_t late_ms;       /* when the last count that said so was requested */
    uint64_t timely_ms;     /* the same, of the last count that denied it */
    uint64_t required_ns;   /* when this bridge itself asked for witnesses; 0 if it awaits none */
    uint64_t behind_ms;     /* when messages last waited in the outbox */
    uint64_t forwarding_ms; /* when the forwarding was last ready on this shard */
    bool trusts_confirms;   /* There was no reason for doubt at that time. */
    struct vouchers vouchers;
    uint64_t last_tag; /* of the last delivery for an exchange */
    /* A marker is an empty message to the tap. The tap has all messages between two confirmed markers. */
    bool awaits_marker;
    uint64_t marker_sent_ms;
    uint64_t marker_tag;       /* `last_tag` at that time */
    uint64_t first_marked_tag; /* UINT64_MAX until a marker is confirmed */
    uint64_t last_marked_tag;
    uint64_t fence; /* the last one that was sent (unbindings.h) */
    uint64_t fence_ms;
};

struct outbound {
    struct bridge bridge;
    struct retries retries;
};

static inline struct retries *retries_of(struct bridge *bridge)
{
    return &CONTAINER_OF(bridge, struct outbound, bridge)->retries;
}

/* Call this when the bridge has a new source. */
void retries_start(struct retries *self, struct bridge *bridge);
/* Call this before a delivery is published. Returns false if the bridge has failed. */
MUST_CHECK bool retries_note_message(struct retries *self, struct forwarding *forwarding,
                                     struct parcel *parcel, uint64_t tag);
/* Call this regularly. The bridge may fail in here. */
void retries_count_outbox(struct retries *self);
/* Looks at the kept messages again soon. */
void retries_wake(struct retries *self);
/* Sends the fences that deleted bindings wait for. Returns false if the bridge has failed. */
bool retries_send_fences(struct retries *self, struct forwarding *forwarding);
/* mover.take_answer */
bool retries_take_answer(struct retries *self, const struct parcel *parcel, uint64_t tag,
                         enum mover_answer answer);
/* Returns true if a message has had to wait since the previous listing of the other broker's bindings began. */
bool retries_are_behind(const struct retries *self, const struct forwarding *forwarding);
/* Adds the queue for which the oldest message waits to a row of the status. */
void retries_describe(const struct retries *self, struct writer *row);
/* Call this when the source closes. The messages go back to the outbox. */
void retries_clear(struct retries *self);

#endif
