/* SPDX-License-Identifier: Apache-2.0 */
/* A queue waits only while a request is under way, or during a pause. The answer or the end of the pause wakes it. */
#include "core/queue/paging/load_budget.h"

#include "base/mem.h"
#include "core/queue/lane/dead.h"
#include "core/queue/model/consumer.h"

static bool is_used_up(const struct load_budget *budget, enum load_purpose purpose)
{
    return budget->reading_bytes[purpose] >= MAX(budget->room_bytes, (uint64_t)LOAD_AHEAD_BYTES);
}

bool load_can_follow_vhost(const struct queue *queue)
{
    const struct queue_effective *effective = &queue->settings.effective;
    bool can_overflow =
        effective->max_length != QUEUE_NO_LIMIT || effective->max_bytes != QUEUE_NO_LIMIT;

    if (effective->ttl_ms < PAUSE_SAFE_TTL_MS ||
        queue->host->shard->now_ms <= queue->gauge->exempt_until_ms)
        return false;
    return (!can_overflow || queue->gauge->budget->blocks_publishers) &&
           (queue->ref.type == QUEUE_STREAM || consumers_may_wait(queue));
}

bool load_may_read_ahead(const struct lane *lane)
{
    return !load_is_short(lane->host) && load_pause_of_vhost(lane->queue) == PAUSE_NONE &&
           !is_used_up(&lane->host->load_budget, LOAD_FOR_DELIVERY);
}

static void begin_wait(struct lane *lane)
{
    struct load_budget *budget = &lane->host->load_budget;

    if (lane->waiting_round != budget->round)
        *RING_PUSH(&budget->waiting, struct queue_ref) = lane->queue->ref;
    lane->waiting_round = budget->round;
}

bool load_must_wait(struct lane *lane, enum load_purpose purpose)
{
    if (LIKELY(!is_used_up(&lane->host->load_budget, purpose)))
        return false;
    begin_wait(lane);
    return true;
}

bool load_waits_for_pause(struct lane *lane, uint64_t bytes)
{
    if (!load_is_paused(lane->queue, bytes))
        return false;
    begin_wait(lane);
    return true;
}

bool load_waits_for_vhost(struct lane *lane, const struct message *message)
{
    return UNLIKELY(load_pause_of_vhost(lane->queue) != PAUSE_NONE) && message &&
           load_waits_for_pause(lane, message->body_bytes);
}

/* A queue with fair turns reads messages even while no consumer is ready, so it would request them again at once. */
bool load_give_up_read_ahead(struct lane *lane)
{
    const struct queue *queue = lane->queue;

    if (LIKELY(!load_is_short(lane->host)) || queue->getters ||
        queue->settings.effective.fair_header.len > 0)
        return false;
    LIST_FOR_EACH (link, &queue->consumers)
        if (consumer_is_ready(CONTAINER_OF(link, struct consumer, link)))
            return false;
    lane->ahead_to = 0;
    return true;
}

static void line_up(struct queue *queue)
{
    queue_mark_dirty(queue);
    dead_loaded(queue);
}

void load_wake(struct queue *queue)
{
    line_up(queue);
    if (queue->getters)
        queue->host->events->loaded(queue);
}

static void visit(struct queue_host *host, const struct ring *refs, void (*action)(struct queue *))
{
    for (uint32_t i = 0; i < refs->count; i++) {
        struct queue *queue = queue_find_for_letters(host, *RING_AT(refs, struct queue_ref, i));
        if (queue)
            action(queue);
    }
}

void load_line_up_waiting(struct queue_host *host)
{
    visit(host, &host->load_budget.waiting, line_up);
}

void load_wake_waiting(struct queue_host *host)
{
    struct ring waiting = host->load_budget.waiting;

    host->load_budget.waiting = (struct ring){0};
    host->load_budget.round++;
    visit(host, &waiting, load_wake);
    mem_free(waiting.items);
}

void load_pause_deliveries(struct queue_host *host, enum delivery_pause pause)
{
    bool resumes = pause < host->load_budget.pause;

    host->load_budget.pause = pause;
    if (UNLIKELY(resumes))
        load_wake_waiting(host);
}
