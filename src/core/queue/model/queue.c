/* SPDX-License-Identifier: Apache-2.0 */
/* The life cycle of a queue: made by the catalog's writer, used and freed by its shard. */
#include "core/queue/model/queue.h"

#include "base/bug.h"
#include "base/mem.h"
#include "core/catalog/catalog.h"
#include "core/history.h"
#include "core/queue/index/expiry.h"
#include "core/queue/model/consumer.h"
#include "core/queue/model/copy_events.h"
#include "core/queue/model/extension.h"

void queue_await_lost_consumer(struct queue *queue)
{
    if (queue->settings.durable && queue->settings.auto_delete)
        queue->spared_until_ms = queue->host->shard->now_ms + QUEUE_LOST_CONSUMER_MS;
}

static bool is_spared(const struct queue *queue)
{
    return queue->host->shard->now_ms < queue->spared_until_ms;
}

/* A leader that is cut off has no consumers, though the queue may have some on another node. */
void queue_tell_idle(struct queue *queue)
{
    if (is_spared(queue))
        queue_touch(queue);
    else if (queue_serves(queue))
        queue->host->events->idle(queue);
    else if (queue->copy)
        queue->copy->missed_idle = true;
}

/* As in RabbitMQ, a quorum queue is in use while a client has a message of it to acknowledge. Any queue with
 * x-expires is in use while a get waits for its message. */
static void on_idle(struct timer *timer)
{
    struct queue *queue = CONTAINER_OF(timer, struct queue, idle_timer);

    if (queue->state != QUEUE_LIVE || queue->consumer_count > 0)
        return;
    if ((queue->ref.type == QUEUE_QUORUM && queue_count(queue).unacked > 0) ||
        (queue->getters && queue->settings.effective.expires_ms != QUEUE_NO_TTL))
        queue_touch(queue);
    else
        queue_tell_idle(queue);
}

/* ---- settings ---- */

static struct str copy_header(struct str name)
{
    return name.len > 0 ? str_dup(name) : (struct str){0};
}

/* The queue has its own copies of the strings. */
static void copy_effective(struct queue *queue, const struct queue_effective *effective)
{
    struct queue_effective *to = &queue->settings.effective;

    *to = *effective;
    if (effective->dead_letter_exchange.data)
        to->dead_letter_exchange = str_dup(effective->dead_letter_exchange);
    if (effective->dead_letter_key.data)
        to->dead_letter_key = str_dup(effective->dead_letter_key);
    to->group_header = copy_header(effective->group_header);
    to->rate_header = copy_header(effective->rate_header);
    to->last_value_header = copy_header(effective->last_value_header);
    to->fair_header = copy_header(effective->fair_header);
    shared_numbers_set(&queue->host->table->ack_limits, queue->ref, to->ack_timeout_ms);
}

static void free_effective(const struct queue_effective *effective)
{
    mem_free((void *)(uintptr_t)effective->dead_letter_exchange.data);
    mem_free((void *)(uintptr_t)effective->dead_letter_key.data);
    str_free(effective->group_header);
    str_free(effective->rate_header);
    str_free(effective->last_value_header);
    str_free(effective->fair_header);
}

void queue_tell_configured(struct queue *queue)
{
    if (queue->host->events->configured)
        queue->host->events->configured(queue);
}

void queue_set_effective(struct queue *queue, const struct queue_effective *effective)
{
    struct queue_effective old = queue->settings.effective;

    assert_on_shard(queue->host->shard);
    copy_effective(queue, effective);
    if (queue->type_ops->configure)
        queue->type_ops->configure(queue, &old);
    if (old.max_prefetch != effective->max_prefetch)
        consumers_follow_max_prefetch(queue);
    free_effective(&old);
    queue_tell_configured(queue);
    queue_mark_dirty(queue); /* it may be too long now */
    if (old.expires_ms != effective->expires_ms) {
        timer_stop(&queue->host->shard->timers, &queue->idle_timer);
        queue_touch(queue);
    }
}

/* ---- life ---- */

struct queue *queue_new(struct queue_host *host, struct queue_ref ref, struct str vhost,
                        struct str name, const struct queue_settings *settings)
{
    const struct queue_ops *ops = host->types[ref.type];
    struct queue *queue;

    BUG_ON(!ops, "queue %.*s has type %u, which its shard lacks", STR_ARG(name), ref.type);
    queue = ops->make(host, ref.incarnation, settings);
    queue->ops = ops;
    queue->type_ops = ops;
    queue->host = host;
    queue->commits = host->commits;
    queue->ref = ref;
    queue->settings = *settings;
    queue->is_hidden = queue_name_is_hidden(name);
    queue->is_memory = queue_name_is_memory(name);
    queue->is_outbox = str_equals(name, STR(OUTBOX_QUEUE));
    queue->tells_consumers = str_starts_with(name, STR(DIVIDED_QUEUE_PREFIX));
    copy_effective(queue, &settings->effective);
    if (ops->configure)
        ops->configure(queue, NULL);
    queue->name = str_dup(name);
    queue->vhost = str_dup(vhost);
    list_init(&queue->consumers);
    list_init(&queue->blocked);
    list_init(&queue->waiting);
    list_init(&queue->dirty);
    list_init(&queue->changed);
    list_init(&queue->exclusive);
    timer_init(&queue->idle_timer, on_idle);
    output_wait_init(queue);
    if (ref.type == QUEUE_STREAM)
        queue_commit_alone(queue); /* its chunks are staged only at the next dispatch */
    return queue;
}

void queue_commit_alone(struct queue *queue)
{
    if (queue->commits != queue->host->commits)
        return;
    if (queue->type_ops->return_tickets)
        queue->type_ops->return_tickets(queue);
    queue->commits = mem_alloc_zero(sizeof *queue->commits);
}

static void free_commits(struct queue *queue)
{
    if (queue->commits == queue->host->commits)
        return;
    mem_free(queue->commits->waits.items);
    mem_free(queue->commits);
}

void queue_attach(struct queue *queue)
{
    queue->attached_s = (uint32_t)(queue->host->shard->now_ms / 1000);
    if (queue->type_ops->attach)
        queue->type_ops->attach(queue);
    queue_tell_configured(queue);
    if (!queue->is_plain)
        queue_mark_dirty(queue); /* after a crash it may be too long */
    if (queue_count(queue).ready > 0)
        queue_note_change(queue);
    queue_touch(queue);
}

void queue_touch(struct queue *queue)
{
    struct shard *shard = queue->host->shard;
    uint64_t expires_ms = queue->settings.effective.expires_ms;

    assert_on_shard(shard);
    if (queue->consumer_count > 0)
        return;
    if (UNLIKELY(is_spared(queue)))
        timer_start(&shard->timers, &queue->idle_timer, queue->spared_until_ms);
    else if (expires_ms != QUEUE_NO_TTL)
        timer_start(&shard->timers, &queue->idle_timer, shard->now_ms + expires_ms);
}

void queue_delay_expiry(struct queue *queue)
{
    struct shard *shard = queue->host->shard;

    timer_start(&shard->timers, &queue->idle_timer,
                MAX(queue->idle_timer.due_ms, shard->now_ms + 2 * EXPIRY_STEP_MS));
}

void queue_begin_delete(struct queue *queue)
{
    struct queue_counts counts;
    uint64_t all;

    assert_on_shard(queue->host->shard);
    BUG_ON(queue->state == QUEUE_DELETING, "queue %.*s deleted twice", STR_ARG(queue->name));
    counts = queue->ops->count(queue);
    all = counts.ready + counts.unacked + counts.dead + counts.delayed;
    queue->state = QUEUE_DELETING;
    /* What comes now is answered when the deletion is safe (broker/commit/late_publish.h). */
    if (queue->settings.durable)
        queue_commit_alone(queue);
    /* Tell the cleaners of log and spill that the messages are gone. Which of both had them is not
     * worth a look. */
    if (queue->settings.durable && stage_keeps(queue->host->stage))
        log_settled(queue->host->stage->stream, all);
    if (queue->host->spill)
        log_settled(queue->host->spill->stream, all);
}

double queue_capacity(const struct queue *queue)
{
    /* A slow reader holds up nothing in a stream, and the leader does not know the readers of other replicas. */
    if (queue->ref.type == QUEUE_STREAM)
        return 1;
    return queue->consumer_count > 0 ? capacity_at(&queue->capacity, queue->host->shard->now_ms)
                                     : 0;
}

void queue_free(struct queue *queue)
{
    struct timer_wheel *timers = &queue->host->shard->timers;

    BUG_ON(queue->consumer_count > 0 || queue->waiters || queue->getters, "queue %.*s freed in use",
           STR_ARG(queue->name));
    while (queue->extensions)
        queue->extensions->free(queue);
    queue->ops->clear(queue);
    free_commits(queue);
    free_effective(&queue->settings.effective);
    timer_stop(timers, &queue->idle_timer);
    output_wait_fini(queue);
    list_remove(&queue->dirty);
    list_remove(&queue->changed);
    history_free(queue->history);
    mem_free((void *)(uintptr_t)queue->name.data);
    mem_free((void *)(uintptr_t)queue->vhost.data);
    mem_free(queue);
}

/* Another consumer may have got later messages meanwhile. It must see that this one is out of order. */
static bool is_overtaken(const struct queue *queue, const struct consumer *giver)
{
    if (giver->queue)
        return queue->consumer_count > 1 && !queue->settings.single_active_consumer;
    return queue->consumer_count > 0 && giver != queue->leaving;
}

void consumer_finished(struct queue_host *host, struct consumer *consumer, uint64_t count,
                       enum queue_settle_how how)
{
    consumer->finished += how == QUEUE_SETTLE_RETURN ? 0 : count;
    consumer->acked += how == QUEUE_SETTLE_ACK ? count : 0;
    consumer_settled(host, consumer, (uint32_t)count);
}

lsn_t queue_settle(struct queue *queue, uint64_t first, uint64_t count, enum queue_settle_how how,
                   struct consumer *consumer)
{
    lsn_t lsn;

    assert_on_shard(queue->host->shard);
    queue_note_change(queue);
    lsn = queue->ops->settle(queue, first, count,
                             UNLIKELY(how == QUEUE_SETTLE_RETURN) && consumer &&
                                     is_overtaken(queue, consumer)
                                 ? QUEUE_SETTLE_OVERTAKEN
                                 : how);
    if (!consumer) {
        if (queue->ref.type == QUEUE_QUORUM && how != QUEUE_SETTLE_DEAD)
            queue_touch(queue);
        return lsn;
    }
    if (UNLIKELY(how == QUEUE_SETTLE_TIMED_OUT))
        consumer_time_out(consumer);
    consumer_finished(queue->host, consumer, count, how);
    return lsn;
}
