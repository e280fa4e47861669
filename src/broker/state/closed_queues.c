/* SPDX-License-Identifier: Apache-2.0 */
/* Two generations of incarnations bound the memory: when the newer one is full, the older one is forgotten. */
#include "broker/state/closed_queues.h"

#include "base/id_map.h"
#include "base/mem.h"
#include "broker/state/service.h"
#include "core/image.h"

#include <pthread.h>

/* A late publish is refused unless its node has deleted so many further queues of that kind while it was on its way. */
#define GENERATION_QUEUES 65536U

struct generations {
    struct id_map newer;
    struct id_map older;
};

/* Owner: the node. Thread: any, under the mutex. */
struct closed_queues {
    pthread_mutex_t mutex;
    struct generations by_closure[CLOSURES];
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
    for (size_t i = 0; i < CLOSURES; i++) {
        mem_free(closed->by_closure[i].newer.slots);
        mem_free(closed->by_closure[i].older.slots);
    }
}

void closed_queues_add(const struct node *node, uint64_t incarnation, enum closure closure)
{
    struct closed_queues *closed = node->services[SERVICE_CLOSED_QUEUES];
    struct generations *queues = &closed->by_closure[closure];

    pthread_mutex_lock(&closed->mutex);
    if (queues->newer.count == GENERATION_QUEUES) {
        mem_free(queues->older.slots);
        queues->older = queues->newer;
        queues->newer = (struct id_map){0};
    }
    if (!id_map_find(&queues->newer, incarnation))
        id_map_add(&queues->newer, incarnation, closed);
    pthread_mutex_unlock(&closed->mutex);
}

static bool is_among(const struct generations *queues, uint64_t incarnation)
{
    return id_map_find(&queues->newer, incarnation) || id_map_find(&queues->older, incarnation);
}

bool closed_queues_refuse(const struct node *node, uint64_t incarnation,
                          const struct message *message)
{
    struct closed_queues *closed = node->services[SERVICE_CLOSED_QUEUES];
    bool is_refused;

    pthread_mutex_lock(&closed->mutex);
    is_refused = is_among(&closed->by_closure[CLOSED_TO_ALL], incarnation) ||
                 (image_has_original(message) &&
                  is_among(&closed->by_closure[CLOSED_TO_COPIES], incarnation));
    pthread_mutex_unlock(&closed->mutex);
    return is_refused;
}
