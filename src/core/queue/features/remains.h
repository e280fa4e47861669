/* SPDX-License-Identifier: Apache-2.0 */
/* Remains: a queue that was deleted, and is kept for the undo window or for its last dead letters. */
#ifndef TOKKI_CORE_QUEUE_REMAINS_H
#define TOKKI_CORE_QUEUE_REMAINS_H

#include "core/queue/model/extension.h"

/* The catalog and the cluster forget such a queue as any other. Each node that had a copy keeps that by itself:
 *
 *     remains_begin   before the deletion is in the log: a record says what the queue was
 *     remains_keep    in place of queue_free: all its messages count as purged (past.h), unless it sends_last_letters
 *     remains_end     a second record says that it is gone; queue_free follows
 *
 * It stays in QUEUE_DELETING and keeps its slot, so no checkpoint misses it. Its ref gets REMAINS_BIT, so old handles find
 * nothing.
 *
 * Owner: the queue. Thread: its shard. Freed by: queue_free. */
struct remains {
    struct queue_extension extension;
    struct queue *queue;
    struct str description; /* heap: a table (broker/ops/undo.h) */
    uint32_t deleted_s;     /* wall clock; 0: it has ended */
    bool is_restored;       /* that time was read at the start */
    struct timer timer;     /* the broker's */
};

/* Returns NULL if the queue is not kept after its deletion. */
struct remains *remains_of(const struct queue *queue);

/* `description` is copied. */
void remains_begin(struct queue *queue, struct str description);
/* The same at a start: it writes nothing. */
void remains_restore(struct queue *queue, struct str description, uint32_t deleted_s);
/* Replaces the description, also in the log. It takes `description`, which is on the heap. */
void remains_describe(struct queue *queue, struct str description);
/* The queue has no consumers and no replica any more. */
void remains_keep(struct queue *queue);
void remains_end(struct queue *queue);

#endif
