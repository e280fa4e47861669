/* SPDX-License-Identifier: Apache-2.0 */
/* Each pause ends: clients read or are closed, and bytes in transit arrive or cease to count (proto/peer/transit.h). */
#include "broker/limits/share_output.h"

#include "base/clock.h"
#include "base/log.h"
#include "broker/limits/share.h"
#include "broker/limits/unread_output.h"
#include "broker/state/broker_shard.h"
#include "broker/state/connection.h"
#include "broker/state/memory_use.h"
#include "core/queue/paging/load_budget.h"

/* The thresholds are in sixteenths of the watermark. */
struct thresholds {
    uint32_t large;
    uint32_t all;
};

static const struct thresholds unread_thresholds = {.large = 4, .all = 6};
static const struct thresholds transit_thresholds = {.large = 1, .all = 2};

/* Only a stall that has lasted this long closes clients. Shorter ones come and go while consumers make progress. */
#define STALL_MS 1000U
/* A close ends a stall only until the next stopped client gets the message. So a stall that returns within RESUME_MS
 * counts as the same, and the shards look for it at shorter intervals. */
#define RESUME_MS (2ULL * STALL_MS)
#define RESUME_LOOK_MS 100U

/* Operators set a watermark below the node's overhead to block publishers. Consumers must then go on at full speed. */
static enum delivery_pause pause_for(const struct share *share, uint64_t bytes,
                                     struct thresholds thresholds)
{
    uint64_t watermark = node_limits(share->node)->memory_bytes;

    if (bytes <= watermark / 16 * thresholds.large || share->limit_bytes == SHARE_NO_LIMIT ||
        node_overhead_exceeds_watermark(share->node))
        return PAUSE_NONE;
    return bytes <= watermark / 16 * thresholds.all ? PAUSE_LARGE : PAUSE_ALL;
}

static enum delivery_pause needed_pause(const struct share *share, enum delivery_pause stall)
{
    const struct share_output *output = &share->output;
    enum delivery_pause for_transit = pause_for(share, output->transit_bytes, transit_thresholds);
    enum delivery_pause own = MAX(stall, for_transit);

    if (output->stalled_peers[PAUSE_ALL] > 0)
        return PAUSE_ALL;
    return own == PAUSE_NONE && output->stalled_peers[PAUSE_LARGE] > 0 ? PAUSE_LARGE : own;
}

static void set_stall(struct share_output *output, enum delivery_pause stall)
{
    uint64_t now_ms = clock_mono_ms();

    if (output->stall == PAUSE_NONE && now_ms >= output->resumes_until_ms)
        output->stalled_since_ms = now_ms;
    output->stall = stall;
}

/* Several threads may run this at once. Each looks again after its change, so the last one leaves the right state. */
void share_output_review(struct share *share)
{
    struct share_output *output = &share->output;

    for (;;) {
        enum delivery_pause stall = pause_for(share, output->unread_bytes, unread_thresholds);
        enum delivery_pause pause = needed_pause(share, stall);
        bool blocks_publishers = stall == PAUSE_ALL || output->stalled_peers[PAUSE_ALL] > 0;

        if (stall != output->stall)
            set_stall(output, stall);
        else if (pause != output->budget.pause)
            output->budget.pause = pause;
        else if (blocks_publishers != output->budget.blocks_publishers)
            output->budget.blocks_publishers = blocks_publishers;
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

void share_output_count_peer(struct share *share, enum delivery_pause stall, bool is_asked)
{
    if (is_asked)
        share->output.stalled_peers[stall]++;
    else
        share->output.stalled_peers[stall]--;
    share_output_review(share);
}

/* ---- the watch ---- */

static bool has_lasting_stall(const struct share *share, uint64_t now_ms)
{
    return share->output.stall != PAUSE_NONE && now_ms >= share->output.stalled_since_ms + STALL_MS;
}

/* A client with less than half of the average is spared, because closing it would free little. */
static bool holds_up_its_vhost(struct connection *connection, uint64_t now_ms)
{
    const struct share *share = connection->vhost ? connection->vhost->share : NULL;

    return share && has_lasting_stall(share, now_ms) &&
           2 * unread_output_stopped_bytes(connection) * share->output.unread_connections >=
               share->output.unread_bytes;
}

/* Logs the stalls that last. Returns whether any vhost is stalled. */
static bool report_stalls(const struct broker_shard *here)
{
    bool is_any_stalled = false;

    for (const struct share *share = shares_first(here->node); share; share = share->next) {
        is_any_stalled |= share->output.stall != PAUSE_NONE;
        if (here->shard->id == CATALOG_SHARD && has_lasting_stall(share, here->shard->now_ms))
            log_warn_rarely("the clients of a vhost with max-bytes leave a quarter of the memory "
                            "watermark unread, so its deliveries wait; give its consumers a lower "
                            "prefetch",
                            "vhost='%.*s' bytes=%llu", STR_ARG(share->vhost->name),
                            (unsigned long long)share->output.unread_bytes);
    }
    return is_any_stalled;
}

static bool may_any_resume(const struct broker_shard *here)
{
    for (const struct share *share = shares_first(here->node); share; share = share->next)
        if (here->shard->now_ms < share->output.resumes_until_ms)
            return true;
    return false;
}

static void start_timer(struct output_watch *watch)
{
    struct shard *shard = watch->here->shard;

    timer_start(&shard->timers, &watch->timer,
                shard->now_ms + (may_any_resume(watch->here) ? RESUME_LOOK_MS : STALL_MS));
}

static void close_stopped_clients(struct timer *timer)
{
    struct output_watch *watch = CONTAINER_OF(timer, struct output_watch, timer);
    uint64_t now_ms = watch->here->shard->now_ms;

    if (!report_stalls(watch->here))
        return;
    LIST_FOR_EACH_SAFE (link, &watch->here->connections) {
        struct connection *connection = CONTAINER_OF(link, struct connection, link);

        if (!holds_up_its_vhost(connection, now_ms))
            continue;
        connection->vhost->share->output.resumes_until_ms = now_ms + RESUME_MS;
        unread_output_close_if_stopped(connection);
    }
    start_timer(watch);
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
