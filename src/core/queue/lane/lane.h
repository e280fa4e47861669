/* SPDX-License-Identifier: Apache-2.0 */
/* A lane: messages of one queue, first in, first out, in memory and in the log. */
#ifndef TOKKI_CORE_QUEUE_LANE_H
#define TOKKI_CORE_QUEUE_LANE_H

#include "core/queue/index/positions.h"
#include "core/queue/index/receipts.h"
#include "core/queue/index/spans.h"
#include "core/queue/lane/hooks.h"
#include "core/queue/model/queue.h"

/* Neighbouring messages that came back, each for the `returns`th time. A run becomes one record. */
struct returned_run {
    uint64_t first;
    uint32_t count;
    uint32_t returns;
};

enum due_kind { DUE_EXPIRY, DUE_RELEASE, DUE_KINDS };

/* A classic queue has one lane, or one for each priority. A lane knows nothing of consumers. It can
 * be written to the log, leave memory and come back by itself: records name it by an incarnation of
 * its own.
 *
 * Owner: its queue. Thread: the queue's shard. Freed by: the queue's end, after lane_clear. */
struct lane {
    struct queue *queue;
    struct queue_host *host;
    uint64_t incarnation; /* of the queue, with the number of the lane in the top byte */
    uint32_t number;      /* in its queue: the priority of its messages */
    bool has_gaps;        /* some positions from `next` on may be gone or set aside */
    struct entries entries;
    uint64_t next; /* no position from here on was delivered: all are ready, unless has_gaps */
    struct positions returned;  /* came back below `next`; not all are ready */
    struct ring *requeued;      /* the other ready positions below `next` (requeued.h); or NULL */
    struct positions set_aside; /* messages that cannot be read (set_aside.h) */
    uint64_t ready;
    uint64_t unacked;
    uint64_t dead;    /* of the unacknowledged ones: given up, and the dead letter is on its way */
    uint64_t held;    /* of the unacknowledged ones: they wait for their time (classic_hold.c) */
    uint64_t retired; /* of the unacknowledged ones: gone for clients, but kept (retired.h) */
    struct lane_past *past; /* NULL: none is retired */
    uint64_t ready_bytes;   /* body bytes of ready messages */
    uint64_t held_bytes;    /* These are the body bytes of held messages. */
    uint64_t unmoved_from;  /* no entry before it is in a receive block (relocate.h) */
    uint64_t ahead_from;    /* chunks [ahead_from, ahead_to) were requested (load.h) ... */
    uint64_t ahead_to;      /* ... 0: none */
    uint64_t storing_from;  /* chunks [storing_from, storing_to) are read back ... */
    uint64_t storing_to;    /* ... for features/store_transient.h */
    uint64_t epoch;         /* of a replicated queue: the term of its last span; else 0 */
    uint64_t sequence;      /* number of its last command in the log */
    uint64_t marked; /* positions below may have been delivered; replicas keep it up to date */
    struct returned_run deliveries; /* counted in advance, and not staged yet (delivery_count.h) */
    uint64_t deferred_from; /* persistent messages from here on have no record (unconfirmed.h) */
    struct unconfirmed *unconfirmed; /* NULL: it keeps no tickets */
    struct list unmoved;             /* on host->unmoved */
    uint64_t restored;    /* messages below this position were there at the node's start */
    uint64_t dated_below; /* these keep their date of expiry at a step (features/clock_step.c) */
    struct arrivals *arrivals;          /* when its messages came (arrivals.h); NULL: not sampled */
    struct lane_keys *keys;             /* ids and last-value keys (keys.h); NULL if it has none */
    uint64_t waiting_round;             /* when it last waited for the host's load_budget */
    struct due_backlog *due[DUE_KINDS]; /* see due.h; NULL if no chunk waits for a visit */
    /* Of a replicated queue (copy.h): */
    struct spans spans;
    struct receipts receipts;
    uint64_t deliver_below; /* all copies in sync have these, and know that they may be delivered */
    uint64_t wanted_below;  /* somebody waits until deliver_below is here */
    uint64_t
        flagged_below; /* these are MESSAGE_REDELIVERED, since another leader may have delivered them */
};

/* The lane that has these entries. */
static inline struct lane *lane_of(struct entries *entries)
{
    return CONTAINER_OF(entries, struct lane, entries);
}

/* By so much a restore has taken a queue beyond its limit. It shrinks with the queue (classic_length.c). */
struct length_excess {
    uint64_t messages;
    uint64_t bytes;
    bool is_known;
};

/* What does not count towards the length limit, because it is about to go. */
struct length_credit {
    uint64_t messages;
    uint64_t bytes;
};

/* An operator who moves or restores messages may have overlooked a length limit, so undo keeps as much of what the queue drops
 * as they have added (classic_length.c). The drops can come later, as when delayed or unacknowledged messages become ready.
 * This is what has come since the queue was empty, less what was dropped since. */
struct moved_arrivals {
    uint64_t messages;
    uint64_t bytes; /* Only a queue with max-length-bytes counts them. */
};

/* The classic queue. Every queue that has lanes begins with this struct. */
struct classic_queue {
    struct queue queue;
    const struct dispatch_policy *policy; /* NULL: the usual delivery loop */
    const struct lane_observer *observer; /* NULL: there is none */
    uint64_t kept_at;                     /* stats.published when the length was looked at last */
    bool has_weights;                     /* classic_weights.c chooses among the lanes */
    uint32_t turn;                        /* it counts the deliveries of a round for that */
    bool is_restoring;                    /* the message that arrives now is from a backup */
    bool has_strict_priorities;           /* it is a quorum queue with PRIORITIES_STRICT */
    bool must_trim_returns; /* the next dispatch keeps the length before it delivers */
    uint32_t requeues;      /* it numbers the runs of requeued.h */
    struct moved_arrivals moved;
    struct length_excess excess;
    struct length_credit replaced; /* by uncommitted messages (features/last_value.h) */
    uint8_t last_priority;         /* lanes above it only have messages from before an alteration */
    bool is_converting;            /* features/store_transient.h is at work */
    bool
        stores_all; /* it makes each new message persistent, because publishers may not know its type */
    struct lane *only_lane; /* the lane table of a queue with one lane */
    struct lane first_lane; /* the others are on the heap */
};

static inline struct classic_queue *classic_of(struct queue *queue)
{
    return CONTAINER_OF(queue, struct classic_queue, queue);
}

/* Returns the lane of messages that have no priority and no delivery time. */
static inline struct lane *classic_default_lane(struct classic_queue *classic)
{
    return classic->queue.lane_table[classic->has_strict_priorities ? STRICT_PRIORITY_DEFAULT : 0];
}

static inline const struct lane_observer *lane_observer_of(const struct lane *lane)
{
    return classic_of(lane->queue)->observer;
}

/* Memory that a message takes when its bytes are back: its image, or the body when that is a
 * chain. */
static inline uint64_t queue_out_bytes(const struct message *message)
{
    return MAX(message->length, message->body_bytes);
}

/* Its lane of this number. NULL: it has fewer. */
static inline struct lane *queue_lane(const struct queue *queue, uint32_t number)
{
    if (number == queue->lane_count)
        return queue->delayed;
    return number < queue->lane_count ? queue->lane_table[number] : NULL;
}

/* Outside of its lane a position has the lane's number in its top byte, too: so a settle finds it. */
static inline uint64_t position_with_lane(const struct lane *lane, uint64_t position)
{
    return position | (uint64_t)lane->number << LANE_SHIFT;
}

/* The number of the lane where `walk` goes on in `queue`. The walk begins anew if its slot had another
 * queue before. */
static inline uint32_t lane_of_walk(struct queue_walk *walk, const struct queue *queue)
{
    if ((walk->incarnation & LANE_REST) != (queue->ref.incarnation & LANE_REST))
        walk->incarnation = 0;
    return (uint32_t)(walk->incarnation >> LANE_SHIFT);
}

/* Prepare a lane that is all zero. */
void lane_init(struct lane *lane, struct queue *queue, struct queue_host *host,
               uint64_t incarnation, uint32_t number);
/* Which entries of chunk `number` wait for their time? */
struct entry_bits lane_held_in(const struct lane *lane, uint64_t number);
/* The record of the page that `chunk` once was is of no more use. The chunk gets a new one when it leaves memory again. */
void lane_disown_page(const struct lane *lane, struct entry_chunk *chunk);

/* ---- after a start, before the shards run ---- */

/* Append a message that the log had, at its old position, ready and with its flags; it may be
 * MESSAGE_OUT. Writes nothing to the log. */
void lane_restore(struct lane *lane, uint64_t position, uint64_t body,
                  const struct message *message);
/* The same for a whole page. Its `expires_ms` is by the shard's clock. */
void lane_restore_page(struct lane *lane, uint64_t first, const struct entry_page *page);
/* After the last of them: the next message gets position `tail`, the next command a number above
 * `sequence`. */
void lane_restore_end(struct lane *lane, uint64_t tail, uint64_t sequence);

#endif
