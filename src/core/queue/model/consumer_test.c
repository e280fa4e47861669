/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of consumer.c and queue.c: whose turn it is, limits, handles, and the end of a queue. */
#include "base/err.h"
#include "core/queue/model/queue_fixture.h"

static const struct consumer_settings plain = {0};
static const struct queue_settings defaults = {0};

static void consumers_take_turns(void **state)
{
    struct queue_fixture f;
    struct fake fakes[3];

    fixture_open(&f, defaults);
    for (int i = 0; i < 3; i++)
        fake_consume(&f, &fakes[i], (struct consumer_settings){.no_ack = true});
    publish(&f, 30);
    dispatch(&f);
    for (uint32_t i = 0; i < 30; i++)
        assert_log(&fakes[i % 3], i / 3, i, false);
    /* The turn goes on where it stopped. */
    publish(&f, 1);
    dispatch(&f);
    publish(&f, 1);
    dispatch(&f);
    assert_int_equal(fakes[0].count, 11);
    assert_int_equal(fakes[1].count, 11);
    for (int i = 0; i < 3; i++)
        consumer_cancel(fakes[i].consumer);
    fixture_close(&f);
}

static void prefetch_limits_and_settling_opens(void **state)
{
    struct queue_fixture f;
    struct fake one;
    struct fake three;

    fixture_open(&f, defaults);
    fake_consume(&f, &one, (struct consumer_settings){.prefetch = 1});
    fake_consume(&f, &three, (struct consumer_settings){.prefetch = 3});
    publish(&f, 10);
    dispatch(&f);
    assert_int_equal(one.count, 1);
    assert_int_equal(three.count, 3);
    settle(&f, &one, one.positions[0], 1, QUEUE_SETTLE_ACK);
    dispatch(&f);
    assert_int_equal(one.count, 2);
    assert_int_equal(three.count, 3);
    settle(&f, &three, three.positions[0], 1, QUEUE_SETTLE_ACK);
    dispatch(&f);
    assert_int_equal(three.count, 4);
    assert_int_equal(queue_count(f.queue).ready, 4);
    for (uint32_t i = 1; i < 4; i++)
        settle(&f, &three, three.positions[i], 1, QUEUE_SETTLE_ACK);
    settle(&f, &one, one.positions[1], 1, QUEUE_SETTLE_ACK);
    consumer_cancel(one.consumer);
    consumer_cancel(three.consumer);
    fixture_close(&f);
}

/* The highest priority gets all it can take; then the next. Woken, it comes first again. */
static void priorities_go_first(void **state)
{
    struct queue_fixture f;
    struct fake low;
    struct fake high[2];

    fixture_open(&f, defaults);
    fake_consume(&f, &high[0], (struct consumer_settings){.priority = 5, .prefetch = 2});
    fake_consume(&f, &low, (struct consumer_settings){.priority = -1, .no_ack = true});
    fake_consume(&f, &high[1], (struct consumer_settings){.priority = 5, .prefetch = 2});
    publish(&f, 6);
    dispatch(&f);
    assert_log(&high[0], 0, 0, false);
    assert_log(&high[1], 0, 1, false);
    assert_log(&high[0], 1, 2, false);
    assert_log(&high[1], 1, 3, false);
    assert_log(&low, 0, 4, false);
    assert_log(&low, 1, 5, false);
    settle(&f, &high[1], 1, 1, QUEUE_SETTLE_ACK);
    publish(&f, 2);
    dispatch(&f);
    assert_log(&high[1], 2, 6, false);
    assert_log(&low, 2, 7, false);
    for (uint32_t i = 1; i < 3; i++)
        settle(&f, &high[1], high[1].positions[i], 1, QUEUE_SETTLE_ACK);
    for (uint32_t i = 0; i < 2; i++)
        settle(&f, &high[0], high[0].positions[i], 1, QUEUE_SETTLE_ACK);
    consumer_cancel(high[0].consumer);
    consumer_cancel(high[1].consumer);
    consumer_cancel(low.consumer);
    fixture_close(&f);
}

static void a_closed_gate_keeps_messages_in_the_queue(void **state)
{
    struct queue_fixture f;
    struct fake a;
    struct fake b;

    fixture_open(&f, defaults);
    fake_consume(&f, &a, (struct consumer_settings){.no_ack = true});
    a.gate = GATE_OUTPUT_FULL | GATE_FLOW_STOPPED;
    publish(&f, 3);
    dispatch(&f);
    assert_int_equal(queue_count(f.queue).ready, 3);
    a.gate = GATE_FLOW_STOPPED;
    consumer_wake(a.consumer);
    dispatch(&f);
    assert_int_equal(a.count, 0);
    a.gate = 0;
    consumer_wake(a.consumer);
    consumer_wake(a.consumer);
    dispatch(&f);
    assert_int_equal(a.count, 3);
    /* It keeps its turn until its session says that no place is free. Then it does not stop others. */
    a.gate = GATE_SESSION_LIMIT;
    fake_consume(&f, &b, (struct consumer_settings){.no_ack = true});
    publish(&f, 4);
    dispatch(&f);
    assert_int_equal(b.count, 0);
    consumer_decline(a.consumer);
    dispatch(&f);
    assert_int_equal(b.count, 4);
    consumer_cancel(a.consumer);
    consumer_cancel(b.consumer);
    fixture_close(&f);
}

/* Deliveries on their way to another shard are limited, with acknowledgements and without. */
static void the_window_limits(void **state)
{
    struct queue_fixture f;
    struct fake a;

    fixture_open(&f, defaults);
    fake_consume(&f, &a, (struct consumer_settings){.no_ack = true, .window = 4});
    publish(&f, 10);
    dispatch(&f);
    assert_int_equal(a.count, 4);
    a.consumer->window += 3;
    consumer_wake(a.consumer);
    dispatch(&f);
    assert_int_equal(a.count, 7);
    consumer_cancel(a.consumer);
    fixture_close(&f);
}

/* A consumer asks for a place when that is all it needs, and once until it gets an answer. */
static void who_lacks_only_a_place_asks(void **state)
{
    struct queue_fixture f;
    struct fake a;

    fixture_open(&f, defaults);
    fake_consume(&f, &a, (struct consumer_settings){.prefetch = 1, .window = 1});
    dispatch(&f);
    assert_int_equal(a.asked, 0); /* no message */
    publish(&f, 9);
    dispatch(&f);
    assert_int_equal(a.asked, 0); /* its prefetch is used up too */
    settle(&f, &a, 0, 1, QUEUE_SETTLE_ACK);
    dispatch(&f);
    assert_int_equal(a.asked, 1);
    publish(&f, 1);
    consumer_wake(a.consumer);
    dispatch(&f);
    assert_int_equal(a.asked, 1);
    consumer_let_in(a.consumer, 5);
    dispatch(&f);
    assert_int_equal(a.count, 2);
    a.gate = GATE_SESSION_LIMIT | GATE_OUTPUT_FULL;
    settle(&f, &a, 1, 1, QUEUE_SETTLE_ACK);
    dispatch(&f);
    assert_int_equal(a.asked, 1); /* the client does not read */
    a.gate = GATE_SESSION_LIMIT;
    consumer_wake(a.consumer);
    dispatch(&f);
    assert_int_equal(a.asked, 2);
    a.gate = 0;
    consumer_let_in(a.consumer, 0);
    dispatch(&f);
    assert_int_equal(a.count, 3);
    settle(&f, &a, 2, 1, QUEUE_SETTLE_ACK);
    consumer_cancel(a.consumer);
    fixture_close(&f);
}

/* The session's answer decides whether a lower priority gets the message. */
static void a_higher_priority_is_awaited(void **state)
{
    struct queue_fixture f;
    struct fake high;
    struct fake low;

    fixture_open(&f, defaults);
    fake_consume(&f, &high, (struct consumer_settings){.priority = 5, .no_ack = true, .window = 1});
    fake_consume(&f, &low, (struct consumer_settings){.no_ack = true});
    publish(&f, 3);
    dispatch(&f);
    assert_int_equal(high.asked, 1);
    assert_int_equal(high.count + low.count, 1);
    consumer_let_in(high.consumer, 1);
    dispatch(&f);
    assert_int_equal(high.count, 2);
    assert_int_equal(low.count, 0);
    consumer_decline(high.consumer);
    dispatch(&f);
    assert_int_equal(low.count, 1);
    /* One that leaves without an answer holds up nobody. */
    consumer_let_in(high.consumer, 0);
    publish(&f, 1);
    dispatch(&f);
    assert_int_equal(low.count, 1);
    consumer_cancel(high.consumer);
    dispatch(&f);
    assert_int_equal(low.count, 2);
    consumer_cancel(low.consumer);
    fixture_close(&f);
}

static void exclusive_means_alone(void **state)
{
    struct queue_fixture f;
    struct fake a;
    struct fake b;
    const struct consumer_settings exclusive = {.exclusive = true};

    fixture_open(&f, defaults);
    fake_consume(&f, &a, exclusive);
    assert_int_equal(fake_try(&f, &b, plain), ERR_REFUSED);
    assert_null(b.consumer);
    assert_int_equal(fake_try(&f, &b, exclusive), ERR_REFUSED);
    consumer_cancel(a.consumer);
    fake_consume(&f, &b, plain);
    assert_int_equal(fake_try(&f, &a, exclusive), ERR_REFUSED);
    fake_consume(&f, &a, plain);
    assert_int_equal(f.queue->consumer_count, 2);
    consumer_cancel(a.consumer);
    consumer_cancel(b.consumer);
    f.queue->settings.single_active_consumer = true;
    assert_int_equal(fake_try(&f, &a, exclusive), ERR_REFUSED);
    fixture_close(&f);
}

static const struct queue_settings single = {.single_active_consumer = true};

static void assert_active(const struct fake *fake, bool is_active)
{
    assert_int_equal(consumer_is_active(fake->consumer), is_active);
}

/* The first gets everything, also when it cannot take it now. Then the next one in turn does. */
static void a_single_consumer_is_active(void **state)
{
    struct queue_fixture f;
    struct fake a;
    struct fake b;
    struct fake c;

    fixture_open(&f, single);
    fake_consume(&f, &a, (struct consumer_settings){.prefetch = 2});
    fake_consume(&f, &b, plain);
    fake_consume(&f, &c, (struct consumer_settings){.priority = 7, .prefetch = 1});
    assert_int_equal(f.queue->consumer_count, 3);
    assert_active(&a, true);
    assert_active(&b, false);
    assert_active(&c, false);
    publish(&f, 6);
    dispatch(&f);
    assert_int_equal(a.count, 2);
    settle(&f, &a, 0, 2, QUEUE_SETTLE_ACK);
    dispatch(&f);
    assert_int_equal(a.count, 4);
    /* What it has stays with it. */
    consumer_cancel(a.consumer);
    assert_active(&c, true);
    dispatch(&f);
    assert_log(&c, 0, 4, false);
    assert_int_equal(c.count, 1);
    settle(&f, &a, 2, 2, QUEUE_SETTLE_REQUEUE);
    dispatch(&f);
    settle(&f, &c, 4, 1, QUEUE_SETTLE_ACK);
    dispatch(&f);
    assert_log(&c, 1, 2, true);
    assert_int_equal(b.count, 0);
    /* One that waits may go, too. */
    consumer_cancel(b.consumer);
    settle(&f, &c, 2, 1, QUEUE_SETTLE_ACK);
    dispatch(&f);
    assert_log(&c, 2, 3, true);
    settle(&f, &c, 3, 1, QUEUE_SETTLE_ACK);
    dispatch(&f);
    settle(&f, &c, 5, 1, QUEUE_SETTLE_ACK);
    consumer_cancel(c.consumer);
    assert_int_equal(f.queue->consumer_count, 0);
    fake_consume(&f, &a, plain);
    assert_active(&a, true);
    consumer_cancel(a.consumer);
    fixture_close(&f);
}

/* The next one gets nothing until the messages of the last one are back, so that it gets all in order. */
static void the_next_active_one_waits_for_what_comes_back(void **state)
{
    struct queue_fixture f;
    struct fake a;
    struct fake b;

    fixture_open(&f, single);
    fake_consume(&f, &a, (struct consumer_settings){.prefetch = 3});
    fake_consume(&f, &b, plain);
    publish(&f, 5);
    dispatch(&f);
    consumer_leave(a.consumer);
    assert_active(&b, false);
    dispatch(&f);
    settle(&f, &a, 1, 2, QUEUE_SETTLE_REQUEUE);
    dispatch(&f);
    assert_int_equal(b.count, 0);
    settle(&f, &a, 0, 1, QUEUE_SETTLE_REQUEUE);
    assert_active(&b, true);
    dispatch(&f);
    for (uint32_t i = 0; i < 5; i++)
        assert_log(&b, i, i, i < 3);
    /* The queue may end before that. */
    fake_consume(&f, &a, plain);
    consumer_leave(b.consumer);
    assert_active(&a, false);
    queue_begin_delete(f.queue);
    consumer_cancel_all(f.queue);
    assert_true(a.was_cancelled);
    settle(&f, &b, 0, 5, QUEUE_SETTLE_REQUEUE);
    assert_int_equal(f.host.consumers.in_use, 0);
    fixture_close(&f);
}

/* In a quorum queue a higher priority takes over when the active one has settled what it has. */
static void a_higher_priority_takes_over_a_quorum_queue(void **state)
{
    struct queue_fixture f;
    struct fake low;
    struct fake high;
    struct fake highest;

    fixture_open(&f, single);
    f.queue->ref.type = QUEUE_QUORUM;
    fake_consume(&f, &low, plain);
    publish(&f, 2);
    dispatch(&f);
    fake_consume(&f, &high, (struct consumer_settings){.priority = 1, .prefetch = 1});
    assert_active(&low, true);
    publish(&f, 2);
    dispatch(&f);
    assert_int_equal(low.count, 2);
    /* Whoever was to take over is gone: it goes on. */
    consumer_cancel(high.consumer);
    dispatch(&f);
    assert_int_equal(low.count, 4);
    fake_consume(&f, &high, (struct consumer_settings){.priority = 1, .prefetch = 1});
    settle(&f, &low, 0, 3, QUEUE_SETTLE_ACK);
    assert_active(&high, false);
    settle(&f, &low, 3, 1, QUEUE_SETTLE_RETURN);
    assert_active(&high, true);
    assert_active(&low, false);
    dispatch(&f);
    assert_log(&high, 0, 3, false);
    settle(&f, &high, 3, 1, QUEUE_SETTLE_ACK);
    /* It has nothing: at once. */
    fake_consume(&f, &highest, (struct consumer_settings){.priority = 2});
    assert_active(&highest, true);
    consumer_cancel(highest.consumer);
    assert_active(&high, true);
    consumer_cancel(high.consumer);
    assert_active(&low, true);
    consumer_cancel(low.consumer);
    fixture_close(&f);
}

/* Messages of a cancelled consumer stay with its session; the last settle frees it, and an old
 * handle never finds whoever has the slot next. */
static void a_cancelled_consumer_lives_until_settled(void **state)
{
    struct queue_fixture f;
    struct fake a;
    struct fake b;

    fixture_open(&f, defaults);
    fake_consume(&f, &a, plain);
    publish(&f, 3);
    dispatch(&f);
    consumer_cancel(a.consumer);
    assert_ptr_equal(consumer_find(&f.host, a.ref), a.consumer);
    assert_int_equal(f.queue->consumer_count, 0);
    settle(&f, &a, 0, 2, QUEUE_SETTLE_ACK);
    assert_ptr_equal(consumer_find(&f.host, a.ref), a.consumer);
    settle(&f, &a, 2, 1, QUEUE_SETTLE_REQUEUE);
    assert_null(consumer_find(&f.host, a.ref));
    assert_int_equal(f.host.consumers.in_use, 0);
    fake_consume(&f, &b, plain);
    assert_int_equal(b.ref.slot, a.ref.slot);
    assert_null(consumer_find(&f.host, a.ref));
    assert_null(consumer_find(&f.host, (struct consumer_ref){0, 0}));
    assert_null(consumer_find(&f.host, (struct consumer_ref){1000000, 1}));
    dispatch(&f);
    assert_int_equal(a.count, 3);
    assert_log(&b, 0, 2, true);
    settle(&f, &b, 2, 1, QUEUE_SETTLE_ACK);
    consumer_cancel(b.consumer);
    fixture_close(&f);
}

static void handles_are_many(void **state)
{
    enum { MANY = 200 };
    struct queue_fixture f;
    static struct fake fakes[MANY];

    fixture_open(&f, defaults);
    for (int round = 0; round < 3; round++) {
        for (int i = 0; i < MANY; i++)
            fake_consume(&f, &fakes[i], (struct consumer_settings){.no_ack = true});
        for (int i = 0; i < MANY; i++)
            assert_ptr_equal(consumer_find(&f.host, fakes[i].ref), fakes[i].consumer);
        for (int i = 0; i < MANY; i++)
            consumer_cancel(fakes[i].consumer);
        for (int i = 0; i < MANY; i++)
            assert_null(consumer_find(&f.host, fakes[i].ref));
    }
    fixture_close(&f);
}

static void auto_delete_asks_to_go_after_the_last_consumer(void **state)
{
    struct queue_fixture f;
    struct fake a;
    struct fake b;

    fixture_open(&f, (struct queue_settings){.auto_delete = true});
    fake_consume(&f, &a, plain);
    fake_consume(&f, &b, plain);
    consumer_cancel(a.consumer);
    assert_int_equal(fixture_idle_calls, 0);
    consumer_cancel(b.consumer);
    assert_int_equal(fixture_idle_calls, 1);
    /* Already on its way out: not twice. */
    fake_consume(&f, &a, plain);
    queue_begin_delete(f.queue);
    consumer_cancel(a.consumer);
    assert_int_equal(fixture_idle_calls, 1);
    fixture_close(&f);
}

static void a_deleted_queue_cancels_its_consumers(void **state)
{
    struct queue_fixture f;
    struct fake fakes[3];

    fixture_open(&f, defaults);
    for (int i = 0; i < 3; i++)
        fake_consume(&f, &fakes[i], (struct consumer_settings){.prefetch = 1});
    fakes[2].gate = GATE_CLOSING;
    publish(&f, 5);
    dispatch(&f); /* the first two are blocked by their prefetch now, the third by its gate */
    queue_begin_delete(f.queue);
    publish(&f, 1);
    dispatch(&f);
    consumer_cancel_all(f.queue);
    for (int i = 0; i < 3; i++)
        assert_true(fakes[i].was_cancelled);
    assert_int_equal(f.queue->consumer_count, 0);
    assert_int_equal(f.host.consumers.in_use, 2);
    assert_int_equal(fixture_idle_calls, 0);
    settle(&f, &fakes[0], fakes[0].positions[0], 1, QUEUE_SETTLE_ACK);
    settle(&f, &fakes[1], fakes[1].positions[0], 1, QUEUE_SETTLE_REQUEUE);
    assert_int_equal(f.host.consumers.in_use, 0);
    fixture_close(&f);
}

/* x-expires counts from the last use; consumers keep the queue alive. */
static void an_unused_queue_expires(void **state)
{
    struct queue_fixture f;
    struct fake a;
    uint64_t now;

    fixture_open(&f, (struct queue_settings){.effective.expires_ms = 1000});
    now = f.shard->now_ms;
    shard_advance(f.shard, now + 900);
    queue_touch(f.queue);
    shard_advance(f.shard, now + 1800);
    assert_int_equal(fixture_idle_calls, 0);
    fake_consume(&f, &a, plain);
    shard_advance(f.shard, now + 90000);
    queue_touch(f.queue);
    shard_advance(f.shard, now + 180000);
    assert_int_equal(fixture_idle_calls, 0);
    consumer_cancel(a.consumer);
    shard_advance(f.shard, now + 180999);
    assert_int_equal(fixture_idle_calls, 0);
    shard_advance(f.shard, now + 181000);
    assert_int_equal(fixture_idle_calls, 1);
    fixture_close(&f);
}

static void a_handle_finds_one_incarnation(void **state)
{
    struct queue_fixture f;
    struct queue_ref ref;

    fixture_open(&f, defaults);
    ref = f.queue->ref;
    assert_ptr_equal(queue_find(&f.host, ref), f.queue);
    ref.incarnation++;
    assert_null(queue_find(&f.host, ref));
    ref.slot = 900000; /* a page nobody has used */
    assert_null(queue_find(&f.host, ref));
    fixture_close(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(consumers_take_turns),
        cmocka_unit_test(prefetch_limits_and_settling_opens),
        cmocka_unit_test(priorities_go_first),
        cmocka_unit_test(a_closed_gate_keeps_messages_in_the_queue),
        cmocka_unit_test(the_window_limits),
        cmocka_unit_test(who_lacks_only_a_place_asks),
        cmocka_unit_test(a_higher_priority_is_awaited),
        cmocka_unit_test(exclusive_means_alone),
        cmocka_unit_test(a_single_consumer_is_active),
        cmocka_unit_test(the_next_active_one_waits_for_what_comes_back),
        cmocka_unit_test(a_higher_priority_takes_over_a_quorum_queue),
        cmocka_unit_test(a_cancelled_consumer_lives_until_settled),
        cmocka_unit_test(handles_are_many),
        cmocka_unit_test(auto_delete_asks_to_go_after_the_last_consumer),
        cmocka_unit_test(a_deleted_queue_cancels_its_consumers),
        cmocka_unit_test(an_unused_queue_expires),
        cmocka_unit_test(a_handle_finds_one_incarnation),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
