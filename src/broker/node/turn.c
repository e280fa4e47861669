/* SPDX-License-Identifier: Apache-2.0 */
/* What the broker does at the fixed points of a shard's turn. services.c has the order of the turn's conclusion. */
#include "broker/node/turn.h"

#include "broker/commit/durable.h"
#include "broker/limits/alarm.h"
#include "broker/limits/disk_budget.h"
#include "broker/metadata/agreed.h"
#include "broker/node/catalog_turn.h"
#include "broker/node/clock_watch.h"
#include "broker/node/services.h"
#include "broker/node/spill.h"
#include "broker/session/deliver.h"
#include "broker/session/mail.h"
#include "broker/state/memory_use.h"

static void on_awake(struct shard *shard)
{
    struct broker_shard *broker = broker_of(shard);

    /* The end of the turn before, too: nothing published is held across turns. */
    if (broker->is_reading)
        reclaim_reader_quiescent(broker->node->reclaim, shard->id);
    else
        reclaim_reader_online(broker->node->reclaim, shard->id);
    broker->is_reading = true;
    broker->queues.is_disk_nearly_full = disk_budget_is_nearly_used_up(broker->node);
    clock_watch_look(broker);
    if (broker->node->agreed)
        agreed_catch_up(broker, catalog_turn);
}

static void on_asleep(struct shard *shard)
{
    /* What ended after the conclusion (deferred work, blocks that came home) would count as long as the
     * shard sleeps, and an alarm with it. */
    memory_use_count_spare(broker_of(shard));
    alarm_measure(broker_of(shard));
    broker_of(shard)->is_reading = false;
    reclaim_reader_offline(broker_of(shard)->node->reclaim, shard->id);
}

static void on_owed(struct shard *shard)
{
    broker_dispatch(broker_of(shard));
}

static void on_hand_over(struct shard *shard)
{
    spill_hand_over(broker_of(shard));
    durable_hand_over(broker_of(shard), false);
}

/* A shard stops when no shard has a connection left: until then another may need its answers. */
static bool is_stopped(struct shard *shard)
{
    struct node *node = broker_of(shard)->node;
    return atomic_load(&node->open_connections) == 0;
}

const struct shard_hooks broker_hooks = {
    .awake = on_awake,
    .owed = on_owed,
    .mail = mail_receive,
    .conclude = services_turn,
    .hand_over = on_hand_over,
    .has_work = services_have_work,
    .asleep = on_asleep,
    .stop = services_stop,
    .is_stopped = is_stopped,
};
