/* SPDX-License-Identifier: Apache-2.0 */
/* The numbers by which a replicated queue recognizes a publish that is sent to it again after a failover. */
#ifndef TOKKI_CORE_SENDER_H
#define TOKKI_CORE_SENDER_H

#include <stdint.h>

#define SOURCE_NODE_SHIFT 16

/* A sender numbers the publishes of one shard to one queue, from 1 on (broker/remote/senders.h). A shard has one sender for a
 * queue at a time, so a new token of the same source means that the earlier sender has ended. */
struct sender_id {
    uint64_t source; /* the number of the node, then that of the shard */
    uint64_t token;  /* random */
};

/* In the source of a sender that restores a backup, beside 16 bits of its own. It belongs to no node. It sends its numbers
 * without a gap, so a queue that has taken one has taken all lower ones. Since 0.12.0. */
#define SOURCE_RESTORE (UINT64_C(1) << 63)

static inline bool sender_restores(struct sender_id sender)
{
    return (sender.source & SOURCE_RESTORE) != 0;
}

/* What travels with a numbered publish. */
struct publish_tag {
    struct sender_id sender;
    uint64_t number;
    uint64_t previous; /* the leader must have seen this number first; 0: none */
    uint64_t floor;    /* the sender never sends a lower number again */
    uint32_t epoch;    /* of the leader that it is meant for */
};

/* What a queue knows of a number. */
enum number_state {
    NUMBER_NEW,
    NUMBER_TAKEN,
    NUMBER_REFUSED, /* the queue has taken a later number, and not this one */
};

#endif
