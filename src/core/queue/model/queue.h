/* SPDX-License-Identifier: Apache-2.0 */
/* A queue at run time: ready and unacknowledged messages, consumers, life cycle. Only one shard
 * touches it. */
#ifndef TOKKI_CORE_QUEUE_QUEUE_H
#define TOKKI_CORE_QUEUE_QUEUE_H

#include "core/alterations.h"
#include "core/compatibility.h"
#include "core/queue/index/entries.h"
#include "core/queue/model/capacity.h"
#include "core/queue/model/host.h"
#include "core/queue/model/output_wait.h"
#include "core/stage.h"
#include "io/timer.h"

#define QUEUE_NO_TTL UINT64_MAX
#define QUEUE_NO_LIMIT UINT64_MAX

/* What a queue does when it is longer than it may be. */
enum queue_overflow {
    OVERFLOW_DROP_HEAD,          /* the oldest ready messages go */
    OVERFLOW_REJECT_PUBLISH,     /* the new one is refused */
    OVERFLOW_REJECT_PUBLISH_DLX, /* and goes to the dead-letter exchange */
};

/* What becomes of a dead letter that no queue takes. */
enum dead_letter_strategy {
    DEAD_LETTERS_AT_MOST_ONCE, /* it is gone */
    DEAD_LETTERS_AT_LEAST_ONCE, /* it is tried again; for queues that refuse messages when they are full */
};

/* Which messages that came back wait before they are ready again. */
enum retry_type {
    RETRY_AT_ONCE,        /* none */
    RETRY_ALL_LATER,      /* all */
    RETRY_FAILED_LATER,   /* QUEUE_SETTLE_FAILED */
    RETRY_RETURNED_LATER, /* QUEUE_SETTLE_REQUEUE */
};

/* What holds only for streams. */
struct stream_effective {
    uint64_t max_age_ms; /* of a segment's newest chunk; QUEUE_NO_TTL: any */
    uint64_t segment_bytes;
    uint64_t filter_bytes;   /* of a chunk's Bloom filter */
    uint64_t initial_offset; /* of its first record */
    bool skips_damage;       /* readers pass over damaged chunks */
};

/* How much of something is kept: a time, a size, or as much as both allow. Both 0: nothing. */
struct retention {
    uint64_t ms;
    uint64_t bytes;
};

/* What holds for a queue now: its arguments and the policies, taken together. */
struct queue_effective {
    uint64_t ttl_ms;     /* of new messages; QUEUE_NO_TTL: they do not expire */
    uint64_t expires_ms; /* an unused queue is deleted after it; QUEUE_NO_TTL: never */
    uint64_t max_length; /* ready messages; QUEUE_NO_LIMIT: any number */
    uint64_t max_bytes;  /* of their bodies */
    enum queue_overflow overflow;
    /* A message that comes back more often is given up; QUEUE_NO_LIMIT: none is. */
    uint64_t delivery_limit;
    struct stream_effective stream;
    bool deduplicates; /* message_keys.h */
    /* These three belong to features/keyed.h. */
    uint64_t deduplication_window_ms; /* 0 if the queue remembers no ids */
    uint64_t cache_size;              /* the most ids that it remembers; 0 for the default */
    struct str last_value_header;     /* empty if no message replaces another */
    /* A message that comes back for the nth time waits for n times `retry_min_ms`, at most for `retry_max_ms`.
     * Minimum 0: it does not wait. No maximum, or a lower one: always for the minimum. */
    enum retry_type retry_type;
    uint64_t retry_min_ms;
    uint64_t retry_max_ms;
    /* What the queue gives up is published to this exchange (dead.h), with this key or, without one,
     * with the key that it had. `data` is NULL when there is none; "" is an exchange. A queue has
     * copies of its own. */
    struct str dead_letter_exchange;
    struct str dead_letter_key;
    enum dead_letter_strategy dead_letter_strategy;
    bool dead_letters_on_delete; /* features/last_letters.h */
    uint64_t
        ack_timeout_ms; /* of its deliveries; QUEUE_NO_LIMIT: that of the node (queue_table.ack_limits) */
    uint64_t disconnected_timeout_ms; /* QUEUE_NO_LIMIT: that of the node */

    uint64_t max_delayed_bytes; /* of messages with a delivery time; QUEUE_NO_LIMIT: any */
    uint64_t undo_window_ms;    /* at most; QUEUE_NO_LIMIT: that of the node */
    uint64_t max_prefetch;      /* of each consumer; 0: any */

    /* Thresholds of findings; 0: there is none. */
    uint64_t alert_length;
    uint64_t alert_age_ms;
    uint64_t alert_consumers;

    /* docs/beyond.md. 0, or a string without data: the feature is off. */
    bool is_paused;           /* it delivers nothing */
    bool is_traced;           /* it reports what happens to marked messages */
    struct retention history; /* of acknowledged messages */
    uint64_t rate_limit;      /* deliveries in a period */
    uint64_t rate_period_ms;
    uint64_t rate_burst;
    struct str group_header;
    struct str rate_header;
    struct str fair_header;
    uint32_t policy_digest; /* changes with the names and definitions of its policies */
};

#define QUEUE_EFFECTIVE_DEFAULTS                                                                   \
    ((struct queue_effective){                                                                     \
        .ttl_ms = QUEUE_NO_TTL,                                                                    \
        .expires_ms = QUEUE_NO_TTL,                                                                \
        .max_length = QUEUE_NO_LIMIT,                                                              \
        .max_bytes = QUEUE_NO_LIMIT,                                                               \
        .stream = {.max_age_ms = QUEUE_NO_TTL, .segment_bytes = 500000000, .filter_bytes = 16},    \
        .max_delayed_bytes = QUEUE_NO_LIMIT,                                                       \
        .undo_window_ms = QUEUE_NO_LIMIT,                                                          \
        .delivery_limit = QUEUE_NO_LIMIT,                                                          \
        .disconnected_timeout_ms = QUEUE_NO_LIMIT,                                                 \
        .ack_timeout_ms = QUEUE_NO_LIMIT})

static inline bool effective_has_keys(const struct queue_effective *effective)
{
    return effective->deduplication_window_ms > 0 || effective->last_value_header.len > 0;
}

/* A policy changes only `effective` (queue_set_effective). queue_alter changes all but the flags and the owner. */
struct queue_settings {
    bool durable;
    bool auto_delete;
    bool exclusive;
    uint64_t owner;       /* connection of an exclusive queue; else 0 */
    uint8_t max_priority; /* x-max-priority; 0: none */
    bool single_active_consumer;
    uint8_t level; /* as in its record in the catalog */
    struct alterations alterations;
    struct queue_effective effective;
};

/*            queue_new            queue_begin_delete             queue_free
 *  (catalog) ---------> QUEUE_LIVE ----------------> QUEUE_DELETING ----------> gone
 *
 * LIVE: all operations work. DELETING: the queue's shard has decided to end it and waits for the
 * catalog's commit. Publishes are dropped (as to a missing queue), declares wait, for all other
 * operations there is no queue. FOLLOWING: a copy of a replicated queue that another node leads (copy.h). It becomes LIVE and
 * FOLLOWING again at any time. Publishes are refused. */
enum queue_state { QUEUE_LIVE, QUEUE_DELETING, QUEUE_FOLLOWING };

enum queue_settle_how {
    QUEUE_SETTLE_ACK,     /* gone */
    QUEUE_SETTLE_REJECT,  /* gone by reject or nack without requeue */
    QUEUE_SETTLE_REQUEUE, /* ready again, marked redelivered */
    QUEUE_SETTLE_FAILED,  /* the same, by basic.reject or since its session ended: it was tried */
    QUEUE_SETTLE_RETURN,  /* never reached the client: ready again, not marked */
    QUEUE_SETTLE_DEAD,    /* given up (dead.h), and the dead letter is safe: gone */
    QUEUE_SETTLE_RELEASE, /* like REQUEUE, but the client has not tried it (quorum_rules.counts_releases) */
    /* Like RETURN, but marked redelivered. Only queue_settle makes it, so it never passes between shards or nodes. */
    QUEUE_SETTLE_OVERTAKEN,
    /* A client's own requeue. A quorum queue without a delivery limit sends the message to the back (lane/requeued.h). */
    QUEUE_SETTLE_REQUEUE_LAST,
    QUEUE_SETTLE_FAILED_LAST,
    QUEUE_SETTLE_RELEASE_LAST,
    QUEUE_SETTLE_FAILED_COUNTED, /* like FAILED, and a classic queue counts it, too */
    QUEUE_SETTLE_TIMED_OUT,      /* like REQUEUE, and a single active consumer makes way */
    QUEUE_SETTLE_REJECT_UNTRIED, /* like REJECT, but the dead letter counts no failure for it */
    /* The link to the consumer's node has ended. A quorum queue waits for its disconnected timeout, because the consumer
     * may still be working on the message. This never passes between nodes. */
    QUEUE_SETTLE_UNREACHABLE,
};

/* Returns the plain kind that `how` is a variant of. Nodes before 0.12.0 know only those. */
static inline enum queue_settle_how settle_plain_kind(enum queue_settle_how how)
{
    if (LIKELY(how <= QUEUE_SETTLE_OVERTAKEN))
        return how;
    if (how == QUEUE_SETTLE_REJECT_UNTRIED)
        return QUEUE_SETTLE_REJECT;
    if (how == QUEUE_SETTLE_REQUEUE_LAST || how == QUEUE_SETTLE_TIMED_OUT)
        return QUEUE_SETTLE_REQUEUE;
    return how == QUEUE_SETTLE_RELEASE_LAST ? QUEUE_SETTLE_RELEASE : QUEUE_SETTLE_FAILED;
}

enum queue_got {
    QUEUE_GOT_NONE,
    QUEUE_GOT_MESSAGE,
    QUEUE_GOT_LATER, /* it waits for the disk or for other copies: ask again after host->events->loaded */
};

/* Counters since the queue was made. */
struct queue_stats {
    uint64_t published;
    uint64_t delivered_ack;
    uint64_t delivered_no_ack;
    uint64_t got;
    uint64_t got_no_ack;  /* of these */
    uint64_t got_nothing; /* the queue was empty */
    uint64_t redelivered;
    uint64_t acked;
    uint64_t refused;            /* by a full queue, and not dead-lettered */
    uint64_t died[QUEUE_DEATHS]; /* given up, whether there is a dead-letter exchange or not */
    uint64_t buried;             /* dead letters whose copy is safe */
    uint64_t disk_reads;         /* messages that were read back into memory */
    uint64_t disk_writes;
    uint64_t lost_letters; /* dead letters that no queue has taken */
};

static inline bool effective_limits_length(const struct queue_effective *effective)
{
    return effective->max_length != QUEUE_NO_LIMIT || effective->max_bytes != QUEUE_NO_LIMIT;
}

static inline bool effective_drops_oldest(const struct queue_effective *effective)
{
    return effective->overflow == OVERFLOW_DROP_HEAD && effective_limits_length(effective);
}

struct queue_counts {
    uint64_t ready;
    uint64_t unacked;
    uint64_t ready_bytes; /* bodies */
    uint64_t dead;        /* given up; their dead letters are on the way */
    uint64_t delayed;     /* they wait for their time */
    uint64_t delayed_bytes;
};

/* Returns how many messages count for max-length. Delayed ones do, unless the overflow is drop-head: it cannot drop them, so they
 * would make it drop the newest messages instead of the oldest. */
static inline uint64_t counted_for_length(const struct queue_effective *effective,
                                          const struct queue_counts *counts)
{
    return counts->ready + (effective->overflow == OVERFLOW_DROP_HEAD ? 0 : counts->delayed);
}

/* Returns the same for max-length-bytes. */
static inline uint64_t counted_for_bytes(const struct queue_effective *effective,
                                         const struct queue_counts *counts)
{
    return counts->ready_bytes +
           (effective->overflow == OVERFLOW_DROP_HEAD ? 0 : counts->delayed_bytes);
}

struct lane;
struct queue_copy;
struct queue_extension;
struct queue_scheduler;

/* What all types of queues have: name, consumers, a life. A type's own struct begins with it
 * (lane.h).
 * Owner: its shard (made by the catalog's writer, which lets go when the table shows it).
 * Thread: its shard. Freed by: queue_free on that shard, after the catalog has forgotten it. */
struct queue {
    const struct queue_ops *ops;      /* `type_ops`, or a wrapper around them */
    const struct queue_ops *type_ops; /* those of its type */
    struct queue_host *host;
    struct commit_source *commits; /* what replies wait for: host->commits, or its own */
    struct queue_copy *copy;       /* copy_events.h; NULL: it is not replicated */
    struct queue_ref ref;
    struct queue_settings settings;
    struct lane *
        *lane_table; /* the type's (lane.h), by priority: what it keeps in the log and on pages */
    uint32_t lane_count;
    struct lane *delayed; /* one more: messages that wait for their time; NULL: there were none */
    bool
        is_plain; /* no time to live, length limit, priorities, keys, delays: enqueueing only appends */
    bool is_hidden;          /* an exchange owns it, and routes what is ready (DEATH_DUE) ... */
    bool is_memory;          /* ... or keeps its memory there (features/memory_queue.h) */
    bool is_outbox;          /* of a migration (broker/session/outbox_confirms.h) */
    bool is_migrated;        /* A migration has read it, so the loss of a node drops no message. */
    bool is_retained;        /* its messages outlive its deletion, and can still be paged out */
    bool sends_last_letters; /* they are dead-lettered then (features/last_letters.h) */
    bool has_expired;        /* x-expires is the cause of its deletion */
    bool tells_consumers;    /* how many it has is in queue_table.consumers, too */
    bool is_urgent;          /* a message must go now or never, so no consumer is awaited */
    bool forgets_acknowledged; /* nothing of a message has to outlive its acknowledgement */
    bool has_taken_over;       /* as the leader, since its last sample (broker/stats/sampler.c) */
    bool groups_records;       /* All records of a new message must be in one part of the log. */
    enum queue_state state;
    uint32_t attached_s; /* This is the second of queue_attach, by the shard's clock. */
    const struct confirm_ticket *ticket; /* on offer during queue_enqueue_with_ticket; else NULL */
    struct str name;                     /* heap */
    struct str vhost;                    /* heap */
    struct list consumers; /* ready ones, highest priority first, next in turn first */
    struct list blocked;   /* consumers that cannot take a message now */
    uint32_t consumer_count;
    int32_t lowest_priority; /* none of its consumers has a lower one */
    struct consumer *exclusive_consumer;
    struct list dirty;       /* on host->dirty */
    struct list exclusive;   /* among the exclusive queues of its connection */
    struct timer idle_timer; /* x-expires */
    struct dead_queue *dead; /* messages that it gave up (dead.h); NULL: there were none */
    struct queue_stats stats;
    void *getters; /* the broker's operations that got QUEUE_GOT_LATER */
    void *waiters; /* the broker's operations that wait for the end of this queue */
    /* Of a queue with a single active consumer (consumer.h): */
    struct list waiting;      /* those that are not active, the next one first */
    struct consumer *leaving; /* the last active one, while no other may be active */
    struct list changed;      /* on host->changed: it was at work */
    struct history *history;  /* of its counters; NULL: it never was */
    uint64_t waits_since;     /* arrivals.h */
    uint64_t abandoned_ms;    /* when its last consumer went; 0: it has some, or never had */
    uint64_t spared_until_ms; /* see queue_await_lost_consumer */
    struct capacity capacity;
    struct output_wait output_wait;
    uint64_t
        copy_id; /* random: tells this copy from an earlier one on the same node; 0: none yet */
    struct queue_scheduler
        *scheduler; /* scheduler.h; NULL: it delivers in the order of positions */
    struct queue_extension *extensions; /* extension.h */
    struct gauge *gauge;                /* NULL: its bytes are not counted */
};

/* A walk over all entries of a host's queues that takes several turns. Between two turns everything
 * may change: the queue in which the walk stopped may be deleted, and its slot may have another
 * one. {0}: the beginning. */
struct queue_walk {
    uint32_t slot;
    uint64_t
        incarnation;   /* the lane (lane.h) of `slot` where the walk stopped; 0: at its beginning */
    uint64_t position; /* where it stopped: the beginning of a chunk */
    /* A checkpoint goes on with the lane's keys (core/recovery/key_records.h). */
    struct lane_key_walk {
        uint64_t end; /* the lane's tail when its messages were written; 0 until then */
        uint64_t position;
        uint32_t kind;
    } keys;
};

/* What became of a message that a queue was given. */
struct enqueue_result {
    lsn_t lsn;       /* its confirm waits for this number of queue->commits; 0: for nothing */
    bool is_refused; /* the queue would not take it: its publisher gets a nack */
    bool is_full;    /* it is refused for the queue's length limit */
};

/* Selects messages for undo among the positions [first, end): the ready ones with `are_ready`, and else the unacknowledged. */
struct undo_range {
    uint64_t first;
    uint64_t end;
    bool are_ready;
};

/* A queue type. All functions run on the queue's shard. The lsn_t that some return is a number of
 * queue->commits, mostly of the log (stage.h): the client's reply waits for it. */
struct queue_ops {
    struct enqueue_result (*enqueue)(struct queue *queue, const struct message *message);
    lsn_t (*settle)(struct queue *queue, uint64_t first, uint64_t count, enum queue_settle_how how);
    void (*dispatch)(struct queue *queue);
    /* Take the first ready message; the caller gets a reference of its own. The entry stays,
     * unacknowledged, or with `no_ack` is gone. */
    enum queue_got (*get)(struct queue *queue, bool no_ack, struct message *message,
                          uint64_t *position);
    /* Drop all ready messages, and those set aside. Returns their number. */
    uint64_t (*purge)(struct queue *queue, lsn_t *lsn);
    struct queue_counts (*count)(const struct queue *queue);
    /* How many of the ready messages have this priority? */
    uint64_t (*length_of)(const struct queue *queue, uint8_t priority);
    /* Drop all messages, for queue_free. */
    void (*clear)(struct queue *queue);

    /* The functions below are called through queue->type_ops, so a wrapper leaves them out. */

    /* A new queue of this type, without messages; queue_new fills the common part. */
    struct queue *(*make)(struct queue_host *host, uint64_t incarnation,
                          const struct queue_settings *settings);
    /* settings.effective has new values. `old` is NULL for a new queue. This function is optional. */
    void (*configure)(struct queue *queue, const struct queue_effective *old);
    /* The type's part of queue_attach. This function is optional. */
    void (*attach)(struct queue *queue);
    /* The queue is about to get a commit source of its own. This function is optional. */
    void (*return_tickets)(struct queue *queue);
    /* The type's answer to consumer_available. */
    uint64_t (*available)(const struct consumer *consumer);
    /* The consumer is about to leave the queue. This function is optional. */
    void (*detach)(struct consumer *consumer);
    /* Keeps messages for undo, where the caller would otherwise drop them. `*lsn` rises to the record of that. Returns false,
     * and does nothing, if the queue has no undo window. This function is optional. */
    bool (*keep_for_undo)(struct lane *lane, const struct undo_range *range, lsn_t *lsn);
    /* The queue becomes the leader, and its new messages get this term. This function is optional. */
    void (*lead)(struct queue *queue, uint64_t term);
    /* The queue has become a follower. It cancels the consumers that a follower cannot serve. */
    void (*follow)(struct queue *queue);
};

/* Make a live queue for the shard of `host`. Strings and settings are copied. Thread: the catalog's
 * writer. */
MUST_CHECK struct queue *queue_new(struct queue_host *host, struct queue_ref ref, struct str vhost,
                                   struct str name, const struct queue_settings *settings);
/* From now on the queue has a commit source of its own. Its type numbers the changes, from 1 on and
 * rising, and calls host->events->committed for each in the end, also when the shard stops. */
void queue_commit_alone(struct queue *queue);
/* The shard starts to use a new queue: x-expires begins. */
void queue_attach(struct queue *queue);
/* Free the queue and its messages. It must have no consumer, getter or waiter. */
void queue_free(struct queue *queue);

/* Every queue but a quorum queue has the lowest level, whose rules ask for nothing. */
static inline const struct quorum_rules *queue_quorum_rules(const struct queue_settings *settings)
{
    return &compatibility_of(settings->level)->quorum;
}

/* The queue that `ref` names; NULL when it is gone. It may be in QUEUE_DELETING. */
static inline struct queue *queue_find(const struct queue_host *host, struct queue_ref ref)
{
    struct queue *queue = queue_table_get(host->table, ref.slot);
    return queue && queue->ref.incarnation == ref.incarnation ? queue : NULL;
}

/* A deleted queue that is kept has this in its ref (features/remains.h). */
#define REMAINS_BIT (UINT64_C(1) << 63)

static inline bool queue_is_remains(const struct queue *queue)
{
    return (queue->ref.incarnation & REMAINS_BIT) != 0;
}

/* This is queue_find for the work on dead letters, which may have begun before the queue was deleted. */
static inline struct queue *queue_find_for_letters(const struct queue_host *host,
                                                   struct queue_ref ref)
{
    struct queue *queue = queue_find(host, ref);

    if (LIKELY(queue != NULL))
        return queue;
    ref.incarnation |= REMAINS_BIT;
    queue = queue_find(host, ref);
    return queue && queue->sends_last_letters ? queue : NULL;
}

/* `queue` may be NULL. */
static inline bool queue_is_live(const struct queue *queue)
{
    return queue && queue->state == QUEUE_LIVE;
}

static inline struct queue_counts queue_count(const struct queue *queue)
{
    return queue->ops->count(queue);
}

/* Append a message; takes its reference, also when it is refused. The next queue_host_dispatch
 * delivers it. So all messages of one read are appended before the first is delivered, and the code
 * of both loops stays in the CPU's cache. */
static inline struct enqueue_result queue_enqueue(struct queue *queue,
                                                  const struct message *message)
{
    return queue->ops->enqueue(queue, message);
}

/* The same for a message whose consumer may make it safe (lane/unconfirmed.h). True: the queue has taken the ticket, and
 * will answer by host->events->confirmed. False: `*result` is the answer. */
static inline bool queue_enqueue_with_ticket(struct queue *queue, const struct message *message,
                                             const struct confirm_ticket *ticket,
                                             struct enqueue_result *result)
{
    bool is_taken;

    queue->ticket = ticket;
    *result = queue_enqueue(queue, message);
    is_taken = queue->ticket == NULL;
    queue->ticket = NULL;
    return is_taken;
}

/* Its counters have changed, or soon will: they are sampled. */
static inline void queue_note_change(struct queue *queue)
{
    if (UNLIKELY(!list_is_linked(&queue->changed)))
        list_push_back(&queue->host->changed, &queue->changed);
}

/* Settle the unacknowledged messages of [first, first + count); others are left alone. `consumer`
 * had them; NULL for basic.get. */
lsn_t queue_settle(struct queue *queue, uint64_t first, uint64_t count, enum queue_settle_how how,
                   struct consumer *consumer);

/* The consumer's part of queue_settle: it has so many deliveries less. */
void consumer_finished(struct queue_host *host, struct consumer *consumer, uint64_t count,
                       enum queue_settle_how how);

static inline enum queue_got queue_get(struct queue *queue, bool no_ack, struct message *message,
                                       uint64_t *position)
{
    queue_note_change(queue);
    return queue->ops->get(queue, no_ack, message, position);
}

/* Drop all ready messages. Returns their number; the reply waits for `*lsn` of queue->commits. */
static inline uint64_t queue_purge(struct queue *queue, lsn_t *lsn)
{
    queue_note_change(queue);
    return queue->ops->purge(queue, lsn);
}

/* The next dispatch will look at this queue. */
static inline void queue_mark_dirty(struct queue *queue)
{
    if (!list_is_linked(&queue->dirty))
        list_push_back(&queue->host->dirty, &queue->dirty);
}

/* A policy has changed: from now on this holds. Copied. */
void queue_set_effective(struct queue *queue, const struct queue_effective *effective);

/* Call host->events->configured. */
void queue_tell_configured(struct queue *queue);

/* The queue was used (get, declare, end of its last consumer): x-expires starts anew. */
void queue_touch(struct queue *queue);
/* Keeps an unused queue from expiring until the timers of its overdue messages have fired. */
void queue_delay_expiry(struct queue *queue);

/* Nobody uses it (auto-delete, x-expires): have it deleted. */
void queue_tell_idle(struct queue *queue);

/* RabbitMQ takes this long to give a silent node up. */
#define QUEUE_LOST_CONSUMER_MS 60000U

/* A consumer is about to end only because the link to its node has. Its client may subscribe again, so a durable
 * auto-delete queue keeps its messages for a while, and over a stop of this node. */
void queue_await_lost_consumer(struct queue *queue);

void queue_begin_delete(struct queue *queue);

/* In how much of the last time its consumers could take more: from 0, also without any, to 1. */
double queue_capacity(const struct queue *queue);

#endif
