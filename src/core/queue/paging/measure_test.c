/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of measure.c: the same sums, whether messages are in memory or not. */
#include "core/queue/paging/measure.h"

#include "core/queue/paging/paging_fixture.h"

static struct queue_measure measure(const struct paging *p, uint32_t *steps)
{
    struct queue_measure result = {0};

    *steps = 1;
    while (queue_measure(p->f.queue, &result))
        ++*steps;
    return result;
}

static void test_sums(void **state)
{
    struct paging p;
    struct fake fake;
    struct queue_measure all;
    uint32_t steps;
    (void)state;

    begin(&p);
    all = measure(&p, &steps);
    assert_int_equal(all.ready_bytes + all.unacked_bytes + all.persistent, 0);
    put(&p, 300, 50, 0);
    fake_consume(&p.f, &fake, (struct consumer_settings){.prefetch = 130});
    turns(&p);
    all = measure(&p, &steps);
    assert_int_equal(all.ready_bytes, 170 * 50);
    assert_int_equal(all.unacked_bytes, 130 * 50);
    assert_int_equal(all.ready_in_memory, 170);
    assert_int_equal(all.unacked_in_memory, 130);
    assert_int_equal(all.bytes_in_memory, 300 * 50);
    assert_int_equal(all.persistent, 300);
    assert_int_equal(all.persistent_bytes, 300 * 50);
    assert_true(all.memory > 300 * 50 + 3 * sizeof(struct message[ENTRIES_PER_CHUNK]));
    consumer_cancel(fake.consumer);
    page_out(&p); /* two pages, and the chunk that is still being filled */
    assert_counts(&p, 170, 130, 2);
    all = measure(&p, &steps);
    assert_int_equal(all.ready_bytes, 170 * 50);
    assert_int_equal(all.unacked_bytes, 130 * 50);
    assert_int_equal(all.persistent, 300);
    assert_int_equal(all.persistent_bytes, 300 * 50);
    assert_int_equal(all.ready_in_memory + all.unacked_in_memory + all.bytes_in_memory, 0);
    assert_true(all.memory < 2 * sizeof(struct message[ENTRIES_PER_CHUNK]));
    (void)settle_all(&p, &fake, 0, 130, QUEUE_SETTLE_ACK);
    end(&p);
}

static void test_a_long_queue_takes_steps(void **state)
{
    struct paging p;
    uint32_t steps;
    (void)state;

    begin(&p);
    put(&p, 100 * ENTRIES_PER_CHUNK, 10, 0);
    assert_int_equal(measure(&p, &steps).ready_bytes, 100 * ENTRIES_PER_CHUNK * 10);
    assert_true(steps > 3);
    end(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_sums),
        cmocka_unit_test(test_a_long_queue_takes_steps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
