/* SPDX-License-Identifier: Apache-2.0 */
/* What a session notes for the consumer timeout (limits/ack_timeout.h). */
#ifndef TOKKI_BROKER_ACK_WATCH_H
#define TOKKI_BROKER_ACK_WATCH_H

#include "base/id_map.h"

/* Deliveries carry no time. Now and then each session notes its last delivery tag; when a tag that was given out before
 * the note of a whole timeout ago is still open, it is too late. So a delivery costs nothing, and the default timeout
 * fires up to a minute late, as in RabbitMQ. */
#define ACK_NOTES 32U

struct ack_note {
    uint64_t tag; /* the last one given out ... */
    uint64_t ms;  /* ... then, on the shard's clock */
};

/* Notes that are spaced for one timeout. */
struct ack_clock {
    struct ack_note notes[ACK_NOTES];
    uint32_t next; /* it takes the place of the oldest */
};

/* Owner: the session. Thread: its shard. Freed by: ack_timeout_session_end. */
struct ack_watch {
    struct id_map
        consumers; /* those with the argument x-consumer-timeout: each has its own clock */
    struct ack_clock *clock; /* for all other deliveries; heap, NULL until one was open at a look */
    struct id_map
        *queues; /* in its place where the timeout returns messages: by incarnation; heap or NULL */
};

#endif
