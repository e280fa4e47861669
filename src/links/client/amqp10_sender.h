/* SPDX-License-Identifier: Apache-2.0 */
/* The transfers of a client's one sending link, within the server's credit and session window.
 *
 * Proton only attaches the link. It would copy each message twice, and keep that memory until the connection ends. */
#ifndef TOKKI_LINKS_CLIENT_AMQP10_SENDER_H
#define TOKKI_LINKS_CLIENT_AMQP10_SENDER_H

#include "base/ring.h"
#include "proto/amqp10/frame.h"

struct block;
struct stream;

/* Owner: an amqp10_client. Thread: its shard. Freed by: amqp10_sender_fini. */
struct amqp10_sender {
    /* The owner sets these, and zeroes the rest. Messages have the numbers from 1 on. */
    struct stream *stream;
    void (*settled)(struct amqp10_sender *sender, uint64_t number, enum composite outcome);
    bool is_presettled;

    struct ring unsent;  /* These messages wait for credit or for the window. */
    uint32_t sent_bytes; /* So much of the first one is written. */
    struct ring
        unsettled; /* Each of the last deliveries has a bool, which is true until its outcome comes. */
    uint64_t deliveries; /* So many were begun. The low 32 bits are the next delivery-id. */
    uint32_t transfers;
    uint32_t frame_max;
    uint32_t window;
    uint32_t credit;
};

/* The block begins with the `len` > 0 bytes of a message's sections. This takes its reference. */
void amqp10_sender_send(struct amqp10_sender *sender, struct block *block, uint32_t len);
uint64_t amqp10_sender_unsent_bytes(const struct amqp10_sender *sender);
/* Call this for each frame that has passed the screen. */
void amqp10_sender_take_frame(struct amqp10_sender *sender, const struct frame *frame);
void amqp10_sender_fini(struct amqp10_sender *sender);

#endif
