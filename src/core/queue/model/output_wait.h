/* SPDX-License-Identifier: Apache-2.0 */
/* A burst can fill a consumer's output although its prefetch has room. RabbitMQ buffers up to 200 more deliveries then, beyond
 * the reach of TTL and length limit. Here they stay in the queue, where they are counted and can be paged out. So for a moment
 * the queue spares that many messages.
 *
 * A backlog gets only one such wait. The next can begin when the queue has been empty, so a consumer that is always too slow
 * lifts no limit. */
#ifndef TOKKI_CORE_QUEUE_MODEL_OUTPUT_WAIT_H
#define TOKKI_CORE_QUEUE_MODEL_OUTPUT_WAIT_H

#include "io/timer.h"

struct consumer;
struct queue;

/* Owner: the queue that embeds it. */
struct output_wait {
    /* During the wait, message deadlines are compared with this frozen clock reading. It stays set afterwards, to prevent a
     * second wait, and returns to 0 when the queue is empty. */
    uint64_t expiry_ms;
    uint32_t room;      /* This many messages are spared. It is 0 unless the wait lasts. */
    struct timer timer; /* It runs for as long as the wait lasts. */
};

void output_wait_init(struct queue *queue);
void output_wait_fini(struct queue *queue);
/* Call this when flow control (enum consumer_gate) keeps a consumer from taking a ready message. It starts the wait if the only
 * cause is unsent output, and the consumer has free prefetch. */
void output_wait_note_block(const struct consumer *consumer);
/* Follows the consumers' free prefetch, and makes the next wait possible if the queue is empty. Call this before and after a
 * dispatch, unless `expiry_ms` is 0. */
void output_wait_review(struct queue *queue);

/* Returns whether the consumers that wait have room for all ready messages, so that none of them expires. */
bool output_wait_stops_expiry(const struct queue *queue);
/* Returns whether the queue would keep its length limits, with these additions, once the consumers that wait are served. */
bool output_wait_fits(const struct queue *queue, uint64_t more, uint64_t more_bytes);

#endif
