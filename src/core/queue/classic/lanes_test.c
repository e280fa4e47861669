/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of a queue with priorities: the order of its lanes, in memory and when they have left it. */
#include "core/content.h"
#include "core/queue/paging/paging_fixture.h"

#define LANES 10U

/* What a consumer got, in its order. */
struct taken {
    uint32_t count;
    uint32_t lane[8192];
    uint64_t position[8192];
};

static struct taken taken;

static void note(struct consumer *consumer, struct message *message, uint64_t position)
{
    (void)consumer;
    assert_false(message->flags & MESSAGE_OUT);
    assert_true(taken.count < ARRAY_LEN(taken.lane));
    taken.lane[taken.count] = (uint32_t)(position >> LANE_SHIFT);
    taken.position[taken.count++] = position & LANE_REST;
}

static void consume(struct paging *p, struct fake *fake, struct consumer_settings settings)
{
    static const struct consumer_events events = {note, fake_cancelled, fake_ask, NULL, NULL};

    taken.count = 0;
    fake_consume(&p->f, fake, settings);
    fake->consumer->events = &events;
}

/* The fixture's image with one property: the priority. */
static void put_one(struct paging *p, uint8_t priority, uint32_t bytes)
{
    struct block *block = block_new(p->f.shard, bytes + 100);
    struct message message = message_into(block, 0, bytes);
    uint8_t *image = block->data + message.offset;

    memmove(image + 30, image + 29, message.length - 29);
    image[14] = 15;
    image[27] = CONTENT_HAS_PRIORITY >> 8;
    image[29] = priority;
    message.length++;
    message.flags |= MESSAGE_PERSISTENT;
    block_unref(p->f.shard, block, 1);
    assert_true(queue_enqueue(p->f.queue, &message).lsn > 0);
}

static void begin_lanes(struct paging *p)
{
    begin_with(p, (struct queue_settings){.durable = true, .max_priority = LANES - 1});
}

static void end_lanes(struct paging *p, struct fake *fake)
{
    consumer_cancel(fake->consumer);
    for (uint64_t i = 0; i < LANES; i++)
        (void)settle_all(p, fake, i << LANE_SHIFT, 10000, QUEUE_SETTLE_ACK);
    end(p);
}

static void test_the_highest_priority_comes_first(void **state)
{
    static const uint8_t priorities[] = {1, 9, 0, 200, 1, 5};
    static const uint32_t lanes[] = {9, 9, 5, 1, 1, 0};
    struct paging p;
    struct fake fake;
    (void)state;

    begin_lanes(&p);
    for (uint32_t i = 0; i < ARRAY_LEN(priorities); i++)
        put_one(&p, priorities[i], 10);
    assert_int_equal(queue_count(p.f.queue).ready, 6);
    assert_int_equal(queue_count(p.f.queue).ready_bytes, 60);
    assert_int_equal(p.f.queue->ops->length_of(p.f.queue, 9), 2);
    assert_int_equal(p.f.queue->ops->length_of(p.f.queue, 2), 0);
    assert_int_equal(p.f.queue->ops->length_of(p.f.queue, LANES), 0);
    consume(&p, &fake, (struct consumer_settings){0});
    turn(&p);
    assert_int_equal(taken.count, 6);
    for (uint32_t i = 0; i < taken.count; i++)
        assert_int_equal(taken.lane[i], lanes[i]);
    assert_int_equal(taken.position[1], 1);
    end_lanes(&p, &fake);
}

static void test_all_lanes_leave_memory_and_come_back(void **state)
{
    struct paging p;
    struct fake fake;
    (void)state;

    begin_lanes(&p);
    for (uint32_t i = 0; i < LANES * 300; i++)
        put_one(&p, (uint8_t)(i % LANES), 50);
    page_out(&p);
    assert_int_equal(resident(&p), 0);
    consume(&p, &fake, (struct consumer_settings){0});
    turns(&p);
    assert_int_equal(taken.count, LANES * 300);
    for (uint32_t i = 0; i < taken.count; i++) {
        assert_int_equal(taken.lane[i], LANES - 1 - i / 300);
        assert_int_equal(taken.position[i], i % 300);
    }
    end_lanes(&p, &fake);
}

/* When it is the turn of a normal message, the queue reads the page of the high one to learn which is older. */
static void test_a_normal_message_overtakes_no_older_one_in_a_page(void **state)
{
    const uint32_t high = 3 * ENTRIES_PER_CHUNK;
    struct paging p;
    struct fake fake;
    (void)state;

    begin_with(&p, (struct queue_settings){.durable = true, .level = COMPATIBILITY_4_2});
    for (uint32_t i = 0; i < high + ENTRIES_PER_CHUNK; i++)
        put_one(&p, i < high ? 9 : 0, 50);
    page_out(&p);
    for (uint32_t i = 0; i < high; i++) {
        struct message message;
        uint64_t position;
        while (p.f.queue->ops->get(p.f.queue, true, &message, &position) == QUEUE_GOT_LATER)
            turns(&p);
        assert_int_equal(position, (1ULL << LANE_SHIFT) + i);
        message_unref(p.f.shard, &p.f.host.descriptors, &message);
    }
    consume(&p, &fake, (struct consumer_settings){0});
    end_lanes(&p, &fake);
}

/* The bug: each lane had a read-ahead of its own, though only one is read at a time. */
static void test_lanes_share_the_read_ahead(void **state)
{
    struct paging p;
    struct fake fake;
    (void)state;

    begin_lanes(&p);
    for (uint32_t i = 0; i < LANES * 600; i++)
        put_one(&p, (uint8_t)(i % LANES), 10 * KIB);
    consume(&p, &fake, (struct consumer_settings){.prefetch = 1});
    turn(&p);
    page_out(&p);
    assert_in_range(resident(&p), LOAD_AHEAD_BYTES / 2, 2 * LOAD_AHEAD_BYTES);
    end_lanes(&p, &fake);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_highest_priority_comes_first),
        cmocka_unit_test(test_all_lanes_leave_memory_and_come_back),
        cmocka_unit_test(test_a_normal_message_overtakes_no_older_one_in_a_page),
        cmocka_unit_test(test_lanes_share_the_read_ahead),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
