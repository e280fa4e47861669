/* SPDX-License-Identifier: Apache-2.0 */
/* The delivery loop of steered queues. */
#include "core/queue/features/past.h"
#include "core/queue/features/steering.h"
#include "core/queue/classic/classic_internal.h"
#include "core/queue/features/turns.h"
#include "core/queue/paging/load.h"
#include "core/queue/model/consumer.h"
#include "base/mem.h"
#include "base/log.h"
#include "core/queue/features/stories.h"
#include "core/queue/paging/load_budget.h"

/* ---- life ---- */

static void on_token(struct timer *timer)
{
    queue_mark_dirty(CONTAINER_OF(timer, struct steering, timer)->queue);
}

/* A new rate begins with full buckets. */
static void follow_rate(struct steering *steering)
{
    const struct queue_effective *now = &steering->queue->settings.effective;
    bool is_per_key = now->rate_limit > 0 && now->rate_header.len > 0;
    struct bucket_rate rate = {0};

    if (now->rate_limit > 0)
        rate = bucket_rate_of(now->rate_limit, now->rate_period_ms > 0 ? now->rate_period_ms : 1000,
                              MAX(now->rate_burst, 1ULL));
    if (memcmp(&rate, &steering->rate, sizeof rate) == 0 && is_per_key == steering->is_rate_per_key)
        return;
    steering->rate = rate;
    steering->is_rate_per_key = is_per_key;
    steering->bucket = 0;
    if (steering->turns)
        turns_fill_buckets(steering->turns);
}

const char *steering_conflict(const struct queue_effective *effective)
{
    struct str header = key_header(effective);

    if ((effective->rate_header.len > 0 && !str_equals(effective->rate_header, header)) ||
        (effective->fair_header.len > 0 && !str_equals(effective->fair_header, header)))
        return "message-group, rate-limit-by and fair-by must name the same header";
    return NULL;
}

/* An argument and a policy are each checked alone. */
static void warn_of_conflict(const struct queue *queue)
{
    const char *conflict = steering_conflict(&queue->settings.effective);

    if (conflict)
        log_warn_rarely(conflict, "queue='%.*s' vhost='%.*s' uses='%.*s'", STR_ARG(queue->name),
                        STR_ARG(queue->vhost), STR_ARG(key_header(&queue->settings.effective)));
}

/* Returns NULL if the queue has not needed one so far. */
static struct steering *find_steering(const struct queue *queue)
{
    struct queue_extension *extension = queue_find_extension(queue, steering_reset);

    return extension ? CONTAINER_OF(extension, struct steering, extension) : NULL;
}

struct steering *steering_of(struct queue *queue)
{
    struct steering *steering = find_steering(queue);

    if (steering)
        return steering;
    steering = mem_alloc_zero(sizeof *steering);
    queue_add_extension(queue, &steering->extension, steering_reset);
    steering->queue = queue;
    timer_init(&steering->timer, on_token);
    follow_rate(steering);
    warn_of_conflict(queue);
    if (key_header(&queue->settings.effective).len > 0)
        steering->turns = turns_new(queue, steering);
    return steering;
}

void steering_reset(struct queue *queue)
{
    struct steering *steering = find_steering(queue);

    if (!steering)
        return;
    timer_stop(&queue->host->shard->timers, &steering->timer);
    turns_free(steering->turns);
    stories_free(steering->stories);
    queue_remove_extension(queue, &steering->extension);
    mem_free(steering);
}

void steering_follow(struct queue *queue, const struct queue_effective *old)
{
    const struct queue_effective *now = &queue->settings.effective;
    struct steering *steering;

    if (!needs_steering(now) || !str_equals(key_header(old), key_header(now)) ||
        !str_equals(old->group_header, now->group_header))
        steering_reset(queue);
    steering = find_steering(queue);
    if (!steering)
        return;
    follow_rate(steering);
    warn_of_conflict(queue);
}

/* ---- which message is next ---- */

static enum queue_got find_first(struct queue *queue, struct candidate *next)
{
    for (uint32_t i = queue->lane_count + (queue->delayed != NULL); i-- > 0;) {
        next->lane = queue_lane(queue, i);
        expire_head(next->lane);
        if (!first_ready(next->lane, &next->position))
            continue;
        if (queue->copy && must_wait_for_copies(next->lane, next->position))
            return QUEUE_GOT_LATER;
        next->message = entries_at(&next->lane->entries, next->position);
        if (load_waits_for_vhost(next->lane, next->message))
            return QUEUE_GOT_LATER;
        if (next->message && !(next->message->flags & MESSAGE_OUT))
            return QUEUE_GOT_MESSAGE;
        lane_load_message(next->lane, next->position, true);
        return QUEUE_GOT_LATER;
    }
    return QUEUE_GOT_NONE;
}

/* With QUEUE_GOT_MESSAGE the candidate is not ready any more, and must be delivered. */
static enum queue_got take_next(struct queue *queue, struct candidate *next)
{
    struct steering *steering = steering_of(queue);
    struct shard *shard = queue->host->shard;
    uint64_t due_ms = bucket_due_ms(steering->bucket, steering->rate);
    enum queue_got got;

    if (due_ms > shard->now_ms) {
        timer_start(&shard->timers, &steering->timer, due_ms);
        return QUEUE_GOT_NONE;
    }
    got = steering->turns ? turns_take(steering->turns, next) : find_first(queue, next);
    if (got == QUEUE_GOT_MESSAGE && !steering->turns)
        take_first(next->lane, next->position, next->message);
    if (got == QUEUE_GOT_MESSAGE && !steering->is_rate_per_key)
        bucket_take(&steering->bucket, steering->rate, shard->now_ms);
    return got;
}

/* ---- delivering ---- */

static uint64_t retire_acked(struct lane *lane, uint64_t first, uint64_t count, lsn_t *lsn)
{
    struct retirement how = {
        .which = RETIRE_DELIVERED, .reason = PAST_ACKED, .second = past_now_s(lane->host)};
    uint64_t retired = lane_retire(lane, first, first + count, &how);

    if (lsn)
        *lsn = how.lsn;
    return retired;
}

/* NULL: none can take a message, and publishers are read in smaller parts for a while. */
static struct consumer *next_consumer(struct queue *queue, const struct queue_counts *counts)
{
    struct consumer *consumer = consumer_next(queue);

    if (!consumer)
        note_behind(queue->lane_table[0],
                    &(struct message){.length = (uint32_t)(counts->ready_bytes / counts->ready)});
    return consumer;
}

static void steering_dispatch(struct queue *queue)
{
    struct turns *turns = steering_of(queue)->turns;
    struct queue_counts counts;
    struct lane *lane;

    if (turns)
        turns_begin(turns);
    while ((counts = queue_count(queue)).ready > 0) {
        struct candidate next = {.consumer = next_consumer(queue, &counts)};
        bool retires;
        if (!next.consumer || take_next(queue, &next) != QUEUE_GOT_MESSAGE)
            break;
        retires = next.consumer->no_ack && keeps_history(&queue->settings.effective);
        stories_deliver(next.lane, next.position, next.message);
        lane_deliver_taken(next.lane, next.consumer, next.position, next.message, retires);
        if (retires)
            (void)retire_acked(next.lane, next.position, 1, NULL);
    }
    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++)
        lane_end_dispatch(lane);
}

static enum queue_got steering_get(struct queue *queue, bool no_ack, struct message *out,
                                   uint64_t *position)
{
    bool retires = no_ack && keeps_history(&queue->settings.effective);
    struct candidate next = {.gets_without_ack = no_ack};
    enum queue_got got = take_next(queue, &next);

    queue->stats.got_nothing += got == QUEUE_GOT_NONE;
    if (got != QUEUE_GOT_MESSAGE)
        return got;
    *position = position_with_lane(next.lane, next.position);
    stories_deliver(next.lane, next.position, next.message);
    lane_get_taken(next.lane, no_ack && !retires, next.position, next.message, out);
    if (retires)
        queue->stats.got_no_ack += retire_acked(next.lane, next.position, 1, NULL);
    return got;
}

static lsn_t steering_settle(struct lane *lane, uint64_t first, uint64_t count,
                             enum queue_settle_how how)
{
    struct queue *queue = lane->queue;
    struct steering *steering;
    lsn_t lsn;

    stories_settle(lane, first, count, how);
    if (how == QUEUE_SETTLE_ACK && keeps_history(&queue->settings.effective))
        queue->stats.acked += retire_acked(lane, first, count, &lsn);
    else
        lsn = lane_settle_around_retired(lane, first, first + count, how);
    steering = find_steering(queue);
    if (steering && steering->turns)
        turns_settled(steering->turns, lane, first, count);
    return lsn;
}

const struct dispatch_policy steering_policy = {
    .dispatch = steering_dispatch,
    .get = steering_get,
    .settle = steering_settle,
    .holds_back = holds_back,
};
