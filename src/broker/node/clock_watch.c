/* SPDX-License-Identifier: Apache-2.0 */
/* Every shard finds a step by itself, since it cannot wait for another. The catalog shard also logs it. */
#include "broker/node/clock_watch.h"

#include "base/clock.h"
#include "base/log.h"
#include "broker/exchange/exchange_memory.h"
#include "broker/state/broker_shard.h"
#include "broker/state/service.h"
#include "core/queue/features/clock_step.h"

#include <stdlib.h>

/* ntpd steps the clock from 128 ms on. Smaller steps add up until they count. */
#define STEP_MIN_MS 100
/* An idle node looks so often. */
#define LOOK_MS 1000U
#define REFRESH_MS 1U

/* Owner: the broker_shard. Thread: its shard's. Freed by: the end of the services. */
struct clock_watch {
    struct broker_shard *here;
    struct list followers;
    struct timer look;    /* runs on the catalog shard only */
    struct timer refresh; /* runs while pages with outdated times are read back */
    struct page_refresh pages;
};

static struct clock_watch *watch_of(const struct broker_shard *here)
{
    return here->services[SERVICE_CLOCK_WATCH];
}

static uint32_t slots_of(const struct broker_shard *here)
{
    return atomic_load(&here->node->slots[here->shard->id].used);
}

/* ---- storing the new dates ---- */

static void request_checkpoint(struct node *node)
{
    atomic_store(&node->wants_checkpoint, true);
    shard_poke(node->shards->shards[CATALOG_SHARD]);
}

static void on_refresh(struct timer *timer)
{
    struct clock_watch *watch = CONTAINER_OF(timer, struct clock_watch, refresh);
    struct broker_shard *here = watch->here;

    if (here->shard->stopping)
        return;
    if (queue_host_refresh_pages(&here->queues, slots_of(here), &watch->pages))
        request_checkpoint(here->node);
    else
        timer_start(&here->shard->timers, timer, here->shard->now_ms + REFRESH_MS);
}

/* ---- a step ---- */

static void announce(const struct node *node, int64_t step_ms)
{
    log_warn("the system clock stepped, or the machine was suspended; new messages get the new "
             "time, and running TTLs and delays keep the time that they had left",
             "step_seconds=%+.3f", (double)step_ms / 1000);
    for (uint16_t i = 0; i < node->shards->count; i++)
        shard_poke(node->shards->shards[i]);
}

static COLD void follow_step(struct broker_shard *here)
{
    struct clock_watch *watch = watch_of(here);
    struct shard *shard = here->shard;
    int64_t step_ms = clock_wall_offset_ms() - (int64_t)here->stage.wall_offset_ms;

    if (llabs(step_ms) < STEP_MIN_MS)
        return; /* the thread was held up between its two looks at the clocks */
    queue_host_step_clock(&here->queues, slots_of(here), step_ms);
    memories_step_clock(here, step_ms);
    LIST_FOR_EACH (link, &watch->followers) {
        struct clock_follower *follower = CONTAINER_OF(link, struct clock_follower, link);
        follower->stepped(follower, step_ms);
    }
    watch->pages = (struct page_refresh){0};
    if (here->node->log && shard->id < here->node->settings.shards)
        timer_start(&shard->timers, &watch->refresh, shard->now_ms);
    if (shard->id == CATALOG_SHARD)
        announce(here->node, step_ms);
}

/* The coarse clock costs a few nanoseconds, and is at most a tick of 10 ms behind. */
void clock_watch_look(struct broker_shard *here)
{
    uint64_t seen_ms = clock_read_ns(CLOCK_REALTIME_COARSE) / 1000000U;
    int64_t off_ms = (int64_t)(seen_ms - stage_wall_ms(&here->stage, here->shard->now_ms));

    if (UNLIKELY(llabs(off_ms) > STEP_MIN_MS / 2))
        follow_step(here);
}

/* ---- life ---- */

/* The turn in which this fires has looked already. */
static void on_look(struct timer *timer)
{
    struct shard *shard = CONTAINER_OF(timer, struct clock_watch, look)->here->shard;

    timer_start(&shard->timers, timer, shard->now_ms + LOOK_MS);
}

void clock_watch_init(struct broker_shard *here)
{
    struct clock_watch *watch = shard_service_new(here, SERVICE_CLOCK_WATCH, sizeof *watch);

    watch->here = here;
    list_init(&watch->followers);
    timer_init(&watch->look, on_look);
    timer_init(&watch->refresh, on_refresh);
    if (here->shard->id == CATALOG_SHARD)
        on_look(&watch->look);
}

void clock_watch_free(struct broker_shard *here)
{
    timer_stop(&here->shard->timers, &watch_of(here)->look);
    timer_stop(&here->shard->timers, &watch_of(here)->refresh);
}

void clock_watch_follow(struct broker_shard *here, struct clock_follower *follower)
{
    list_push_back(&watch_of(here)->followers, &follower->link);
}
