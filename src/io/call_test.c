/* SPDX-License-Identifier: Apache-2.0 */
/* Threads call shards that run: answers, giving up, and the stop in the middle of it all. For ASan and TSan. */
#include "io/call.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "io/shard_fixture.h"

#include <errno.h>
#include <unistd.h>

#define SHARDS 3
#define LONG_MS 60000U

/* What a test sends round. */
struct probe {
    struct call call;
    uint32_t steps;   /* left */
    uint32_t visited; /* bit i: shard i */
    uint64_t last_turn;
};

static _Atomic uint32_t freed;
static _Atomic(struct call *) held;

static void free_probe(struct call *call)
{
    mem_free(CONTAINER_OF(call, struct probe, call));
    atomic_fetch_add(&freed, 1);
}

static struct probe *probe_new(uint32_t steps)
{
    struct probe *probe = mem_alloc_zero(sizeof *probe);

    probe->call.ended = free_probe;
    probe->steps = steps;
    return probe;
}

static struct shard_set *start(void)
{
    struct shard_set *set = shards_open(SHARDS);

    shard_current = NULL;
    atomic_store(&freed, 0);
    atomic_store(&held, NULL);
    assert_int_equal(shard_set_start(set), 0);
    return set;
}

static void stop(struct shard_set *set)
{
    shard_set_stop(set);
    assert_int_equal(set->calls, 0);
    shards_close(set);
}

/* From shard to shard, and ends with the number of steps that were too many: 0. */
static void travel(struct call *call, struct shard *here)
{
    struct probe *probe = CONTAINER_OF(call, struct probe, call);

    BUG_ON(shard_current != here, "a step on a strange thread");
    probe->visited |= 1U << here->id;
    if (--probe->steps == 0)
        call_end(call, 0);
    else
        call_go_on(call, here->set->shards[probe->steps % here->count], travel);
}

/* It began something that has not ended. */
static void hold(struct call *call, struct shard *here)
{
    (void)here;
    atomic_store(&held, call);
}

static struct call *wait_for_held(void)
{
    struct call *call;

    while (!(call = atomic_load(&held)))
        usleep(100);
    return call;
}

static void a_caller_gets_the_answer_of_all_shards(void **state)
{
    struct shard_set *set = start();
    struct probe *probe = probe_new(10);

    assert_int_equal(call_wait(&probe->call, set->shards[1], travel, LONG_MS), 0);
    assert_int_equal(probe->visited, (1U << SHARDS) - 1);
    assert_int_equal(probe->steps, 0);
    free_probe(&probe->call);
    stop(set);
}

static void shards_that_do_not_run_take_no_calls(void **state)
{
    struct shard_set *set = shards_open(SHARDS);
    struct probe *probe = probe_new(1);

    shard_current = NULL;
    assert_int_equal(call_wait(&probe->call, set->shards[0], travel, LONG_MS), ERR_STOPPED);
    assert_int_equal(shard_set_start(set), 0);
    assert_int_equal(call_wait(&probe->call, set->shards[0], travel, LONG_MS), 0);
    shard_set_stop(set);
    atomic_store(&freed, 0);
    call_start(&probe->call, set->shards[0], travel);
    assert_int_equal(freed, 1);
    shards_close(set);
}

static void who_gives_up_leaves_the_call_to_its_end(void **state)
{
    struct shard_set *set = start();
    struct probe *probe = probe_new(1);

    assert_int_equal(call_wait(&probe->call, set->shards[0], hold, 5), -ETIMEDOUT);
    assert_int_equal(freed, 0);
    assert_true(call_is_given_up(wait_for_held()));
    call_end(held, 0);
    assert_int_equal(freed, 1);
    stop(set);
}

static void *stop_set(void *set)
{
    shard_set_stop(set);
    return NULL;
}

/* What a call has begun may need any shard: all live until it is over. */
static void the_stop_waits_for_calls_under_way(void **state)
{
    struct shard_set *set = start();
    struct probe *probe = probe_new(100);
    struct probe *late = probe_new(1);
    pthread_t stopper;

    call_start(&probe->call, set->shards[0], hold);
    (void)wait_for_held();
    assert_int_equal(pthread_create(&stopper, NULL, stop_set, set), 0);
    while (atomic_load(&set->takes_calls))
        usleep(100);
    assert_int_equal(call_wait(&late->call, set->shards[1], travel, LONG_MS), ERR_STOPPED);
    free_probe(&late->call);
    assert_int_equal(freed, 1);
    call_go_on(held, set->shards[2], travel);
    pthread_join(stopper, NULL);
    assert_int_equal(freed, 2);
    shards_close(set);
}

/* ---- many at once ---- */

static void note_turn(struct call *call, struct shard *here)
{
    struct probe *probe = CONTAINER_OF(call, struct probe, call);
    uint64_t until = clock_mono_ns() + 100000;

    while (clock_mono_ns() < until)
        ;
    probe->last_turn = here->turns;
    atomic_fetch_add(&freed, 1);
    call_end(call, 0);
}

static void keep(struct call *call)
{
    (void)call;
}

/* 100 us each: a turn has room for two or three. */
static void calls_share_the_time_of_a_turn(void **state)
{
    struct shard_set *set = start();
    struct probe probes[30] = {0};

    for (size_t i = 0; i < ARRAY_LEN(probes); i++) {
        probes[i].call.ended = keep;
        call_start(&probes[i].call, set->shards[0], note_turn);
    }
    while (atomic_load(&set->calls) > 0)
        usleep(100);
    assert_int_equal(freed, ARRAY_LEN(probes));
    for (size_t i = 3; i < ARRAY_LEN(probes); i++)
        assert_true(probes[i].last_turn > probes[i - 3].last_turn);
    stop(set);
}

/* The thread that stops the node may lose its core after any of the requests. */
static void no_shard_stops_before_all_know_of_it(void **state)
{
    struct shard_set *set = shards_open(SHARDS);

    for (uint16_t i = 0; i < SHARDS; i++) {
        assert_false(set->shards[0]->stopping);
        atomic_store(&set->shards[i]->stop_requested, true);
        shard_step(set->shards[0]);
    }
    assert_true(set->shards[0]->stopping);
    shards_close(set);
}

#define CALLERS 4

struct caller {
    pthread_t thread;
    struct shard_set *set;
    struct dice dice;
    uint32_t started;
    uint32_t answered;
};

/* Waits with and without patience, or goes on at once, until it is told that there are no shards. */
static void *call_much(void *arg)
{
    struct caller *caller = arg;
    int rc = 0;

    while (rc != ERR_STOPPED) {
        struct probe *probe = probe_new((uint32_t)dice_roll(&caller->dice, 8) + 1);
        struct shard *to = caller->set->shards[dice_roll(&caller->dice, SHARDS)];
        uint64_t way = dice_roll(&caller->dice, 3);

        caller->started++;
        if (way == 0) {
            call_start(&probe->call, to, travel);
            continue;
        }
        rc = call_wait(&probe->call, to, travel, way == 1 ? 0 : LONG_MS);
        assert_true(rc == 0 || rc == ERR_STOPPED || (way == 1 && rc == -ETIMEDOUT));
        if (rc != -ETIMEDOUT)
            free_probe(&probe->call);
        caller->answered += rc == 0;
    }
    return NULL;
}

static void each_call_ends_once_whenever_the_shards_stop(void **state)
{
    for (uint32_t round = 0; round < 20; round++) {
        struct caller callers[CALLERS];
        struct shard_set *set = start();
        uint32_t started = 0;

        for (uint32_t i = 0; i < CALLERS; i++) {
            callers[i] = (struct caller){.set = set, .dice = {round * CALLERS + i + 1}};
            assert_int_equal(pthread_create(&callers[i].thread, NULL, call_much, &callers[i]), 0);
        }
        usleep(round * 500);
        shard_set_stop(set);
        for (uint32_t i = 0; i < CALLERS; i++) {
            pthread_join(callers[i].thread, NULL);
            started += callers[i].started;
        }
        assert_int_equal(freed, started);
        assert_int_equal(set->calls, 0);
        shards_close(set);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_caller_gets_the_answer_of_all_shards),
        cmocka_unit_test(shards_that_do_not_run_take_no_calls),
        cmocka_unit_test(who_gives_up_leaves_the_call_to_its_end),
        cmocka_unit_test(the_stop_waits_for_calls_under_way),
        cmocka_unit_test(calls_share_the_time_of_a_turn),
        cmocka_unit_test(no_shard_stops_before_all_know_of_it),
        cmocka_unit_test(each_call_ends_once_whenever_the_shards_stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
