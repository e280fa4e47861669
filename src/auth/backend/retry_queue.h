/* SPDX-License-Identifier: Apache-2.0 */
/* Retries that will probably hang get only a few of a backend's workers, and take turns in the order of their arrival.
 * Whoever waits here occupies no thread. */
#ifndef TOKKI_AUTH_RETRY_QUEUE_H
#define TOKKI_AUTH_RETRY_QUEUE_H

#include "base/attr.h"
#include "base/list.h"

#include <pthread.h>
#include <stdint.h>

/* Links wait only while all turns are taken, so the end of a turn always follows them.
 * Owner: a backend. Thread: any. Its mutex is the last one that a caller takes. */
struct retry_queue {
    pthread_mutex_t mutex;
    struct list waiting;
    uint32_t running;
};

void retry_queue_init(struct retry_queue *queue);
void retry_queue_fini(struct retry_queue *queue);
/* Returns true if the caller may send its retry now. Otherwise `link` is queued until retry_queue_pass_on returns it. */
MUST_CHECK bool retry_queue_enter(struct retry_queue *queue, struct list *link);
/* Returns whether `link` was waiting. */
MUST_CHECK bool retry_queue_leave(struct retry_queue *queue, struct list *link);
/* Ends a turn. Returns the link that has it now, which the caller must set to work, or NULL. */
MUST_CHECK struct list *retry_queue_pass_on(struct retry_queue *queue);

#endif
