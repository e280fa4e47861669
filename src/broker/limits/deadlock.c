/* SPDX-License-Identifier: Apache-2.0 */
/* During a memory alarm each shard surveys its connections once a second. Without an alarm nothing runs. */
#include "broker/limits/deadlock.h"

#include "broker/limits/alarm.h"
#include "broker/limits/deadlock_rule.h"
#include "broker/limits/share_buffers.h"
#include "broker/limits/unread_output.h"
#include "broker/state/broker_shard.h"
#include "broker/state/memory_use.h"
#include "broker/state/service.h"

#include <stdio.h>

#define SURVEY_MS 1000U

struct survey {
    uint64_t total_bytes;
    uint64_t largest_bytes;
};

/* Owner: the node. Thread: any shard, under the mutex. */
struct node_deadlock {
    pthread_mutex_t mutex;
    uint64_t alarm_number; /* The rule is about this memory alarm. */
    struct deadlock_rule rule;
    struct survey surveys[SHARDS_MAX];
    struct unread_output unread[SHARDS_MAX];
};

/* Owner: the broker_shard. Thread: its shard. Either the watcher waits, or the timer runs. */
struct shard_deadlock {
    struct broker_shard *here;
    struct alarm_watcher watcher;
    struct timer timer;
};

/* Only the operator ends an alarm that was set by hand. A full or slow disk frees memory when it recovers. */
static bool may_be_deadlock(const struct node *node)
{
    return (node_alarms(node) & ~(uint32_t)ALARM_FAR_MEMORY) == ALARM_MEMORY &&
           !alarm_is_held(node, ALARM_MEMORY) &&
           !(node->log && log_write_wait_ms(node->log) >= SURVEY_MS);
}

/* Returns the connection that holds most, or NULL. */
static struct connection *survey_shard(struct broker_shard *here, struct survey *out)
{
    uint64_t all_pinned_bytes = (uint64_t)here->shard->blocks.receive_in_use * BLOCK_RECEIVE_BYTES;
    uint64_t pinned_bytes = 0;
    struct connection *largest = NULL;

    LIST_FOR_EACH (link, &here->connections) {
        struct connection *connection = CONTAINER_OF(link, struct connection, link);
        struct unfinished held = {0};
        uint64_t bytes;

        if (connection->events->count_unfinished)
            connection->events->count_unfinished(connection, &held);
        bytes = held.own_bytes + held.pinned_bytes;
        if (bytes < SHARE_INCOMING_MIN)
            continue;
        out->total_bytes += held.own_bytes;
        pinned_bytes += held.pinned_bytes;
        if (bytes > out->largest_bytes) {
            out->largest_bytes = bytes;
            largest = connection;
        }
    }
    out->total_bytes += MIN(pinned_bytes, all_pinned_bytes);
    return largest;
}

static struct deadlock_facts facts_of(const struct node *node, uint64_t unfinished_bytes)
{
    uint64_t watermark = node_limits(node)->memory_bytes;
    uint64_t budget = node_paging_budget(node);
    uint64_t used = node_memory_used(node);
    uint64_t in_use = node_bytes_in_use(node);
    /* The shards do not count the lists of transactions, which therefore look like overhead. */
    uint64_t counted = MAX(in_use, unfinished_bytes);

    return (struct deadlock_facts){.watermark_bytes = watermark,
                                   .paging_bytes = budget < watermark ? budget : 0,
                                   .overhead_bytes = used - MIN(counted, used),
                                   .unfinished_bytes = unfinished_bytes,
                                   .other_bytes = counted - unfinished_bytes,
                                   .allows_pass = alarm_allows_pass(node)};
}

/* Adds this shard's survey to those of the others. Returns true if a connection must be closed to end the memory
 * alarm, and the one with the most unfinished bytes is on this shard. */
static bool report_survey(struct broker_shard *here, struct survey own)
{
    struct node_deadlock *all = here->node->services[SERVICE_DEADLOCK];
    uint64_t alarm_number = alarm_count(here->node, (uint32_t)__builtin_ctz(ALARM_MEMORY));
    struct deadlock_facts facts;
    struct survey sum = {0};
    bool must_refuse;

    pthread_mutex_lock(&all->mutex);
    if (alarm_number != all->alarm_number)
        all->rule = (struct deadlock_rule){0};
    all->alarm_number = alarm_number;
    all->surveys[here->shard->id] = own;
    for (uint16_t i = 0; i < here->shard->count; i++) {
        sum.total_bytes += all->surveys[i].total_bytes;
        sum.largest_bytes = MAX(sum.largest_bytes, all->surveys[i].largest_bytes);
    }
    facts = facts_of(here->node, sum.total_bytes);
    must_refuse = deadlock_rule_is_met(&all->rule, &facts, here->shard->now_ms) &&
                  own.largest_bytes == sum.largest_bytes;
    if (must_refuse) {
        uint64_t freed_bytes = MIN(own.largest_bytes, own.total_bytes);

        all->surveys[here->shard->id].total_bytes -= freed_bytes;
        deadlock_rule_note_refusal(&all->rule, freed_bytes, here->shard->now_ms);
    }
    pthread_mutex_unlock(&all->mutex);
    return must_refuse;
}

static void refuse_holder(const struct node *node, struct connection *connection, uint64_t bytes)
{
    char reason[200];

    (void)snprintf(
        reason, sizeof reason,
        "unfinished messages or transactions (%llu bytes) do not fit into memory and are "
        "dropped; send less at once, or raise vm_memory_high_watermark (%llu bytes)",
        (unsigned long long)bytes, (unsigned long long)node_limits(node)->memory_bytes);
    connection->events->refuse_unfinished(connection, reason);
}

static void review_unread_output(struct broker_shard *here)
{
    struct node_deadlock *all = here->node->services[SERVICE_DEADLOCK];
    struct unread_output own = {0};
    struct unread_output sum = {0};

    if (unread_output_may_matter(here->node))
        own = unread_output_survey(here);
    pthread_mutex_lock(&all->mutex);
    all->unread[here->shard->id] = own;
    for (uint16_t i = 0; i < here->shard->count; i++) {
        sum.total_bytes += all->unread[i].total_bytes;
        sum.largest_bytes = MAX(sum.largest_bytes, all->unread[i].largest_bytes);
    }
    pthread_mutex_unlock(&all->mutex);
    if (own.total_bytes > 0)
        unread_output_relieve(here, sum);
}

static void on_timer(struct timer *timer)
{
    struct shard_deadlock *self = CONTAINER_OF(timer, struct shard_deadlock, timer);
    struct broker_shard *here = self->here;
    struct survey own = {0};
    struct connection *largest = may_be_deadlock(here->node) ? survey_shard(here, &own) : NULL;

    if (report_survey(here, own) && largest)
        refuse_holder(here->node, largest, own.largest_bytes);
    review_unread_output(here);
    alarm_watch(here, &self->watcher);
}

static void on_alarm(struct alarm_watcher *watcher)
{
    struct shard_deadlock *self = CONTAINER_OF(watcher, struct shard_deadlock, watcher);
    struct shard *shard = self->here->shard;

    timer_start(&shard->timers, &self->timer, shard->now_ms + SURVEY_MS);
}

void deadlock_node_init(struct node *node)
{
    struct node_deadlock *all = node_service_new(node, SERVICE_DEADLOCK, sizeof *all);

    pthread_mutex_init(&all->mutex, NULL);
}

void deadlock_init(struct broker_shard *here)
{
    struct shard_deadlock *self = shard_service_new(here, SERVICE_DEADLOCK, sizeof *self);

    self->here = here;
    self->watcher.on_alarm = on_alarm;
    list_init(&self->watcher.link);
    timer_init(&self->timer, on_timer);
    alarm_watch(here, &self->watcher);
}

void deadlock_node_free(struct node *node)
{
    struct node_deadlock *all = node->services[SERVICE_DEADLOCK];

    pthread_mutex_destroy(&all->mutex);
}
