/* SPDX-License-Identifier: Apache-2.0 */
/* One timer polls, so that thousands of commits a second do not each visit every watch. */
#include "broker/catalog_watch.h"

#include "broker/node.h"

#define LOOK_MS 100U

static void look_later(struct broker_shard *here)
{
    if (!list_is_empty(&here->watches.all) && !timer_is_running(&here->watches.timer))
        timer_start(&here->shard->timers, &here->watches.timer, here->shard->now_ms + LOOK_MS);
}

static void on_timer(struct timer *timer)
{
    struct broker_shard *here = CONTAINER_OF(timer, struct broker_shard, watches.timer);
    uint64_t commits = atomic_load(&here->node->catalog_commits);

    look_later(here);
    if (commits == here->watches.commits)
        return;
    here->watches.commits = commits;
    LIST_FOR_EACH (link, &here->watches.all) {
        struct catalog_watch *watch = CONTAINER_OF(link, struct catalog_watch, link);
        watch->changed(watch);
    }
}

void catalog_watches_init(struct catalog_watches *watches)
{
    list_init(&watches->all);
    timer_init(&watches->timer, on_timer);
}

void catalog_watch_start(struct broker_shard *here, struct catalog_watch *watch,
                         void (*changed)(struct catalog_watch *watch))
{
    watch->changed = changed;
    list_push_back(&here->watches.all, &watch->link);
    look_later(here);
}

void catalog_watch_stop(struct catalog_watch *watch)
{
    list_remove(&watch->link);
}
