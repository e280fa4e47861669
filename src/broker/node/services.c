/* SPDX-License-Identifier: Apache-2.0 */
/* The one table of services, and with it the order of a turn. */
#include "broker/node/services.h"

#include "base/mem.h"
#include "broker/commit/durable.h"
#include "broker/control/administration.h"
#include "broker/events/biography.h"
#include "broker/events/event.h"
#include "broker/events/own_message.h"
#include "broker/events/trace.h"
#include "broker/exchange/dead_letter.h"
#include "broker/exchange/delayed_entry.h"
#include "broker/exchange/exchange_memory.h"
#include "broker/limits/ack_timeout.h"
#include "broker/limits/alarm.h"
#include "broker/limits/deadlock.h"
#include "broker/limits/disk_budget.h"
#include "broker/limits/in_transit.h"
#include "broker/limits/link_memory.h"
#include "broker/limits/lease.h"
#include "broker/limits/meter.h"
#include "broker/limits/share.h"
#include "broker/limits/throttle.h"
#include "broker/limits/unread_output.h"
#include "broker/metadata/agreed.h"
#include "broker/metadata/ephemeral.h"
#include "broker/node/catalog_turn.h"
#include "broker/node/checkpoint.h"
#include "broker/node/clock_watch.h"
#include "broker/node/connections.h"
#include "broker/node/spill.h"
#include "broker/ops/divided_balance.h"
#include "broker/ops/import_barrier.h"
#include "broker/ops/internal_queues.h"
#include "broker/ops/offset_tracking.h"
#include "broker/ops/operation_consume.h"
#include "broker/ops/operation_setting.h"
#include "broker/ops/streams.h"
#include "broker/ops/transaction.h"
#include "broker/ops/undo.h"
#include "broker/remote/failover.h"
#include "broker/remote/holdings.h"
#include "broker/remote/replicas.h"
#include "broker/remote/senders.h"
#include "broker/session/byte_window.h"
#include "broker/session/client_ack.h"
#include "broker/session/deliver.h"
#include "broker/session/far.h"
#include "broker/session/mail.h"
#include "broker/session/message_sizes.h"
#include "broker/session/pair_counts.h"
#include "broker/state/catalog_watch.h"
#include "broker/state/closed_queues.h"
#include "broker/state/drops.h"
#include "broker/state/memory_use.h"
#include "broker/state/queue_names.h"
#include "broker/stats/forecast.h"
#include "broker/stats/sampler.h"
#include "core/queue/lane/unconfirmed.h"
#include "core/queue/paging/paging.h"
#include "core/queue/paging/relocate.h"
#include "core/queue/paging/load_budget.h"

/* Each hook may be NULL. services.h says when the first five run. */
struct service {
    void (*node_init)(struct node *node);
    void (*init)(struct broker_shard *here);
    void (*release)(struct broker_shard *here);
    void (*free)(struct broker_shard *here);
    void (*node_free)(struct node *node);

    /* This runs in every turn of every shard, after the input and before mail and output leave. */
    void (*turn)(struct broker_shard *here);
    /* While this is true, the shard does not sleep. */
    bool (*has_work)(const struct broker_shard *here);
    /* The shard begins to stop. It takes more turns until all connections have ended. */
    void (*stop)(struct broker_shard *here);

    /* These follow struct session_observer. */
    void (*session_attached)(struct session *session);
    void (*session_opened)(const struct session *session);
    void (*session_ending)(struct session *session);
    void (*consumer_ending)(const struct subscription *subscription);
};

static void confirm_durable(struct broker_shard *here)
{
    queue_host_confirm_durable(&here->queues);
}

static void return_tickets(struct broker_shard *here)
{
    queue_host_return_tickets(&here->queues);
}

static void take_fetched(struct broker_shard *here)
{
    load_pause_deliveries(&here->queues, unread_output_pause(here->node));
    queue_host_fetched(&here->queues);
}

static void relocate(struct broker_shard *here)
{
    queue_host_relocate(&here->queues);
}

static void init_replicas(struct broker_shard *here)
{
    replicas_init(here, rescue_queue_declare);
}

static void init_memories(struct node *node)
{
    memories_node_init(node, memory_queue_declare);
}

static void init_delayed_entry(struct broker_shard *here)
{
    delayed_entry_init(here, delayed_queue_declare);
}

static const struct service services[] = {
    /* Any service may read the limits, so they are made first and freed last. */
    {.node_init = node_init_limits},

    /* What the disks and other nodes have finished comes first. */
    {.init = durable_init, .turn = durable_release, .free = durable_fini},
    {.turn = confirm_durable, .stop = return_tickets},
    {.init = client_acks_init,
     .turn = client_acks_turn,
     .has_work = client_acks_are_due,
     .free = client_acks_free},
    {.turn = take_fetched},
    {.turn = streams_turn, .has_work = streams_have_work},
    {.turn = far_turn, .stop = far_stop, .release = far_free},
    {.turn = checkpoint_start_if_wanted},
    {.node_init = spill_init, .turn = spill_sweep_if_wanted, .node_free = spill_free},

    /* The broker publishes. Dead letters go before the catalog's commit, which may delete their queue. */
    {.node_init = init_memories,
     .turn = memories_go_on,
     .has_work = memories_are_due,
     .release = memories_free},
    {.node_init = dead_letters_node_init,
     .init = dead_letters_init,
     .turn = dead_letters_send,
     .has_work = dead_letters_are_due,
     .free = dead_letters_free},
    {.init = init_delayed_entry, .stop = delayed_entry_stop},
    {.init = catalog_turn_init, .turn = catalog_turn, .has_work = catalog_turn_is_due},
    {.turn = own_messages_publish,
     .has_work = own_messages_are_due,
     .release = own_messages_release,
     .free = own_messages_free},

    /* Consumers get their messages, and replicas learn all that has changed. The replicas' turn includes failover's. */
    {.release = offset_tracking_free,
     .session_ending = offset_tracking_session_end,
     .consumer_ending = offset_tracking_consumer_ending},
    {.init = holdings_init,
     .turn = holdings_turn,
     .has_work = holdings_are_due,
     .stop = holdings_stop,
     .release = holdings_free,
     .session_ending = holdings_session_end,
     .consumer_ending = holdings_consumer_ending},
    {.init = byte_windows_init, .free = byte_windows_free},
    {.turn = broker_dispatch,
     .has_work = broker_has_dispatch_work,
     .stop = broker_stop_connections},
    {.init = init_replicas,
     .turn = replicas_turn,
     .has_work = replicas_have_work,
     .stop = replicas_stop,
     .release = senders_free,
     .free = replicas_free},
    {.init = failover_init, .has_work = failover_is_due},

    /* What was not delivered is compacted or paged out. */
    {.turn = relocate},
    {.turn = spill_page_out},

    /* Vhosts' limits know of a message before its publisher gets the confirm. */
    {.node_init = shares_init,
     .init = meters_init,
     .turn = meters_report,
     .has_work = meters_are_due,
     .stop = shares_stop,
     .node_free = shares_free},

    /* Publishers on other shards get their confirms, then those here. */
    {.init = mail_init, .turn = mail_turn, .has_work = mail_has_work},
    {.turn = broker_send_confirms, .has_work = broker_has_confirms},

    /* The turn is measured, and blocked connections look at the result. */
    {.node_init = memory_use_node_init, .init = memory_use_init, .turn = memory_use_turn},
    {.node_init = alarm_node_init, .init = alarm_init, .turn = alarm_turn},
    {.node_init = deadlock_node_init, .init = deadlock_init, .node_free = deadlock_node_free},
    {.init = sampler_init,
     .turn = sampler_turn,
     .free = sampler_fini,
     .session_attached = sampler_attach_session,
     .session_opened = sampler_open_session,
     .session_ending = sampler_end_session},
    {.turn = alarm_unblock_turn},

    /* These services follow sessions. */
    {.node_init = events_init,
     .node_free = events_free,
     .session_opened = event_channel_created,
     .session_ending = event_channel_closed,
     .consumer_ending = event_consumer_deleted},
    {.session_attached = trace_follow, .session_ending = trace_session_end},
    {.free = pair_counts_free,
     .session_attached = pair_counts_attach_session,
     .session_ending = pair_counts_end_session},
    {.session_ending = lease_session_end},
    {.init = ack_timeout_init,
     .free = ack_timeout_free,
     .session_attached = ack_timeout_watch,
     .session_ending = ack_timeout_session_end},
    {.node_init = quotas_init, .node_free = quotas_free, .session_attached = throttle_follow},
    /* This is the last hook for a consumer, because it may free the name of its queue. */
    {.free = divided_balance_free, .consumer_ending = divided_balance_consumer_ending},

    /* These only have state. */
    {.node_init = listeners_init, .node_free = listeners_free},
    {.node_init = biographies_init, .node_free = biographies_free},
    {.node_init = drops_init},
    {.node_init = ephemeral_node_init, .node_free = ephemeral_node_free},
    {.node_init = forecast_init},
    {.node_init = undo_init},
    {.node_init = closed_queues_init, .node_free = closed_queues_free},
    {.init = agreed_shard_init},
    {.init = catalog_watches_init},
    {.init = clock_watch_init, .free = clock_watch_free},
    {.init = message_sizes_init},
    {.init = setting_changes_init},
    {.init = import_barrier_init, .stop = import_barrier_open},
    {.node_init = disk_budget_node_init},
    {.node_init = in_transit_node_init},
    {.node_init = link_memory_node_init},
    {.init = transactions_init, .free = transactions_free},
    {.free = queue_names_free},
    {.node_free = node_free_limits},
};

/* The table is constant, so the unrolled loop becomes a sequence of direct calls, and an empty hook costs nothing. */
#define UNROLLED _Pragma("GCC unroll 64")
static_assert(ARRAY_LEN(services) <= 64, "the loops over the table are unrolled completely");

#define RUN_ALL(hook, argument)                                                                    \
    do {                                                                                           \
        UNROLLED                                                                                   \
        for (size_t i = 0; i < ARRAY_LEN(services); i++)                                           \
            if (services[i].hook)                                                                  \
                services[i].hook(argument);                                                        \
    } while (0)

/* ---- the turn ---- */

void services_turn(struct shard *shard)
{
    struct broker_shard *here = broker_of(shard);

    RUN_ALL(turn, here);
}

bool services_have_work(struct shard *shard)
{
    const struct broker_shard *here = broker_of(shard);

    UNROLLED
    for (size_t i = 0; i < ARRAY_LEN(services); i++)
        if (services[i].has_work && services[i].has_work(here))
            return true;
    return false;
}

void services_stop(struct shard *shard)
{
    RUN_ALL(stop, broker_of(shard));
}

/* ---- sessions ---- */

static void on_attached(struct session *session)
{
    RUN_ALL(session_attached, session);
}

static void on_opened(const struct session *session)
{
    RUN_ALL(session_opened, session);
}

static void on_ending(struct session *session)
{
    RUN_ALL(session_ending, session);
}

static void on_consumer_ending(const struct subscription *subscription)
{
    RUN_ALL(consumer_ending, subscription);
}

static const struct session_observer observer = {
    .attached = on_attached,
    .opened = on_opened,
    .ending = on_ending,
    .consumer_ending = on_consumer_ending,
    .consumer_lost = consumer_lost,
    .named_delivery = holdings_note_delivery,
    .locate = holdings_locate,
    .settles = holdings_settle,
    .tracked_delivery = offset_tracking_delivered,
    .tracked_settle = offset_tracking_settled,
};

/* ---- life ---- */

void services_node_init(struct node *node)
{
    RUN_ALL(node_init, node);
}

void services_init(struct broker_shard *here)
{
    here->observer = &observer;
    RUN_ALL(init, here);
}

void services_release(struct broker_shard *here)
{
    RUN_ALL(release, here);
}

static void free_slots(void *slots[SERVICE_SLOTS])
{
    for (uint32_t i = 0; i < SERVICE_SLOTS; i++)
        mem_free(slots[i]);
}

void services_free(struct broker_shard *here)
{
    RUN_ALL(free, here);
    free_slots(here->services);
}

void services_node_free(struct node *node)
{
    RUN_ALL(node_free, node);
    free_slots(node->services);
}
