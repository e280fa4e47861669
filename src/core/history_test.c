/* SPDX-License-Identifier: Apache-2.0 */
/* Histories by a clock of the test: what is kept, what is thinned out, and what each sample says. */
#include "core/history.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#define BEGIN 1000000U /* a tick; no multiple of any step */

struct fixture {
    struct history_store store;
    struct history *history;
};

static int set_up(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);

    history_store_init(&f->store, 1U << 20);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    history_free(f->history);
    assert_int_equal(f->store.bytes, 0);
    free(f);
    return 0;
}

static struct counters publishes(uint64_t count)
{
    return (struct counters){.values[COUNTER_PUBLISH] = count};
}

static bool add(struct fixture *f, uint64_t tick, uint64_t count)
{
    struct counters now = publishes(count);
    return history_add(f->history, BEGIN + tick, &now);
}

/* The only column. */
static uint64_t at(const struct fixture *f, uint64_t tick)
{
    return history_at(f->history, BEGIN + tick)[0];
}

static void an_idle_object_has_no_samples(void **state)
{
    struct fixture *f = *state;

    f->history = history_new(&f->store, HISTORY_HOUR, BEGIN, NULL);
    assert_false(add(f, 1, 0));
    assert_true(add(f, 2, 7));
    assert_int_equal(history_change(f->history, COUNTER_PUBLISH), 7);
    assert_false(add(f, 3, 7));
    assert_true(add(f, 100, 9));
    assert_int_equal(f->history->count, 3);
    assert_int_equal(history_change(f->history, COUNTER_PUBLISH), 2);
    assert_int_equal(at(f, 0), 0);
    assert_int_equal(at(f, 1), 0);
    assert_int_equal(at(f, 99), 7);
    assert_int_equal(at(f, 5000), 9);
    assert_int_equal(history_last(f->history, COUNTER_PUBLISH), 9);
    assert_int_equal(history_last(f->history, COUNTER_ACK), 0);
    assert_true(add(f, 100, 10)); /* once more in the same tick */
    assert_int_equal(f->history->count, 3);
    assert_int_equal(at(f, 100), 10);
}

static void a_counter_that_begins_anew_was_0(void **state)
{
    struct fixture *f = *state;
    struct counters now = publishes(50);

    now.values[COUNTER_READY] = 40;
    f->history = history_new(&f->store, HISTORY_HOUR, BEGIN, &now);
    assert_int_equal(history_change(f->history, COUNTER_PUBLISH), 0);
    now = publishes(3);
    now.values[COUNTER_READY] = 30;
    assert_true(history_add(f->history, BEGIN + 1, &now));
    assert_int_equal(history_change(f->history, COUNTER_PUBLISH), 3);
    assert_int_equal(history_change(f->history, COUNTER_READY), -10);
}

static void a_new_column_was_0_before(void **state)
{
    struct fixture *f = *state;
    struct counters now = publishes(5);

    f->history = history_new(&f->store, HISTORY_HOUR, BEGIN, NULL);
    assert_true(add(f, 1, 5));
    now.values[COUNTER_CONFIRM] = 4;
    now.values[COUNTER_PUBLISH_IN] = 3;
    assert_true(history_add(f->history, BEGIN + 2, &now));
    assert_int_equal(history_at(f->history, BEGIN + 1)[0], 0); /* PUBLISH_IN */
    assert_int_equal(history_at(f->history, BEGIN + 1)[1], 5); /* PUBLISH */
    assert_int_equal(history_at(f->history, BEGIN + 1)[2], 0); /* CONFIRM */
    assert_int_equal(history_change(f->history, COUNTER_CONFIRM), 4);
}

/* Each tick counts one: so a sample's value is its time. */
static void run(struct fixture *f, enum history_reach reach, uint64_t ticks)
{
    f->history = history_new(&f->store, reach, BEGIN, NULL);
    for (uint64_t tick = 1; tick <= ticks; tick++)
        assert_true(add(f, tick, tick));
}

/* All times that a chart with this step shows, up to an age, have their own sample. */
static void assert_exact(const struct fixture *f, uint64_t now, uint64_t step, uint64_t age)
{
    uint64_t last = (BEGIN + now) / step * step;

    for (uint64_t tick = last; tick + age >= last; tick -= step)
        assert_int_equal(at(f, tick - BEGIN), tick - BEGIN);
}

static void old_samples_are_thinned_out(void **state)
{
    struct fixture *f = *state;

    run(f, HISTORY_DAY, 40000);
    assert_exact(f, 40000, 1, 120);
    assert_exact(f, 40000, 12, 720);
    assert_exact(f, 40000, 120, 5760);
    assert_exact(f, 40000, 360, 17280 - 360);
    assert_in_range(f->history->capacity, 200, 400);
}

static void samples_have_an_end(void **state)
{
    struct fixture *f = *state;

    run(f, HISTORY_HOUR, 5000);
    assert_exact(f, 5000, 1, 120);
    assert_exact(f, 5000, 12, 720);
    assert_in_range(f->history->capacity, 181, 220);
    assert_in_range(f->store.bytes, 1, 4096);
}

static void with_too_little_memory_the_newest_stay(void **state)
{
    struct fixture *f = *state;

    f->store.limit_bytes = 600;
    run(f, HISTORY_HOUR, 1000);
    assert_in_range(f->store.bytes, 1, 600);
    assert_exact(f, 1000, 1, 12);
}

static void an_object_idle_for_long_keeps_its_last_sample(void **state)
{
    struct fixture *f = *state;

    run(f, HISTORY_HOUR, 100);
    assert_false(history_store_expire(&f->store, BEGIN + 800));
    assert_false(history_lacks_beginning(f->history));
    assert_true(history_store_expire(&f->store, BEGIN + 833));
    assert_true(history_lacks_beginning(f->history));
    assert_false(history_store_expire(&f->store, BEGIN + 833));
    assert_int_equal(f->history->count, 1);
    assert_int_equal(f->history->capacity, 1);
    assert_true(add(f, 2000, 101));
    assert_int_equal(history_change(f->history, COUNTER_PUBLISH), 1);
}

static void a_history_moves_to_another_store(void **state)
{
    struct fixture *f = *state;
    struct history_store other;
    uint64_t bytes;

    history_store_init(&other, 1U << 20);
    run(f, HISTORY_MINUTES, 10);
    bytes = f->store.bytes;
    history_leave(f->history);
    assert_int_equal(f->store.bytes, 0);
    history_enter(f->history, &other);
    assert_int_equal(other.bytes, bytes);
    assert_true(add(f, 11, 11));
    history_free(f->history);
    f->history = NULL;
    assert_int_equal(other.bytes, 0);
}

static void the_configuration_keeps_more(void **state)
{
    struct fixture *f = *state;

    f->store.retention[HISTORY_HOUR] = (struct sample_retention){{{.step = 6, .reach = 3000}}, 1};
    run(f, HISTORY_HOUR, 5000);
    assert_exact(f, 5000, 6, 2900);
    assert_false(history_store_expire(&f->store, BEGIN + 7000));
}

static void the_configuration_keeps_less(void **state)
{
    struct fixture *f = *state;

    f->store.retention[HISTORY_HOUR] = (struct sample_retention){{{.step = 1, .reach = 12}}, 1};
    run(f, HISTORY_HOUR, 500);
    assert_true(history_store_expire(&f->store, BEGIN + 700));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_idle_object_has_no_samples, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_counter_that_begins_anew_was_0, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_new_column_was_0_before, set_up, tear_down),
        cmocka_unit_test_setup_teardown(old_samples_are_thinned_out, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_configuration_keeps_more, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_configuration_keeps_less, set_up, tear_down),
        cmocka_unit_test_setup_teardown(samples_have_an_end, set_up, tear_down),
        cmocka_unit_test_setup_teardown(with_too_little_memory_the_newest_stay, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_object_idle_for_long_keeps_its_last_sample, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_history_moves_to_another_store, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
