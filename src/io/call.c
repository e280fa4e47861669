/* SPDX-License-Identifier: Apache-2.0 */
/* Calls wait in a stack per shard that any thread may push to: mailboxes are for shards alone.
 *
 * Who pushes pokes the shard, and only a turn that was poked looks at the stack: without calls there is nothing
 * to pay for. */
#include "io/call.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/thread.h"
#include "io/shard.h"

#include <errno.h>

#define NS_PER_TURN 200000U

/* On the stack of who waits. Whoever takes the pointer out of the call, its end or the waiter that gives up,
 * decides who has the call from then on. */
struct call_waiter {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    bool has_ended;
};

/* ---- the way of a call ---- */

void call_go_on(struct call *call, struct shard *to, call_step *step)
{
    call->step = step;
    call->next = atomic_load_explicit(&to->posted_calls, memory_order_relaxed);
    /* Release: the shard that takes the stack sees what is in the calls. */
    while (!atomic_compare_exchange_weak_explicit(&to->posted_calls, &call->next, call,
                                                  memory_order_release, memory_order_relaxed))
        ;
    shard_poke(to);
}

/* The count goes up before the look, and the stop looks at the count after it has closed the door: a call that came
 * in is waited for. */
void call_start(struct call *call, struct shard *to, call_step *step)
{
    call->shards = to->set;
    atomic_fetch_add(&call->shards->calls, 1);
    if (atomic_load(&call->shards->takes_calls))
        call_go_on(call, to, step);
    else
        call_end(call, ERR_STOPPED);
}

void call_ignore_end(struct call *call)
{
    (void)call;
}

static void tell(struct call_waiter *waiter)
{
    pthread_mutex_lock(&waiter->mutex);
    waiter->has_ended = true;
    pthread_cond_signal(&waiter->changed);
    pthread_mutex_unlock(&waiter->mutex);
}

/* The last one lets the shards end. */
static void count_out(struct shard_set *shards)
{
    if (atomic_fetch_sub(&shards->calls, 1) == 1 && !atomic_load(&shards->takes_calls))
        for (uint16_t i = 0; i < shards->count; i++)
            shard_poke(shards->shards[i]);
}

void call_end(struct call *call, int status)
{
    struct shard_set *shards = call->shards;
    struct call_waiter *waiter;

    call->status = status;
    waiter = atomic_exchange(&call->waiter, NULL);
    if (waiter)
        tell(waiter);
    else
        call->ended(call);
    count_out(shards);
}

void calls_hold(struct shard *here)
{
    atomic_fetch_add(&here->set->calls, 1);
}

bool calls_try_hold(struct shard *here)
{
    calls_hold(here);
    if (atomic_load(&here->set->takes_calls))
        return true;
    calls_release(here);
    return false;
}

void calls_release(struct shard *here)
{
    count_out(here->set);
}

/* ---- waiting ---- */

static void waiter_init(struct call_waiter *waiter)
{
    pthread_mutex_init(&waiter->mutex, NULL);
    pthread_cond_init(&waiter->changed, NULL);
    waiter->has_ended = false;
}

static void waiter_fini(struct call_waiter *waiter)
{
    pthread_cond_destroy(&waiter->changed);
    pthread_mutex_destroy(&waiter->mutex);
}

/* Until it has ended, or (false) the time is over. */
static bool wait_until(struct call_waiter *waiter, uint64_t ns)
{
    bool has_time = true;
    bool has_ended;

    pthread_mutex_lock(&waiter->mutex);
    while (!waiter->has_ended && has_time)
        has_time = thread_wait_until(&waiter->changed, &waiter->mutex, ns);
    has_ended = waiter->has_ended;
    pthread_mutex_unlock(&waiter->mutex);
    return has_ended;
}

int call_wait(struct call *call, struct shard *to, call_step *step, uint32_t timeout_ms)
{
    uint64_t until_ns =
        timeout_ms == CALL_WAITS_ALWAYS ? UINT64_MAX : clock_mono_ns() + timeout_ms * 1000000ULL;
    struct call_waiter waiter;
    int rc = -ETIMEDOUT;

    BUG_ON(shard_current, "shard %u waits for a call", shard_current->id);
    waiter_init(&waiter);
    atomic_store_explicit(&call->waiter, &waiter, memory_order_relaxed);
    call_start(call, to, step);
    if (!wait_until(&waiter, until_ns)) {
        atomic_store_explicit(&call->is_given_up, true, memory_order_relaxed);
        if (atomic_exchange(&call->waiter, NULL))
            goto done;                         /* the call is not ours any more */
        (void)wait_until(&waiter, UINT64_MAX); /* it ends at this moment */
    }
    rc = call->status;
done:
    waiter_fini(&waiter);
    return rc;
}

/* ---- the turn ---- */

bool call_has_time(const struct shard *here)
{
    return clock_mono_ns() < here->calls_until_ns;
}

/* Behind those that the turns before left, in the order in which they came. */
static void take_posted(struct shard *shard)
{
    struct call *newest =
        atomic_exchange_explicit(&shard->posted_calls, NULL, memory_order_acquire);
    struct call *oldest = NULL;
    struct call **end = &shard->calls;

    while (newest) {
        struct call *call = newest;
        newest = call->next;
        call->next = oldest;
        oldest = call;
    }
    while (*end)
        end = &(*end)->next;
    *end = oldest;
}

void calls_run(struct shard *shard)
{
    take_posted(shard);
    shard->calls_until_ns = clock_mono_ns() + NS_PER_TURN;
    while (shard->calls) {
        struct call *call = shard->calls;
        shard->calls = call->next;
        call->step(call, shard);
        if (shard->calls && !call_has_time(shard)) {
            shard_poke(shard);
            return;
        }
    }
}
