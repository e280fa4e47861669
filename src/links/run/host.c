/* SPDX-License-Identifier: Apache-2.0 */
/* A scan marks the bridges that are wanted, starts the missing ones and stops the rest. */
#include "links/run/host.h"

#include "broker/control/administration.h"
#include "broker/state/names.h"
#include "links/run/kept_backlog.h"
#include "links/run/queue_cleanup.h"
#include "links/run/stream_offset.h"

#define SCAN_PAUSE_MS 10U
/* While the catalog keeps changing, scans take at most this part of a shard's time. */
#define SCAN_SHARE 50U

struct bridge *host_find(const struct bridge_host *host, uint64_t id)
{
    LIST_FOR_EACH (link, &host->buckets[id % HOST_BUCKETS]) {
        struct bridge *bridge = CONTAINER_OF(link, struct bridge, link);
        if (bridge->id == id)
            return bridge;
    }
    return NULL;
}

/* Its successor starts only now, so the two never work on the same queue. */
void host_forget(struct bridge_host *host, struct bridge *bridge)
{
    list_remove(&bridge->link);
    host->count--;
    host_wake(host);
}

/* Tools write the keys of an unchanged definition in any order, and a restart may repeat messages. */
static bool is_same_definition(struct str a, struct str b)
{
    return str_equals(a, b) ||
           (a.len == b.len && table_hash_unordered(a) == table_hash_unordered(b));
}

static bool follows_plan(const struct bridge *bridge, const struct bridge_plan *plan)
{
    return bridge->plan.incarnation == plan->incarnation &&
           bridge->plan.objection == plan->objection &&
           str_equals(bridge->plan.author, plan->author) &&
           is_same_definition(bridge->plan.definition, plan->definition);
}

void host_want(struct bridge_host *host, const struct bridge_plan *plan, uint64_t id, bool is_here)
{
    struct bridge *bridge = host_find(host, id);

    if (is_here)
        kept_backlog_want(host, plan, id);
    if (bridge ? bridge->scan == host->scan : !is_here)
        return;
    if (!bridge) {
        uint32_t handover_ms = stream_offset_handover_ms(host->site.broker->node, plan);

        /* One each millisecond: a thousand at once would hold up the shard's clients. */
        bridge = bridge_new(host, plan, id, handover_ms + ++host->started);
        list_push_back(&host->buckets[id % HOST_BUCKETS], &bridge->link);
        host->count++;
    } else if (!is_here || !follows_plan(bridge, plan)) {
        bridge_stop(bridge, BRIDGE_LEAVES);
    } else if (bridge->state == BRIDGE_RUNNING && plan->kind->catalog_changed) {
        plan->kind->catalog_changed(bridge);
    }
    bridge->scan = host->scan;
}

static void stop_unwanted(struct bridge_host *host, enum bridge_stop why)
{
    for (uint32_t i = 0; i < HOST_BUCKETS && host->count > 0; i++)
        LIST_FOR_EACH (link, &host->buckets[i]) {
            struct bridge *bridge = CONTAINER_OF(link, struct bridge, link);
            if (bridge->scan != host->scan)
                bridge_stop(bridge, why);
        }
    kept_backlogs_drop_unwanted(host);
}

/* A shovel must not declare a queue that the import is about to bring with its own arguments. */
static bool is_importing(const struct node *node)
{
    return settings_have_import(catalog_settings(node->catalog));
}

static void on_scan(struct timer *timer)
{
    struct bridge_host *host = CONTAINER_OF(timer, struct bridge_host, timer);
    struct broker_shard *broker = host->site.broker;
    uint64_t begin_ns = clock_mono_ns();

    /* An atomic exchange, so that the scan sees the changes of every thread that found the flag already set. */
    (void)atomic_exchange(&host->is_woken, false);
    memory_survey_start(host);
    if (node_yields_to_older_cluster(broker->node)) {
        host->scan++;
        stop_unwanted(host, BRIDGE_LEAVES);
    } else if (!is_importing(broker->node) && host->storing_last == 0) {
        host->scan++;
        host->started = 0;
        plans_walk(host);
        stop_unwanted(host, BRIDGE_IS_DELETED);
    }
    host->next_scan_ms =
        broker->shard->now_ms + SCAN_PAUSE_MS + (clock_mono_ns() - begin_ns) * SCAN_SHARE / 1000000;
}

static void plan_scan(struct call *call, struct shard *here)
{
    struct bridge_host *host = CONTAINER_OF(call, struct bridge_host, wake);

    if (!host->is_stopping)
        timer_start(&here->timers, &host->timer, MAX(host->next_scan_ms, here->now_ms));
    call_end(call, 0);
}

void host_start(struct bridge_host *host)
{
    host->wake.ended = call_ignore_end;
    call_start(&host->wake, host->site.broker->shard, plan_scan);
}

void host_wake(struct bridge_host *host)
{
    if (!atomic_exchange(&host->is_woken, true))
        host_start(host);
}

void host_stop(struct bridge_host *host)
{
    host->is_stopping = true;
    memory_survey_stop(host);
    timer_stop(&host->site.broker->shard->timers, &host->timer);
    host->scan++;
    stop_unwanted(host, BRIDGE_LEAVES);
    queue_cleanups_stop(host);
}

void host_init(struct bridge_host *host, struct broker_shard *broker,
               const struct link_settings *settings, struct spool_space *spool_space)
{
    host->site.broker = broker;
    host->site.settings = settings;
    host->site.spools = (struct spool_site){.broker = broker, .space = spool_space};
    list_init(&host->backlogs);
    list_init(&host->site.waiting_links);
    list_init(&host->site.turns);
    list_init(&host->site.local_connections);
    list_init(&host->site.remote_connections);
    list_init(&host->site.stream_connections);
    for (uint32_t i = 0; i < HOST_BUCKETS; i++) {
        list_init(&host->buckets[i]);
        list_init(&host->cleanups[i]);
    }
    for (size_t i = 0; i < ARRAY_LEN(host->seal_key); i++)
        host->seal_key[i] = token_generate();
    timer_init(&host->timer, on_scan);
    memory_survey_init(host);
    atomic_init(&host->is_woken, true);
}
