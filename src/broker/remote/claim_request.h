/* SPDX-License-Identifier: Apache-2.0 */
/* The request that takes claims to the leader of a replicated queue, and what that leader does with consumers that come. */
#ifndef TOKKI_BROKER_CLAIM_REQUEST_H
#define TOKKI_BROKER_CLAIM_REQUEST_H

#include "broker/commit/operation.h"

/* Of one request. Its frame between nodes has some 50 KiB then. */
#define CLAIMS_PER_REQUEST 4096U

/* With claims it asks for these deliveries. Without any, it asks the leader of `epoch` to commit the settles that this
 * shard has sent before. It never waits for a leader: it is refused, and whoever asks tries again. */
struct claim_request {
    struct operation operation;
    struct queue_ref queue; /* where the leader is */
    struct str vhost;
    struct str queue_name;
    struct consumer_ref
        consumer;            /* who is to hold the deliveries; {0}: nobody, as after basic.get */
    uint32_t epoch;          /* of the last leader that has recognised them */
    uint64_t lowest_settled; /* without claims: a position */
    struct delivery_claim *claims; /* heap, or NULL; `done` frees them */
    uint32_t count;

    /* Results. */
    uint32_t leader_epoch;
    bool
        is_committed; /* false: the settles went to another leader, or over a link that has ended */
};

void claim_request_start(struct broker_shard *here, const struct claim_request *request);

/* On the shard of `queue`, which may be NULL. Must a consumer wait before it is added? A new one waits for all claims, so
 * that it takes nobody's place. `claimed` has the epoch 0 then. */
bool claims_hold_consumer_back(struct broker_shard *here, struct queue *queue,
                               const struct consumer_standing *claimed);
/* Does the queue's leader give a consumer the standing that it claims? */
bool claims_keep_standing(const struct queue *queue, const struct consumer_standing *claimed);
/* The epoch of the queue's leader; 0 if the queue is not replicated, or a stream. */
uint32_t claims_epoch_of(const struct queue *queue);

#endif
