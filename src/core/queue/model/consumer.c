/* SPDX-License-Identifier: Apache-2.0 */
/* Who is next: round robin among the ready consumers of the highest priority. */
#include "core/queue/model/consumer.h"

#include "base/bug.h"
#include "base/err.h"
#include "base/mem.h"
#include "core/queue/model/copy_events.h"
#include "core/queue/model/scheduler.h"

/* A longer queue does not wait for a consumer's turn: it still has messages when that consumer has got its place. */
#define STRICT_TURNS_READY_MAX 64U

/* ---- handles ---- */

static struct consumer *new_consumer(struct queue_host *host)
{
    struct consumer *consumer = pool_take(&host->consumers);
    uint32_t slot = slot_table_add(&host->consumer_slots, consumer);

    *consumer = (struct consumer){.ref.slot = slot};
    consumer->ref.generation = slot_table_generation(&host->consumer_slots, slot);
    return consumer;
}

static void free_consumer(struct queue_host *host, struct consumer *consumer)
{
    mem_free(consumer->paces);
    slot_table_remove(&host->consumer_slots, consumer->ref.slot);
    pool_give(&host->consumers, consumer);
}

struct consumer *consumer_find(const struct queue_host *host, struct consumer_ref ref)
{
    return slot_table_find(&host->consumer_slots, ref.slot, ref.generation);
}

/* ---- order ---- */

/* Behind the last consumer of the same or a higher priority. */
static void insert_in_order(struct list *list, struct consumer *consumer)
{
    struct list *at = list->prev;
    while (at != list && CONTAINER_OF(at, struct consumer, link)->priority < consumer->priority)
        at = at->prev;
    list_insert_before(at->next, &consumer->link);
}

/* Would it take a message if its session had a place for it? */
static bool has_room(const struct consumer *consumer)
{
    return (*consumer->gate & ~(unsigned)GATE_SESSION_LIMIT) == 0 &&
           (consumer->prefetch == 0 || consumer->unacked < consumer->prefetch);
}

static void ask_for_a_place(struct consumer *consumer)
{
    if (consumer->has_asked || !has_room(consumer))
        return;
    consumer->has_asked = true;
    consumer->events->ask(consumer);
}

void consumer_block(struct consumer *consumer)
{
    list_remove(&consumer->link);
    list_push_back(&consumer->queue->blocked, &consumer->link);
    consumer->is_blocked = true;
    consumer->is_awaited = false;
    if (UNLIKELY(*consumer->gate != 0))
        output_wait_note_block(consumer);
    ask_for_a_place(consumer);
}

bool consumer_takes(struct consumer *consumer)
{
    if (consumer->is_waiting)
        return false;
    if (!consumer->is_blocked && !consumer_is_ready(consumer))
        consumer_block(consumer);
    return !consumer->is_blocked;
}

bool consumers_may_wait(const struct queue *queue)
{
    const struct queue_effective *effective = &queue->settings.effective;
    struct queue_counts counts;

    if (queue->is_urgent)
        return false;
    if (!effective_limits_length(effective))
        return true;
    if (effective->overflow != OVERFLOW_DROP_HEAD)
        return true; /* it is urgent when it is full */
    counts = queue_count(queue);
    return counts.ready <= effective->max_length && counts.ready_bytes <= effective->max_bytes;
}

static bool waits_for_turn(const struct queue *queue, const struct consumer *consumer)
{
    return UNLIKELY(consumer->keeps_turn || (*consumer->gate & GATE_SESSION_LIMIT)) &&
           queue->consumer_count > 1 && queue_count(queue).ready <= STRICT_TURNS_READY_MAX;
}

/* It is not ready. True: it stays among the ready ones, and its session's answer decides. */
static bool await_place(struct queue *queue, struct consumer *consumer)
{
    if ((LIKELY(consumer->priority <= queue->lowest_priority) &&
         !waits_for_turn(queue, consumer)) ||
        !has_room(consumer) || !consumers_may_wait(queue))
        return false;
    if (!consumer->has_asked) {
        consumer->is_awaited = true;
        ask_for_a_place(consumer);
    }
    return consumer->is_awaited;
}

/* It is kept out of consumer_next, which then needs no stack frame. */
static __attribute__((noinline)) struct consumer *find_ready(struct queue *queue)
{
    const struct consumer *awaited = NULL;

    LIST_FOR_EACH_SAFE (link, &queue->consumers) {
        struct consumer *consumer = CONTAINER_OF(link, struct consumer, link);
        if (awaited && (consumer->priority < awaited->priority || waits_for_turn(queue, awaited)))
            return NULL;
        if (consumer_is_ready(consumer))
            return consumer;
        if (await_place(queue, consumer))
            awaited = consumer;
        else
            consumer_block(consumer);
    }
    return NULL;
}

struct consumer *consumer_next(struct queue *queue)
{
    struct consumer *first;

    if (list_is_empty(&queue->consumers))
        return NULL;
    first = CONTAINER_OF(queue->consumers.next, struct consumer, link);
    return LIKELY(consumer_is_ready(first)) ? first : find_ready(queue);
}

void consumer_rotate(struct consumer *consumer)
{
    struct queue *queue = consumer->queue;
    struct list *next = consumer->link.next;

    if (!queue || next == &queue->consumers)
        return;
    /* Alone with its priority: there may be very many below it. */
    if (CONTAINER_OF(next, struct consumer, link)->priority < consumer->priority)
        return;
    list_remove(&consumer->link);
    insert_in_order(&queue->consumers, consumer);
}

static void make_ready(struct queue *queue, struct consumer *consumer)
{
    capacity_release(&queue->capacity, queue->host->shard->now_ms);
    consumer->is_blocked = false;
    list_remove(&consumer->link);
    insert_in_order(&queue->consumers, consumer);
    queue_mark_dirty(queue);
}

/* A consumer that may get messages only from now on has not waited for their replication, so those whose TTL has passed
 * meanwhile must expire (lane_expiry_time). */
static void end_replication_wait(struct queue *queue)
{
    if (queue->copy)
        consumer_wait_drop_delay(&queue->copy->wait);
}

/* ---- single active consumer ---- */

static void tell_activity(struct consumer *consumer)
{
    if ((consumer->queue->ref.type == QUEUE_QUORUM || consumer->queue->copy) &&
        consumer->events->activity_changed)
        consumer->events->activity_changed(consumer);
}

static void move_to_waiting(struct queue *queue, struct consumer *consumer)
{
    consumer->is_waiting = true;
    consumer->since_ms = queue->host->shard->now_ms;
    consumer->is_blocked = false;
    consumer->is_yielding = false;
    list_remove(&consumer->link);
    insert_in_order(&queue->waiting, consumer);
    tell_activity(consumer);
}

/* The active consumer; NULL when there is none. */
static struct consumer *find_active(const struct queue *queue)
{
    const struct list *list =
        list_is_empty(&queue->consumers) ? &queue->blocked : &queue->consumers;
    return list_is_empty(list) ? NULL : CONTAINER_OF(list->next, struct consumer, link);
}

/* In a quorum queue one of a higher priority takes over, as soon as the active one has settled all that
 * it has. In a classic queue the active one stays. Both is as in RabbitMQ 4. */
static bool must_yield(const struct queue *queue, const struct consumer *active,
                       const struct consumer *next)
{
    return queue->ref.type == QUEUE_QUORUM && next &&
           (next->priority > active->priority || active->has_timed_out);
}

static struct consumer *find_next_active(const struct queue *queue)
{
    LIST_FOR_EACH (link, &queue->waiting)
        if (!CONTAINER_OF(link, struct consumer, link)->has_timed_out)
            return CONTAINER_OF(link, struct consumer, link);
    return NULL;
}

static void set_yielding(struct queue *queue, struct consumer *active, bool is_yielding)
{
    if (active->is_yielding == is_yielding)
        return;
    active->is_yielding = is_yielding;
    if (!is_yielding) {
        make_ready(queue, active);
        return;
    }
    active->is_blocked = true;
    list_remove(&active->link);
    list_push_back(&queue->blocked, &active->link);
}

static void activate(struct queue *queue, struct consumer *consumer)
{
    consumer->is_waiting = false;
    consumer->since_ms = queue->host->shard->now_ms;
    end_replication_wait(queue);
    make_ready(queue, consumer);
    tell_activity(consumer);
}

void consumers_choose_active(struct queue *queue)
{
    struct consumer *active;
    struct consumer *next;

    if (!queue->settings.single_active_consumer || queue->leaving ||
        (queue->copy && queue->copy->awaits_claims))
        return;
    active = find_active(queue);
    next = find_next_active(queue);
    if (active && (!must_yield(queue, active, next) || active->unacked > 0)) {
        set_yielding(queue, active, must_yield(queue, active, next));
        return;
    }
    if (active)
        move_to_waiting(queue, active);
    if (next)
        activate(queue, next);
}

static void make_all_wait(struct queue *queue)
{
    struct consumer *consumer;

    while ((consumer = find_active(queue))) {
        consumer_decline(consumer);
        consumer->has_timed_out = false;
        move_to_waiting(queue, consumer);
    }
}

static void activate_all(struct queue *queue)
{
    struct consumer *active = find_active(queue);

    if (active)
        set_yielding(queue, active, false);
    while (!list_is_empty(&queue->waiting))
        activate(queue, CONTAINER_OF(queue->waiting.next, struct consumer, link));
    if (queue->leaving)
        queue->leaving->left = NULL;
    queue->leaving = NULL;
}

void consumers_set_single_active(struct queue *queue, bool is_single)
{
    bool was_single = queue->settings.single_active_consumer;

    queue->settings.single_active_consumer = is_single;
    if (is_single && !was_single)
        make_all_wait(queue);
    else if (was_single && !is_single)
        activate_all(queue);
    consumers_choose_active(queue);
}

/* Claims come in any order, so a waiting consumer passes those of its priority that came later under an earlier leader. */
static void restore_standing(struct queue *queue, struct consumer *consumer,
                             const struct consumer_standing *kept)
{
    struct list *at = &consumer->link;

    consumer->seniority = kept->seniority;
    queue->copy->last_seniority = MAX(queue->copy->last_seniority, kept->seniority);
    if (!consumer->is_waiting)
        return;
    if (kept->is_active && !find_active(queue)) {
        activate(queue, consumer);
        return;
    }
    for (; at->prev != &queue->waiting; at = at->prev) {
        const struct consumer *before = CONTAINER_OF(at->prev, struct consumer, link);
        if (before->priority != consumer->priority || before->seniority <= consumer->seniority)
            break;
    }
    if (at != &consumer->link) {
        list_remove(&consumer->link);
        list_insert_before(at, &consumer->link);
    }
}

uint64_t consumer_available(const struct consumer *consumer)
{
    if (consumer->prefetch != consumer->own_prefetch && consumer->unacked >= consumer->prefetch)
        return 0; /* Its client does not know of max-prefetch, and may settle only after a drain. */
    return consumer->queue->type_ops->available(consumer);
}

/* ---- changes ---- */

void consumer_wake(struct consumer *consumer)
{
    struct queue *queue = consumer->queue;
    if (!queue || !consumer->is_blocked)
        return;
    if (UNLIKELY(consumer->is_yielding)) {
        consumers_choose_active(queue);
        return;
    }
    if (!has_room(consumer))
        return;
    /* Without a place it is looked at once more, to ask for one. */
    if (consumer->has_asked && !consumer_is_ready(consumer))
        return;
    make_ready(queue, consumer);
}

void consumer_decline(struct consumer *consumer)
{
    if (consumer->is_awaited && consumer->queue)
        queue_mark_dirty(consumer->queue);
    consumer->is_awaited = false;
}

void consumer_let_in(struct consumer *consumer, uint32_t window)
{
    consumer_decline(consumer); /* the wait for it ends either way */
    consumer->has_asked = false;
    consumer->window += window;
    if (UNLIKELY(consumer->has_timed_out) && window > 0 && consumer->queue) {
        consumer->has_timed_out = false;
        consumers_choose_active(consumer->queue);
    }
    consumer_wake(consumer);
}

void consumer_time_out(struct consumer *consumer)
{
    consumer->has_timed_out = true;
    if (consumer->queue)
        consumers_choose_active(consumer->queue);
}

/* ---- max-prefetch ---- */

static void set_prefetch(struct consumer *consumer)
{
    uint32_t most = (uint32_t)consumer->queue->settings.effective.max_prefetch;
    uint32_t own = consumer->own_prefetch;
    bool is_capped = most > 0 && (own == 0 || own > most) && !consumer->no_ack &&
                     !consumer->ignores_max_prefetch;

    consumer->prefetch = is_capped ? most : own;
}

void consumers_follow_max_prefetch(struct queue *queue)
{
    LIST_FOR_EACH (link, &queue->consumers)
        set_prefetch(CONTAINER_OF(link, struct consumer, link));
    LIST_FOR_EACH (link, &queue->waiting)
        set_prefetch(CONTAINER_OF(link, struct consumer, link));
    LIST_FOR_EACH_SAFE (link, &queue->blocked) {
        set_prefetch(CONTAINER_OF(link, struct consumer, link));
        consumer_wake(CONTAINER_OF(link, struct consumer, link));
    }
}

void consumer_ignore_max_prefetch(struct consumer *consumer)
{
    consumer->ignores_max_prefetch = true;
    set_prefetch(consumer);
}

/* ---- coming and going ---- */

static void change_count(struct queue *queue, int change)
{
    queue->consumer_count += (uint32_t)change;
    if (UNLIKELY(queue->tells_consumers))
        shared_numbers_set(&queue->host->table->consumers, queue->ref, queue->consumer_count);
}

int consumer_add(struct queue *queue, const struct consumer_settings *settings,
                 struct consumer **out)
{
    bool is_single = queue->settings.single_active_consumer;
    struct consumer *consumer;

    *out = NULL;
    if (queue->exclusive_consumer ||
        (settings->exclusive && (queue->consumer_count > 0 || is_single)))
        return ERR_REFUSED;
    consumer = new_consumer(queue->host);
    consumer->queue = queue;
    consumer->no_ack = settings->no_ack;
    consumer->is_exclusive = settings->exclusive;
    consumer->priority = settings->priority;
    consumer->own_prefetch = settings->prefetch;
    set_prefetch(consumer);
    consumer->window = settings->window;
    consumer->gate = settings->gate;
    consumer->events = settings->events;
    consumer->owner = settings->owner;
    consumer->is_waiting = is_single;
    consumer->since_ms = queue->host->shard->now_ms;
    insert_in_order(is_single ? &queue->waiting : &queue->consumers, consumer);
    if (queue->consumer_count == 0 || consumer->priority < queue->lowest_priority)
        queue->lowest_priority = consumer->priority;
    if (!is_single)
        end_replication_wait(queue);
    change_count(queue, 1);
    queue->abandoned_ms = 0;
    if (queue->scheduler)
        queue->scheduler->ops->consumer_added(queue->scheduler);
    capacity_release(&queue->capacity, queue->host->shard->now_ms);
    if (settings->kept)
        restore_standing(queue, consumer, settings->kept);
    else if (queue->copy)
        consumer->seniority = ++queue->copy->last_seniority;
    consumers_choose_active(queue);
    if (consumer->is_waiting)
        tell_activity(consumer);
    if (settings->exclusive)
        queue->exclusive_consumer = consumer;
    timer_stop(&queue->host->shard->timers, &queue->idle_timer);
    queue->spared_until_ms = 0;
    queue_mark_dirty(queue);
    *out = consumer;
    return 0;
}

static void detach(struct consumer *consumer)
{
    struct queue *queue = consumer->queue;

    if (queue->type_ops->detach)
        queue->type_ops->detach(consumer);
    if (consumer->events->detached)
        consumer->events->detached(consumer);
    consumer_decline(consumer);
    list_remove(&consumer->link);
    change_count(queue, -1);
    if (queue->exclusive_consumer == consumer)
        queue->exclusive_consumer = NULL;
    consumer->queue = NULL;
}

static void free_when_unused(struct queue_host *host, struct consumer *consumer)
{
    struct queue *left = consumer->left;

    if (consumer->queue || consumer->unacked > 0)
        return;
    free_consumer(host, consumer);
    if (left) {
        left->leaving = NULL;
        consumers_choose_active(left);
    }
}

static void cancel(struct consumer *consumer, bool is_leaving)
{
    struct queue *queue = consumer->queue;

    if (!queue)
        return;
    if (is_leaving && queue->settings.single_active_consumer && !consumer->is_waiting &&
        consumer->unacked > 0) {
        queue->leaving = consumer;
        consumer->left = queue;
    }
    detach(consumer);
    free_when_unused(queue->host, consumer);
    consumers_choose_active(queue);
    if (queue->scheduler)
        queue_mark_dirty(queue); /* a group may have waited for it */
    if (queue->consumer_count > 0 || queue->state != QUEUE_LIVE)
        return;
    queue->abandoned_ms = queue->host->shard->now_ms;
    if (queue->settings.auto_delete)
        queue_tell_idle(queue);
    else
        queue_touch(queue);
}

void consumer_cancel(struct consumer *consumer)
{
    cancel(consumer, false);
}

void consumer_leave(struct consumer *consumer)
{
    cancel(consumer, true);
}

void consumer_settled(struct queue_host *host, struct consumer *consumer, uint32_t n)
{
    DEBUG_BUG_ON(consumer->unacked < n, "%u settled of %u", n, consumer->unacked);
    consumer->unacked -= n;
    if (consumer->queue)
        consumer_wake(consumer);
    else
        free_when_unused(host, consumer);
}

void consumer_evict(struct consumer *consumer)
{
    struct queue_host *host = consumer->queue->host;

    detach(consumer);
    consumer
        ->unacked++; /* its session may settle all deliveries when it is told, which would free it */
    consumer->events->cancelled(consumer);
    consumer_settled(host, consumer, 1);
}

static void cancel_list(struct list *list)
{
    while (!list_is_empty(list))
        consumer_evict(CONTAINER_OF(list->next, struct consumer, link));
}

void consumer_cancel_all(struct queue *queue)
{
    cancel_list(&queue->consumers);
    cancel_list(&queue->blocked);
    cancel_list(&queue->waiting);
    if (queue->leaving)
        queue->leaving->left = NULL;
    queue->leaving = NULL;
}
