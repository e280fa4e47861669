/* SPDX-License-Identifier: Apache-2.0 */
/* The deleted queues that refuse late publishes. */
#ifndef TOKKI_BROKER_OPS_CLOSED_QUEUES_H
#define TOKKI_BROKER_OPS_CLOSED_QUEUES_H

#include "base/id_map.h"

#include <pthread.h>

/* A publish that meets the deletion of its queue is confirmed and dropped, as if it had come just before. But a queue with
 * x-dead-letter-on-delete would have dead-lettered it then, so such a queue must refuse it. The publish may arrive when
 * nothing else is left of the queue, so the node remembers the incarnations of its most recent ones.
 *
 * Owner: the node's undo service. Thread: any. Freed by: closed_queues_fini. */
struct closed_queues {
    pthread_mutex_t mutex;
    struct id_map newer;
    struct id_map older;
};

void closed_queues_init(struct closed_queues *closed);
void closed_queues_fini(struct closed_queues *closed);
void closed_queues_add(struct closed_queues *closed, uint64_t incarnation);
bool closed_queues_have(struct closed_queues *closed, uint64_t incarnation);

#endif
