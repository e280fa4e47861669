/* SPDX-License-Identifier: Apache-2.0 */
/* Dead messages (lane/dead.h) are handed to the broker, which publishes their dead letters. */
#ifndef TOKKI_CORE_QUEUE_CLASSIC_DEAD_HAND_OVER_H
#define TOKKI_CORE_QUEUE_CLASSIC_DEAD_HAND_OVER_H

#include "core/queue/lane/dead.h"

/* The queue was recovered, or has become the leader: give up the messages again that had died before. */
void dead_restore(struct queue *queue);

/* Hand over at most `budget` dead messages of this host's queues. Returns their number. */
uint32_t dead_hand_over(struct queue_host *host, uint32_t budget);
/* The queue that was served last goes behind the others, so that a long backlog does not keep them waiting. */
void dead_take_turns(struct queue_host *host);
/* The message that dead_put_off has just put last is the first again, so that the queue's letters keep their order. */
void dead_keep_order(struct queue *queue);

#endif
