/* SPDX-License-Identifier: Apache-2.0 */
/* A busy shard gets no more connections while another one has time. */
#include "io/busy.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define MS UINT64_C(1000000)

struct shards {
    struct busy_meter all[3];
    const struct busy_meter *meters[3];
};

/* In the first 100 ms each has worked for so many, and the first one has spun for `spun_ms` of them. */
static void work(struct shards *shards, const uint64_t cpu_ms[3], uint64_t spun_ms)
{
    *shards = (struct shards){.all[0].spun_ns = spun_ms * MS};
    for (size_t i = 0; i < 3; i++) {
        shards->meters[i] = &shards->all[i];
        busy_measure(&shards->all[i], 100 * MS, cpu_ms[i] * MS);
    }
}

static void goes_to_its_queue_when_that_shard_has_time(void **state)
{
    struct shards shards;

    work(&shards, (const uint64_t[]){70, 100, 0}, 0);
    assert_int_equal(busy_choose_shard(shards.meters, 3, 1, 0, 100, 0), 0);
    work(&shards, (const uint64_t[]){100, 0, 0}, 40);
    assert_int_equal(busy_choose_shard(shards.meters, 3, 1, 0, 100, 0), 0);
}

static void avoids_a_busy_shard(void **state)
{
    struct shards shards;

    work(&shards, (const uint64_t[]){90, 0, 0}, 0);
    assert_int_equal(busy_choose_shard(shards.meters, 3, 2, 0, 100, 1), 2);
    assert_int_equal(busy_choose_shard(shards.meters, 3, 0, 0, 100, 1), 1);
    assert_int_equal(busy_choose_shard(shards.meters, 3, 0, 0, 100, 2), 2);
}

static void goes_to_its_queue_when_all_are_busy(void **state)
{
    struct shards shards;

    work(&shards, (const uint64_t[]){90, 90, 90}, 0);
    assert_int_equal(busy_choose_shard(shards.meters, 3, 1, 0, 100, 2), 0);
}

static void a_shard_that_fell_asleep_is_not_busy(void **state)
{
    struct shards shards;

    work(&shards, (const uint64_t[]){90, 0, 0}, 0);
    assert_int_equal(busy_choose_shard(shards.meters, 3, 1, 0, 400, 1), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(goes_to_its_queue_when_that_shard_has_time),
        cmocka_unit_test(avoids_a_busy_shard),
        cmocka_unit_test(goes_to_its_queue_when_all_are_busy),
        cmocka_unit_test(a_shard_that_fell_asleep_is_not_busy),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
