/* SPDX-License-Identifier: Apache-2.0 */
/* Each pause ends: clients read or are closed, and bytes in transit arrive or cease to count (proto/peer/transit.h). */
#include "broker/limits/share_output.h"

#include "base/clock.h"
#include "broker/limits/share.h"
#include "broker/limits/unread_output.h"
#include "broker/state/broker_shard.h"
#include "broker/state/connection.h"
#include "broker/state/memory_use.h"
#include "core/queue/paging/load_budget.h"

#define TRANSIT_PART 16U
/* Only a stall that has lasted this long closes clients. Shorter ones come and go while consumers make progress. */
#define STALL_MS 1000U

/* Operators set a watermark below the node's overhead to block publishers. Consumers must then go on at full speed. */
static uint64_t part_of_watermark(const struct share *share, uint32_t part)
{
    uint64_t watermark = node_limits(share->node)->memory_bytes;

    if (share->limit_bytes == SHARE_NO_LIMIT || node_message_room(share->node) >= watermark)
        return SHARE_NO_LIMIT;
    return watermark / part;
}

static enum delivery_pause needed_pause(const struct share *share)
{
    const struct share_output *output = &share->output;

    if (share_output_is_stalled(output) || output->stalled_peers > 0)
        return PAUSE_ALL;
    return output->transit_bytes > part_of_watermark(share, TRANSIT_PART) ? PAUSE_LARGE
                                                                          : PAUSE_NONE;
}

/* Several threads may run this at once. Each looks again after its change, so the last one leaves the right state. */
void share_output_review(struct share *share)
{
    struct share_output *output = &share->output;

    for (;;) {
        bool is_stalled = output->unread_bytes > part_of_watermark(share, SHARE_WATERMARK_PART);
        enum delivery_pause pause = needed_pause(share);

        if (is_stalled != share_output_is_stalled(output))
            output->stalled_since_ms = is_stalled ? clock_mono_ms() : 0;
        else if (pause != output->budget.pause)
            output->budget.pause = pause;
        else
            return;
        share_note_output_change(share);
    }
}

static void count_transit(struct delivery_budget *budget, int64_t change)
{
    struct share *share = CONTAINER_OF(budget, struct share, output.budget);

    share->output.transit_bytes += (uint64_t)change;
    share_output_review(share);
}

void share_output_init(struct share_output *output)
{
    output->budget.count_transit = count_transit;
}

void share_output_recount(struct share *share, uint64_t old_bytes, uint64_t new_bytes)
{
    share->output.unread_bytes += new_bytes - old_bytes;
    if (old_bytes == 0)
        share->output.unread_connections++;
    if (new_bytes == 0)
        share->output.unread_connections--;
    share_output_review(share);
}

void share_output_count_peer(struct share *share, bool is_stalled)
{
    if (is_stalled)
        share->output.stalled_peers++;
    else
        share->output.stalled_peers--;
    share_output_review(share);
}

/* ---- the watch ---- */

/* A client with less than half of the average is spared, because closing it would free little. */
static bool holds_up_its_vhost(struct connection *connection, uint64_t now_ms)
{
    const struct share *share = connection->vhost ? connection->vhost->share : NULL;
    uint64_t since_ms = share ? share->output.stalled_since_ms : 0;

    return since_ms != 0 && now_ms >= since_ms + STALL_MS &&
           2 * unread_output_stopped_bytes(connection) * share->output.unread_connections >=
               share->output.unread_bytes;
}

static bool is_any_stalled(const struct node *node)
{
    for (const struct share *share = shares_first(node); share; share = share->next)
        if (share_output_is_stalled(&share->output))
            return true;
    return false;
}

static void start_timer(struct output_watch *watch)
{
    struct shard *shard = watch->here->shard;

    timer_start(&shard->timers, &watch->timer, shard->now_ms + STALL_MS);
}

static void close_stopped_clients(struct timer *timer)
{
    struct output_watch *watch = CONTAINER_OF(timer, struct output_watch, timer);

    if (!is_any_stalled(watch->here->node))
        return;
    start_timer(watch);
    LIST_FOR_EACH_SAFE (link, &watch->here->connections) {
        struct connection *connection = CONTAINER_OF(link, struct connection, link);

        if (holds_up_its_vhost(connection, watch->here->shard->now_ms))
            unread_output_close_if_stopped(connection);
    }
}

void output_watch_init(struct output_watch *watch, struct broker_shard *here)
{
    watch->here = here;
    timer_init(&watch->timer, close_stopped_clients);
}

void output_watch_turn(struct output_watch *watch)
{
    uint64_t changes = shares_output_changes(watch->here->node);

    if (LIKELY(changes == watch->seen_changes))
        return;
    watch->seen_changes = changes;
    load_wake_waiting(&watch->here->queues);
    if (!timer_is_running(&watch->timer))
        start_timer(watch);
}
