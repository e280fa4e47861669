/* SPDX-License-Identifier: Apache-2.0 */
/* Once a target has refused a dead letter that is retried until it arrives, its queue sends each dead letter to one target at a time. */
#ifndef TOKKI_BROKER_EXCHANGE_SERIAL_LETTERS_H
#define TOKKI_BROKER_EXCHANGE_SERIAL_LETTERS_H

#include "broker/session/itinerary.h"
#include "broker/session/takers.h"
#include "core/queue/model/queue.h"
#include "core/routing/route.h"

/* The answer to a publish does not say which of several targets has refused it. So each retry would give the others one more
 * copy, for as long as one target is full or down. With one target for each publish the answers are exact, and a letter skips
 * those that have it. The target that refused last is tried first, so the letters that wait for it take no memory.
 *
 * All exchanges that remember count as one target, because they report who has taken the letter behind them (takers.h).
 *
 * Only the leader's memory knows all this. After a restart or a failover a letter goes to all of its targets again.
 * Thread: the queue's shard. */

/* `target` is what serial_letters_choose has named for a dead letter that was refused, or 0 if it was sent to several.
 * The queue sends serially until it has no dead letters left. */
void serial_letters_note_refusal(struct queue *queue, uint64_t target);
/* A target whose node is down, or that has no leader, is going to refuse. If one of `targets` is such a one, this notes its
 * refusal beforehand, so that the others get no letter twice. Returns whether it did. */
bool serial_letters_expect_refusal(struct queue *queue, const struct node *node,
                                   const struct queue_ref *targets, uint32_t count);
bool serial_letters_are_on(struct queue *queue);
/* `route` has the targets of the letter at `position`. This leaves the next one that lacks it, or none.
 * Returns whether that is the last one. `*target` names it, and is 0 if there is none. */
bool serial_letters_choose(struct queue *queue, uint64_t position, struct route_result *route,
                           uint64_t *target);
void serial_letters_note_taken(struct queue *queue, uint64_t position, uint64_t target);
/* Records which queues got the dead letter through a deduplication, history or lvc exchange.
 * A retry skips them. */
void serial_letters_note_takers(struct queue *queue, uint64_t position,
                                const struct takers *takers);
/* Keeps the exchanges that remember from sending the letter to targets that have it. Returns whether a queue has it. */
bool serial_letters_exclude_takers(struct queue *queue, uint64_t position,
                                   struct itinerary *itinerary);
/* Forgets which targets have the dead letter at `position`. Call this just before the message leaves its queue. */
void serial_letters_end(struct queue *queue, uint64_t position);

#endif
