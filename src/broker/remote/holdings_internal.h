/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of holdings share. */
#ifndef TOKKI_BROKER_HOLDINGS_INTERNAL_H
#define TOKKI_BROKER_HOLDINGS_INTERNAL_H

#include "base/id_map.h"
#include "base/pool.h"
#include "broker/remote/holdings.h"
#include "broker/state/service.h"

#define NO_POSITION UINT64_MAX
/* The epoch of the leader that founds a group. */
#define FIRST_EPOCH 1U

/* A delivery is on one list of its holding:
 *
 *     delivered --> held --- ack, reject ---> settled ---> committing ---> freed
 *                    |  ^                      |  ^            |
 *      holding_leave |  '------- granted ------|--'            |
 *                    v              |          |               |
 *                unclaimed ----> claiming      |               |
 *                    ^--------------+----------+---------------'  holding_leave
 *
 * A requeue is sent once and forgotten: if it is lost, nobody claims the message, which comes to the same. A delivery that
 * is refused or given up is *forfeited*: it has no holding, and only waits for its client's settle, which does nothing.
 *
 * Owner: its holding; once forfeited, its session. Freed by: the end of the path above, or its settle. */
struct held_delivery {
    struct list link;
    struct holding *holding;
    uint64_t position; /* at the holding's leader; NO_POSITION while it is unclaimed or claiming */
    struct message_name name;
    uint8_t how; /* enum queue_settle_how, if it is_settled */
    bool is_settled;
    bool is_in_transaction; /* its settle is part of a commit that waits */
    bool is_refused;        /* it is forfeited, and its message may be with another consumer */
    bool was_redelivered;
    bool has_consumer; /* the leader counts it for the holding's consumer */
};

/* Owner: struct holdings. Freed by: holding_free, when it has neither a subscription nor a delivery. */
struct holding {
    struct holdings *all;
    struct list peers; /* a ring of the shard's holdings of this queue */
    struct list due;   /* on all->due */
    struct timer timer;
    struct str vhost;                  /* heap: the holding may outlive its session */
    struct subscription *subscription; /* NULL: it has ended, or the holding is of basic.get */
    struct session *getter;            /* whose basic.get adds to it; or NULL */

    /* The leader that knows its deliveries. */
    struct queue_ref queue;
    struct consumer_ref consumer;
    uint32_t epoch;

    struct list held;
    struct list settled;
    struct list committing;
    struct list unclaimed;
    struct list claiming;
    uint32_t settled_count;
    uint64_t commit_ms; /* when the leader is asked to commit `settled` */

    uint32_t in_transaction; /* deliveries that are is_in_transaction */
    struct ring commits;     /* of struct waiting_commit (holdings.c) */

    bool is_asking;             /* a claim_request is under way ... */
    bool is_answer_stale;       /* ... and its deliveries have left `claiming` or `committing` */
    uint32_t newest_epoch;      /* that it has heard of */
    uint64_t retry_ms;          /* no request before this time */
    uint64_t patient_until_ms;  /* 0: its last request was answered */
    struct claims_round *round; /* which waits for its claims; or NULL */
};

/* Owner: the broker_shard. Thread: its shard. */
struct holdings {
    struct broker_shard *here;
    struct id_map by_queue; /* a link of the ring `peers`, by the queue's incarnation */
    struct list due;
    struct pool deliveries;
    struct ring founded; /* of struct delivery_name: queues whose open deliveries need names */
    struct timer naming_timer;
};

static inline struct holdings *holdings_of(const struct broker_shard *here)
{
    return here->services[SERVICE_HOLDINGS];
}

static inline struct held_delivery *delivery_of(struct list *link)
{
    return CONTAINER_OF(link, struct held_delivery, link);
}

/* The shard's next turn looks at it. */
static inline void holding_wake(struct holding *holding)
{
    if (!list_is_linked(&holding->due))
        list_push_back(&holding->all->due, &holding->due);
}

/* ---- holdings.c ---- */

/* Give all deliveries back to the leader that knows them, which leads no more. They are unclaimed then. */
void holding_leave(struct holding *holding);
/* The holding's leader has granted the claim. A settle that waited for this is sent. */
void holding_grant(struct held_delivery *delivery, uint64_t position, bool has_consumer);
/* Nothing more is done for the delivery. With `has_failed`, a transaction that has settled it fails. */
void holding_forfeit(struct held_delivery *delivery, bool has_failed);
void holding_forfeit_all(struct list *deliveries, bool has_failed);
void holding_move_all(struct list *to, struct list *from);
void holding_free(struct holding *holding);
/* One open delivery of the queue's first leader gets its name, unless it has one. */
void holding_adopt(struct session *session, const struct ledger_run *run, struct message_name name);

/* ---- holdings_names.c ---- */

/* This is the callback of holdings.naming_timer. */
void holdings_tell_founded(struct timer *timer);

#endif
