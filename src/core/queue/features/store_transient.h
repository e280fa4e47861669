/* SPDX-License-Identifier: Apache-2.0 */
/* A classic queue that is about to become a quorum queue writes its transient messages to the message store. */
#ifndef TOKKI_CORE_QUEUE_FEATURES_STORE_TRANSIENT_H
#define TOKKI_CORE_QUEUE_FEATURES_STORE_TRANSIENT_H

#include "core/queue/model/queue.h"

/* From the first call on, the queue treats new messages as persistent, and stores the older ones in the background. Returns
 * true when a crash would keep them all. A classic queue stops if nobody has called for a minute, so an abandoned conversion
 * needs no cleanup. Thread: the queue's shard. */
bool queue_store_transient(struct queue *queue);
/* Returns false if a crash is certain to keep all messages and ids. */
bool queue_may_have_transient(const struct queue *queue);
/* The messages that are stored already stay so. */
void queue_stop_storing(struct queue *queue);

#endif
