/* SPDX-License-Identifier: Apache-2.0 */
/* Counts the messages and consumers of a sharded exchange's queues in the whole cluster. */
#ifndef TOKKI_BROKER_DIVIDED_CENSUS_H
#define TOKKI_BROKER_DIVIDED_CENSUS_H

#include "base/arena.h"
#include "base/id_map.h"
#include "broker/commit/operation.h"

/* Both counts are 0 if the queue has given no answer. */
struct counted_queue {
    struct divided_census *census;
    struct str name;
    bool is_classic;
    bool is_surplus;  /* It is left over from a higher shards-per-node. */
    bool is_namesake; /* It is an ordinary queue with the exchange's name, and counts as surplus. */
    uint32_t messages;
    uint32_t consumers;
};

/* A census leaves out the queues that no consumer can move to or from: unreachable ones, streams, whose readers have an
 * offset, and auto-delete queues, which end with their last consumer.
 * Owner: the caller. Thread: one shard. Freed by: divided_census_clear. */
struct divided_census {
    struct vhost *vhost;
    struct str exchange;
    void (*done)(struct divided_census *census); /* It may run before the start returns. */

    struct id_map queues; /* The result is a struct counted_queue for each incarnation. */

    /* On the way. */
    struct arena names;
    struct deferred next_batch;
    uint32_t next_slot;
    uint32_t under_way; /* It counts the questions, and 1 while more are asked. */
};

void divided_census_start(struct broker_shard *here, struct divided_census *census);
/* Frees the result. The census may then be started again. */
void divided_census_clear(struct divided_census *census);

#endif
