/* SPDX-License-Identifier: Apache-2.0 */
/* Requests of those who read queues: consume, cancel, get. operation.h tells how a request is used. */
#ifndef TOKKI_BROKER_OPERATION_CONSUME_H
#define TOKKI_BROKER_OPERATION_CONSUME_H

#include "broker/commit/operation.h"

/* Start a consumer of `session`, on the shard of which this is asked. */
struct consume {
    struct operation operation;
    struct session *session;
    struct vhost *vhost; /* NULL: the session's */
    struct str queue_name;
    struct str tag;
    struct str arguments; /* a table, for listings */
    bool no_ack;
    bool exclusive;
    bool
        if_unused; /* A queue that has a consumer refuses with 405. Nodes before 0.12.0 ignore this. */
    bool needs_credit; /* nothing is delivered before places_set_credit */
    int32_t priority;
    uint32_t prefetch;
    /* What an earlier leader has granted, with the epoch 0 for a new consumer; as a result, what this leader grants. */
    struct consumer_standing standing;

    struct subscription *subscription; /* result: the new one; NULL when refused */

    /* On the way. */
    struct queue_ref queue;
    struct consumer_ref consumer;
    bool is_transfer;  /* consumer_attach has started it */
    bool stores_start; /* offset tracking stores where the consumer begins */
    bool keeps_turn;   /* the first value of consumer.keeps_turn in a queue of another node */
    bool lends_places; /* a queue of another node may take its first places at once ... */
    uint32_t places;   /* ... and has taken so many */
};

/* End a consumer. The subscription is freed before `done`. */
struct cancel {
    struct operation operation;
    struct subscription *subscription;
    bool is_leaving;  /* its session ends and gives all messages back */
    bool is_cut_off;  /* that session is the link to the consumer's node */
    struct str tag;   /* for `done` */
    bool is_transfer; /* consumer_detach has started it */
};

/* Take the first message of a queue. */
struct get {
    struct operation operation;
    struct vhost *vhost;
    struct str queue_name;
    bool no_ack; /* else it is unacknowledged: to be settled at `position` of `queue` */

    /* Results. */
    bool found;
    struct message message; /* when found; `done` takes its reference */
    uint64_t position;
    struct queue_ref queue;
    struct message_name name; /* in a replicated queue ... */
    uint32_t epoch;           /* ... whose leader has this epoch */
    uint32_t message_count;   /* that are ready behind it */
};

/* Does the requester behind a direct reply-to address still wait? 404 when not. */
struct reply_address_check {
    struct operation operation;
    struct vhost *vhost;
    struct str address;

    /* On the way. */
    struct reply_address parsed;
};

void consume_start(struct broker_shard *here, const struct consume *request);
void cancel_start(struct broker_shard *here, const struct cancel *request);
void get_start(struct broker_shard *here, const struct get *request);
void reply_address_check_start(struct broker_shard *here,
                               const struct reply_address_check *request);

/* The queue has ended the subscription's consumer, or the link to its node has ended. The subscription goes on at a replicated
 * queue's next leader, or over the next link after a stall of this node; else its protocol is told, and it is freed. */
void consumer_lost(struct subscription *subscription);

/* These three are the steps of consumer_transfer.h. The first ends the subscription's consumer and keeps the subscription.
 * `done` gets a struct cancel, whose `subscription` is NULL if the client has cancelled it meanwhile. */
void consumer_detach(struct subscription *subscription, operation_step done, void *context);
/* Asks `queue` for a new consumer. `done` gets a struct consume. It calls consumer_finish_move, or after a refusal this
 * function again. */
void consumer_attach(struct subscription *subscription, struct str queue, bool if_unused,
                     operation_step done, void *context);
/* The subscription goes on with its new consumer. It ends instead if it was refused or cancelled. */
void consumer_finish_move(const struct consume *consume);

/* Those that wait for a message of the queue to be read back look again. Thread: its shard. */
void queue_get_again(struct queue *queue);

#endif
