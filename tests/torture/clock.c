/* SPDX-License-Identifier: Apache-2.0 */
/* The wall clock steps. The node follows as in broker/node/clock_watch.c, and the model knows which dates may be stored. */
#include "torture.h"

#define HOURS_MS (2 * 3600 * 1000)

uint64_t clock_offset_ms(const struct sim *sim)
{
    return sim->model.clock.offsets[sim->model.clock.steps];
}

/* ---- steps ---- */

static void move_restored(struct sim_queue *queue, int64_t step_ms)
{
    for (size_t i = 0; i < queue->count; i++) {
        struct live_message *live = &queue->messages[i];
        if (live->is_restored && live->expires_ms != 0)
            live->expires_ms -= (uint64_t)step_ms;
        torture_counts.stepped_paged +=
            live->expires_ms != 0 && page_at(queue->queue, live->position);
    }
}

static void step(struct sim *sim)
{
    struct model_clock *clock = &sim->model.clock;
    int64_t size_ms = hits(sim, 1, 3) ? HOURS_MS : 100 + (int64_t)roll(sim, 3000);
    int64_t step_ms = hits(sim, 1, 2) ? size_ms : -size_ms;

    say(sim, "the clock steps by %lld ms", (long long)step_ms);
    torture_counts.clock_steps++;
    clock->offsets[clock->steps + 1] = clock_offset_ms(sim) + (uint64_t)step_ms;
    clock->steps++;
    for (uint8_t i = 0; i < SIM_QUEUES; i++)
        if (sim->queues[i].queue)
            move_restored(&sim->queues[i], step_ms);
    for (uint16_t i = 0; i < sim->shard_count; i++) {
        struct sim_shard *at = &sim->shards[i];
        shard_current = at->shard;
        queue_host_step_clock(&at->host, at->slots, step_ms);
        at->refresh = (struct page_refresh){0};
        at->is_refreshing = true;
    }
}

static void refresh(struct sim *sim)
{
    bool is_done = true;

    for (uint16_t i = 0; i < sim->shard_count; i++) {
        struct sim_shard *at = &sim->shards[i];
        shard_current = at->shard;
        if (at->is_refreshing)
            at->is_refreshing = !queue_host_refresh_pages(&at->host, at->slots, &at->refresh);
        is_done &= !at->is_refreshing;
    }
    if (!is_done)
        return;
    sim->model.clock.refreshed = sim->model.clock.steps;
    sim->wants_checkpoint = true;
}

void clock_go_on(struct sim *sim)
{
    const struct model_clock *clock = &sim->model.clock;

    if (clock->may_step && clock->steps < SIM_CLOCK_STEPS && hits(sim, 1, 60))
        step(sim);
    else if (clock->refreshed < clock->steps && hits(sim, 1, 3))
        refresh(sim);
}

/* ---- the model ---- */

bool clock_allows(const struct model_clock *clock, const struct model_message *message,
                  uint64_t found_ms)
{
    if (message->expires_ms == 0 || message->is_restored)
        return found_ms == message->expires_ms;
    for (uint32_t i = MAX(message->steps_before, clock->stored); i <= clock->steps; i++)
        if (found_ms - clock->offsets[i] ==
            message->expires_ms - clock->offsets[message->steps_before])
            return true;
    return false;
}

static void keep_dates(struct model_queue *queue, const struct found_queue *found)
{
    BUG_ON(queue->count != found->count, "the model is not settled");
    for (size_t i = 0; i < queue->count; i++) {
        queue->messages[i].expires_ms = found->messages[i].expires_ms;
        queue->messages[i].is_restored = true;
    }
}

void clock_settle(struct sim *sim, const struct found *found)
{
    struct model_clock *clock = &sim->model.clock;

    for (uint8_t name = 0; name < SIM_QUEUES; name++)
        if (sim->model.queues[name])
            keep_dates(sim->model.queues[name], &found->queues[name]);
    *clock = (struct model_clock){.may_step = hits(sim, 1, 3), .offsets = {clock_offset_ms(sim)}};
}
