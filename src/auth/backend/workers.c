/* SPDX-License-Identifier: Apache-2.0 */
/* A queue of work for each owner, and the threads that empty these queues in turns. */
#include "auth/backend/workers.h"

#include "base/id_map.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/thread.h"

#include <pthread.h>

/* One owner's work. Owner: the workers. Thread: any, under their mutex. Freed by: end_work, when none waits or runs. */
struct share {
    struct list turn; /* linked while work waits and the owner may have another thread */
    uint64_t owner;
    struct work *first;
    struct work *last;
    uint32_t running;
};

/* All work that may use the reserve, or all other work. */
struct work_class {
    struct id_map shares; /* by owner */
    struct list turns;
    uint32_t running;
    uint32_t most;
};

/* Owner: a backend. Thread: any. Freed by: workers_free. */
struct workers {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    struct workers_limits limits;

    /* Under the mutex. */
    struct work_class classes[2]; /* by may_use_reserve */
    bool is_reserve_next;         /* the classes take turns, too */
    uint32_t idle;
    bool stops;
    uint32_t count;
    pthread_t threads[];
};

static void *run(void *arg);

/* ---- under the mutex ---- */

static void offer_turn(const struct workers *workers, struct work_class *class, struct share *share)
{
    if (share->first && share->running < workers->limits.share && !list_is_linked(&share->turn))
        list_push_back(&class->turns, &share->turn);
}

/* NULL: no work may begin now. */
static struct work_class *next_class(struct workers *workers)
{
    for (unsigned i = 0; i < ARRAY_LEN(workers->classes); i++) {
        struct work_class *class = &workers->classes[i ^ workers->is_reserve_next];
        if (!list_is_empty(&class->turns) && class->running < class->most)
            return class;
    }
    return NULL;
}

/* Finds a thread for the next work, if there is any. That thread does the same when it begins. */
static void call_thread(struct workers *workers)
{
    if (!next_class(workers))
        return;
    if (workers->idle > 0)
        pthread_cond_signal(&workers->changed);
    else if (!workers->stops && workers->count < workers->limits.most &&
             thread_start(&workers->threads[workers->count], "auth-worker", run, workers) == 0)
        workers->count++;
}

static void end_work(const struct workers *workers, struct work_class *class, struct share *share)
{
    class->running--;
    share->running--;
    if (share->first || share->running > 0)
        offer_turn(workers, class, share);
    else
        mem_free(id_map_remove(&class->shares, share->owner));
}

/* It releases the mutex while the work runs. */
static void run_next(struct workers *workers, struct work_class *class)
{
    struct share *share = CONTAINER_OF(list_pop_front(&class->turns), struct share, turn);
    struct work *work = share->first;

    share->first = work->next;
    share->running++;
    class->running++;
    workers->is_reserve_next = !work->may_use_reserve;
    offer_turn(workers, class, share);
    call_thread(workers);
    pthread_mutex_unlock(&workers->mutex);
    work->run(work);
    pthread_mutex_lock(&workers->mutex);
    end_work(workers, class, share);
}

static void queue(struct workers *workers, struct work *work)
{
    struct work_class *class = &workers->classes[work->may_use_reserve];
    struct share *share = id_map_find(&class->shares, work->owner);

    if (!share) {
        share = mem_alloc_zero(sizeof *share);
        share->owner = work->owner;
        list_init(&share->turn);
        id_map_add(&class->shares, work->owner, share);
    }
    work->next = NULL;
    if (share->first)
        share->last->next = work;
    else
        share->first = work;
    share->last = work;
    offer_turn(workers, class, share);
    call_thread(workers);
}

/* ---- the threads ---- */

/* At the end, work that waits for its share is left to the threads that hold this share. */
static void *run(void *arg)
{
    struct workers *workers = arg;

    pthread_mutex_lock(&workers->mutex);
    for (;;) {
        struct work_class *class = next_class(workers);
        if (class) {
            run_next(workers, class);
            continue;
        }
        if (workers->stops)
            break;
        workers->idle++;
        pthread_cond_wait(&workers->changed, &workers->mutex);
        workers->idle--;
    }
    pthread_mutex_unlock(&workers->mutex);
    return NULL;
}

struct workers *workers_new(struct workers_limits limits)
{
    struct workers *workers =
        mem_alloc_zero(sizeof *workers + limits.most * sizeof workers->threads[0]);

    pthread_mutex_init(&workers->mutex, NULL);
    pthread_cond_init(&workers->changed, NULL);
    workers->limits = limits;
    for (size_t i = 0; i < ARRAY_LEN(workers->classes); i++)
        list_init(&workers->classes[i].turns);
    workers->classes[false].most = limits.most - limits.reserve;
    workers->classes[true].most = limits.most;
    workers->count = 1;
    if (thread_start(&workers->threads[0], "auth-worker", run, workers) != 0) {
        workers_free(workers);
        return NULL;
    }
    return workers;
}

void workers_put(struct workers *workers, struct work *work)
{
    bool stops;

    pthread_mutex_lock(&workers->mutex);
    stops = workers->stops;
    if (!stops)
        queue(workers, work);
    pthread_mutex_unlock(&workers->mutex);
    if (stops)
        work->run(work);
}

void workers_stop(struct workers *workers)
{
    pthread_mutex_lock(&workers->mutex);
    workers->stops = true;
    pthread_cond_broadcast(&workers->changed);
    pthread_mutex_unlock(&workers->mutex);
    for (uint32_t i = 0; i < workers->count; i++)
        pthread_join(workers->threads[i], NULL);
}

void workers_free(struct workers *workers)
{
    if (!workers)
        return;
    for (size_t i = 0; i < ARRAY_LEN(workers->classes); i++)
        mem_free(workers->classes[i].shares.slots);
    pthread_cond_destroy(&workers->changed);
    pthread_mutex_destroy(&workers->mutex);
    mem_free(workers);
}
