/* SPDX-License-Identifier: Apache-2.0 */
/* A delayed message that is due waits for those of its queues that are unavailable or full, and the other queues get it on time. */
#ifndef TOKKI_BROKER_OVERDUE_H
#define TOKKI_BROKER_OVERDUE_H

#include "base/id_map.h"
#include "broker/session/itinerary.h"
#include "broker/session/takers.h"
#include "broker/state/broker_shard.h"

/* The message stays in the hidden queue as a dead one (core/queue/lane/dead.h), and is handed over again when one of these
 * queues may take it. Only the leader's memory knows which queues lack it. So after a failover or a restart the message goes to all
 * of its queues again: it may be duplicated, and is never lost. */

/* The queues that may still lack one message. */
struct overdue;

/* Owner: who embeds it. Thread: its shard. Freed by: overdues_fini. */
struct overdues {
    struct broker_shard *here;
    struct list waiting;   /* struct overdue that this round has yet to look at ... */
    struct list looked_at; /* ... and the others, in the same order */
    struct id_map
        handed_back;    /* those of both lists whose messages are about to be handed over again */
    struct id_map full; /* The incarnations of queues that are left alone ... */
    uint64_t full_until_ms; /* ... until this time, because they were full. */
    struct timer timer;
};

enum overdue_answer {
    OVERDUE_TAKEN,   /* all queues that were sent the message have it */
    OVERDUE_REFUSED, /* one of them has refused it, or has lost its node */
};

void overdues_init(struct overdues *all, struct broker_shard *here);
void overdues_fini(struct overdues *all);

/* The message at `position` of the hidden queue is due, and here->route has its queues. This removes those that are unavailable
 * or have it already. Returns NULL if no queue lacks it. The caller passes the result to overdue_keep or overdue_free. */
struct overdue *overdue_choose_targets(struct overdues *all, const struct queue *queue,
                                       uint64_t position);
void overdue_free(struct overdue *overdue);
/* Keeps the exchanges that remember from sending the message to queues that have it. */
void overdue_exclude_takers(const struct overdue *overdue, struct itinerary *itinerary);
/* Records which queues got the message through a deduplication, history or lvc exchange, so that a retry skips them. */
void overdue_note_takers(struct overdue *overdue, const struct takers *takers);
/* The queue `name` is about to refuse the message because of its length limit. */
void overdue_note_full(struct overdues *all, struct overdue *overdue, struct str name);
/* Takes `overdue`. Returns false if no queue is waited for, so that the message can be settled. */
bool overdue_keep(struct overdues *all, struct overdue *overdue, enum overdue_answer answer);

#endif
