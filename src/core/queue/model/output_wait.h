/* SPDX-License-Identifier: Apache-2.0 */
/* A burst can fill a consumer's output although its prefetch has room. RabbitMQ buffers 200 more deliveries then, beyond the
 * reach of TTL and length limit. Here they stay in the queue, where they are counted and can be paged out. So for a moment the
 * queue drops none of them.
 *
 * A backlog gets only one such wait. The next can begin when the queue has been empty, so a consumer that is always too slow
 * lifts no limit. */
#ifndef TOKKI_CORE_QUEUE_MODEL_OUTPUT_WAIT_H
#define TOKKI_CORE_QUEUE_MODEL_OUTPUT_WAIT_H

#include "io/timer.h"

struct queue;

/* Owner: the queue that embeds it. */
struct output_wait {
    uint64_t
        expiry_ms; /* The time for expiry stands at this. It is 0 if the present backlog has had no wait. */
    struct timer timer; /* It runs for as long as the wait lasts. */
};

void output_wait_init(struct queue *queue);
/* Call this when only its output keeps a consumer from taking a ready message. */
void output_wait_begin(struct queue *queue);
/* Lets TTL and length limit apply in full from now on. */
void output_wait_end(struct queue *queue);
/* Makes the next wait possible if the queue is empty. Call this after a dispatch, unless `expiry_ms` is 0. */
void output_wait_note_dispatch(struct queue *queue);
/* Returns whether the wait lasts, and the backlog is small enough to be spared. */
bool output_wait_spares(const struct queue *queue);

#endif
