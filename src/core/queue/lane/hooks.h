/* SPDX-License-Identifier: Apache-2.0 */
/* The interfaces through which optional features take part in the work of a classic queue. */
#ifndef TOKKI_CORE_QUEUE_LANE_HOOKS_H
#define TOKKI_CORE_QUEUE_LANE_HOOKS_H

#include "core/queue/model/queue.h"

/* A dispatch policy replaces the delivery loop, so that the usual loop needs no test for any feature. */
struct dispatch_policy {
    /* These three stand in for queue_ops.dispatch, queue_ops.get and lane_settle. */
    void (*dispatch)(struct queue *queue);
    enum queue_got (*get)(struct queue *queue, bool no_ack, struct message *out,
                          uint64_t *position);
    lsn_t (*settle)(struct lane *lane, uint64_t first, uint64_t count, enum queue_settle_how how);
    /* Returns true if a ready message may have to wait although a consumer is free. */
    bool (*holds_back)(const struct queue_effective *effective);
};

/* An observer learns of messages that enter or leave a lane without a consumer. Each call comes before the change. */
struct lane_observer {
    /* The message is about to be appended. */
    void (*arrives)(struct lane *lane, const struct message *message);
    /* The message gets no entry. `why` is "refused", "duplicate", "removal" or "expired". */
    void (*turned_away)(struct lane *lane, const struct message *message, const char *why);
    /* The queue gives the message up. */
    void (*dies)(struct lane *lane, uint64_t position, enum queue_death reason);
};

#endif
