/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the protocol in which a queue's next message migrates without losing a field. */
#ifndef TOKKI_LINKS_RUN_PROTOCOL_CHOICE_H
#define TOKKI_LINKS_RUN_PROTOCOL_CHOICE_H

#include "links/endpoint/end.h"

/* This is the prefetch of a shovel, so no more come without an ack. */
#define SAMPLES_MAX 1000U

/* RabbitMQ 4 crashes a connection of AMQP 0-9-1 when it cannot convert a message, such as one with a UUID among its
 * application properties. Each crash counts against the delivery limit of all prefetched messages. Queues share the
 * connection, so each must find out whether it has such a message. */
enum conversion_state {
    CONVERSION_TRUSTED,
    CONVERSION_DOUBTED, /* The next turn of AMQP 1.0 searches the messages that were prefetched. */
    CONVERSION_AVOIDED, /* This turn moves all messages, because returning them could drop them. */
    CONVERSION_BROKEN,  /* All further messages move over AMQP 1.0. */
};

/* AMQP 0-9-1 loses fields of AMQP 1.0, and AMQP 1.0 loses nested headers of AMQP 0-9-1. So a message
 * that arrives in the wrong protocol goes back to its queue, and is read again in the other one.
 *
 * A quorum queue counts each such delivery, and RabbitMQ's may reorder returned messages. So the
 * shovel is careful at first: it takes one message at a time until the queue has shown a long run of
 * one kind. After that, it changes the protocol only for a classic queue. A remote quorum queue that has shown both
 * kinds is never read at full speed over AMQP 0-9-1. The fields of a redelivered message matter more than its place.
 *
 * A remote classic queue keeps its order, so its messages are sampled over AMQP 1.0 up to the next one that needs it.
 * That covers the backlog, and all messages once such a one was seen.
 *
 * A remote stream can be read twice for free. Its first messages are sampled over AMQP 1.0, and if one
 * of them needs that protocol, the whole stream moves in it. */
struct protocol_choice {
    /* The owner sets these before each connection. */
    bool can_use_amqp10;
    bool may_switch;
    bool may_probe;       /* It may read a message over AMQP 1.0 just to learn its kind. */
    bool samples_backlog; /* Otherwise only the first message is probed. */
    bool
        checks_each; /* The operator says that the queue has both kinds, so speed does not count. */
    bool is_classic;
    bool is_stream;
    bool hides_amqp10; /* Over AMQP 0-9-1, the source does not show what a message has lost. */
    bool is_source_local;
    uint64_t delivery_limit;

    enum conversion_state conversion;
    bool forbids_search; /* Messages behind the head may have no delivery left. */
    unsigned crashes;
    unsigned searched; /* messages of this turn, with CONVERSION_DOUBTED */

    bool wants_amqp10;
    bool is_careful;
    bool is_sampling;
    bool has_returned_head; /* The next delivery was returned for a switch. */
    bool is_head_plain;     /* AMQP 1.0 has shown that the next delivery does not need it. */
    bool has_seen_amqp10;
    bool is_run_amqp10;
    bool has_length;
    uint64_t length; /* of the queue at its last count, less what has moved since */
    uint64_t
        backlog; /* what is left of the messages at the first count, and of those that were sampled */
    uint64_t plain_ahead; /* Samples have shown that so many next messages do not need AMQP 1.0. */
    uint64_t run_length;
    uint64_t converted; /* messages that are known to have moved in the wrong protocol */
    uint64_t unchecked; /* messages that may have, because their kind was hidden */
};

/* Call this for each new consumer. Returns true if its prefetch must be 1. */
bool protocol_choice_begin(struct protocol_choice *choice);

/* Call this when a turn of AMQP 1.0 has ended. */
void protocol_choice_end_turn(struct protocol_choice *choice);
void protocol_choice_set_length(struct protocol_choice *choice, uint64_t length);

/* Call this when the remote source has ended a consumer of AMQP 0-9-1 with an internal error. */
void protocol_choice_note_crash(struct protocol_choice *choice);
/* Call this when a turn of AMQP 1.0 has failed. */
void protocol_choice_fail_turn(struct protocol_choice *choice);

enum sample { SAMPLE_NONE, SAMPLE_MORE, SAMPLE_LAST };

/* Unless the result is SAMPLE_NONE, the delivery must be ignored. The turn must end after the last sample. */
MUST_CHECK enum sample protocol_choice_sample(struct protocol_choice *choice,
                                              const struct parcel *parcel);

/* Returns false if the delivery must go back, and be read again as `wants_amqp10` says. */
MUST_CHECK bool protocol_choice_accepts(struct protocol_choice *choice,
                                        const struct parcel *parcel);

#endif
