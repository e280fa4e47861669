/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of the time that consumers get back after a wait for replication. */
#include "core/queue/model/consumer_wait.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define START_MS 100000U

/* A consumer waits from `from_ms` for a commit, and is busy after it. Returns the time of the commit. */
static uint64_t wait_for_commit(struct consumer_wait *wait, uint64_t from_ms, uint64_t took_ms)
{
    consumer_wait_note(wait, true, false, from_ms);
    consumer_wait_note_commit(wait, took_ms, from_ms + took_ms);
    consumer_wait_note(wait, false, false, from_ms + took_ms);
    return from_ms + took_ms;
}

static void test_expiry_runs_behind_until_the_catch_up_ends(void **state)
{
    struct consumer_wait wait = {0};
    uint64_t now_ms = wait_for_commit(&wait, START_MS, 1000);
    (void)state;

    assert_int_equal(consumer_wait_expiry_time(&wait, now_ms), START_MS);
    assert_int_equal(consumer_wait_expiry_time(&wait, now_ms + 1999), START_MS + 1999);
    assert_int_equal(consumer_wait_expiry_time(&wait, now_ms + 2000), now_ms + 2000);
}

static void test_a_new_consumer_ends_only_the_delay_of_expiry(void **state)
{
    struct consumer_wait wait = {0};
    uint64_t now_ms = wait_for_commit(&wait, START_MS, 1000);
    (void)state;

    consumer_wait_drop_delay(&wait);
    assert_int_equal(consumer_wait_expiry_time(&wait, now_ms), now_ms);
    assert_true(consumer_wait_is_catching_up(&wait, now_ms));
}

/* Under a steady flow a consumer always waits for the next commit. */
static void test_only_a_slow_commit_that_a_consumer_awaits_counts(void **state)
{
    struct consumer_wait wait = {0};
    (void)state;

    consumer_wait_note_commit(&wait, 4000, START_MS);
    assert_false(consumer_wait_is_catching_up(&wait, START_MS));
    consumer_wait_note(&wait, true, false, START_MS);
    consumer_wait_note_commit(&wait, 4000, START_MS + 10);
    assert_false(consumer_wait_is_catching_up(&wait, START_MS + 10));
    consumer_wait_note_commit(&wait, 5, START_MS + 9000);
    assert_false(consumer_wait_is_catching_up(&wait, START_MS + 9000));
}

static void test_a_disk_that_stays_slow_lifts_the_limit_half_of_the_time_at_most(void **state)
{
    struct consumer_wait wait = {0};
    uint64_t now_ms = START_MS;
    uint32_t lifted = 0;
    (void)state;

    for (uint32_t i = 0; i < 100; i++) {
        now_ms = wait_for_commit(&wait, now_ms, 300);
        lifted += consumer_wait_is_catching_up(&wait, now_ms);
    }
    assert_int_equal(lifted, 50);
}

static void test_a_long_outage_is_not_made_up_for_in_full(void **state)
{
    struct consumer_wait wait = {0};
    uint64_t now_ms;
    (void)state;

    consumer_wait_note(&wait, true, true, START_MS);
    assert_true(consumer_wait_is_short_pause(&wait, START_MS + 4999));
    assert_false(consumer_wait_is_short_pause(&wait, START_MS + 5000));
    now_ms = wait_for_commit(&wait, START_MS, 60000);
    assert_int_equal(consumer_wait_expiry_time(&wait, now_ms), now_ms - 15000);
    assert_false(consumer_wait_is_catching_up(&wait, now_ms + 10000));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_expiry_runs_behind_until_the_catch_up_ends),
        cmocka_unit_test(test_a_new_consumer_ends_only_the_delay_of_expiry),
        cmocka_unit_test(test_only_a_slow_commit_that_a_consumer_awaits_counts),
        cmocka_unit_test(test_a_disk_that_stays_slow_lifts_the_limit_half_of_the_time_at_most),
        cmocka_unit_test(test_a_long_outage_is_not_made_up_for_in_full),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
