/* SPDX-License-Identifier: Apache-2.0 */
/* Looking at the messages of a queue one after the other, in the order of their delivery. Nothing changes. */
#ifndef TOKKI_CORE_QUEUE_BROWSE_H
#define TOKKI_CORE_QUEUE_BROWSE_H

#include "core/queue/index/stamps.h"
#include "core/queue/lane/lane.h"

/* Where a message is or was. Places stay true while messages come and go. */
struct queue_place {
    uint32_t lane; /* its priority; PLACE_FIRST_LANE: the highest */
    uint64_t position;
};

#define PLACE_FIRST_LANE UINT32_MAX
#define QUEUE_PLACE_FIRST ((struct queue_place){PLACE_FIRST_LANE, 0})

/* What stands at a place: an entry in memory, or the page that has it. */
struct queue_sight {
    struct message *entry; /* NULL: it is in `page` */
    const struct entry_page *page;
    struct entry_bits meant; /* the entries of the page that are in the scope */
    uint64_t body;           /* of an entry that is MESSAGE_OUT: the record of its body */
};

/* What a scope does with the messages that wait for a delivery time or for a retry. */
enum delayed_choice { DELAYED_TOO, DELAYED_NOT, DELAYED_ONLY };

/* Which messages are looked at. {0}: the ready and the unacknowledged ones. */
struct queue_scope {
    bool has_delay_lane; /* also those that came with a delivery time */
    bool skips_outdated; /* without the last values that were replaced while a consumer held them */
    enum delayed_choice delayed;
    bool is_past;            /* instead: those that were retired ... */
    enum past_reason reason; /* ... for this reason ... */
    uint32_t from_s;         /* ... in these seconds */
    uint32_t to_s;
};

/* Move `place` to the first message at or behind it, ready or unacknowledged. False: there is none. Thread: the queue's
 * shard. */
bool queue_look_in(const struct queue *queue, const struct queue_scope *scope,
                   struct queue_place *place, struct queue_sight *out);

/* Returns when the message is due, in Unix milliseconds, or 0 if it is not delayed. */
uint64_t queue_due_at(const struct queue *queue, struct queue_place place);

/* Returns what consumers have attached to the message (classic/annotations.h). It is borrowed, and mostly empty. */
struct str queue_annotations_at(const struct queue *queue, struct queue_place place);

/* Fills the position behind the last message of each lane. For the undo of a purge that is the last purged one, so that it
 * does not restore the newer messages that it pushes out itself. */
#define QUEUE_LANES_MAX 256U
void queue_ends(const struct queue *queue, const struct queue_scope *scope,
                uint64_t ends[QUEUE_LANES_MAX]);

#endif
