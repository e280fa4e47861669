/* SPDX-License-Identifier: Apache-2.0 */
/* A counting semaphore whose waiters are links instead of threads. */
#include "auth/backend/retry_queue.h"

/* The other workers stay free for logins and for other users. */
#define TURNS_MAX 8U

void retry_queue_init(struct retry_queue *queue)
{
    pthread_mutex_init(&queue->mutex, NULL);
    list_init(&queue->waiting);
    queue->running = 0;
}

void retry_queue_fini(struct retry_queue *queue)
{
    pthread_mutex_destroy(&queue->mutex);
}

bool retry_queue_enter(struct retry_queue *queue, struct list *link)
{
    bool has_turn;

    pthread_mutex_lock(&queue->mutex);
    has_turn = queue->running < TURNS_MAX;
    if (has_turn)
        queue->running++;
    else
        list_push_back(&queue->waiting, link);
    pthread_mutex_unlock(&queue->mutex);
    return has_turn;
}

bool retry_queue_leave(struct retry_queue *queue, struct list *link)
{
    bool was_waiting;

    pthread_mutex_lock(&queue->mutex);
    was_waiting = list_is_linked(link);
    list_remove(link);
    pthread_mutex_unlock(&queue->mutex);
    return was_waiting;
}

struct list *retry_queue_pass_on(struct retry_queue *queue)
{
    struct list *next;

    pthread_mutex_lock(&queue->mutex);
    next = list_pop_front(&queue->waiting);
    if (!next)
        queue->running--;
    pthread_mutex_unlock(&queue->mutex);
    return next;
}
