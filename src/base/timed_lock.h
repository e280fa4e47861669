/* SPDX-License-Identifier: Apache-2.0 */
/* A lock for which a thread waits only a limited time. pthread_mutex_timedlock follows the wall clock, which may step, and
 * ThreadSanitizer does not know pthread_mutex_clocklock. */
#ifndef TOKKI_BASE_TIMED_LOCK_H
#define TOKKI_BASE_TIMED_LOCK_H

#include "base/thread.h"

struct timed_lock {
    pthread_mutex_t mutex;
    pthread_cond_t released;
    bool is_held;
};

void timed_lock_init(struct timed_lock *lock);
void timed_lock_fini(struct timed_lock *lock);

/* Returns false if the lock is still held after `timeout_ms`, which may be 0. */
MUST_CHECK bool timed_lock_acquire(struct timed_lock *lock, uint32_t timeout_ms);
void timed_lock_release(struct timed_lock *lock);

#endif
