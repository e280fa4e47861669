/* SPDX-License-Identifier: Apache-2.0 */
/* A deletion polls, so that the path of a dead letter pays nothing for it. */
#include "broker/ops/owed_letters.h"

#include "base/log.h"
#include "base/mem.h"
#include "broker/state/broker_shard.h"
#include "core/queue/features/last_letters.h"
#include "core/queue/lane/dead.h"
#include "core/queue/model/copy_events.h"
#include "io/call.h"

#define POLL_MS 2U
/* A deletion waits this long for the next dead letter to be read back from the disk. */
#define READ_PATIENCE_MS 5000U
/* It waits this long for a target, which may be missing, down, or about to be deleted too. */
#define TARGET_PATIENCE_MS 1000U

/* Owner: its timer. Freed by: on_poll. */
struct letter_wait {
    struct timer timer;
    struct broker_shard *here;
    struct operation *operation;
    operation_step step;
    const struct vhost *vhost;
    struct queue *const *queues;
    uint32_t count;
    uint64_t fewest; /* No poll has found fewer dead letters. */
    uint64_t polls_without_progress;
};

void owed_letters_catch_up(struct queue *queue)
{
    if (queue->settings.effective.dead_letter_exchange.data && !queue->is_hidden &&
        queue_serves(queue))
        queue->ops->dispatch(queue);
}

/* An at-most-once letter that is on its way does not count, or steady traffic would keep an unused queue for ever. */
bool owed_letters_delay_expiry(const struct queue *queue)
{
    const struct lane *lane;

    if (queue->settings.effective.dead_letter_strategy == DEAD_LETTERS_AT_LEAST_ONCE &&
        !last_letters_are_wanted(queue) && queue_count(queue).dead > 0)
        return true;
    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++)
        if (has_dead_letters(lane) && lane->due[DUE_EXPIRY])
            return true;
    return dead_letters_are_ready(queue);
}

/* A queue with last letters goes on after its deletion. Those of a hidden queue have lost their exchange. */
static uint64_t count_owed(struct queue *const *queues, uint32_t count)
{
    uint64_t owed = 0;

    for (uint32_t i = 0; i < count; i++)
        if (queues[i]->dead && !queues[i]->sends_last_letters && !queues[i]->is_hidden)
            owed += queue_count(queues[i]).dead;
    return owed;
}

static bool can_publish(const struct broker_shard *here, const struct vhost *vhost)
{
    return !here->shard->stopping && !catalog_view(vhost)->deleted;
}

static uint64_t patience_ms(const struct letter_wait *wait)
{
    for (uint32_t i = 0; i < wait->count; i++)
        if (dead_letters_are_ready(wait->queues[i]))
            return READ_PATIENCE_MS;
    return TARGET_PATIENCE_MS;
}

static void warn_of_unsent(const struct letter_wait *wait)
{
    for (uint32_t i = 0; i < wait->count; i++) {
        uint64_t owed = count_owed(&wait->queues[i], 1);

        if (owed > 0)
            log_warn_rarely("a queue is deleted although no target has confirmed some of its dead "
                            "letters; list_deleted_queues shows whether they can be restored",
                            "queue='%.*s' vhost='%.*s' messages=%llu",
                            STR_ARG(wait->queues[i]->name), STR_ARG(wait->vhost->name),
                            (unsigned long long)owed);
    }
}

static void poll_later(struct letter_wait *wait)
{
    struct shard *shard = wait->here->shard;

    timer_start(&shard->timers, &wait->timer, shard->now_ms + POLL_MS);
}

/* The wait counts polls instead of reading the clock, so that a pause of the process does not use up its patience. */
static void on_poll(struct timer *timer)
{
    struct letter_wait *wait = CONTAINER_OF(timer, struct letter_wait, timer);
    struct broker_shard *here = wait->here;
    uint64_t owed = count_owed(wait->queues, wait->count);

    wait->polls_without_progress = owed < wait->fewest ? 0 : wait->polls_without_progress + 1;
    wait->fewest = MIN(wait->fewest, owed);
    if (owed > 0 && wait->polls_without_progress * POLL_MS < patience_ms(wait) &&
        can_publish(here, wait->vhost)) {
        poll_later(wait);
        return;
    }
    if (owed > 0 && !catalog_view(wait->vhost)->deleted)
        warn_of_unsent(wait);
    operation_send(wait->operation, here, CATALOG_SHARD, wait->step);
    mem_free(wait);
    calls_release(here->shard);
}

void owed_letters_await(struct operation *operation, struct broker_shard *here,
                        const struct vhost *vhost, struct queue *const *queues, uint32_t count,
                        operation_step step)
{
    uint64_t owed = count_owed(queues, count);
    struct letter_wait *wait;

    if (LIKELY(owed == 0) || !can_publish(here, vhost) || !calls_try_hold(here->shard)) {
        operation_send(operation, here, CATALOG_SHARD, step);
        return;
    }
    wait = mem_alloc(sizeof *wait);
    *wait = (struct letter_wait){.here = here,
                                 .operation = operation,
                                 .step = step,
                                 .vhost = vhost,
                                 .queues = queues,
                                 .count = count,
                                 .fewest = owed};
    timer_init(&wait->timer, on_poll);
    poll_later(wait);
}
