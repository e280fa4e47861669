/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of when a node takes its disk for one that hangs. */
#include "cluster/replica/replica_internal.h"
#include "storage/log/log_fixture.h"
#include "storage/log/pin.h"

#define HOUR_MS 3600000U

static void ignore_extent(void *context, const struct log_extent *extent)
{
    (void)context;
    (void)extent;
}

static bool is_stalled_after(struct replica_host *host, uint32_t ms)
{
    for (uint32_t i = 0; i < ms / BEAT_MS; i++)
        stall_watch_disk(host);
    return host_is_stalled(host);
}

static void test_the_pause_of_a_backup_does_not_count(void **state)
{
    struct stage stage = {0};
    struct queue_host queues = {.stage = &stage};
    struct replica_host host = {.queues = &queues};
    struct log_fixture f;
    uint64_t end;
    (void)state;

    fixture_new(&f);
    list_init(&host.all);
    stage.stream = log_stream(f.log, 0);
    stage_one(&f, 0, 0);
    log_submit(stage.stream);
    assert_false(is_stalled_after(&host, 2000));
    assert_int_equal(log_pin(f.log, HOUR_MS, ignore_extent, NULL, &end), 0);
    assert_false(is_stalled_after(&host, 2000));
    assert_true(log_resume(f.log));
    assert_true(is_stalled_after(&host, 1000));
    log_unpin(f.log);
    fixture_free(&f);
}

/* A follower on the same disk answers at once, and would get the lead before the next beat. */
static void test_a_stall_ends_when_the_log_moves(void **state)
{
    struct stage stage = {0};
    struct queue_host queues = {.stage = &stage};
    struct replica_host host = {.queues = &queues};
    struct log_fixture f;
    (void)state;

    fixture_new(&f);
    list_init(&host.all);
    stage.stream = log_stream(f.log, 0);
    stage_one(&f, 0, 0);
    log_submit(stage.stream);
    assert_true(is_stalled_after(&host, 4000));
    write_batch(&f, 1);
    assert_false(host_is_stalled(&host));
    fixture_free(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_pause_of_a_backup_does_not_count),
        cmocka_unit_test(test_a_stall_ends_when_the_log_moves),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
