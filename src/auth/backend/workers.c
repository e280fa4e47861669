/* SPDX-License-Identifier: Apache-2.0 */
/* A queue of work for each owner, and the threads that empty these queues in turns.
 *
 * Work counts either against the quota of its class or against that of the burst. So owners whose work hangs in a burst
 * leave the others as much of their class as they would without one. */
#include "auth/backend/workers.h"

#include "base/clock.h"
#include "base/descriptors.h"
#include "base/id_map.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/thread.h"

#include <pthread.h>

/* A burst begins when work has been waiting for this long. A fast server has caught up by then, and is spared hundreds of
 * new connections. */
#define BURST_DELAY_NS 250000000ULL
/* The threads of a burst end when it has begun no work for this long. */
#define BURST_LINGER_NS 5000000000ULL

/* A limit on the work that runs at a time, and the owners who wait for their turn under that limit. */
struct quota {
    struct list turns; /* of seats */
    uint32_t running;
    uint32_t most;
    uint32_t most_of_owner;
};

/* One owner's use of one quota. */
struct seat {
    struct list turn; /* linked while work waits and the owner may have another thread */
    struct quota *quota;
    struct share *share;
    uint32_t running;
};

/* One owner's work. Owner: the workers. Thread: any, under their mutex. Freed by: run_next, when none waits or runs. */
struct share {
    uint64_t owner;
    struct work *first;
    struct work *last;
    struct seat in_class;
    struct seat in_burst;
};

/* All work that may use the reserve, or all other work. */
struct work_class {
    struct id_map shares; /* by owner */
    struct quota quota;
};

/* Owner: a backend. Thread: any. Freed by: workers_free. */
struct workers {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    pthread_cond_t ended; /* The last thread has ended. */
    struct workers_limits limits;

    /* Under the mutex. */
    struct work_class classes[2]; /* by may_use_reserve */
    bool is_reserve_next;         /* the classes take turns, too */
    struct quota burst;
    uint64_t burst_due_ns;  /* The burst may begin work from then on. */
    uint64_t burst_over_ns; /* Threads beyond limits.most end from then on. */
    uint32_t idle;          /* These threads wait, or are starting. */
    bool stops;
    uint32_t count;
    bool has_unjoined;
    pthread_t unjoined; /* This thread has ended last. The next one that ends joins it. */
};

static void *run(void *arg);

/* ---- under the mutex ---- */

static void update_turn(struct seat *seat)
{
    if (!seat->share->first || seat->running >= seat->quota->most_of_owner)
        list_remove(&seat->turn);
    else if (!list_is_linked(&seat->turn))
        list_push_back(&seat->quota->turns, &seat->turn);
}

static void update_turns(struct share *share)
{
    update_turn(&share->in_class);
    update_turn(&share->in_burst);
}

static bool has_turn(const struct quota *quota)
{
    return !list_is_empty(&quota->turns) && quota->running < quota->most;
}

/* NULL: no work may begin now, except in the burst. */
static struct quota *next_class(struct workers *workers)
{
    if (workers->classes[false].quota.running + workers->classes[true].quota.running >=
        workers->limits.most)
        return NULL;
    for (unsigned i = 0; i < ARRAY_LEN(workers->classes); i++) {
        struct quota *quota = &workers->classes[i ^ workers->is_reserve_next].quota;
        if (has_turn(quota))
            return quota;
    }
    return NULL;
}

/* NULL: no work may begin now. A burst pauses while clients get no descriptors, because the rest is the node's reserve. */
static struct quota *next_quota(struct workers *workers, uint64_t now_ns)
{
    struct quota *quota = next_class(workers);

    if (quota || !has_turn(&workers->burst) || now_ns < workers->burst_due_ns)
        return quota;
    if (!descriptor_suffices_for_client()) {
        workers->burst_due_ns = now_ns + BURST_DELAY_NS;
        return NULL;
    }
    workers->burst_over_ns = now_ns + BURST_LINGER_NS;
    return &workers->burst;
}

static bool start_thread(struct workers *workers)
{
    pthread_t thread;

    if (thread_start(&thread, "auth-worker", run, workers) != 0)
        return false;
    workers->count++;
    workers->idle++;
    return true;
}

/* Finds a thread for the next work, if there is any. That thread does the same when it begins. */
static void call_thread(struct workers *workers)
{
    if (!next_class(workers) && !has_turn(&workers->burst))
        return;
    if (workers->idle > 0)
        pthread_cond_signal(&workers->changed);
    else if (!workers->stops && workers->count < workers->limits.most + workers->limits.burst)
        (void)start_thread(workers); /* Without a new thread, the work waits for a running one. */
}

/* It releases the mutex while the work runs. */
static void run_next(struct workers *workers, struct quota *quota)
{
    struct seat *seat = CONTAINER_OF(list_pop_front(&quota->turns), struct seat, turn);
    struct share *share = seat->share;
    struct work *work = share->first;
    struct work_class *class = &workers->classes[work->may_use_reserve];

    share->first = work->next;
    seat->running++;
    quota->running++;
    if (quota == &class->quota)
        workers->is_reserve_next = !work->may_use_reserve;
    update_turns(share);
    call_thread(workers);
    pthread_mutex_unlock(&workers->mutex);
    work->run(work);
    pthread_mutex_lock(&workers->mutex);
    quota->running--;
    seat->running--;
    update_turns(share);
    if (!share->first && share->in_class.running == 0 && share->in_burst.running == 0)
        mem_free(id_map_remove(&class->shares, share->owner));
}

static void seat_init(struct seat *seat, struct share *share, struct quota *quota)
{
    *seat = (struct seat){.quota = quota, .share = share};
    list_init(&seat->turn);
}

static void queue(struct workers *workers, struct work *work)
{
    struct work_class *class = &workers->classes[work->may_use_reserve];
    struct share *share = id_map_find(&class->shares, work->owner);

    if (!share) {
        share = mem_alloc_zero(sizeof *share);
        share->owner = work->owner;
        seat_init(&share->in_class, share, &class->quota);
        seat_init(&share->in_burst, share, &workers->burst);
        id_map_add(&class->shares, work->owner, share);
    }
    work->next = NULL;
    if (share->first)
        share->last->next = work;
    else
        share->first = work;
    share->last = work;
    if (list_is_empty(&workers->burst.turns))
        workers->burst_due_ns = clock_mono_ns() + BURST_DELAY_NS;
    update_turns(share);
    call_thread(workers);
}

/* Returns false if the calling thread is not needed any more. */
static bool await_work(struct workers *workers, uint64_t now_ns)
{
    bool is_extra = workers->count > workers->limits.most;
    bool awaits_burst = has_turn(&workers->burst);

    if (workers->stops || (is_extra && !awaits_burst && now_ns >= workers->burst_over_ns))
        return false;
    workers->idle++;
    if (awaits_burst || is_extra)
        thread_wait_until(&workers->changed, &workers->mutex,
                          awaits_burst ? workers->burst_due_ns : workers->burst_over_ns);
    else
        pthread_cond_wait(&workers->changed, &workers->mutex);
    workers->idle--;
    return true;
}

/* ---- the threads ---- */

/* At the end, work that waits for its share is left to the threads that hold this share. */
static void *run(void *arg)
{
    struct workers *workers = arg;
    pthread_t previous;
    bool has_previous;

    pthread_mutex_lock(&workers->mutex);
    workers->idle--;
    for (;;) {
        uint64_t now_ns = clock_mono_ns();
        struct quota *quota = next_quota(workers, now_ns);
        if (quota)
            run_next(workers, quota);
        else if (!await_work(workers, now_ns))
            break;
    }
    has_previous = workers->has_unjoined;
    previous = workers->unjoined;
    workers->has_unjoined = true;
    workers->unjoined = pthread_self();
    if (--workers->count == 0)
        pthread_cond_signal(&workers->ended);
    pthread_mutex_unlock(&workers->mutex);
    if (has_previous)
        pthread_join(previous, NULL);
    return NULL;
}

static void quota_init(struct quota *quota, uint32_t most, uint32_t most_of_owner)
{
    *quota = (struct quota){.most = most, .most_of_owner = most_of_owner};
    list_init(&quota->turns);
}

struct workers *workers_new(struct workers_limits limits)
{
    struct workers *workers = mem_alloc_zero(sizeof *workers);
    bool has_started;

    pthread_mutex_init(&workers->mutex, NULL);
    pthread_cond_init(&workers->changed, NULL);
    pthread_cond_init(&workers->ended, NULL);
    workers->limits = limits;
    quota_init(&workers->classes[false].quota, limits.most - limits.reserve, limits.share);
    quota_init(&workers->classes[true].quota, limits.most, limits.share);
    quota_init(&workers->burst, limits.burst, (limits.burst + 1) / 2);
    pthread_mutex_lock(&workers->mutex);
    has_started = start_thread(workers);
    pthread_mutex_unlock(&workers->mutex);
    if (!has_started) {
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
    bool has_unjoined;

    pthread_mutex_lock(&workers->mutex);
    workers->stops = true;
    pthread_cond_broadcast(&workers->changed);
    while (workers->count > 0)
        pthread_cond_wait(&workers->ended, &workers->mutex);
    has_unjoined = workers->has_unjoined;
    workers->has_unjoined = false;
    pthread_mutex_unlock(&workers->mutex);
    if (has_unjoined)
        pthread_join(workers->unjoined, NULL);
}

void workers_free(struct workers *workers)
{
    if (!workers)
        return;
    for (size_t i = 0; i < ARRAY_LEN(workers->classes); i++)
        mem_free(workers->classes[i].shares.slots);
    pthread_cond_destroy(&workers->ended);
    pthread_cond_destroy(&workers->changed);
    pthread_mutex_destroy(&workers->mutex);
    mem_free(workers);
}
