/* SPDX-License-Identifier: Apache-2.0 */
/* Vouchers tell whether a replicated queue of RabbitMQ has a message whose confirm was replaced by a nack. */
#ifndef TOKKI_LINKS_RUN_VOUCHERS_H
#define TOKKI_LINKS_RUN_VOUCHERS_H

#include "links/run/forwarding.h"

enum testimony { TESTIMONY_PENDING, TESTIMONY_UNBROKEN, TESTIMONY_NONE };

/* Such a queue may refuse a channel's first messages. From its first confirm on, it stores them in order and without a
 * gap, unless it is full. So it has all messages between two confirmed ones.
 *
 * A zeroed one is empty. Owner: the outbound bridge of a forwarding. Thread: its shard. Freed by: vouchers_clear. */
struct vouchers {
    struct ring samples; /* messages that may become vouchers, oldest first */
    struct voucher *all; /* heap; one for each queue */
    uint32_t count;
    uint32_t capacity;
    uint64_t snapshot_ms; /* when the last known snapshot began */
    uint64_t
        sampled; /* a bit for each address that has a sample since that snapshot and the last nack */
};

/* Call this just before the mover gets the delivery with this tag. */
void vouchers_note_message(struct vouchers *self, const struct forwarding *forwarding,
                           const struct mover *mover, const struct message_draft *message,
                           uint64_t tag);
/* Call this for a return too. */
void vouchers_note_nack(struct vouchers *self, uint64_t tag);
/* Turns the confirmed samples into vouchers. */
void vouchers_update(struct vouchers *self, const struct forwarding *forwarding,
                     const struct mover *mover);
/* TESTIMONY_PENDING means that a confirm is still missing. It may never come. */
MUST_CHECK enum testimony vouchers_ask(const struct vouchers *self, struct str queue, uint64_t tag);
void vouchers_clear(struct vouchers *self);

#endif
