/* SPDX-License-Identifier: Apache-2.0 */
/* Consumers of a queue: turn, priority, prefetch, and the gate that a slow reader closes. */
#ifndef TOKKI_CORE_QUEUE_CONSUMER_H
#define TOKKI_CORE_QUEUE_CONSUMER_H

#include "core/queue/model/claim.h"
#include "core/queue/model/queue.h"

/* Reasons why a session takes no delivery now; its consumers point at the byte. */
enum consumer_gate {
    GATE_OUTPUT_FULL = 1 << 0,   /* the client does not read */
    GATE_FLOW_STOPPED = 1 << 1,  /* channel.flow(false) */
    GATE_SESSION_LIMIT = 1 << 2, /* no free place: the limit of all its consumers is reached */
    GATE_CLOSING = 1 << 3,
    GATE_RELAYING = 1 << 4,   /* always: another node lends the places (broker/session/places.h) */
    GATE_IN_TRANSIT = 1 << 5, /* Too many bytes are on their way (broker/session/byte_window.h). */
};

/* A consumer's handle on its shard; generation 0 is nobody (basic.get). */
struct consumer_ref {
    uint32_t slot;
    uint32_t generation;
};

/* Who consumes, for the broker: opaque here. */
struct consumer_owner {
    void *context; /* the subscription: only `shard` touches it */
    uint16_t shard;
    uint32_t session_slot;
    uint32_t session_generation;
    uint32_t subscription_id;
};

/* What a queue does with a consumer; run on the queue's shard. */
struct consumer_events {
    /* Hand `message` (borrowed) over; with no_ack the entry is dropped right after. Who keeps its
     * bytes takes a message_hold. */
    void (*deliver)(struct consumer *consumer, struct message *message, uint64_t position);
    /* The queue is going away; the consumer is off its lists already. */
    void (*cancelled)(struct consumer *consumer);
    /* A message was there, and only a place for it was missing. The answer is consumer_let_in. While the consumer
     * is_awaited, that or consumer_decline must come soon. */
    void (*ask)(struct consumer *consumer);
    /* In a quorum or replicated queue with a single active consumer: it is new, or consumer_is_active has changed. May be
     * NULL. */
    void (*activity_changed)(struct consumer *consumer);
    /* The consumer is leaving its queue, for whatever reason. This must not change any queue, and may be NULL. */
    void (*detached)(struct consumer *consumer);
};

#define CONSUMER_NO_WINDOW UINT32_MAX

/* Single active consumer: one consumer of the queue gets everything, the others wait. Only the active
 * one is on `consumers` or `blocked`, so that deliveries need not know of this.
 *
 *                nobody else is active               cancelled
 *     waiting --------------------------> active -------------------------> (another is active)
 *             <--------------------------   |                               ^
 *               one of a higher priority    | its session ends              | all its messages
 *               came, all it had is settled '-----------------> leaving ----' are back
 *
 * Owner: its queue's host. Thread: that shard. Freed by: the host, when it is cancelled and its last
 * delivery settled, so that a settle always finds whom to count for. */
struct consumer {
    struct list link;    /* in queue->consumers, queue->blocked or queue->waiting */
    struct queue *queue; /* NULL once cancelled */
    struct consumer_ref ref;
    int32_t priority;  /* x-priority */
    uint32_t prefetch; /* the lower of `own_prefetch` and the queue's max-prefetch; 0 = unlimited */
    uint32_t own_prefetch;
    uint32_t unacked;
    uint32_t window;    /* deliveries that may be on their way to another shard */
    uint32_t seniority; /* claim.h */
    bool no_ack;
    bool is_exclusive;
    bool ignores_max_prefetch;
    bool is_blocked;
    bool is_waiting;    /* for its turn to be the active one */
    bool is_yielding;   /* active, but it gets nothing more: one of a higher priority waits */
    bool has_timed_out; /* and has got no new credit since: any other one is active before it */
    bool has_asked;     /* for a place; not answered yet */
    bool is_awaited;    /* consumers of a lower priority get nothing until that answer */
    bool
        keeps_turn; /* It shares its session's limit, so those of its own priority await it, too. */
    const uint8_t *gate; /* closed while not 0; the session's, or a constant for remote ones */
    const struct consumer_events *events;
    struct consumer_owner owner;
    /* broker/session/byte_window.h keeps these three for a session on another shard. */
    uint32_t step_bytes;
    uint32_t unanswered_steps;
    struct window_member *window_member;
    struct stream_reader *reader; /* of a stream (core/stream/reader.h); else NULL */
    uint64_t next_offset; /* stream_reader_end leaves here where that reader would have gone on. */
    struct queue *left;   /* where it is `leaving` */
    uint64_t since_ms;    /* when it came, or last became or ceased to be the active one */
    /* consumed.h: */
    uint64_t finished; /* deliveries that are settled, or needed no acknowledgement */
    uint64_t acked;
    uint64_t redelivered;
    struct pace *paces; /* heap; NULL: nobody has looked */
};

struct consumer_settings {
    bool no_ack;
    bool exclusive;
    int32_t priority;
    uint32_t prefetch;
    uint32_t window; /* CONSUMER_NO_WINDOW when it is on this shard */
    const uint8_t *gate;
    const struct consumer_events *events;
    struct consumer_owner owner;
    const struct consumer_standing
        *kept; /* what it has claimed in time; NULL: it is a new consumer */
};

/* Add a consumer. ERR_REFUSED: exclusive use by another, or asked for while others consume or where
 * only one is active. */
MUST_CHECK int consumer_add(struct queue *queue, const struct consumer_settings *settings,
                            struct consumer **out);
/* Take it off its queue; unacknowledged messages stay with their session. May end the queue
 * (auto-delete). */
void consumer_cancel(struct consumer *consumer);
/* The same for one whose session ends: its messages come back in a moment. Where only one consumer is
 * active, the next one waits for them, so that it gets all in their order. */
void consumer_leave(struct consumer *consumer);
/* The consumer of `ref`, cancelled or not; NULL when it is gone. */
struct consumer *consumer_find(const struct queue_host *host, struct consumer_ref ref);

/* May it get messages? Only a single active consumer has others that may not. */
static inline bool consumer_is_active(const struct consumer *consumer)
{
    return !consumer->is_waiting;
}

/* How many messages wait that it could get. It is not cancelled, and its queue was just dispatched. */
uint64_t consumer_available(const struct consumer *consumer);

static inline bool consumer_is_ready(const struct consumer *consumer)
{
    return *consumer->gate == 0 && consumer->window > 0 &&
           (consumer->prefetch == 0 || consumer->unacked < consumer->prefetch);
}

/* The consumer that is next in turn. NULL when none can take a message, or when one of a higher priority may only lack a place
 * that its session has lent elsewhere or has yet to lend. The queue is made dirty when the session has answered. */
struct consumer *consumer_next(struct queue *queue);
/* Returns false if holding deliveries back would make the queue drop or refuse a message that a consumer could take. */
bool consumers_may_wait(const struct queue *queue);
/* A message is there, and it is not ready. It is looked at again when something changes in its favour. */
void consumer_block(struct consumer *consumer);
/* Can it take a message out of turn? If not, its queue is made dirty when it can. */
bool consumer_takes(struct consumer *consumer);
/* It got a message: its peers of the same priority come first now. */
void consumer_rotate(struct consumer *consumer);
/* Something changed in its favour (gate, window, prefetch): let the queue look again. */
void consumer_wake(struct consumer *consumer);
/* Its session has a place for it. `window`: how many more deliveries may be on their way to another shard. */
void consumer_let_in(struct consumer *consumer, uint32_t window);
/* Its session has no place for it now, so the others need not wait. It still gets consumer_let_in later. */
void consumer_decline(struct consumer *consumer);
/* `n` of its deliveries were settled. May free a cancelled consumer. */
void consumer_settled(struct queue_host *host, struct consumer *consumer, uint32_t n);
/* One of its deliveries has passed the consumer timeout, and is about to be settled. */
void consumer_time_out(struct consumer *consumer);
/* Its queue cancels it, and its session is told. */
void consumer_evict(struct consumer *consumer);
/* See whose turn it is to be the single active consumer. Nothing changes while the queue awaits claims. */
void consumers_choose_active(struct queue *queue);
/* Switches x-single-active-consumer on or off. All consumers keep what they hold. */
void consumers_set_single_active(struct queue *queue, bool is_single);
/* Applies a new max-prefetch to all consumers. One that holds more keeps it, and gets nothing until it is below the limit. */
void consumers_follow_max_prefetch(struct queue *queue);
/* Exempts a new consumer whose prefetch does not count messages. */
void consumer_ignore_max_prefetch(struct consumer *consumer);
/* Cancel all consumers of a queue that goes away. */
void consumer_cancel_all(struct queue *queue);

#endif
