/* SPDX-License-Identifier: Apache-2.0 */
/* A minute is long enough to level out the log, which takes disk space by the segment. */
#include "broker/stats/forecast.h"

#include "base/clock.h"
#include "broker/state/memory_use.h"
#include "broker/state/service.h"

#define SAMPLE_MS 5000U

/* Both are in bytes per second. Owner: the node. Thread: the disk watch writes them, and any thread reads them. */
struct growth {
    _Atomic int64_t memory;
    _Atomic int64_t disk_free;
};

static struct growth *growth_of(const struct node *node)
{
    return node->services[SERVICE_FORECAST];
}

void forecast_init(struct node *node)
{
    node_service_new(node, SERVICE_FORECAST, sizeof(struct growth));
}

static int64_t per_second(uint64_t now, uint64_t before, uint64_t ms)
{
    return (int64_t)(now - before) * 1000 / (int64_t)ms;
}

void forecast_sample(struct forecast *forecast, struct node *node)
{
    struct forecast_sample *samples = forecast->samples;
    const struct forecast_sample now = {
        .at_ms = clock_mono_ms(),
        .memory_bytes = node_memory_used(node),
        .disk_free_bytes = atomic_load(&node->disk_free_bytes),
    };
    const struct forecast_sample *oldest;

    if (forecast->count > 0 &&
        now.at_ms < samples[(forecast->count - 1) % FORECAST_SAMPLES].at_ms + SAMPLE_MS)
        return;
    samples[forecast->count++ % FORECAST_SAMPLES] = now;
    if (forecast->count < 2)
        return;
    oldest = &samples[forecast->count < FORECAST_SAMPLES ? 0 : forecast->count % FORECAST_SAMPLES];
    atomic_store(&growth_of(node)->memory,
                 per_second(now.memory_bytes, oldest->memory_bytes, now.at_ms - oldest->at_ms));
    atomic_store(
        &growth_of(node)->disk_free,
        per_second(now.disk_free_bytes, oldest->disk_free_bytes, now.at_ms - oldest->at_ms));
}

/* `left` bytes, of which so many go per second. */
static double time_left(const struct node *node, uint32_t alarms, uint64_t left, int64_t rate)
{
    if (node_alarms(node) & alarms)
        return 0;
    return rate > 0 ? (double)left / (double)rate : -1;
}

double forecast_memory_alarm(const struct node *node)
{
    uint64_t limit = node_limits(node)->memory_bytes;

    return time_left(node, ALARM_MEMORY, limit - MIN(node_memory_used(node), limit),
                     atomic_load(&growth_of(node)->memory));
}

double forecast_disk_alarm(const struct node *node)
{
    uint64_t disk_free = atomic_load(&node->disk_free_bytes);

    return time_left(node, ALARMS_OF_DISK,
                     disk_free - MIN(disk_free, node_limits(node)->disk_free_bytes),
                     -atomic_load(&growth_of(node)->disk_free));
}
