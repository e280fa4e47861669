/* SPDX-License-Identifier: Apache-2.0 */
/* A replicated queue deletes itself when its replicas have agreed, so it remembers whom its events must name. */
#ifndef TOKKI_BROKER_OPS_DELETER_H
#define TOKKI_BROKER_OPS_DELETER_H

#include "core/queue/model/queue.h"

/* Copies the name of the user who asks for the deletion. Thread: the queue's shard. */
void deleter_note(struct queue *queue, struct str name);
/* Returns the name that was noted last, or an empty one. The queue owns it. */
struct str deleter_name(const struct queue *queue);

#endif
