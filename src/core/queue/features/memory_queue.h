/* SPDX-License-Identifier: Apache-2.0 */
/* The hidden queue that holds the records of an exchange's memory (core/memory_record.h). */
#ifndef TOKKI_CORE_QUEUE_MEMORY_QUEUE_H
#define TOKKI_CORE_QUEUE_MEMORY_QUEUE_H

#include "core/queue/model/queue.h"

/* It is a quorum queue that delivers to nobody. Its leader decides on each record, and the answer to the publish is the result:
 *
 *     MEMORY_CLAIM     refused as full if the key is there, and refused otherwise if another node has claimed it.
 *                      Else the claim waits in the delay lane until its lease ends.
 *     MEMORY_RELEASE   the sender's claim is dropped.
 *     MEMORY_KEY       any claim is dropped, and the key is appended unless it is there.
 *     MEMORY_PAST      the message is appended.
 *     MEMORY_VALUE     the message is appended, and replaces the one with the same routing key (last_value.h).
 *
 * An append drops the oldest records beyond the limit that it carries. So there are only appends and drops, which followers
 * repeat like those of any queue, and the next leader has both the keys and the claims.
 *
 * Keys and values with a time to live expire like the messages of any queue. */

/* These are its queue_ops.enqueue and queue_ops.dispatch. */
struct enqueue_result memory_queue_enqueue(struct queue *queue, const struct message *message);
void memory_queue_dispatch(struct queue *queue);

#endif
