/* SPDX-License-Identifier: Apache-2.0 */
/* The memory watermark, and the connections it holds back. memory_use.h says what counts. */
#include "broker/limits/alarm.h"

#include "base/descriptors.h"
#include "base/log.h"
#include "broker/events/event.h"
#include "broker/limits/share.h"
#include "broker/state/broker_shard.h"
#include "broker/state/memory_use.h"
#include "broker/state/port.h"
#include "broker/state/service.h"
#include "core/stream/host.h"
#include "io/listener.h"

/* How often blocked connections look whether they may go on. */
#define BLOCK_LOOK_MS 20
#define PASS_MS 2000U
#define PASS_EXCESS_PART 4U

/* Owner: the node. Thread: any. */
struct node_alarm_counts {
    _Atomic uint64_t set[ALARM_COUNT]; /* how often each alarm was set */
    _Atomic uint64_t periods;          /* how often one was set while there was none */
    _Atomic uint32_t held;             /* alarms that an administrator has set by hand */
    _Atomic uint64_t pass_until_ms;    /* when the pass expires, which also identifies it */
};

/* Owner: the broker_shard. Thread: its shard. */
struct shard_alarms {
    struct broker_shard *here;
    struct list blocked; /* connections that wait for an alarm to end */
    /* Those of vhosts at their limit. Only the timer looks at them, so that they cost other vhosts' turns nothing. */
    struct list over_share;
    struct timer block_timer;
    struct list watchers;
    uint64_t share_changes; /* shares_changes when the watchers were last told */
};

static struct node_alarm_counts *counts_of(const struct node *node)
{
    return node->services[SERVICE_ALARMS];
}

static struct shard_alarms *alarms_of(const struct broker_shard *here)
{
    return here->services[SERVICE_ALARMS];
}

/* Without the blocks that connections receive into at present. What is left of pages can leave no more: it counts up to
 * half of what there may be, so that however long queues are there is room for what is on its way. */
static uint64_t queue_bytes(const struct broker_shard *broker)
{
    const struct shard *shard = broker->shard;
    uint64_t receiving = (uint64_t)shard->receive_owned * BLOCK_RECEIVE_BYTES;
    uint64_t pages = queue_host_page_bytes(&broker->queues);
    uint64_t half =
        node_limits(broker->node)->queue_memory_bytes / 2 / broker->node->settings.shards;

    return shard->blocks.bytes_in_use - MIN(receiving, shard->blocks.bytes_in_use) +
           queue_host_bytes(&broker->queues) - pages + MIN(pages, half);
}

static uint64_t shard_bytes(const struct broker_shard *broker)
{
    const struct shard *shard = broker->shard;
    uint64_t overflow = 0;

    for (uint16_t to = 0; to < shard->count; to++)
        if (to != shard->id)
            overflow += shard->outbox[to]->overflow_capacity * MAIL_BYTES;
    if (broker->stage.stream)
        overflow += log_under_way(broker->stage.stream);
    if (broker->spill.stream)
        overflow += log_under_way(broker->spill.stream);
    if (broker->queues.streams)
        overflow += broker->queues.streams->totals.memory_bytes;
    return overflow + shard->blocks.bytes_in_use + shard->carry_bytes + broker->other_bytes +
           shard->stream_pools.chunks.in_use * STREAM_CHUNK_BYTES +
           queue_host_bytes(&broker->queues);
}

void alarm_log(struct str node, enum alarm alarm, bool on)
{
    log_text(LOG_DEFAULT, LOG_WARN, "%s resource limit alarm %s on node %.*s%s",
             alarm & (ALARM_MEMORY | ALARM_FAR_MEMORY) ? "memory" : "disk", on ? "set" : "cleared",
             STR_ARG(node),
             on ? ". *** Publishers will be blocked until this alarm clears ***" : "");
}

void alarm_wake_shards(struct node *node)
{
    for (uint16_t i = 0; i < node->shards->count; i++)
        shard_poke(node->shards->shards[i]);
}

bool alarm_is_held(const struct node *node, enum alarm alarm)
{
    return (atomic_load(&counts_of(node)->held) & (uint32_t)alarm) != 0;
}

static bool change(struct node *node, enum alarm alarm, bool on)
{
    uint32_t bit = (uint32_t)alarm;
    uint32_t before =
        on ? atomic_fetch_or(&node->alarms, bit) : atomic_fetch_and(&node->alarms, ~bit);

    if (((before & bit) != 0) == on)
        return false;
    if (on)
        atomic_fetch_add(&counts_of(node)->set[__builtin_ctz(bit)], 1);
    if (before == 0)
        atomic_fetch_add(&counts_of(node)->periods, 1);
    /* Operators know one disk alarm, which lasts while any of its causes does. */
    if (!(bit & ALARMS_OF_DISK) || !(before & ALARMS_OF_DISK & ~bit)) {
        alarm_log(node->settings.name, alarm, on);
        event_alarm(node, alarm, on);
    }
    alarm_wake_shards(node);
    return true;
}

bool alarm_change(struct node *node, enum alarm alarm, bool on)
{
    bool has_changed = change(node, alarm, on || alarm_is_held(node, alarm));

    if (has_changed && !on && alarm_is_held(node, alarm)) /* alarm_hold came in between */
        (void)change(node, alarm, true);
    return has_changed;
}

void alarm_hold(struct node *node, enum alarm alarm, bool on)
{
    uint32_t bit = (uint32_t)alarm;
    uint32_t before = on ? atomic_fetch_or(&counts_of(node)->held, bit)
                         : atomic_fetch_and(&counts_of(node)->held, ~bit);

    if (on || (before & bit))
        (void)change(node, alarm, on);
}

uint64_t alarm_count(const struct node *node, uint32_t bit)
{
    return atomic_load(&counts_of(node)->set[bit]);
}

uint64_t alarm_periods(const struct node *node)
{
    return atomic_load(&counts_of(node)->periods);
}

bool alarm_lacks_descriptors(const struct node *node)
{
    for (uint32_t i = 0; i < node->port_count; i++)
        if (listener_is_starved(node->ports[i].listener))
            return true;
    return !descriptor_suffices_for_client();
}

static void set_alarm(struct node *node, bool on, uint64_t used)
{
    if (!alarm_change(node, ALARM_MEMORY, on))
        return; /* another thread was faster */
    log_text(LOG_DEFAULT, LOG_INFO, "vm_memory_high_watermark %s. Memory used:%llu allowed:%llu",
             on ? "set" : "clear", (unsigned long long)used,
             (unsigned long long)node_limits(node)->memory_bytes);
}

void alarm_check_memory(struct node *node)
{
    uint64_t used = node_memory_used(node);
    bool is_above = used >= node_limits(node)->memory_bytes;

    if (UNLIKELY(is_above != ((node_alarms(node) & ALARM_MEMORY) != 0)))
        set_alarm(node, is_above, used);
}

void alarm_measure(struct broker_shard *broker)
{
    struct shard *shard = broker->shard;

    atomic_store_explicit(&shard->bytes_in_use, shard_bytes(broker), memory_order_relaxed);
    atomic_store_explicit(&shard->queue_bytes, queue_bytes(broker), memory_order_relaxed);
    atomic_store_explicit(&shard->receive_pinned,
                          shard->blocks.receive_in_use - shard->receive_owned,
                          memory_order_relaxed);
    alarm_check_memory(broker->node);
}

const char *alarm_reason(uint32_t alarms)
{
    bool is_disk = (alarms & (ALARMS_OF_DISK | ALARM_FAR_DISK)) != 0;

    if (alarms & (ALARM_MEMORY | ALARM_FAR_MEMORY))
        return is_disk ? "low on memory & disk" : "low on memory";
    if (is_disk)
        return "low on disk";
    return alarms & ALARMS_OF_VHOST ? "vhost limit max-bytes is reached" : "";
}

void broker_block(struct broker_shard *broker, struct connection *connection)
{
    bool is_over_share = vhost_alarms(broker->node, connection->vhost) & ALARMS_OF_VHOST;

    if (!list_is_linked(&connection->blocked))
        list_push_back(is_over_share ? &alarms_of(broker)->over_share : &alarms_of(broker)->blocked,
                       &connection->blocked);
    if (!timer_is_running(&alarms_of(broker)->block_timer))
        timer_start(&broker->shard->timers, &alarms_of(broker)->block_timer,
                    broker->shard->now_ms + BLOCK_LOOK_MS);
}

/* Returns how far memory may exceed the watermark while a blocked connection finishes its message: 25 to 100 % of the
 * watermark. Within that range it is half of the remaining memory, because the store copies the finished message. */
static uint64_t pass_excess_bytes(const struct limits *limits)
{
    uint64_t watermark = limits->memory_bytes;
    uint64_t above = limits->memory_total_bytes - MIN(limits->memory_total_bytes, watermark);
    uint64_t affordable = MIN(above / 2, watermark);

    return MAX(affordable, watermark / PASS_EXCESS_PART);
}

/* Without paging, the queues fill the memory, and their consumers end the alarm. */
bool alarm_allows_pass(const struct node *node)
{
    uint64_t watermark = node_limits(node)->memory_bytes;

    return !alarm_is_held(node, ALARM_MEMORY) && node_paging_budget(node) < watermark &&
           node_memory_used(node) < watermark + pass_excess_bytes(node_limits(node));
}

uint64_t alarm_take_pass(struct node *node, uint64_t pass, uint64_t now_ms)
{
    _Atomic uint64_t *until_ms = &counts_of(node)->pass_until_ms;
    uint64_t seen = atomic_load(until_ms);

    if ((pass != 0 ? seen != pass : seen > now_ms) || !alarm_allows_pass(node))
        return 0;
    return atomic_compare_exchange_strong(until_ms, &seen, now_ms + PASS_MS) ? now_ms + PASS_MS : 0;
}

void alarm_return_pass(struct node *node, uint64_t pass)
{
    (void)atomic_compare_exchange_strong(&counts_of(node)->pass_until_ms, &pass, 0);
}

static void recheck(struct list *blocked)
{
    struct list waiting;
    struct list *link;

    list_take_all(&waiting, blocked);
    while ((link = list_pop_front(&waiting))) {
        struct connection *connection = CONTAINER_OF(link, struct connection, blocked);
        connection->events->unblock(connection); /* it blocks again when it must */
    }
}

static void on_timer(struct timer *timer)
{
    struct broker_shard *broker = CONTAINER_OF(timer, struct shard_alarms, block_timer)->here;

    alarm_measure(broker);
    recheck(&alarms_of(broker)->over_share);
    alarm_recheck(broker);
}

void alarm_recheck(struct broker_shard *broker)
{
    recheck(&alarms_of(broker)->blocked);
}

void alarm_watch(struct broker_shard *broker, struct alarm_watcher *watcher)
{
    if (!list_is_linked(&watcher->link))
        list_push_back(&alarms_of(broker)->watchers, &watcher->link);
}

static void tell_watchers(struct broker_shard *broker)
{
    struct list watchers;
    struct list *link;

    list_take_all(&watchers, &alarms_of(broker)->watchers);
    while ((link = list_pop_front(&watchers))) {
        struct alarm_watcher *watcher = CONTAINER_OF(link, struct alarm_watcher, link);
        watcher->on_alarm(watcher);
    }
}

void alarm_turn(struct broker_shard *broker)
{
    uint64_t share_changes = shares_changes(broker->node);

    alarm_measure(broker);
    if (LIKELY(node_alarms(broker->node) == 0 && share_changes == alarms_of(broker)->share_changes))
        return;
    alarms_of(broker)->share_changes = share_changes;
    tell_watchers(broker);
}

/* A full mailbox empties within a turn or two; the timer is for alarms. */
void alarm_unblock_turn(struct broker_shard *broker)
{
    if (UNLIKELY(!list_is_empty(&alarms_of(broker)->blocked) && node_alarms(broker->node) == 0))
        alarm_recheck(broker);
}

void alarm_node_init(struct node *node)
{
    node_service_new(node, SERVICE_ALARMS, sizeof(struct node_alarm_counts));
}

void alarm_init(struct broker_shard *here)
{
    struct shard_alarms *self = shard_service_new(here, SERVICE_ALARMS, sizeof *self);

    self->here = here;
    list_init(&self->blocked);
    list_init(&self->over_share);
    list_init(&self->watchers);
    timer_init(&self->block_timer, on_timer);
}
