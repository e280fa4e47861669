/* SPDX-License-Identifier: Apache-2.0 */
/* Mover: publishes a source's deliveries at a destination, and settles them as the ack mode says. */
#ifndef TOKKI_LINKS_MOVER_H
#define TOKKI_LINKS_MOVER_H

#include "links/endpoint/end.h"
#include "links/run/admission.h"

/* The tag of a message that has no delivery of its own to settle. */
#define MOVER_NO_TAG 0U
/* If one delivery becomes several messages, all but the last have this tag. It is settled when all are confirmed. */
#define MOVER_PART_TAG UINT64_MAX

enum ack_mode { ACK_ON_CONFIRM, ACK_ON_PUBLISH, ACK_NEVER };
enum mover_answer { MOVER_CONFIRMED, MOVER_NACKED, MOVER_RETURNED };

/* With ACK_ON_CONFIRM the source hears an ack only for what the destination has confirmed. Until then the mover has a
 * copy, and retries with that: a message that goes back to its queue uses up the queue's delivery limit.
 *
 * Owner: a bridge. Thread: its shard. Freed by: mover_close. */
struct mover {
    struct end *source; /* a closed end stays valid until the turn ends */
    struct end *destination;
    bool has_source;
    bool has_destination;
    bool is_finishing;
    bool awaits_confirms; /* The next message will fail the destination. */
    /* The source gets its consumer only when the destination takes messages. */
    bool is_source_idle;
    /* While its owner sets this, the source is read even if the destination is full. */
    bool needs_delivery;
    bool acks_singly; /* Its owner leaves some deliveries unsettled. */
    bool needs_credit;
    bool awaits_credit; /* Its owner has asked the destination. */
    enum ack_mode mode;
    uint64_t forwarded; /* over all connections */
    struct admission admission;

    bool withholds_acks;   /* Its owner sets this to let the source run out of prefetch. */
    uint64_t withheld;     /* confirmed deliveries that wait for mover_release_acks */
    uint64_t withheld_tag; /* of the last one */

    struct ring transfers; /* deliveries, from the oldest unconfirmed one on */
    uint64_t finished;     /* transfers before these */
    uint64_t pending;      /* transfers with a copy */
    uint64_t pending_bytes;
    uint64_t unsent;     /* of these: the destination does not have them */
    uint64_t gated;      /* of these: the newest, which wait for mover_open_gate */
    uint64_t retry_from; /* no transfer before this one is unsent */

    struct ring
        publishes;     /* the number of each one's transfer, from the oldest unanswered one on */
    uint64_t answered; /* publishes to this destination before these */
    uint64_t window;   /* unconfirmed retries at a time; 0: no destination is ready */
    uint64_t credit;   /* With needs_credit, it may publish this many. A refusal voids them. */
    uint32_t holds;    /* Nothing is published until whoever raised this has lowered it. */
    struct timer retry;
    uint32_t rest_ms; /* before a retry; it doubles while all is refused */

    /* If this is set, it gets each answer first, and returns true to take the message over: the mover then neither
     * settles nor retries it. It must take all but confirmed deliveries, and must not call the mover. */
    bool (*take_answer)(struct mover *mover, const struct parcel *parcel, uint64_t tag,
                        enum mover_answer answer);
    uint64_t handed_over; /* such deliveries that are not settled yet */
    uint64_t handed_over_bytes;
};

/* These take the end. */
void mover_set_source(struct mover *mover, struct end *source, bool is_idle);
void mover_set_destination(struct mover *mover, struct end *destination);
/* What is unconfirmed waits for the next destination, and the source is paused. */
void mover_close_destination(struct mover *mover);
/* Close both ends. The oldest copy stays as a probe: while no destination takes it, a new source would be of no use. */
void mover_close_ends(struct mover *mover);
/* Closes the source as mover_close_ends does, but keeps the destination, which must not have been started. */
void mover_close_source(struct mover *mover);
/* Close both ends and drop all copies. */
void mover_close(struct mover *mover);

/* Until mover_start, it retries nothing, and does not pause the source. Forward nothing meanwhile. */
void mover_finish(struct mover *mover);
/* The destination is set up. */
void mover_start(struct mover *mover);
/* Call this before the body of a large delivery is read. Near the memory watermark, it pauses the source until memory is
 * free or it is this link's turn (admission.h). */
void mover_expect(struct mover *mover, const struct vhost *vhost, uint64_t body_bytes);
/* Call this when the delivery that mover_expect announced has been forwarded or ignored. */
void mover_end_expectation(struct mover *mover);
void mover_forward(struct mover *mover, const struct parcel *parcel, uint64_t tag);
/* Publishes the messages that wait for this parcel.gate, or for a lower one. */
void mover_open_gate(struct mover *mover, uint64_t gate);
/* The message is not for the destination: the source may forget it. */
void mover_discard(struct mover *mover, uint64_t tag);
/* Sends the withheld acks, and withholds no more. */
void mover_release_acks(struct mover *mover);
/* Settles a delivery that take_answer got. */
void mover_ack_handed_over(struct mover *mover, const struct message_draft *message, uint64_t tag);

/* Of those that are pending; there is one. */
const struct parcel *mover_oldest(const struct mover *mover);
/* Has the destination refused the oldest pending message several times? */
bool mover_is_refused(const struct mover *mover);

static inline bool mover_has_active_source(const struct mover *mover)
{
    return mover->has_source && !mover->is_source_idle;
}

static inline uint64_t mover_unsettled(const struct mover *mover)
{
    return mover->pending + mover->handed_over;
}

static inline uint64_t mover_in_flight(const struct mover *mover)
{
    return mover->pending - mover->unsent;
}

static inline bool mover_lacks_credit(const struct mover *mover)
{
    return mover->needs_credit && mover->credit == 0;
}

/* The destination's events. */
void mover_confirmed(struct mover *mover, uint64_t number, bool multiple,
                     enum queue_settle_how how);
void mover_returned(struct mover *mover, const struct message_draft *message);
void mover_update_flow(struct mover *mover);

#endif
