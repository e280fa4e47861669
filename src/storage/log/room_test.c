/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of room.c and reserve.c: sizes that follow the volume, and a log on a disk where no file can grow. */
#include "storage/log/room.h"

#include "storage/log/log_fixture.h"
#include "storage/log/log_internal.h"

#define MIB (1024ULL * 1024)

static void open_with(struct log_fixture *f, uint64_t segment_bytes)
{
    struct log_settings settings = fixture_settings(f);

    fixture_end(f);
    settings.segment_bytes = segment_bytes;
    assert_int_equal(fixture_try(f, &settings), 0);
    log_keep_reserve(f->log, 0, false);
    assert_int_equal(log_start(f->log, &f->error), 0);
    assert_int_equal(log_step(f->log), 0);
}

static void begin_full(struct log_fixture *f)
{
    fixture_new(f);
    open_with(f, LOG_SEGMENT_MIN);
    disk_memory_set_limit(f->disk, 0);
}

static void test_segments_follow_the_volume(void **state)
{
    static const uint64_t mib[][2] = {{0, 64},    {20, 2},    {256, 4},      {800, 8},
                                      {4095, 32}, {4096, 64}, {1U << 20, 64}};
    (void)state;

    for (size_t i = 0; i < ARRAY_LEN(mib); i++)
        assert_int_equal(log_segment_bytes_for(mib[i][0] * MIB), mib[i][1] * MIB);
}

static void test_a_full_disk_takes_many_segments_of_dead_records(void **state)
{
    struct log_fixture f;
    (void)state;

    begin_full(&f);
    for (int i = 0; i < 20; i++) {
        write_much(&f);
        take_checkpoint(&f, 10, NULL, 0, false);
    }
    assert_true(f.is_low);
    assert_int_equal(f.log->checkpoint, 20);
    disk_memory_set_limit(f.disk, UINT64_MAX);
    assert_int_equal(log_step(f.log), 0);
    assert_false(f.is_low);
    fixture_again(&f);
    assert_int_equal(f.found.count, 10);
    fixture_free(&f);
}

static void test_the_format_rises_on_a_full_disk(void **state)
{
    struct log_fixture f;
    (void)state;

    begin_full(&f);
    log_need_format(f.log, FORMAT_NEWEST);
    write_batch(&f, 1);
    fixture_again(&f);
    assert_int_equal(f.log->format, FORMAT_NEWEST);
    assert_found(&f, 1);
    fixture_free(&f);
}

/* The segment in use decides where it ends, whether the setting has grown or shrunk since. */
static void test_a_segment_of_another_size_is_used_to_its_end(void **state)
{
    struct log_fixture f;
    char name[DISK_NAME_MAX];
    (void)state;

    fixture_new(&f);
    open_with(&f, 4ULL * LOG_SEGMENT_MIN);
    write_much(&f);
    name_segment(1, name);
    assert_int_equal(file_size(f.disk, name), LOG_SEGMENT_MIN);
    fixture_again(&f);
    disk_memory_set_limit(f.disk, 0);
    write_much(&f);
    fixture_again(&f);
    assert_found(&f, f.written);
    fixture_free(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_segments_follow_the_volume),
        cmocka_unit_test(test_a_full_disk_takes_many_segments_of_dead_records),
        cmocka_unit_test(test_the_format_rises_on_a_full_disk),
        cmocka_unit_test(test_a_segment_of_another_size_is_used_to_its_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
