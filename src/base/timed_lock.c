/* SPDX-License-Identifier: Apache-2.0 */
/* A waiter that times out looks at the lock once more, so the signal of a release is never wasted. */
#include "base/timed_lock.h"

#include "base/clock.h"

void timed_lock_init(struct timed_lock *lock)
{
    pthread_mutex_init(&lock->mutex, NULL);
    pthread_cond_init(&lock->released, NULL);
    lock->is_held = false;
}

void timed_lock_fini(struct timed_lock *lock)
{
    pthread_cond_destroy(&lock->released);
    pthread_mutex_destroy(&lock->mutex);
}

bool timed_lock_acquire(struct timed_lock *lock, uint32_t timeout_ms)
{
    uint64_t deadline_ns = clock_mono_ns() + timeout_ms * 1000000ULL;
    bool may_wait = timeout_ms > 0;
    bool was_free;

    pthread_mutex_lock(&lock->mutex);
    while (lock->is_held && may_wait)
        may_wait = thread_wait_until(&lock->released, &lock->mutex, deadline_ns);
    was_free = !lock->is_held;
    lock->is_held = true;
    pthread_mutex_unlock(&lock->mutex);
    return was_free;
}

void timed_lock_release(struct timed_lock *lock)
{
    pthread_mutex_lock(&lock->mutex);
    lock->is_held = false;
    pthread_cond_signal(&lock->released);
    pthread_mutex_unlock(&lock->mutex);
}
