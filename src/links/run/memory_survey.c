/* SPDX-License-Identifier: Apache-2.0 */
/* Without an alarm nothing runs. */
#include "links/run/memory_survey.h"

#include "broker/limits/link_memory.h"
#include "links/run/host.h"

#define SURVEY_MS 200U
/* Paging ends most alarms within this time. Until then links are blocked, so that all publishers take turns. */
#define PATIENCE_MS 1000U

static uint64_t held_by(const struct node *node, const struct mover *mover)
{
    uint64_t bytes = mover->pending_bytes + mover->handed_over_bytes;

    if (mover->has_source)
        bytes += mover->source->partial_bytes;
    if (mover->has_destination && mover->destination->is_local)
        bytes = link_memory_if_fitting(node, bytes);
    return bytes + (mover->has_source ? end_buffered_bytes(mover->source) : 0) +
           (mover->has_destination ? end_buffered_bytes(mover->destination) : 0);
}

static uint64_t held_by_all(const struct bridge_host *host)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < HOST_BUCKETS; i++)
        LIST_FOR_EACH (link, &host->buckets[i])
            bytes +=
                held_by(host->site.broker->node, &CONTAINER_OF(link, struct bridge, link)->mover);
    return bytes;
}

static void on_timer(struct timer *timer)
{
    struct bridge_host *host = CONTAINER_OF(timer, struct bridge_host, survey.timer);
    struct memory_survey *self = &host->survey;
    struct broker_shard *here = host->site.broker;
    uint64_t alarm_number = alarm_count(here->node, (uint32_t)__builtin_ctz(ALARM_MEMORY));

    if (alarm_number != self->alarm_number)
        self->seen_ms = here->shard->now_ms;
    self->alarm_number = alarm_number;
    if ((node_alarms(here->node) & ALARM_MEMORY) &&
        here->shard->now_ms >= self->seen_ms + PATIENCE_MS)
        link_memory_report(here, held_by_all(host));
    else
        link_memory_forget(here);
    alarm_watch(here, &self->watcher);
}

static void on_alarm(struct alarm_watcher *watcher)
{
    struct bridge_host *host = CONTAINER_OF(watcher, struct bridge_host, survey.watcher);
    struct shard *shard = host->site.broker->shard;

    timer_start(&shard->timers, &host->survey.timer, shard->now_ms + SURVEY_MS);
}

void memory_survey_init(struct bridge_host *host)
{
    host->survey.watcher.on_alarm = on_alarm;
    list_init(&host->survey.watcher.link);
    timer_init(&host->survey.timer, on_timer);
}

void memory_survey_start(struct bridge_host *host)
{
    if (!timer_is_running(&host->survey.timer))
        alarm_watch(host->site.broker, &host->survey.watcher);
}

void memory_survey_stop(struct bridge_host *host)
{
    list_remove(&host->survey.watcher.link);
    timer_stop(&host->site.broker->shard->timers, &host->survey.timer);
}
