/* SPDX-License-Identifier: Apache-2.0 */
/* Turns: a queue chooses its next message by the value of a header, its *key*. */
#ifndef TOKKI_CORE_QUEUE_TURNS_H
#define TOKKI_CORE_QUEUE_TURNS_H

#include "core/queue/features/steering.h"

/* A scan reads the header of each ready message once, and notes the message's position with its key. Keys whose first message
 * may go take turns. The messages stay ready and in their places, so they expire, leave memory, are counted and purged as in any
 * queue; positions that are not ready any more are passed over. Nothing of this is in the log: a start or a new leader scans again. */

/* The turns are the scheduler of the queue until turns_free. */
struct turns *turns_new(struct queue *queue, const struct steering *steering);
/* The lanes deliver in their order again. NULL is fine. */
void turns_free(struct turns *turns);

/* Before each dispatch. A get follows one. */
void turns_begin(struct turns *turns);
/* `next->consumer` is the one whose turn it is, and may be replaced. QUEUE_GOT_LATER: the queue will be made dirty. */
enum queue_got turns_take(struct turns *turns, struct candidate *next);

/* `consumer`, which may be NULL, has claimed the message from a new leader, and owns its group again. */
void turns_claimed(struct turns *turns, struct lane *lane, uint64_t position,
                   const struct consumer *consumer);
/* These messages were settled in any way. */
void turns_settled(struct turns *turns, struct lane *lane, uint64_t first, uint64_t count);
/* Returns the memory of the keys and of their noted messages, or 0 if the queue has no turns. */
uint64_t turns_bytes(const struct queue *queue);
/* Frees the keys of messages that were purged or have expired, if they are many. Call it between operations. */
void turns_tidy(struct queue *queue);
/* The rate has changed. */
void turns_fill_buckets(struct turns *turns);
#endif
