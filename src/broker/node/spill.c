/* SPDX-License-Identifier: Apache-2.0 */
/* The spill is swept as the log takes its checkpoints, without states: each shard notes which parts its queues
 * need, then the log lets go of segments without any. What is spilled after the sweep began lies behind it. */
#include "broker/node/spill.h"

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/limits/alarm.h"
#include "broker/session/mail.h"
#include "broker/state/broker_shard.h"
#include "broker/state/memory_use.h"
#include "broker/state/service.h"
#include "core/queue/paging/paging.h"
#include "core/queue/paging/spill.h"

/* Owner: the shard where it is. Freed when the log has taken what it gathered. */
struct spill_sweep {
    struct deferred rest; /* first: shard_defer */
    struct node *node;
    struct log_checkpoint *checkpoint;
    struct log_gather gather;
    struct queue_walk walk; /* over the queues of the shard that is at work */
};

/* Owner: the node. Thread: any. */
struct spill_service {
    pthread_mutex_t mutex; /* guards retry_ms and the start */
    uint64_t retry_ms;
    _Atomic bool has_started;
    _Atomic bool wants_sweep;
    _Atomic(struct spill_sweep *) sweep; /* under way between the shards */
};

static struct spill_service *service_of(const struct node *node)
{
    return node->services[SERVICE_SPILL];
}

/* Pages that one turn looks at: about half a millisecond. */
#define ITEMS_PER_TURN 4096U

/* ---- events: on the log's threads ---- */

static void on_answer(void *context, uint16_t stream)
{
    struct node *node = context;
    shard_poke(node->shards->shards[stream]);
}

static void on_durable(void *context, uint16_t stream)
{
    (void)context;
    (void)stream; /* nobody waits for it */
}

static void on_failed(void *context, int error)
{
    node_fail(context, error);
}

static void on_space(void *context, bool is_low)
{
    (void)alarm_change(context, ALARM_SPILL, is_low);
}

static void on_due(void *context)
{
    struct node *node = context;

    atomic_store(&service_of(node)->wants_sweep, true);
    shard_poke(node->shards->shards[CATALOG_SHARD]);
}

/* ---- beginning ---- */

#define RETRY_MS 5000

static void start(struct node *node)
{
    struct log_error error = {0};
    int rc;

    log_set_events(node->spill, &(struct log_events){
                                    .context = node,
                                    .durable = on_durable,
                                    .failed = on_failed,
                                    .space = on_space,
                                    .checkpoint_due = on_due,
                                    .fetched = on_answer,
                                });
    log_expect_reads(node->spill, true);
    rc = log_start(node->spill, &error);
    if (rc == 0)
        atomic_store(&service_of(node)->has_started, true);
    else
        log_warn("cannot page transient messages to disk; they stay in memory. Check the disk",
                 "reason='%s' error='%s'", error.reason, err_text(rc));
}

/* `here` wants to spill: from the first time on any shard the spill takes room on the disk. Where there is none
 * it is tried again some seconds later, what would be spilled stays in memory. */
static void spill_begin(struct broker_shard *here)
{
    struct node *node = here->node;

    if (here->queues.spill || !node->spill)
        return;
    pthread_mutex_lock(&service_of(node)->mutex);
    if (!atomic_load(&service_of(node)->has_started) &&
        here->shard->now_ms >= service_of(node)->retry_ms) {
        service_of(node)->retry_ms = here->shard->now_ms + RETRY_MS;
        start(node);
    }
    pthread_mutex_unlock(&service_of(node)->mutex);
    if (atomic_load(&service_of(node)->has_started))
        here->queues.spill = &here->spill;
}

/* ---- turns ---- */

/* More leaves than must, this part of the budget: pages then stand side by side in the log, and are read back so,
 * not with everything that was written between them. */
#define PAGE_OUT_PART 32U

/* Messages that are read back may exceed the paging budget by this part of the memory for messages. */
#define READ_BACK_PART 8U
#define READ_BACK_MIN_BYTES ((uint64_t)8 << 20)

/* Returns what is left of that for one shard. */
static uint64_t read_back_room(const struct node *node, uint64_t used, uint64_t budget)
{
    uint64_t extra = MAX(node_message_room(node) / READ_BACK_PART, READ_BACK_MIN_BYTES);
    uint64_t excess = used - MIN(used, budget);

    return (extra - MIN(extra, excess)) / node->settings.shards;
}

/* All shards page out when all together hold too much: whose queues the messages are in, and in whose
 * blocks, differs. */
void spill_page_out(struct broker_shard *broker)
{
    uint64_t used = node_queue_bytes(broker->node);
    uint64_t budget = node_paging_budget(broker->node);
    uint64_t more = budget / PAGE_OUT_PART;

    if (!broker->stage.stream)
        return;
    log_expect_reads(broker->stage.stream->log, used > budget - 2 * more);
    broker->queues.load_budget.room_bytes = read_back_room(broker->node, used, budget);
    if (LIKELY(used <= budget))
        return;
    spill_begin(broker);
    queue_host_page_out(&broker->queues, used - budget + more);
}

void spill_hand_over(struct broker_shard *here)
{
    if (here->queues.spill)
        (void)stage_submit(here->queues.spill, true);
}

static void sweep_step(struct broker_shard *here, void *moving);

static void sweep_rest(struct deferred *work, struct shard *shard)
{
    sweep_step(broker_of(shard), work);
}

static void sweep_step(struct broker_shard *here, void *moving)
{
    struct spill_sweep *sweep = moving;
    uint32_t slots = atomic_load(&sweep->node->slots[here->shard->id].used);

    if (!queue_host_gather_spilled(&here->queues, &sweep->walk, slots, &sweep->gather,
                                   ITEMS_PER_TURN)) {
        shard_defer(here->shard, &sweep->rest, sweep_rest);
        return;
    }
    sweep->walk = (struct queue_walk){0};
    /* The cleaner will want to read what the sweep names. That it is written is not waited for: on a full disk the
     * sweep is what makes room. */
    spill_hand_over(here);
    log_checkpoint_add(sweep->checkpoint, &sweep->gather, here->shard->id, 0);
    if (here->shard->id + 1U < here->shard->count) {
        broker_move(here, (uint16_t)(here->shard->id + 1), sweep, sweep_step);
        return;
    }
    log_checkpoint_finish(sweep->checkpoint, false);
    atomic_store(&service_of(sweep->node)->sweep, NULL);
    mem_free(sweep);
}

void spill_sweep_if_wanted(struct broker_shard *here)
{
    struct node *node = here->node;
    struct spill_sweep *sweep;

    if (here->shard->id != CATALOG_SHARD ||
        LIKELY(!atomic_load_explicit(&service_of(node)->wants_sweep, memory_order_relaxed)) ||
        here->shard->stopping)
        return;
    atomic_store(&service_of(node)->wants_sweep, false);
    sweep = mem_alloc_zero(sizeof *sweep);
    sweep->node = node;
    sweep->checkpoint = log_checkpoint_begin(node->spill);
    atomic_store(&service_of(node)->sweep, sweep);
    sweep_step(here, sweep);
}

void spill_stop(struct node *node)
{
    struct spill_sweep *sweep = atomic_exchange(&service_of(node)->sweep, NULL);

    if (!atomic_load(&service_of(node)->has_started))
        return;
    if (sweep) { /* the shards ended while it was on its way */
        log_gather_free(&sweep->gather);
        log_checkpoint_cancel(sweep->checkpoint);
    }
    mem_free(sweep);
    log_stop(node->spill);
}

bool spill_has_started(const struct node *node)
{
    return atomic_load(&service_of(node)->has_started);
}

void spill_init(struct node *node)
{
    struct spill_service *self = node_service_new(node, SERVICE_SPILL, sizeof *self);

    pthread_mutex_init(&self->mutex, NULL);
}

void spill_free(struct node *node)
{
    pthread_mutex_destroy(&service_of(node)->mutex);
}
