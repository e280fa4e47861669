/* SPDX-License-Identifier: Apache-2.0 */
/* In a cluster the memory of an exchange is shared: it is in a hidden quorum queue that all nodes publish records to. */
#ifndef TOKKI_BROKER_SHARING_H
#define TOKKI_BROKER_SHARING_H

#include "broker/exchange/exchange_memory_internal.h"
#include "core/memory_record.h"

/* A message is always routed by the node that it came to. So it reaches its queues as any other does: in order, once over a
 * failover, and with their answer. Only records go to the memory queue (core/queue/features/memory_queue.h).
 *
 * The node's own memory then holds just what the queue does not have yet. That is what the node remembered before it had a
 * cluster, while an older node remained, or while it had no majority. It moves to the queue as soon as that serves.
 *
 * Answers only change the state of what waits for them. Records and messages are sent in the shard's next turn. */

/* ---- records and their answers (sharing_requests.c) ---- */

/* Records that are answered together. Owner: who embeds it, and withdraws it before freeing it. Thread: its shard. */
struct memory_request {
    void (*answered)(struct memory_request *request, struct broker_shard *here);
    uint64_t first; /* its records' numbers in the session */
    uint32_t count;
    uint32_t unanswered;
    bool is_refused; /* one of them was */
    bool is_full;    /* MEMORY_CLAIM: the queue has the key */
};

struct sharing;

/* Sends `record` to the memory queue, and takes its reference. All records of a request are sent without another one between
 * them. `request` is NULL if nobody waits. */
void memory_request_send(struct broker_shard *here, const struct sharing *sharing,
                         struct memory_request *request, struct message *record);
/* The request gets no answer. Its records may still arrive. */
void memory_request_withdraw(struct broker_shard *here, struct memory_request *request);
void memory_requests_free(struct broker_shard *here);

/* ---- one exchange (sharing.c) ---- */

enum sharing_state {
    SHARING_WAITS,    /* the queue is being declared, or a majority is missing for a moment */
    SHARING_SERVES,   /* records can be sent */
    SHARING_IS_ALONE, /* there is no majority, so the node uses its own memory */
};

/* A message, or a binding, that needs an answer of the memory queue.
 * Owner: the list of its sharing that it is on. Thread: the memory's shard. Freed by: transit_end. */
struct transit {
    struct list link;
    struct sharing *sharing;
    struct message message;
    bool has_message;
    uint64_t bytes;       /* what it counts for in exchange_memories.transit_bytes */
    uint64_t deadline_ms; /* from then on it does without the queue */
    struct memory_request request;
    struct publisher *publishers;
    uint64_t relay;  /* its publish to the queues while they have not answered; else 0 */
    bool is_refused; /* by these queues */

    struct message_key key; /* all 0: it has none */
    bool is_claimed;
    bool forgets_key; /* The key is not remembered even after a confirm. */
    bool
        is_duplicate; /* It only keeps its place in the line, on its way to the next memory of its itinerary. */
    struct publisher *
        onward; /* If that has more memories: who waits for them, also when the message is a duplicate. */

    struct memory_record past; /* of a recent history */

    struct history_replay *replay; /* of a binding ... */
    struct operation *bind;        /* ... whose operation goes on with bind->step */
};

/* Owner: its memory. Thread: that one's shard. Freed by: sharing_free. */
struct sharing {
    struct exchange_memory *memory;
    struct list busy; /* on exchange_memories.busy while it has work */

    /* Transits, each list in the order of arrival: */
    struct list unsent; /* their first record is still to be sent */
    struct list aside;  /* they are tried again at `aside_ms` */
    struct list line;   /* deduplication: they are routed when their claims have an answer */
    struct list routed; /* deduplication: the queues have answered, and the claim must end */
    struct list others; /* they wait for an answer */
    uint64_t aside_ms;
    struct id_map by_key; /* the transits with a key, by its first word */

    struct memory_request move; /* the node's own keys ... */
    uint64_t move_end;          /* ... below this position are on their way */
    uint64_t move_ms;           /* no move begins before then */

    uint64_t minority_ms; /* since when it has seen no majority; or 0 */
    uint64_t declare_ms;  /* no declaration begins before then */

    /* These hold during one look (sharing_look). */
    enum sharing_state state;
    const struct vhost_view *view;
    const struct exchange *exchange;
    const struct queue_record *queue; /* NULL: there is none */
};

/* Is the memory shared? It stays so once it is. */
bool sharing_begins(struct broker_shard *here, struct exchange_memory *memory,
                    const struct vhost_view *view);
/* Publishers that wait are confirmed, like those of any exchange that is deleted, unless their message needs a queue. */
void sharing_free(struct broker_shard *here, struct exchange_memory *memory);
/* The sharing has work for the next turn. */
void sharing_wake(struct broker_shard *here, struct sharing *sharing);
/* Does the work of all exchanges of the shard. */
void sharings_go_on(struct broker_shard *here);
/* exchange_memories.sharing_timer */
void sharings_on_timer(struct timer *timer);

/* Returns a transit at the end of `unsent`. It takes the reference of `message`, which may be NULL. */
struct transit *transit_new(struct broker_shard *here, struct sharing *sharing,
                            const struct message *message);
void transit_move(struct transit *transit, struct list *to);
void transit_set_aside(struct broker_shard *here, struct transit *transit);
/* Must it do without the queue? This holds during a look. */
bool transit_is_alone(const struct broker_shard *here, const struct transit *transit);
/* Publishes `message` to the queues behind the exchange, and takes its reference. transit_relayed follows. */
void transit_relay(struct broker_shard *here, struct transit *transit,
                   const struct vhost_view *view, const struct exchange *exchange,
                   struct message *message);
void transit_relayed(struct broker_shard *here, struct transit *transit, bool is_refused);
/* Frees the transit. Its publishers get a nack if it was refused, and else a confirm once the log is durable up to `lsn`. */
void transit_end(struct broker_shard *here, struct transit *transit, lsn_t lsn);

static inline struct transit *transit_first(const struct list *list)
{
    return list_is_empty(list) ? NULL : CONTAINER_OF(list->next, struct transit, link);
}

/* ---- deduplication (shared_keys.c) and recent history (shared_history.c) ---- */

/* These two take the reference of `message`. */
void shared_keys_take(struct broker_shard *here, struct exchange_memory *memory,
                      const struct exchange *exchange, struct message *message,
                      const struct askers *by);
void shared_history_take(struct broker_shard *here, struct exchange_memory *memory,
                         const struct vhost_view *view, const struct exchange *exchange,
                         struct message *message, const struct askers *by);

/* The work of one look. */
void shared_keys_go_on(struct broker_shard *here, struct sharing *sharing);
void shared_history_go_on(struct broker_shard *here, struct sharing *sharing);

/* The queues have answered for a message of a recent history. */
void shared_history_relayed(struct broker_shard *here, struct transit *transit);

enum past_read {
    PAST_IS_READ,
    PAST_IS_SKIPPED, /* The binding has got the message already, or it is expired or unreadable. */
    PAST_IS_LOADING,
};

/* Reads the record at replay->next of the replica's lane. With PAST_IS_READ, `*out` is a new reference to its message. */
enum past_read shared_history_read(struct broker_shard *here, const struct history_replay *replay,
                                   struct lane *lane, struct message *out);
/* memory_replay for a history that is in replay->copy. */
MUST_CHECK bool shared_history_replay(struct broker_shard *here, struct history_replay *replay,
                                      const struct vhost_view *view,
                                      const struct exchange *exchange,
                                      const struct queue_ref *queue);

#endif
