/* SPDX-License-Identifier: Apache-2.0 */
/* A deleted queue is kept, and ends. */
#include "core/queue/features/remains.h"
#include "base/mem.h"
#include "core/queue/features/last_value.h"
#include "core/queue/features/steering.h"
#include "core/queue/lane/dead.h"
#include "core/queue/features/past.h"

static void remains_free(struct queue *queue)
{
    struct remains *remains = remains_of(queue);

    timer_stop(&queue->host->shard->timers, &remains->timer);
    queue_remove_extension(queue, &remains->extension);
    str_free(remains->description);
    mem_free(remains);
}

struct remains *remains_of(const struct queue *queue)
{
    struct queue_extension *extension = queue_find_extension(queue, remains_free);

    return extension ? CONTAINER_OF(extension, struct remains, extension) : NULL;
}

static struct remains *remains_new(struct queue *queue, struct str description, uint32_t deleted_s)
{
    struct remains *remains = mem_alloc(sizeof *remains);

    *remains = (struct remains){
        .queue = queue, .description = str_dup(description), .deleted_s = deleted_s};
    timer_init(&remains->timer, NULL);
    queue_add_extension(queue, &remains->extension, remains_free);
    queue->is_retained = true;
    return remains;
}

void remains_restore(struct queue *queue, struct str description, uint32_t deleted_s)
{
    remains_new(queue, description, deleted_s)->is_restored = true;
}

void remains_begin(struct queue *queue, struct str description)
{
    const struct remains *remains = remains_new(queue, description, past_now_s(queue->host));

    if (queue->settings.durable && stage_keeps(queue->host->stage))
        stage_remains(queue->host->stage, queue->ref.incarnation, remains->deleted_s, description);
}

void remains_describe(struct queue *queue, struct str description)
{
    struct remains *remains = remains_of(queue);

    str_free(remains->description);
    remains->description = description;
    if (queue->settings.durable && stage_keeps(queue->host->stage))
        stage_remains(queue->host->stage, queue->ref.incarnation & LANE_REST, remains->deleted_s,
                      description);
}

/* Retiring needs no records: a start does it again. A start may not write yet, so it leaves the outdated values to
 * last_values_recover. */
static void retire_all(struct lane *lane, const struct remains *remains)
{
    struct stamp stamp = {.second = remains->deleted_s, .is_restored = remains->is_restored};

    if (!remains->is_restored)
        last_values_drop_outdated(lane);
    for (uint64_t p = lane_next_current(lane, 0); p < lane->entries.tail;
         p = lane_next_current(lane, chunk_end(p))) {
        stamp.number = p / ENTRIES_PER_CHUNK;
        stamp.bits = bits_range(0, ENTRIES_PER_CHUNK);
        lane_exclude_outdated(lane, stamp.number, &stamp.bits);
        lane_restore_stamp(lane, PAST_PURGED, &stamp);
    }
    lane->dead = 0;
}

void remains_keep(struct queue *queue)
{
    struct lane *lane;

    queue->state = QUEUE_DELETING;
    queue->ref.incarnation |= REMAINS_BIT;
    queue->settings.effective.history = (struct retention){0};
    steering_reset(queue);
    if (!queue->sends_last_letters) {
        dead_queue_free(queue);
        for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++)
            retire_all(lane, remains_of(queue));
    }
    list_remove(&queue->dirty);
    list_remove(&queue->changed);
}

void remains_end(struct queue *queue)
{
    queue_forget_purged(queue); /* so the cleaners learn of it */
    remains_of(queue)->deleted_s = 0;
    if (queue->settings.durable && stage_keeps(queue->host->stage))
        stage_remains(queue->host->stage, queue->ref.incarnation & LANE_REST, 0, STR(""));
}
