/* SPDX-License-Identifier: Apache-2.0 */
/* Two generations of incarnations bound the memory: when the newer one is full, the older one is forgotten. */
#include "broker/ops/closed_queues.h"

#include "base/mem.h"

/* A late publish is refused unless its node has deleted so many further queues of that kind while it was on its way. */
#define GENERATION_QUEUES 65536U

void closed_queues_init(struct closed_queues *closed)
{
    *closed = (struct closed_queues){0};
    pthread_mutex_init(&closed->mutex, NULL);
}

void closed_queues_fini(struct closed_queues *closed)
{
    pthread_mutex_destroy(&closed->mutex);
    mem_free(closed->newer.slots);
    mem_free(closed->older.slots);
}

void closed_queues_add(struct closed_queues *closed, uint64_t incarnation)
{
    pthread_mutex_lock(&closed->mutex);
    if (closed->newer.count == GENERATION_QUEUES) {
        mem_free(closed->older.slots);
        closed->older = closed->newer;
        closed->newer = (struct id_map){0};
    }
    if (!id_map_find(&closed->newer, incarnation))
        id_map_add(&closed->newer, incarnation, closed);
    pthread_mutex_unlock(&closed->mutex);
}

bool closed_queues_have(struct closed_queues *closed, uint64_t incarnation)
{
    bool is_found;

    pthread_mutex_lock(&closed->mutex);
    is_found = id_map_find(&closed->newer, incarnation) || id_map_find(&closed->older, incarnation);
    pthread_mutex_unlock(&closed->mutex);
    return is_found;
}
