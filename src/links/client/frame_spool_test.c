/* SPDX-License-Identifier: Apache-2.0 */
/* These tests run spools with a real file and worker. The test's thread is the shard. */
#include "links/client/frame_spool.h"

#include "base/err.h"
#include "base/mem.h"
#include "broker/state/memory_use.h"
#include "broker/state/service.h"
#include "io/call.h"
#include "io/shard_fixture.h"
#include "links/client/spool_file.h"

#include <errno.h>
#include <sched.h>
#include <unistd.h>

#define FRAME_WORDS_MAX 8192U
#define WATERMARK_BYTES (16U << 20)

/* The frames are made of 64-bit words that count up. */
struct fixture {
    struct limits limits;
    struct node node;
    struct broker_shard broker;
    struct spool_space space;
    struct spool_site site;
    struct frame_spool *spool;
    uint64_t added;
    uint64_t taken;
};

static void on_changed(void *context)
{
    assert_non_null(((struct fixture *)context)->spool);
}

static int set_up(void **state)
{
    struct fixture *f = mem_alloc_zero(sizeof *f);

    f->limits.memory_bytes = WATERMARK_BYTES;
    f->node.shards = shards_open(1);
    f->node.shards->takes_calls = true;
    f->node.limits = &f->limits;
    memory_use_node_init(&f->node);
    f->broker.node = &f->node;
    f->broker.shard = shard_current;
    f->space.directory = ".";
    f->site = (struct spool_site){.broker = &f->broker, .space = &f->space};
    f->spool = frame_spool_new((struct spool_account){&f->site, NULL}, on_changed, f);
    *state = f;
    return 0;
}

static void await_jobs(struct fixture *f)
{
    while (f->site.jobs > 0) {
        sched_yield();
        calls_run(f->broker.shard);
    }
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    frame_spool_flush(f->spool);
    frame_spool_free(f->spool);
    f->spool = NULL;
    await_jobs(f);
    spool_site_fini(&f->site);
    assert_int_equal(f->space.memory_bytes, 0);
    assert_int_equal(f->space.disk_bytes, 0);
    shards_close(f->node.shards);
    mem_free(f->node.services[SERVICE_MEMORY_USE]);
    mem_free(f);
    return 0;
}

static void add_frame(struct fixture *f, uint64_t count)
{
    uint64_t words[FRAME_WORDS_MAX] = {0};

    for (uint64_t i = 0; i < count; i++)
        words[i] = f->added++;
    frame_spool_add(f->spool, str_of(words, count * sizeof *words));
}

static void take_frames(struct fixture *f)
{
    struct str frames;
    int rc = frame_spool_take(f->spool, &frames);

    if (rc == ERR_AGAIN)
        return;
    assert_int_equal(rc, 0);
    for (size_t at = 0; at < frames.len; at += sizeof f->taken, f->taken++)
        assert_memory_equal(frames.data + at, &f->taken, sizeof f->taken);
    str_free(frames);
}

static void set_disk_full(struct fixture *f, bool is_full)
{
    await_jobs(f);
    f->limits.disk_free_bytes = is_full ? UINT64_MAX : 0;
    f->broker.shard->now_ms += 1000;
}

static void frames_keep_their_order_while_the_disk_fills_and_empties(void **state)
{
    struct fixture *f = *state;
    struct dice dice = {1};

    for (unsigned step = 0; step < 4000; step++) {
        uint64_t roll = dice_roll(&dice, 20);

        if (roll < 5)
            add_frame(f, 1 + dice_roll(&dice, FRAME_WORDS_MAX));
        else if (roll < 8)
            frame_spool_flush(f->spool);
        else if (roll < 14 && f->taken < f->added)
            take_frames(f);
        else if (roll == 19)
            set_disk_full(f, dice_roll(&dice, 2) == 0);
        else
            await_jobs(f);
        assert_int_equal(frame_spool_bytes(f->spool), (f->added - f->taken) * sizeof f->taken);
    }
    for (; f->taken < f->added; await_jobs(f))
        take_frames(f);
    assert_int_equal(f->space.disk_bytes, 0);
}

static void without_a_disk_a_spool_takes_a_quarter_of_the_watermark(void **state)
{
    struct fixture *f = *state;

    set_disk_full(f, true);
    while (frame_spool_has_room(f->spool) && f->space.memory_bytes < WATERMARK_BYTES) {
        add_frame(f, FRAME_WORDS_MAX);
        frame_spool_flush(f->spool);
        await_jobs(f);
    }
    assert_int_equal(f->space.memory_bytes, WATERMARK_BYTES / 4);
    set_disk_full(f, false);
    frame_spool_flush(f->spool);
    await_jobs(f);
    assert_true(f->space.disk_bytes > 0);
}

static void a_frozen_disk_counts_as_a_full_one(void **state)
{
    struct fixture *f = *state;

    for (unsigned i = 0; i < 4; i++)
        add_frame(f, FRAME_WORDS_MAX);
    frame_spool_flush(f->spool);
    assert_false(frame_spool_has_room(f->spool));
    f->broker.shard->now_ms += 1000;
    assert_true(frame_spool_has_room(f->spool));
}

static void a_spool_causes_only_the_alarm_that_its_file_would_end(void **state)
{
    struct fixture *f = *state;

    while (f->space.disk_bytes < (20U << 20) && frame_spool_has_room(f->spool)) {
        add_frame(f, FRAME_WORDS_MAX);
        frame_spool_flush(f->spool);
        await_jobs(f);
    }
    assert_false(frame_spool_causes_alarm(f->spool));
    f->node.alarms = ALARM_DISK_FREE;
    f->limits.disk_free_bytes = 50U << 20;
    f->node.disk_free_bytes = 40U << 20;
    assert_true(frame_spool_causes_alarm(f->spool));
    f->node.disk_free_bytes = 10U << 20;
    assert_false(frame_spool_causes_alarm(f->spool));
}

static void every_damaged_byte_of_a_file_is_noticed(void **state)
{
    _Atomic uint64_t total_bytes = 0;
    struct spool_file file;
    struct str record;
    uint8_t byte;

    (void)state;
    spool_file_init(&file, ".", &total_bytes);
    assert_int_equal(spool_file_push(&file, STR("a record"), 0), 0);
    for (off_t at = 0; at < (off_t)file.tail; at++) {
        assert_int_equal(pread(file.fd, &byte, 1, at), 1);
        assert_int_equal(pwrite(file.fd, &(uint8_t){byte ^ 0x0C}, 1, at), 1);
        assert_int_equal(spool_file_pop(&file, &record), -EIO);
        assert_int_equal(pwrite(file.fd, &byte, 1, at), 1);
    }
    assert_int_equal(spool_file_pop(&file, &record), 0);
    assert_true(str_equals(record, STR("a record")));
    str_free(record);
    spool_file_close(&file);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(frames_keep_their_order_while_the_disk_fills_and_empties),
        TEST(without_a_disk_a_spool_takes_a_quarter_of_the_watermark),
        TEST(a_frozen_disk_counts_as_a_full_one),
        TEST(a_spool_causes_only_the_alarm_that_its_file_would_end),
        cmocka_unit_test(every_damaged_byte_of_a_file_is_noticed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
