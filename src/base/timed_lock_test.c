/* SPDX-License-Identifier: Apache-2.0 */
/* These tests check that a timed lock has one holder, and that a wait for it ends. */
#include "base/timed_lock.h"

#include "base/clock.h"

#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define THREADS 4U
#define ROUNDS 50U

struct counter {
    struct timed_lock lock;
    unsigned value;
};

static void a_wait_for_a_held_lock_times_out(void **state)
{
    uint64_t start_ms = clock_mono_ms();
    struct timed_lock lock;

    timed_lock_init(&lock);
    assert_true(timed_lock_acquire(&lock, 0));
    assert_false(timed_lock_acquire(&lock, 5));
    assert_true(clock_mono_ms() >= start_ms + 5);
    assert_false(timed_lock_acquire(&lock, 0));
    timed_lock_release(&lock);
    assert_true(timed_lock_acquire(&lock, 0));
    timed_lock_release(&lock);
    timed_lock_fini(&lock);
}

static void *count(void *arg)
{
    struct counter *counter = arg;

    for (unsigned i = 0; i < ROUNDS && timed_lock_acquire(&counter->lock, UINT32_MAX); i++) {
        unsigned value = counter->value;

        sched_yield();
        counter->value = value + 1;
        timed_lock_release(&counter->lock);
    }
    return NULL;
}

static void waiting_threads_get_the_lock_one_at_a_time(void **state)
{
    struct counter counter = {0};
    pthread_t threads[THREADS];

    timed_lock_init(&counter.lock);
    for (unsigned i = 0; i < THREADS; i++)
        assert_int_equal(thread_start(&threads[i], "test", count, &counter), 0);
    for (unsigned i = 0; i < THREADS; i++)
        pthread_join(threads[i], NULL);
    assert_int_equal(counter.value, THREADS * ROUNDS);
    timed_lock_fini(&counter.lock);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_wait_for_a_held_lock_times_out),
        cmocka_unit_test(waiting_threads_get_the_lock_one_at_a_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
