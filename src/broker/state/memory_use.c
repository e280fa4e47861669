/* SPDX-License-Identifier: Apache-2.0 */
/* The overhead is what remains of the resident size when the shards' own counts are taken off. */
#include "broker/state/memory_use.h"

#include "base/clock.h"
#include "base/resident.h"
#include "broker/state/broker_shard.h"
#include "broker/state/service.h"
#include "storage/log/log_trim.h"

/* Trimming the heap may take one part in so many of the time. */
#define TRIM_TIME_PART 50U
#define NOISE_BYTES (1U << 20)

/* Thread: any. */
struct node_memory {
    _Atomic uint64_t overhead; /* Only whoever measures writes it. */
    _Atomic uint64_t lent_bytes;
    _Atomic uint64_t expected_bytes;
    _Atomic uint64_t excess_output_bytes;
    _Atomic bool peer_has_excess_output;
};

/* Thread: its shard writes it, and whoever measures reads it. */
struct shard_memory {
    _Atomic uint64_t spare_bytes;
};

static struct node_memory *of_node(const struct node *node)
{
    return node->services[SERVICE_MEMORY_USE];
}

static struct shard_memory *of_shard(const struct broker_shard *here)
{
    return here->services[SERVICE_MEMORY_USE];
}

void memory_use_node_init(struct node *node)
{
    node_service_new(node, SERVICE_MEMORY_USE, sizeof(struct node_memory));
}

void memory_use_init(struct broker_shard *here)
{
    shard_service_new(here, SERVICE_MEMORY_USE, sizeof(struct shard_memory));
}

uint64_t node_bytes_in_use(const struct node *node)
{
    uint64_t sum = 0;
    for (uint16_t i = 0; i < node->shards->count; i++)
        sum += atomic_load_explicit(&node->shards->shards[i]->bytes_in_use, memory_order_relaxed);
    return sum;
}

uint64_t node_queue_bytes(const struct node *node)
{
    uint64_t sum = 0;
    for (uint16_t i = 0; i < node->shards->count; i++)
        sum += atomic_load_explicit(&node->shards->shards[i]->queue_bytes, memory_order_relaxed);
    return sum;
}

static uint64_t overhead_of(const struct node *node)
{
    return atomic_load_explicit(&of_node(node)->overhead, memory_order_relaxed);
}

uint64_t node_memory_used(const struct node *node)
{
    return node_bytes_in_use(node) + overhead_of(node);
}

bool node_overhead_exceeds_watermark(const struct node *node)
{
    return overhead_of(node) >= node_limits(node)->memory_bytes;
}

uint64_t node_message_room(const struct node *node)
{
    uint64_t watermark = node_limits(node)->memory_bytes;
    uint64_t overhead = overhead_of(node);

    return watermark > overhead ? watermark - overhead : watermark;
}

/* An operator who sets the queue memory below the watermark wants paging to come before the alarm. That must also hold
 * when the overhead takes most of the distance between the two. The default is nobody's choice, so it always gives way. */
uint64_t node_paging_budget(const struct node *node)
{
    const struct limits *limits = node_limits(node);
    uint64_t wanted = limits->queue_memory_bytes;
    uint64_t room = node_message_room(node);
    uint64_t in_proportion;

    if (LIKELY(wanted <= room / 2) || room >= limits->memory_bytes)
        return wanted;
    if (wanted == QUEUE_MEMORY_DEFAULT_BYTES)
        return room / 2;
    if (wanted >= limits->memory_bytes)
        return wanted;
    in_proportion = (uint64_t)((double)wanted / (double)limits->memory_bytes * (double)room);
    return MAX(in_proportion, room / 2);
}

bool memory_use_lend(struct node *node, uint64_t owed_bytes, uint64_t bytes)
{
    const struct limits *limits = node_limits(node);
    uint64_t watermark =
        limits->memory_bytes > 0 ? limits->memory_bytes : limits->memory_total_bytes;
    uint64_t budget = watermark / 4;
    uint64_t all_loans = atomic_fetch_add(&of_node(node)->lent_bytes, bytes) + bytes;

    if (all_loans + owed_bytes + bytes <= budget && node_memory_used(node) + budget <= watermark)
        return true;
    memory_use_take_back(node, bytes);
    return false;
}

void memory_use_take_back(struct node *node, uint64_t bytes)
{
    atomic_fetch_sub(&of_node(node)->lent_bytes, bytes);
}

uint64_t memory_use_expect(struct node *node, int64_t bytes)
{
    return atomic_fetch_add(&of_node(node)->expected_bytes, (uint64_t)bytes) + (uint64_t)bytes;
}

void memory_use_recount_output(struct node *node, uint64_t old_bytes, uint64_t new_bytes)
{
    atomic_fetch_add(&of_node(node)->excess_output_bytes, new_bytes - old_bytes);
}

uint64_t node_excess_output(const struct node *node)
{
    return atomic_load(&of_node(node)->excess_output_bytes);
}

void memory_use_set_peer_excess(struct node *node, bool has_excess)
{
    if (has_excess != node_peer_has_excess_output(node))
        atomic_store(&of_node(node)->peer_has_excess_output, has_excess);
}

bool node_peer_has_excess_output(const struct node *node)
{
    return atomic_load(&of_node(node)->peer_has_excess_output);
}

/* What the logs keep for reuse counts as used, up to 16 MiB of each for each shard. Blocked publishers would never use it
 * again, so it must go during an alarm. */
static void trim_parts(const struct broker_shard *broker)
{
    if (broker->stage.stream)
        log_trim_parts(broker->stage.stream);
    if (broker->spill.stream)
        log_trim_parts(broker->spill.stream);
}

static void trim_reads(const struct node *node)
{
    if (node->log)
        log_trim_reads(node->log);
    if (node->spill)
        log_trim_reads(node->spill);
}

/* What is kept for reuse does not count as used. So the shards keep large blocks only while those of all are a small part
 * of the room below the watermark. */
static void trim_blocks(struct broker_shard *broker)
{
    struct block_store *blocks = &broker->shard->blocks;

    if (blocks->free_large_bytes > 0 &&
        node_memory_used(broker->node) + 4 * blocks->free_large_bytes * broker->shard->count >
            node_limits(broker->node)->memory_bytes)
        block_store_trim(blocks);
}

static void count_spare(struct broker_shard *broker)
{
    const struct shard *shard = broker->shard;
    const struct queue_host *queues = &broker->queues;
    uint64_t spare =
        (uint64_t)shard->blocks.free_receive_count * BLOCK_RECEIVE_BYTES +
        shard->blocks.free_large_bytes + pool_spare_bytes(&shard->carries) +
        pool_spare_bytes(&shard->stream_pools.chunks) +
        pool_spare_bytes(&shard->stream_pools.rings) + pool_spare_bytes(&queues->store.chunks) +
        pool_spare_bytes(&queues->store.rests) + pool_spare_bytes(&queues->store.pages) +
        pool_spare_bytes(&queues->descriptors) + pool_spare_bytes(&queues->consumers);

    if (shard->id == CATALOG_SHARD)
        spare += reclaim_spare_bytes(broker->node->reclaim);
    atomic_store_explicit(&of_shard(broker)->spare_bytes, spare, memory_order_relaxed);
}

void memory_use_count_spare(struct broker_shard *broker)
{
    trim_blocks(broker);
    count_spare(broker);
    if (UNLIKELY(node_alarms(broker->node) & ALARM_MEMORY))
        trim_parts(broker);
}

void memory_use_turn(struct broker_shard *here)
{
    if (UNLIKELY(here->shard->turns % MEMORY_SPARE_TURNS == 0))
        memory_use_count_spare(here);
}

static uint64_t measure_overhead(const struct node *node)
{
    uint64_t resident = resident_bytes();
    uint64_t known = node_bytes_in_use(node);

    if (resident == 0) /* Without a descriptor nothing can be measured. */
        return overhead_of(node);
    for (uint16_t i = 0; i < node->shards->count; i++)
        known +=
            atomic_load_explicit(&of_shard(node->brokers[i])->spare_bytes, memory_order_relaxed);
    return resident - MIN(known, resident);
}

/* Blocked publishers leave the figure just above the watermark, where each small dip would end the alarm for a moment. */
static bool is_noise(const struct node *node, uint64_t overhead)
{
    uint64_t before = overhead_of(node);

    return (node_alarms(node) & ALARM_MEMORY) && overhead < before &&
           before - overhead < NOISE_BYTES;
}

/* The heap keeps freed pages, too. They are given back before they can raise an alarm or keep one on. */
void memory_use_measure(struct memory_meter *meter, struct node *node)
{
    uint64_t overhead;
    uint64_t began_ms;

    if (node_alarms(node) & ALARM_MEMORY)
        trim_reads(node);
    overhead = measure_overhead(node);
    began_ms = clock_mono_ms();
    if (node_bytes_in_use(node) + overhead >= node_limits(node)->memory_bytes / 4 * 3 &&
        began_ms >= meter->trim_at_ms) {
        resident_trim();
        meter->trim_at_ms = began_ms + TRIM_TIME_PART * (clock_mono_ms() - began_ms);
        overhead = measure_overhead(node);
    }
    if (!is_noise(node, overhead))
        atomic_store_explicit(&of_node(node)->overhead, overhead, memory_order_relaxed);
}
