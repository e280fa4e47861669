/* SPDX-License-Identifier: Apache-2.0 */
/* What a consumer's node keeps, so that it can claim deliveries and a place from a replicated queue's next leader. */
#ifndef TOKKI_CORE_QUEUE_MODEL_CLAIM_H
#define TOKKI_CORE_QUEUE_MODEL_CLAIM_H

#include <stdint.h>

/* All replicas know a message by this name (index/spans.h). The sequence alone would not do: a new leader gives the sequences
 * of an uncommitted tail to other messages. */
struct message_name {
    uint64_t sequence; /* with the lane's number in the top byte */
    uint32_t epoch;    /* of the leader that took the message; 0: the message has no name */
};

/* What a leader has granted to a consumer. */
struct consumer_standing {
    uint32_t epoch; /* of that leader; 0: the queue was not replicated */
    uint32_t
        seniority; /* of two waiting consumers with one priority, the lower number is active first */
    bool is_active; /* it is the single active consumer */
    bool is_kept;   /* the leader has accepted the standing that an earlier leader had granted */
};

enum claim_outcome {
    CLAIM_REFUSED, /* it came too late, or another consumer has the message */
    CLAIM_GRANTED,
    CLAIM_GONE, /* the queue does not have the message any more */
};

/* A claim to one delivery. */
struct delivery_claim {
    struct message_name name;
    bool was_redelivered;

    /* The queue's new leader fills in these two when it decides the claim. */
    uint8_t outcome;   /* enum claim_outcome */
    uint64_t position; /* when it is granted: for settling the message */
};

#endif
