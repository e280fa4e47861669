/* SPDX-License-Identifier: Apache-2.0 */
/* Barrier: ends when every shard has handled all that a session has sent it before. */
#ifndef TOKKI_BROKER_OPERATION_BARRIER_H
#define TOKKI_BROKER_OPERATION_BARRIER_H

#include "broker/commit/operation.h"

struct barrier {
    struct operation operation;
    struct session *session;
    bool is_ordered; /* its transaction commits behind all of this node that began earlier */
    /* Or NULL. It runs at home before the commit, when the session knows which publishes queues of this node have refused
     * (confirms_is_refused). What it publishes is part of the transaction. */
    void (*last_step)(struct barrier *barrier);

    /* transaction.c's: a barrier may end a transaction. */
    uint64_t transaction;   /* 0: none */
    bool has_records;       /* something of it may have been staged */
    bool writes_deferred;   /* see client_fence_commit */
    uint64_t stream_shards; /* bit i: streams of shard i wait for its commit */

    uint64_t shards_left; /* on the way: bit i for shard i */
    struct timer retry;   /* while it waits for those */
};

void barrier_start(struct broker_shard *here, const struct barrier *request);

#endif
