/* SPDX-License-Identifier: Apache-2.0 */
/* A window of unconfirmed letters that follows the free disk space. */
#include "broker/exchange/letter_pace.h"

#include "base/log.h"
#include "broker/limits/disk_budget.h"
#include "broker/limits/meter.h"
#include "broker/limits/share_growth.h"
#include "broker/state/broker_shard.h"
#include "broker/state/memory_use.h"
#include "core/catalog/replicated.h"
#include "core/routing/route.h"
#include "storage/log/room.h"

/* So much may have been written since the free space was measured. */
#define UNSURE_BYTES (2ULL * 1024 * 1024 * 1024)
#define LOOK_MS 100U
/* After so long without letters, the backlog of the spill is not theirs. */
#define IDLE_MS 10000U
/* Dead letters that are not written yet may take a quarter of the message memory, but at least 16 MiB. */
#define MEMORY_PART 4U
#define MEMORY_MIN_BYTES ((uint64_t)16 << 20)
/* A report that a disk is nearly full comes in time if no more than this is under way from one shard. */
#define CAREFUL_WINDOW_BYTES ((uint64_t)4 << 20)

/* Letters that get no answer although the store keeps up wait for another node. They must not hold up all others. */
static void on_timer(struct timer *timer)
{
    struct letter_pace *pace = CONTAINER_OF(timer, struct letter_pace, timer);
    struct log *log = pace->here->node->log;

    if (!pace->has_progressed && log_unwritten_bytes(log) < pace->window_bytes / 2) {
        pace->last_uncounted = pace->last_sent;
        pace->unconfirmed_bytes = 0;
    }
}

void letter_pace_init(struct letter_pace *pace, struct broker_shard *here)
{
    *pace = (struct letter_pace){.here = here, .window_bytes = UINT64_MAX};
    timer_init(&pace->timer, on_timer);
}

void letter_pace_fini(struct letter_pace *pace)
{
    timer_stop(&pace->here->shard->timers, &pace->timer);
}

static uint64_t memory_for_letters(const struct node *node)
{
    return MAX(node_message_room(node) / MEMORY_PART, MEMORY_MIN_BYTES);
}

/* A transient letter is confirmed at once, so the window does not limit how many wait in memory for a full or slow spill.
 * Only the growth of that backlog counts, because the letters may be what frees the spill. */
static bool is_spill_behind(struct letter_pace *pace)
{
    const struct node *node = pace->here->node;
    uint64_t now_ms = pace->here->shard->now_ms;
    uint64_t bytes = node->spill ? log_unwritten_bytes(node->spill) : 0;

    if (!(node_alarms(node) & ALARM_MEMORY) || now_ms > pace->updated_ms + IDLE_MS ||
        bytes < pace->least_unspilled_bytes)
        pace->least_unspilled_bytes = bytes;
    pace->updated_ms = now_ms;
    return bytes - pace->least_unspilled_bytes > memory_for_letters(node);
}

void letter_pace_update(struct letter_pace *pace)
{
    struct shard *shard = pace->here->shard;
    const struct node *node = pace->here->node;
    uint64_t free_bytes = atomic_load_explicit(&node->disk_free_bytes, memory_order_relaxed);
    uint64_t bytes;

    if (!node->log || log_volume_bytes(node->log) == UINT64_MAX)
        return;
    bytes = is_spill_behind(pace) ? 0 : log_sure_room_bytes(node->log);
    pace->is_tight = free_bytes <= UNSURE_BYTES;
    if (bytes == 0 && (node_alarms(node) & ALARMS_OF_DISK))
        log_warn_rarely(
            "dead letters and delayed messages wait until the disk has room. Consume or "
            "purge a queue, or free disk space",
            "free_bytes=%llu", (unsigned long long)free_bytes);
    if (bytes > 0 && !pace->is_tight)
        bytes += (free_bytes - UNSURE_BYTES) / 2;
    bytes = MIN(bytes, memory_for_letters(node));
    pace->window_bytes = bytes / shard->count;
    if (!timer_is_running(&pace->timer)) {
        pace->has_progressed = false;
        timer_start(&shard->timers, &pace->timer, shard->now_ms + LOOK_MS);
    }
}

bool letter_pace_allows(const struct letter_pace *pace)
{
    uint64_t window_bytes = pace->window_bytes;

    if (UNLIKELY(pace->here->shard->now_ms < pace->careful_until_ms))
        window_bytes = MIN(window_bytes, CAREFUL_WINDOW_BYTES);
    /* Without the timer the window is out of date, and the next turn must update it. */
    return pace->unconfirmed_bytes < window_bytes || !timer_is_running(&pace->timer);
}

bool letter_pace_take_room(const struct letter_pace *pace, struct str vhost,
                           const struct message *message, const struct queue_ref *targets,
                           uint32_t count)
{
    struct node *node = pace->here->node;
    struct disk_need need = {0};
    struct refusal refusal;

    if (LIKELY(entry_bytes(message) * count <= pace->window_bytes))
        return true;
    disk_need_add_for(&need, node, catalog_find_vhost(node->catalog, vhost), message, targets,
                      count);
    return need.bytes <= pace->window_bytes ||
           disk_budget_take(node, need, "dead letter", &refusal) == DISK_GRANTED;
}

static bool may_leave_node(const struct node *node, const struct vhost *vhost,
                           const struct queue_ref *targets, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        if (targets[i].shard == node_link_shard(node) || targets[i].slot == MEMORY_SLOT ||
            targets[i].slot == DELAY_SLOT ||
            view_find_replicated(catalog_view(vhost), targets[i].incarnation))
            return true;
    return false;
}

/* Another node's disk counts only while the vhost is full there, so that its consumers can always end the wait. */
bool letter_pace_may_fill_disk(struct letter_pace *pace, const struct queue *source,
                               const struct queue_ref *targets, uint32_t count)
{
    const struct node *node = pace->here->node;
    const struct vhost *vhost = catalog_find_vhost(node->catalog, source->vhost);

    if (!vhost || !share_is_far_beyond_without(vhost, meter_bytes(source)))
        return false;
    pace->careful_until_ms = pace->here->shard->now_ms + IDLE_MS;
    return disk_budget_is_nearly_tight(node) ||
           (disk_budget_is_remote_tight(node) && (vhost->alarms & ALARM_FAR_SHARE) &&
            may_leave_node(node, vhost, targets, count));
}

void letter_pace_note_sent(struct letter_pace *pace, uint64_t number, uint64_t bytes)
{
    pace->has_progressed = true;
    pace->last_sent = number;
    pace->unconfirmed_bytes += bytes;
}

void letter_pace_note_answered(struct letter_pace *pace, uint64_t number, uint64_t bytes)
{
    if (number > pace->last_uncounted)
        pace->unconfirmed_bytes -= bytes;
}
