/* SPDX-License-Identifier: Apache-2.0 */
/* A queue that sends serially has an extension, with the targets that have taken each of its letters. */
#include "broker/exchange/serial_letters.h"

#include "base/id_map.h"
#include "base/mem.h"
#include "broker/session/far.h"
#include "cluster/replica/replica.h"
#include "core/queue/model/extension.h"

#define ALL_MEMORIES UINT64_MAX
/* A queue notes no more takers behind memories when it has so many, which take about 16 MiB. The others may get duplicates. */
#define TAKERS_MAX (1U << 18)

/* The state of a queue that sends its dead letters serially.
 * Owner: that queue. Freed by: queue_free, a new leader, or serial_letters_end when no other dead letter waits. */
struct serial_letters {
    struct queue_extension extension;
    struct id_map takers; /* For each position, an id_map of the targets that have it. */
    uint64_t taker_count; /* of all positions together */
    uint64_t refuser;
    uint32_t epoch; /* Another leader may have used the positions for other messages. */
};

static bool free_takers(void *context, struct id_slot slot)
{
    struct id_map *takers = slot.value;

    (void)context;
    mem_free(takers->slots);
    mem_free(takers);
    return false;
}

static void serial_free(struct queue *queue)
{
    struct queue_extension *extension = queue_find_extension(queue, serial_free);
    struct serial_letters *serial = CONTAINER_OF(extension, struct serial_letters, extension);

    queue_remove_extension(queue, extension);
    id_map_filter(&serial->takers, free_takers, NULL);
    mem_free(serial->takers.slots);
    mem_free(serial);
}

static uint32_t epoch_of(const struct queue *queue)
{
    return queue->copy ? replica_of(queue)->group.epoch : 0;
}

/* Returns NULL if the queue does not send serially. */
static struct serial_letters *serial_of(struct queue *queue)
{
    struct queue_extension *extension = queue_find_extension(queue, serial_free);
    struct serial_letters *serial =
        extension ? CONTAINER_OF(extension, struct serial_letters, extension) : NULL;

    if (!serial || serial->epoch == epoch_of(queue))
        return serial;
    serial_free(queue);
    return NULL;
}

void serial_letters_note_refusal(struct queue *queue, uint64_t target)
{
    struct serial_letters *serial = serial_of(queue);

    if (!serial) {
        serial = mem_alloc_zero(sizeof *serial);
        serial->epoch = epoch_of(queue);
        queue_add_extension(queue, &serial->extension, serial_free);
    }
    if (target != 0)
        serial->refuser = target;
}

bool serial_letters_expect_refusal(struct queue *queue, const struct node *node,
                                   const struct queue_ref *targets, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (targets[i].slot != LEADERLESS_SLOT && !far_is_unlinked(node, targets[i]))
            continue;
        serial_letters_note_refusal(queue, targets[i].incarnation);
        return true;
    }
    return false;
}

bool serial_letters_are_on(struct queue *queue)
{
    return serial_of(queue) != NULL;
}

static uint64_t name_of(struct queue_ref target)
{
    return target.slot == MEMORY_SLOT ? ALL_MEMORIES : target.incarnation;
}

static bool has_queue(const struct id_map *takers)
{
    for (uint32_t i = 0; takers && i < takers->capacity; i++)
        if (takers->slots[i].value && !(takers->slots[i].id & TAKER_IS_NO_TARGET))
            return true;
    return false;
}

bool serial_letters_choose(struct queue *queue, uint64_t position, struct route_result *route,
                           uint64_t *target)
{
    const struct serial_letters *serial = serial_of(queue);
    const struct id_map *takers = id_map_find(&serial->takers, position);
    bool is_last = true;
    uint32_t kept = 0;

    *target = 0;
    for (uint32_t i = 0; i < route->count; i++) {
        const uint64_t name = name_of(route->queues[i]);

        if (name == *target || (takers && id_map_find(takers, name)))
            continue;
        is_last &= *target == 0;
        if (*target == 0 || name == serial->refuser)
            *target = name;
    }
    /* The memories had no queue when they took the letter, and the queues that lacked it are gone. */
    if (*target == 0 && !has_queue(takers))
        *target = ALL_MEMORIES;
    for (uint32_t i = 0; i < route->count; i++)
        if (name_of(route->queues[i]) == *target)
            route->queues[kept++] = route->queues[i];
    route->count = kept;
    return is_last;
}

void serial_letters_note_taken(struct queue *queue, uint64_t position, uint64_t target)
{
    struct serial_letters *serial = serial_of(queue);
    struct id_map *takers;

    if (!serial)
        return;
    takers = id_map_find(&serial->takers, position);
    if (!takers) {
        takers = mem_alloc_zero(sizeof *takers);
        id_map_add(&serial->takers, position, takers);
    }
    if (id_map_find(takers, target))
        return;
    id_map_add(takers, target, serial);
    serial->taker_count++;
}

void serial_letters_note_takers(struct queue *queue, uint64_t position, const struct takers *takers)
{
    const struct serial_letters *serial = serial_of(queue);

    for (uint32_t i = 0; serial && i < takers->count && serial->taker_count < TAKERS_MAX; i++)
        serial_letters_note_taken(queue, position, takers->ids[i]);
}

bool serial_letters_exclude_takers(struct queue *queue, uint64_t position,
                                   struct itinerary *itinerary)
{
    const struct serial_letters *serial = serial_of(queue);
    const struct id_map *takers = serial ? id_map_find(&serial->takers, position) : NULL;

    for (uint32_t i = 0; takers && i < takers->capacity; i++)
        if (takers->slots[i].value)
            itinerary_exclude(itinerary, takers->slots[i].id);
    return has_queue(takers);
}

void serial_letters_end(struct queue *queue, uint64_t position)
{
    struct serial_letters *serial = serial_of(queue);
    struct id_map *takers = serial ? id_map_remove(&serial->takers, position) : NULL;

    if (takers) {
        serial->taker_count -= takers->count;
        (void)free_takers(NULL, (struct id_slot){position, takers});
    }
    if (serial && queue_count(queue).dead <= 1)
        serial_free(queue);
}
