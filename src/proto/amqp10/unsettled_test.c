/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of unsettled deliveries, against a plain array. */
#include "proto/amqp10/unsettled.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define DELIVERIES 4000U
#define FIRST_ID (UINT32_MAX - DELIVERIES / 2)
#define HANDLES 3U

struct model {
    struct unsettled real;
    unsigned seed;
    uint64_t tags[DELIVERIES]; /* by id - FIRST_ID; 0: settled */
    uint32_t handles[DELIVERIES];
    uint32_t count;
    uint64_t taken[DELIVERIES];
    uint32_t taken_count;
};

static uint32_t below(struct model *m, uint32_t end)
{
    return (uint32_t)rand_r(&m->seed) % end;
}

static void note(void *context, uint64_t tag)
{
    struct model *m = context;

    m->taken[m->taken_count++] = tag;
}

static void add_some(struct model *m)
{
    uint32_t handle = below(m, HANDLES + 1); /* the last one sends settled */
    uint64_t drift = 1 + below(m, 2) * DELIVERIES;

    for (uint32_t n = below(m, below(m, 4) ? 4 : 150); n > 0 && m->count < DELIVERIES; n--) {
        uint64_t tag = handle < HANDLES ? m->count + drift : 0;
        assert_int_equal(tag ? unsettled_add(&m->real, handle, tag) : unsettled_skip(&m->real),
                         FIRST_ID + m->count);
        m->handles[m->count] = handle;
        m->tags[m->count++] = tag;
    }
}

static void assert_taken(struct model *m, uint32_t first, uint32_t count, uint32_t handle)
{
    uint32_t found = 0;

    for (uint32_t i = 0; i < m->count; i++) {
        if (m->tags[i] != 0 && (i - first < count || m->handles[i] == handle)) {
            assert_int_equal(m->taken[found++], m->tags[i]);
            m->tags[i] = 0;
        }
    }
    assert_int_equal(m->taken_count, found);
    m->taken_count = 0;
}

/* Some ranges begin before the first id, or behind the last. */
static void take_some(struct model *m)
{
    uint32_t first = below(m, m->count + 20) - 10;
    uint32_t count = 1 + below(m, below(m, 4) ? 2 : 300);
    uint32_t handle = below(m, 30 * HANDLES);

    unsettled_take(&m->real, FIRST_ID + first, count, note, m);
    assert_taken(m, first, count, HANDLES);
    unsettled_take_link(&m->real, handle, note, m);
    assert_taken(m, 0, 0, handle);
}

static void any_order_across_the_wrap(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < 40; seed++) {
        uint64_t bytes = 0;
        struct model m = {.real = {.next_id = FIRST_ID, .counted_bytes = &bytes}, .seed = seed};
        while (m.count < DELIVERIES) {
            add_some(&m);
            take_some(&m);
        }
        unsettled_take(&m.real, FIRST_ID, INT32_MAX, note, &m);
        assert_taken(&m, 0, DELIVERIES, HANDLES);
        assert_int_equal(m.real.count, 0);
        unsettled_fini(&m.real);
        assert_int_equal(bytes, 0);
    }
}

static void ignore(void *context, uint64_t tag)
{
    (void)context;
    (void)tag;
}

static void one_old_delivery_keeps_no_memory(void **state)
{
    uint64_t bytes = 0;
    struct unsettled unsettled = {.counted_bytes = &bytes};

    (void)state;
    for (uint32_t i = 0; i < 100000; i++)
        unsettled_add(&unsettled, 0, i);
    assert_in_range(bytes, 50000, 100000);
    for (uint32_t i = 1; i < 100000; i++)
        assert_int_equal(unsettled_take(&unsettled, i, 1, ignore, NULL), 1);
    assert_in_range(bytes, 1, 2500);
    unsettled_fini(&unsettled);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_order_across_the_wrap),
        cmocka_unit_test(one_old_delivery_keeps_no_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
