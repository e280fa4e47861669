/* SPDX-License-Identifier: Apache-2.0 */
/* A queue spares a short backlog while its consumer's output is full. */
#include "core/queue/model/output_wait.h"

#include "core/queue/model/consumer.h"
#include "core/queue/model/copy_events.h"
#include "core/queue/model/queue.h"

#define WAIT_MS 2000U
#define SPARED_MESSAGES_MAX 200U
/* Nothing is spared of a backlog that exceeds its limit of bytes by this much, or is this large without one. */
#define SPARED_BYTES_MAX (64U * 1024U * 1024U)
/* Each dispatch looks at the free prefetch of at most this many blocked consumers, and as many ready ones. */
#define SEARCHED_CONSUMERS_MAX 64U

/* Returns how many messages the consumer would take if its output were empty. */
static uint32_t room_of(const struct consumer *consumer)
{
    const unsigned output = GATE_OUTPUT_FULL | GATE_IN_TRANSIT;

    if ((*consumer->gate & ~output) != 0 || consumer->is_yielding)
        return 0;
    if (consumer->prefetch == 0)
        return SPARED_MESSAGES_MAX;
    return consumer->prefetch - MIN(consumer->unacked, consumer->prefetch);
}

/* Sums room_of over the last consumers of a list. Consumers are appended when they block or get a delivery, so those that a
 * burst has just stalled are among them. */
static uint64_t room_in_list(const struct list *list)
{
    const struct list *link = list->prev;
    uint64_t sum = 0;

    for (uint32_t i = 0; i < SEARCHED_CONSUMERS_MAX && link != list; i++, link = link->prev)
        sum += room_of(CONTAINER_OF(link, struct consumer, link));
    return sum;
}

static uint32_t measure_room(const struct queue *queue)
{
    uint64_t room = room_in_list(&queue->blocked) + room_in_list(&queue->consumers);

    return (uint32_t)MIN(room, (uint64_t)SPARED_MESSAGES_MAX);
}

/* Ends the wait, and schedules a dispatch so that the length limit is enforced even if no further message arrives. */
static void on_timer(struct timer *timer)
{
    struct queue *queue = CONTAINER_OF(timer, struct queue, output_wait.timer);

    queue->output_wait.room = 0;
    queue_mark_dirty(queue);
}

void output_wait_init(struct queue *queue)
{
    timer_init(&queue->output_wait.timer, on_timer);
}

void output_wait_fini(struct queue *queue)
{
    timer_stop(&queue->host->shard->timers, &queue->output_wait.timer);
}

void output_wait_note_block(const struct consumer *consumer)
{
    struct queue *queue = consumer->queue;
    struct output_wait *wait = &queue->output_wait;
    struct shard *shard = queue->host->shard;

    if (wait->expiry_ms != 0 || queue->ref.type == QUEUE_STREAM || room_of(consumer) == 0)
        return;
    if (queue->settings.effective.rate_limit != 0)
        return; /* Its consumers would not get the burst with an empty output either. */
    /* A message with a TTL of 0 that comes just now is spared, and so is one that has only waited for its replicas. */
    wait->expiry_ms = shard->now_ms - 1;
    if (queue->copy)
        wait->expiry_ms =
            MIN(wait->expiry_ms, consumer_wait_expiry_time(&queue->copy->wait, shard->now_ms));
    wait->room = measure_room(queue);
    timer_start(&shard->timers, &wait->timer, shard->now_ms + WAIT_MS);
}

void output_wait_review(struct queue *queue)
{
    struct output_wait *wait = &queue->output_wait;

    if (queue_count(queue).ready == 0) {
        timer_stop(&queue->host->shard->timers, &wait->timer);
        wait->expiry_ms = 0;
        wait->room = 0;
    } else if (timer_is_running(&wait->timer)) {
        wait->room = measure_room(queue);
    }
}

static bool is_within(uint64_t amount, uint64_t limit, uint64_t more)
{
    return amount <= more || (limit != QUEUE_NO_LIMIT && amount - more <= limit);
}

bool output_wait_stops_expiry(const struct queue *queue)
{
    struct queue_counts counts;

    if (queue->output_wait.room == 0 || queue->consumer_count == 0)
        return false;
    counts = queue_count(queue);
    return counts.ready <= queue->output_wait.room && counts.ready_bytes <= SPARED_BYTES_MAX;
}

/* The size of what the consumers will take is not known, so beyond a limit of bytes they must have room for everything. */
bool output_wait_fits(const struct queue *queue, uint64_t more, uint64_t more_bytes)
{
    const struct queue_effective *effective = &queue->settings.effective;
    struct queue_counts counts;
    uint64_t bytes;

    if (LIKELY(queue->output_wait.room == 0) || queue->consumer_count == 0)
        return false;
    counts = queue_count(queue);
    bytes = counted_for_bytes(effective, &counts) + more_bytes;
    return is_within(counted_for_length(effective, &counts) + more,
                     bytes > effective->max_bytes ? 0 : effective->max_length,
                     queue->output_wait.room) &&
           is_within(bytes, effective->max_bytes, SPARED_BYTES_MAX);
}
