/* SPDX-License-Identifier: Apache-2.0 */
/* All changes of one turn share one commit, unless the catalog shard itself has to route before. */
#include "broker/node/catalog_turn.h"

#include "broker/commit/durable.h"
#include "broker/limits/share.h"
#include "broker/metadata/ephemeral.h"
#include "broker/ops/remote_changes.h"
#include "broker/state/service.h"

/* Whoever sees the change may act on it: its record goes to the log before. */
static void commit(struct broker_shard *broker)
{
    broker->catalog_changed = false;
    durable_hand_over(broker, false);
    agreed_committing(broker);
    catalog_commit(broker->node->catalog);
    shares_count_definitions(broker->node);
    atomic_fetch_add(&broker->node->catalog_commits, 1);
    agreed_committed(broker);
    node_tell_watcher(broker->node);
}

static void run_after_commit(struct broker_shard *broker)
{
    while (broker->after_commit) {
        struct operation *operation = broker->after_commit;
        broker->after_commit = operation->next;
        operation->next = NULL;
        operation->step(operation, broker);
    }
}

/* The answer to a large deletion leaves first, with the requests that follow at once. Then a piece is swept each
 * millisecond, which leaves most of the shard's time to its clients. */
#define SWEEP_DELAY_MS 20U
#define SWEEP_PERIOD_MS 1U

/* Owner: the broker_shard. Only the catalog shard has the timer running. */
struct sweep {
    struct timer timer;
    struct broker_shard *here;
};

static struct sweep *sweep_of(const struct broker_shard *here)
{
    return here->services[SERVICE_CATALOG_TURN];
}

static void plan_sweep(struct broker_shard *broker, uint64_t delay_ms)
{
    struct timer *timer = &sweep_of(broker)->timer;

    if (UNLIKELY(catalog_needs_sweep(broker->node->catalog)) && !timer_is_running(timer))
        timer_start(&broker->shard->timers, timer, broker->shard->now_ms + delay_ms);
}

static void on_sweep_timer(struct timer *timer)
{
    struct broker_shard *broker = CONTAINER_OF(timer, struct sweep, timer)->here;

    catalog_sweep(broker->node->catalog);
    broker->catalog_changed = true;
    plan_sweep(broker, SWEEP_PERIOD_MS);
}

void catalog_turn(struct broker_shard *broker)
{
    if (broker->shard->id != CATALOG_SHARD)
        return;
    agreed_follow(broker, &remote_change_effects);
    ephemeral_follow(broker);
    while (broker->catalog_changed || broker->after_commit) {
        commit(broker);
        run_after_commit(broker);
    }
    ephemeral_tell(broker);
    /* With nothing staged a commit only frees what all readers have passed. */
    if (catalog_uncollected(broker->node->catalog) > 0)
        catalog_commit(broker->node->catalog);
    plan_sweep(broker, SWEEP_DELAY_MS);
}

bool catalog_turn_is_due(const struct broker_shard *here)
{
    return here->after_commit || here->catalog_changed ||
           (here->shard->id == CATALOG_SHARD && (agreed_is_due(here) || ephemeral_is_due(here)));
}

void catalog_turn_init(struct broker_shard *here)
{
    struct sweep *sweep = shard_service_new(here, SERVICE_CATALOG_TURN, sizeof *sweep);

    sweep->here = here;
    timer_init(&sweep->timer, on_sweep_timer);
    here->commit_catalog = commit;
}
