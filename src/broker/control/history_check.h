/* SPDX-License-Identifier: Apache-2.0 */
/* Each replica keeps only the acknowledged messages that it has seen. This compares the histories of two replicas. */
#ifndef TOKKI_BROKER_HISTORY_CHECK_H
#define TOKKI_BROKER_HISTORY_CHECK_H

#include "broker/state/node.h"
#include "core/queue/replica/copy.h"

/* One question to this node's replica of a queue. Thread: any that is no shard. Errors: ERR_NOT_FOUND, ERR_STOPPED. */
struct history_check {
    struct str vhost;
    struct str queue;
    uint32_t from_s; /* history_list raises it to the oldest second that the queue keeps */
    uint32_t to_s;
    /* Of struct sequence_run, with the lane's number: what the leader does not lack. They ascend, and do not touch.
     * The caller frees the items. */
    struct ring runs;

    /* The answer. */
    bool is_whole;    /* The replica has seen every acknowledgement since `from_s`. */
    bool is_younger;  /* It was added after `from_s`. */
    uint64_t missing; /* history_compare: its messages of these seconds that are in no run */
};

/* On the leader. It fills `runs`, unless the history is whole. */
MUST_CHECK int history_list(struct node *node, struct history_check *check);
/* On another replica. */
MUST_CHECK int history_compare(struct node *node, struct history_check *check);

#endif
