/* SPDX-License-Identifier: Apache-2.0 */
/* Mover: publishes a source's deliveries at a destination, and settles them as the ack mode says. */
#ifndef TOKKI_LINKS_MOVER_H
#define TOKKI_LINKS_MOVER_H

#include "links/end.h"

enum ack_mode { ACK_ON_CONFIRM, ACK_ON_PUBLISH, ACK_NEVER };

/* The guarantee of ACK_ON_CONFIRM: the source hears an ack only for what the destination has confirmed.
 * Owner: a bridge. Thread: its shard. Freed by: mover_close. */
struct mover {
    struct end *source;
    struct end *destination;
    enum ack_mode mode;
    struct ring transfers; /* one for each publish from the oldest unconfirmed one on */
    uint64_t passed;       /* publishes to this destination before these */
    uint64_t pending;      /* transfers without an answer */
    uint64_t forwarded;    /* over all connections */
    struct timer rest;     /* runs while the source is paused after a refusal */
    uint32_t rest_ms;      /* doubles while all is refused */
};

/* Begin with these ends, and take them. */
void mover_open(struct mover *mover, struct end *source, struct end *destination);
/* Close both ends. They stay valid until the turn ends. */
void mover_close(struct mover *mover);

void mover_forward(struct mover *mover, const struct parcel *parcel, uint64_t tag);
/* The message is not for the destination: the source may forget it. */
void mover_discard(struct mover *mover, uint64_t tag);

/* The destination's events. */
void mover_confirmed(struct mover *mover, uint64_t number, bool multiple,
                     enum queue_settle_how how);
void mover_update_flow(struct mover *mover);

#endif
