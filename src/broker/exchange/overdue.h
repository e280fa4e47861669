/* SPDX-License-Identifier: Apache-2.0 */
/* A delayed message that is due waits for those of its queues that are unavailable, and the other queues get it on time. */
#ifndef TOKKI_BROKER_OVERDUE_H
#define TOKKI_BROKER_OVERDUE_H

#include "base/id_map.h"
#include "broker/state/broker_shard.h"

/* The message stays in the hidden queue as a dead one (core/queue/lane/dead.h), and is handed over again when one of these
 * queues is back. Only the leader's memory knows which queues lack it. So after a failover or a restart the message goes to all
 * of its queues again: it may be duplicated, and is never lost. */

/* The queues that may still lack one message. */
struct overdue;

/* Owner: who embeds it. Thread: its shard. Freed by: overdues_fini. */
struct overdues {
    struct broker_shard *here;
    struct list waiting;   /* struct overdue that this round has yet to look at ... */
    struct list looked_at; /* ... and the others, in the same order */
    struct id_map
        handed_back; /* those of both lists whose messages are about to be handed over again */
    struct timer timer;
};

enum overdue_answer {
    OVERDUE_TAKEN,  /* all queues that were sent the message have it */
    OVERDUE_FULL,   /* one of them has refused it for good */
    OVERDUE_FAILED, /* one of them has refused it for another reason, such as the loss of its node */
};

void overdues_init(struct overdues *all, struct broker_shard *here);
void overdues_fini(struct overdues *all);

/* The message at `position` of the hidden queue is due, and here->route has its queues. This removes those that are unavailable
 * or have it already. Returns NULL if no other node is concerned. The caller passes the result to overdue_keep or frees it. */
struct overdue *overdue_choose_targets(struct overdues *all, const struct queue *queue,
                                       uint64_t position);
/* Takes `overdue`. Returns false if no queue is waited for, so that the message can be settled. */
bool overdue_keep(struct overdues *all, struct overdue *overdue, enum overdue_answer answer);

#endif
