/* SPDX-License-Identifier: Apache-2.0 */
/* A queue of work for each owner, and the threads that empty these queues in turns.
 *
 * Work counts either against the quota of its class or against that of the burst. So owners whose work hangs in a burst
 * leave the others as much of their class as they would without one. Renewals wait apart from an owner's other work, so
 * whatever exists twice below is indexed by `is_renewal`. */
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
    struct list turns[2]; /* of struct turn */
    uint32_t running[2];
    uint32_t most;
    uint32_t most_of_owner;
};

/* One owner's use of one quota. */
struct seat {
    struct turn {
        struct list link; /* linked while work waits and the owner may have another thread */
        struct seat *seat;
    } turns[2];
    struct quota *quota;
    struct share *share;
    uint32_t running[2];
};

/* One owner's work. Owner: the workers. Thread: any, under their mutex. Freed by: run_next, when none waits or runs. */
struct share {
    uint64_t owner;
    struct work *first[2];
    struct work *last[2];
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
    bool is_renewal_next;         /* and so do renewals and other work */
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

static bool has_room(const uint32_t running[2], uint32_t most, bool is_renewal)
{
    return running[false] + running[true] < most &&
           (!is_renewal || running[true] < most - most / 4);
}

static void update_turn(struct seat *seat, bool is_renewal)
{
    struct list *link = &seat->turns[is_renewal].link;

    if (!seat->share->first[is_renewal] ||
        !has_room(seat->running, seat->quota->most_of_owner, is_renewal))
        list_remove(link);
    else if (!list_is_linked(link))
        list_push_back(&seat->quota->turns[is_renewal], link);
}

static void update_turns(struct share *share)
{
    for (unsigned i = 0; i < 2; i++) {
        update_turn(&share->in_class, i);
        update_turn(&share->in_burst, i);
    }
}

/* `shared` is what runs under `most`, which is a limit of this quota and others. NULL: no work of the quota may begin. */
static struct turn *next_in(const struct workers *workers, const struct quota *quota,
                            const uint32_t shared[2], uint32_t most)
{
    for (unsigned i = 0; i < 2; i++) {
        bool is_renewal = i ^ workers->is_renewal_next;

        if (!list_is_empty(&quota->turns[is_renewal]) &&
            has_room(quota->running, quota->most, is_renewal) && has_room(shared, most, is_renewal))
            return CONTAINER_OF(quota->turns[is_renewal].next, struct turn, link);
    }
    return NULL;
}

static struct turn *next_in_burst(const struct workers *workers)
{
    return next_in(workers, &workers->burst, workers->burst.running, workers->burst.most);
}

/* NULL: no work may begin now, except in the burst. */
static struct turn *next_in_classes(const struct workers *workers)
{
    const uint32_t *without = workers->classes[false].quota.running;
    const uint32_t *with = workers->classes[true].quota.running;
    const uint32_t running[] = {without[false] + with[false], without[true] + with[true]};
    struct turn *turn = NULL;

    for (unsigned i = 0; !turn && i < ARRAY_LEN(workers->classes); i++)
        turn = next_in(workers, &workers->classes[i ^ workers->is_reserve_next].quota, running,
                       workers->limits.most);
    return turn;
}

/* NULL: no work may begin now. A burst pauses while clients get no descriptors, because the rest is the node's reserve. */
static struct turn *next_turn(struct workers *workers, uint64_t now_ns)
{
    struct turn *turn = next_in_classes(workers);

    if (turn || !next_in_burst(workers) || now_ns < workers->burst_due_ns)
        return turn;
    if (!descriptor_suffices_for_client()) {
        workers->burst_due_ns = now_ns + BURST_DELAY_NS;
        return NULL;
    }
    workers->burst_over_ns = now_ns + BURST_LINGER_NS;
    return next_in_burst(workers);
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
    if (!next_in_classes(workers) && !next_in_burst(workers))
        return;
    if (workers->idle > 0)
        pthread_cond_signal(&workers->changed);
    else if (!workers->stops && workers->count < workers->limits.most + workers->limits.burst)
        (void)start_thread(workers); /* Without a new thread, the work waits for a running one. */
}

static bool is_unused(const struct share *share)
{
    for (unsigned i = 0; i < 2; i++)
        if (share->first[i] || share->in_class.running[i] > 0 || share->in_burst.running[i] > 0)
            return false;
    return true;
}

/* It releases the mutex while the work runs. */
static void run_next(struct workers *workers, struct turn *turn)
{
    struct seat *seat = turn->seat;
    bool is_renewal = turn == &seat->turns[true];
    struct quota *quota = seat->quota;
    struct share *share = seat->share;
    struct work *work = share->first[is_renewal];
    struct work_class *class = &workers->classes[work->may_use_reserve];

    list_remove(&turn->link);
    share->first[is_renewal] = work->next;
    seat->running[is_renewal]++;
    quota->running[is_renewal]++;
    if (quota == &class->quota)
        workers->is_reserve_next = !work->may_use_reserve;
    workers->is_renewal_next = !is_renewal;
    update_turns(share);
    call_thread(workers);
    pthread_mutex_unlock(&workers->mutex);
    work->run(work);
    pthread_mutex_lock(&workers->mutex);
    quota->running[is_renewal]--;
    seat->running[is_renewal]--;
    update_turns(share);
    if (is_unused(share))
        mem_free(id_map_remove(&class->shares, share->owner));
}

static void seat_init(struct seat *seat, struct share *share, struct quota *quota)
{
    *seat = (struct seat){.quota = quota, .share = share};
    for (unsigned i = 0; i < 2; i++) {
        seat->turns[i].seat = seat;
        list_init(&seat->turns[i].link);
    }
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
    if (share->first[work->is_renewal])
        share->last[work->is_renewal]->next = work;
    else
        share->first[work->is_renewal] = work;
    share->last[work->is_renewal] = work;
    if (list_is_empty(&workers->burst.turns[false]) && list_is_empty(&workers->burst.turns[true]))
        workers->burst_due_ns = clock_mono_ns() + BURST_DELAY_NS;
    update_turns(share);
    call_thread(workers);
}

/* Returns false if the calling thread is not needed any more. */
static bool await_work(struct workers *workers, uint64_t now_ns)
{
    bool is_extra = workers->count > workers->limits.most;
    bool awaits_burst = next_in_burst(workers) != NULL;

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
        struct turn *turn = next_turn(workers, now_ns);
        if (turn)
            run_next(workers, turn);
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
    list_init(&quota->turns[false]);
    list_init(&quota->turns[true]);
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
