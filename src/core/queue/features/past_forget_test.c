/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of when retired messages go for good. */
#include "core/queue/features/past.h"
#include "core/queue/model/queue_fixture.h"

static bool always_awaits(const struct queue_host *host)
{
    (void)host;
    return true;
}

static void pass_seconds(struct queue_fixture *f, uint32_t seconds)
{
    while (seconds-- > 0)
        shard_advance(f->shard, f->shard->now_ms + 1000);
}

static void test_a_history_waits_for_the_definitions_of_the_start(void **state)
{
    struct retirement how = {.reason = PAST_ACKED};
    struct queue_host_events events;
    struct queue_fixture f;
    (void)state;

    fixture_open(&f, (struct queue_settings){.effective.history.ms = 1000});
    events = *f.host.events;
    events.awaits_definitions = always_awaits;
    f.host.events = &events;
    publish(&f, 3);
    dispatch(&f);
    how.second = past_now_s(&f.host);
    assert_int_equal(lane_retire(queue_lane(f.queue, 0), 0, 3, &how), 3);
    pass_seconds(&f, 5);
    assert_int_equal(queue_past_totals(f.queue, PAST_ACKED).count, 3);
    events.awaits_definitions = NULL;
    pass_seconds(&f, 2);
    assert_int_equal(queue_past_totals(f.queue, PAST_ACKED).count, 0);
    fixture_close(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_history_waits_for_the_definitions_of_the_start),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
