/* SPDX-License-Identifier: Apache-2.0 */
/* A queue spares a short backlog while its consumer's output is full. */
#include "core/queue/model/output_wait.h"

#include "core/queue/model/copy_events.h"
#include "core/queue/model/queue.h"

#define WAIT_MS 2000U
/* The backlog may exceed the queue's limits by this much. Where the queue has no limit, it may be this large. */
#define SPARED_MESSAGES 200U
#define SPARED_BYTES (64U * 1024U * 1024U)

/* The dispatch trims a queue that gets no further message. */
static void on_timer(struct timer *timer)
{
    queue_mark_dirty(CONTAINER_OF(timer, struct queue, output_wait.timer));
}

void output_wait_init(struct queue *queue)
{
    timer_init(&queue->output_wait.timer, on_timer);
}

void output_wait_begin(struct queue *queue)
{
    struct output_wait *wait = &queue->output_wait;
    struct shard *shard = queue->host->shard;

    if (wait->expiry_ms != 0 || queue->ref.type == QUEUE_STREAM)
        return;
    /* A message with a TTL of 0 that comes just now is spared, and so is one that has only waited for its replicas. */
    wait->expiry_ms = shard->now_ms - 1;
    if (queue->copy)
        wait->expiry_ms =
            MIN(wait->expiry_ms, consumer_wait_expiry_time(&queue->copy->wait, shard->now_ms));
    timer_start(&shard->timers, &wait->timer, shard->now_ms + WAIT_MS);
}

void output_wait_end(struct queue *queue)
{
    timer_stop(&queue->host->shard->timers, &queue->output_wait.timer);
}

void output_wait_note_dispatch(struct queue *queue)
{
    if (queue_count(queue).ready > 0)
        return;
    output_wait_end(queue);
    queue->output_wait.expiry_ms = 0;
}

static bool is_within(uint64_t amount, uint64_t limit, uint64_t more)
{
    return amount <= more || (limit != QUEUE_NO_LIMIT && amount - more <= limit);
}

bool output_wait_spares(const struct queue *queue)
{
    const struct queue_effective *effective = &queue->settings.effective;
    struct queue_counts counts;

    if (!timer_is_running(&queue->output_wait.timer) || queue->consumer_count == 0)
        return false;
    counts = queue_count(queue);
    return is_within(counts.ready, effective->max_length, SPARED_MESSAGES) &&
           is_within(counts.ready_bytes, effective->max_bytes, SPARED_BYTES);
}
