/* SPDX-License-Identifier: Apache-2.0 */
/* Samples, rates and sums of a shard whose clock the test turns; no thread runs. */
#include "broker/stats/sampler.h"

#include "base/mem.h"
#include "broker/node/life.h"
#include "broker/stats/listing.h"
#include "core/queue/lane/lane.h"
#include "io/shard_fixture.h"

#include <stdio.h>

struct fixture {
    struct node *node;
    struct broker_shard *here;
    struct queue *queue;
};

/* The shard does nothing else for so long. */
static void pass(struct fixture *f, uint64_t ms)
{
    f->here->shard->now_ms += ms;
    timer_wheel_advance(&f->here->shard->timers, f->here->shard->now_ms);
}

static int set_up(void **state)
{
    struct node_settings settings = {
        .shards = 1, .limits = {.memory_bytes = 1 << 30, .queue_memory_bytes = 1 << 30}};
    struct fixture *f = mem_alloc_zero(sizeof *f);

    assert_int_equal(node_new(&settings, &f->node), 0);
    f->here = f->node->brokers[0];
    shard_current = f->here->shard;
    /* The tests begin with a tick. The shard's clock moves there, since a changed offset would look like a step of the
     * wall clock. */
    pass(f, TICK_MS - node_steady_ms(f->node, f->here->shard->now_ms) % TICK_MS);
    f->queue = queue_new(&f->here->queues, (struct queue_ref){.incarnation = 7}, STR("/"), STR("q"),
                         &(struct queue_settings){.effective = QUEUE_EFFECTIVE_DEFAULTS});
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    if (f->queue)
        queue_free(f->queue);
    node_free(f->node);
    mem_free(f);
    return 0;
}

/* The queue is at work, and the turn ends. */
static void publish(struct fixture *f, uint64_t count)
{
    f->queue->stats.published += count;
    queue_note_change(f->queue);
    sampler_turn(f->here);
}

static double rate(const struct fixture *f)
{
    return sampler_rate(sampler_of(f->here), f->queue->history, COUNTER_PUBLISH);
}

static void assert_rate(const struct fixture *f, double wanted)
{
    assert_true(rate(f) > wanted - 0.001 && rate(f) < wanted + 0.001);
}

static uint64_t sum(const struct fixture *f, enum tally_kind kind, const char *name,
                    enum counter counter)
{
    struct tally_key key = {.kind = kind, .name = str_from_c(name)};
    return tally_of(&sampler_of(f->here)->tallies, &key)->values[counter];
}

static void a_rate_is_that_of_the_last_5_s(void **state)
{
    struct fixture *f = *state;

    assert_rate(f, 0);
    publish(f, 10);
    pass(f, TICK_MS);
    assert_rate(f, 2);
    publish(f, 5);
    assert_rate(f, 2); /* until the next sample */
    pass(f, TICK_MS);
    assert_rate(f, 1);
    pass(f, TICK_MS);
    assert_rate(f, 0);
}

static void a_rate_covers_the_configured_window(void **state)
{
    struct fixture *f = *state;

    f->node->settings.rate_window_ms = 10 * TICK_MS;
    publish(f, 100);
    pass(f, TICK_MS);
    assert_rate(f, 20);
    for (uint32_t i = 1; i < 10; i++)
        pass(f, TICK_MS);
    assert_rate(f, 2);
    pass(f, TICK_MS);
    assert_rate(f, 0);
}

static void nothing_is_looked_at_while_nobody_works(void **state)
{
    struct fixture *f = *state;

    publish(f, 1);
    for (uint32_t i = 0; i < 4; i++)
        pass(f, TICK_MS);
    assert_false(timer_is_running(&sampler_of(f->here)->timer));
    pass(f, 100 * (uint64_t)TICK_MS);
    publish(f, 50); /* in this interval, however long the last one is ago */
    pass(f, TICK_MS);
    assert_rate(f, 10);
}

static void a_shard_that_was_late_counts_its_time(void **state)
{
    struct fixture *f = *state;

    publish(f, 10);
    pass(f, TICK_MS);
    publish(f, 30);
    pass(f, 3 * (uint64_t)TICK_MS);
    assert_rate(f, 2);
}

static void a_counter_that_begins_anew_has_a_rate(void **state)
{
    struct fixture *f = *state;

    publish(f, 1000);
    pass(f, TICK_MS);
    f->queue->stats.published = 0;
    publish(f, 5);
    pass(f, TICK_MS);
    assert_rate(f, 1);
}

/* The samples of publishes from `age_s` ago, newest first, as a listing has them. */
static struct listing *read_samples(const struct fixture *f, uint64_t age_s, uint64_t incr_s,
                                    const struct reading **out)
{
    struct listing *listing = mem_alloc_zero(sizeof *listing);
    uint64_t now_s = node_date_s(f->node, node_steady_ms(f->node, f->here->shard->now_ms) / 1000);

    assert_true(
        sample_range_set(&listing->ranges.of[SAMPLES_OF_MESSAGES], age_s, incr_s, now_s + 1));
    list_init(&listing->bookmark.link);
    *out = queue_reading(listing, f->queue);
    return listing;
}

static void samples_may_be_further_apart(void **state)
{
    struct fixture *f = *state;
    const struct reading *reading;
    const struct sample_range *range;
    struct listing *listing;
    uint64_t begin = f->here->shard->now_ms + f->node->steady_offset_ms;

    for (uint32_t i = 0; i < 100; i++) {
        publish(f, 1);
        pass(f, TICK_MS);
    }
    listing = read_samples(f, 120, 30, &reading);
    range = &listing->ranges.of[SAMPLES_OF_MESSAGES];
    assert_int_equal(range->count, 5);
    assert_int_equal(range->last_s % 30, 0);
    assert_int_equal(reading->values[0], 100);
    for (uint32_t i = 0; i < range->count; i++)
        assert_int_equal(reading->samples[i], ((range->last_s - i * 30) * 1000 - begin) / TICK_MS);
    listing_free(listing);
}

/* The bug: the first sample was repeated backwards, so charts showed messages before the node existed. */
static void a_level_is_0_before_its_first_sample(void **state)
{
    struct fixture *f = *state;
    struct listing *listing = mem_alloc_zero(sizeof *listing);
    const struct reading *reading;
    uint64_t now_s;

    queue_lane(f->queue, 0)->ready = 6;
    publish(f, 0);
    pass(f, TICK_MS);
    now_s = (f->here->shard->now_ms + f->node->steady_offset_ms) / 1000;
    assert_true(sample_range_set(&listing->ranges.of[SAMPLES_OF_LENGTHS], 10, 5, now_s + 1));
    list_init(&listing->bookmark.link);
    reading = queue_reading(listing, f->queue);
    assert_int_equal(reading->samples[0], 6);
    assert_int_equal(reading->samples[2], 0);
    listing_free(listing);
    queue_lane(f->queue, 0)->ready = 0;
}

/* The bug: a list of many queues with long ranges took gigabytes. */
static void a_listing_takes_so_many_samples(void **state)
{
    struct fixture *f = *state;
    const struct reading *reading;
    struct listing *listing;
    uint32_t count = 1;

    publish(f, 1);
    listing = read_samples(f, 2500, 5, &reading);
    while (listing->sample_count <= LISTED_SAMPLES_MAX && count++ < LISTED_SAMPLES_MAX)
        reading = queue_reading(listing, f->queue);
    assert_int_equal(count, LISTED_SAMPLES_MAX / SAMPLES_MAX + 1);
    assert_int_equal(reading->values[0], 1);
    listing_free(listing);
}

static void ranges_are_checked(void **state)
{
    struct sample_range range;

    (void)state;
    assert_false(sample_range_set(&range, 10, 0, 1000000));
    assert_false(sample_range_set(&range, 0, 5, 1000000));
    assert_false(sample_range_set(&range, 6000, 5, 1000000));
    assert_true(sample_range_set(&range, 2500, 5, 1000000));
    assert_int_equal(range.count, SAMPLES_MAX);
}

static void sums_outlive_what_is_in_them(void **state)
{
    struct fixture *f = *state;
    struct connection connection = {.id = 1,
                                    .vhost = catalog_find_vhost(f->node->catalog, STR("/"))};
    struct session session;

    connection_init(&connection);
    session_open(&session, f->here, &connection, connection.vhost, &connection.identity,
                 &(const struct session_events){0});
    session.counts.published = 5;
    connection_note_traffic(f->here, &connection);
    sampler_turn(f->here);
    pass(f, TICK_MS);
    assert_int_equal(sum(f, TALLY_OF_VHOST, "/", COUNTER_PUBLISH), 5);
    session.counts.published = 8;
    session_end(&session);
    list_remove(&connection.changed);
    pass(f, TICK_MS);
    assert_int_equal(sum(f, TALLY_OF_VHOST, "/", COUNTER_PUBLISH), 8);
    assert_int_equal(sum(f, TALLY_OF_NODE, "", COUNTER_PUBLISH), 8);
    assert_int_equal(sum(f, TALLY_OF_NODE, "", COUNTER_CHANNEL_CREATED), 1);
    assert_int_equal(sum(f, TALLY_OF_NODE, "", COUNTER_CHANNEL_CLOSED), 1);
}

static void lengths_leave_the_sum_with_their_queue(void **state)
{
    struct fixture *f = *state;

    queue_lane(f->queue, 0)->ready = 6;
    publish(f, 6);
    pass(f, TICK_MS);
    assert_int_equal(sum(f, TALLY_OF_VHOST, "/", COUNTER_READY), 6);
    queue_lane(f->queue, 0)->ready = 0;
    sampler_end_queue(f->here, f->queue);
    queue_free(f->queue);
    f->queue = NULL;
    assert_int_equal(sum(f, TALLY_OF_VHOST, "/", COUNTER_READY), 0);
    assert_int_equal(sum(f, TALLY_OF_NODE, "", COUNTER_QUEUE_DELETED), 1);
}

/* The next walk, to its end. */
static void walk(struct fixture *f)
{
    publish(f, 1);
    pass(f, TICK_MS);
    while (sampler_of(f->here)->is_walking)
        pass(f, 1);
}

/* The bug: 64 were looked at in 5 s, so clients that declared, used and deleted exchanges made more than went. */
static void sums_of_what_was_deleted_are_forgotten(void **state)
{
    struct fixture *f = *state;
    struct tally_table *table = &sampler_of(f->here)->tallies;

    for (uint32_t i = 0; i < 10000; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "gone%u", i);
        tally_add(
            table,
            tally_of(table, &(struct tally_key){.kind = TALLY_OF_VHOST, .name = str_from_c(name)}),
            COUNTER_PUBLISH, 1);
    }
    for (uint32_t i = 0; i < 13; i++)
        walk(f);
    assert_int_equal(table->by_key.count, 1); /* the node; no length has changed in "/" */
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        CASE(a_rate_is_that_of_the_last_5_s),         CASE(nothing_is_looked_at_while_nobody_works),
        CASE(a_shard_that_was_late_counts_its_time),  CASE(a_counter_that_begins_anew_has_a_rate),
        CASE(samples_may_be_further_apart),           CASE(ranges_are_checked),
        CASE(a_level_is_0_before_its_first_sample),   CASE(sums_outlive_what_is_in_them),
        CASE(lengths_leave_the_sum_with_their_queue), CASE(sums_of_what_was_deleted_are_forgotten),
        CASE(a_listing_takes_so_many_samples),        CASE(a_rate_covers_the_configured_window),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
