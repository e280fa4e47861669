/* SPDX-License-Identifier: Apache-2.0 */
/* This file changes what no policy can change. The rest takes the way of a policy, through queue_set_effective. */
#include "core/queue/features/alter.h"

#include "core/queue/classic/classic.h"
#include "core/queue/features/store_transient.h"
#include "core/queue/lane/delivery_count.h"
#include "core/queue/lane/unconfirmed.h"
#include "core/queue/model/consumer.h"
#include "core/queue/model/copy_events.h"
#include "core/queue/model/scheduler.h"

void queue_add_lanes(struct queue *queue, uint32_t count)
{
    uint32_t first_new = queue->lane_count + (queue->delayed != NULL);

    if (count <= queue->lane_count)
        return;
    queue_return_tickets(queue); /* Only a queue with one lane may defer its writes. */
    classic_add_lanes(classic_of(queue), count);
    if (queue->scheduler)
        queue->scheduler->ops->lanes_added(queue->scheduler, first_new);
    if (queue->copy)
        queue->copy->events->lanes_added(queue, first_new);
}

void queue_alter(struct queue *queue, enum queue_type type, const struct queue_settings *settings)
{
    bool is_conversion = type != queue->ref.type;

    assert_on_shard(queue->host->shard);
    queue->settings.alterations = settings->alterations;
    if (is_conversion)
        queue->ref.type = (uint8_t)type;
    if (type != QUEUE_STREAM) {
        queue->settings.level = settings->level;
        queue->settings.max_priority = settings->max_priority;
        queue_add_lanes(queue, classic_lanes_needed(settings));
        consumers_set_single_active(queue, settings->single_active_consumer);
    }
    queue_set_effective(queue, &settings->effective);
    queue_note_change(queue);
    if (!is_conversion)
        return;
    queue_recount_deliveries(queue);
    /* The messages were normally stored before the conversion, but a replica may have been out of reach then. */
    if (type == QUEUE_QUORUM)
        (void)queue_store_transient(queue);
    else
        queue_stop_storing(queue);
}
