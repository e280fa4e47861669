/* SPDX-License-Identifier: Apache-2.0 */
/* Two generations of incarnations bound the memory: when the newer one is full, the older one is forgotten. */
#include "broker/state/closed_queues.h"

#include "base/id_map.h"
#include "base/mem.h"
#include "broker/state/service.h"

#include <pthread.h>

/* A late publish is refused unless its node has deleted so many further queues of that kind while it was on its way. */
#define GENERATION_QUEUES 65536U

/* Owner: the node. Thread: any, under the mutex. */
struct closed_queues {
    pthread_mutex_t mutex;
    struct id_map newer;
    struct id_map older;
};

void closed_queues_init(struct node *node)
{
    struct closed_queues *closed = node_service_new(node, SERVICE_CLOSED_QUEUES, sizeof *closed);

    pthread_mutex_init(&closed->mutex, NULL);
}

void closed_queues_free(struct node *node)
{
    struct closed_queues *closed = node->services[SERVICE_CLOSED_QUEUES];

    pthread_mutex_destroy(&closed->mutex);
    mem_free(closed->newer.slots);
    mem_free(closed->older.slots);
}

void closed_queues_add(const struct node *node, uint64_t incarnation)
{
    struct closed_queues *closed = node->services[SERVICE_CLOSED_QUEUES];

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

bool closed_queues_have(const struct node *node, uint64_t incarnation)
{
    struct closed_queues *closed = node->services[SERVICE_CLOSED_QUEUES];
    bool is_found;

    pthread_mutex_lock(&closed->mutex);
    is_found = id_map_find(&closed->newer, incarnation) || id_map_find(&closed->older, incarnation);
    pthread_mutex_unlock(&closed->mutex);
    return is_found;
}
