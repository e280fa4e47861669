/* SPDX-License-Identifier: Apache-2.0 */
/* With x-dead-letter-on-delete, the messages of a queue that is deleted become its last dead letters. */
#ifndef TOKKI_CORE_QUEUE_FEATURES_LAST_LETTERS_H
#define TOKKI_CORE_QUEUE_FEATURES_LAST_LETTERS_H

#include "core/queue/model/queue.h"

/* They go the way of all dead letters (lane/dead.h), from the queue's remains (remains.h). So the deletion waits for no target,
 * and a start goes on with what is left. Replicas do not learn which letters the remains of another node have sent,
 * so a leader sends what it can before the deletion.
 * Thread: the queue's shard. */

/* Returns whether a deletion of the queue dead-letters its messages. */
bool last_letters_are_wanted(const struct queue *queue);
/* Returns how many messages a deletion would have to dead-letter, or still has to. */
uint64_t last_letters_count(const struct queue *queue);
/* Returns whether a last letter that reaches no queue is retried. It is kept as long as undo would have kept it. */
bool last_letters_await_route(const struct queue *queue);
/* Gives up the ready and the delayed messages. Consumers can still settle theirs. */
void last_letters_give_up_waiting(struct queue *queue);
/* Gives up all messages of remains. A dead letter that is not confirmed yet is sent again. */
void last_letters_give_up_all(struct queue *queue);

#endif
