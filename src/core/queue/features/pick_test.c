/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of picking: order, counts and flags of what stays. */
#include "core/queue/features/pick.h"

#include "core/queue/paging/paging_fixture.h"

static struct queue_place at(uint64_t position)
{
    return (struct queue_place){0, position};
}

static void the_others_are_delivered_in_order(void **state)
{
    struct queue_fixture f;
    struct fake a;

    fixture_open(&f, (struct queue_settings){0});
    publish(&f, 6);
    assert_true(queue_pick(f.queue, at(0)));
    assert_true(queue_pick(f.queue, at(3)));
    assert_true(queue_pick(f.queue, at(4)));
    assert_false(queue_pick(f.queue, at(4)));
    assert_false(queue_pick(f.queue, at(6)));
    assert_int_equal(queue_count(f.queue).ready, 3);
    queue_drop_picked(f.queue, at(3));
    queue_return_picked(f.queue, at(4)); /* dispatch has not been there */
    fake_consume(&f, &a, (struct consumer_settings){.prefetch = 3});
    dispatch(&f);
    assert_int_equal(a.count, 3);
    assert_log(&a, 0, 1, false);
    assert_log(&a, 1, 2, false);
    assert_log(&a, 2, 4, false);
    queue_return_picked(f.queue, at(0)); /* it comes before the rest */
    settle(&f, &a, 1, 2, QUEUE_SETTLE_ACK);
    dispatch(&f);
    assert_int_equal(a.count, 5);
    assert_log(&a, 3, 0, false);
    assert_log(&a, 4, 5, false);
    consumer_cancel(a.consumer);
    settle(&f, &a, 0, 1, QUEUE_SETTLE_ACK);
    settle(&f, &a, 4, 2, QUEUE_SETTLE_ACK);
    assert_int_equal(queue_count(f.queue).ready, 0);
    assert_int_equal(queue_lane(f.queue, 0)->unacked + queue_lane(f.queue, 0)->dead, 0);
    fixture_close(&f);
}

/* One that came back is among the returned, picked or not. */
static void what_came_back_is_picked(void **state)
{
    struct queue_fixture f;
    struct fake a;

    fixture_open(&f, (struct queue_settings){0});
    publish(&f, 4);
    fake_consume(&f, &a, (struct consumer_settings){.prefetch = 3});
    dispatch(&f);
    a.gate = 1;
    settle(&f, &a, 0, 3, QUEUE_SETTLE_REQUEUE);
    assert_true(queue_pick(f.queue, at(1)));
    assert_true(queue_pick(f.queue, at(0)));
    queue_return_picked(f.queue, at(1));
    queue_drop_picked(f.queue, at(0));
    a.gate = 0;
    consumer_wake(a.consumer);
    dispatch(&f);
    assert_int_equal(a.count, 6);
    assert_log(&a, 3, 1, true);
    assert_log(&a, 4, 2, true);
    assert_log(&a, 5, 3, false);
    consumer_cancel(a.consumer);
    settle(&f, &a, 1, 3, QUEUE_SETTLE_ACK);
    fixture_close(&f);
}

/* Nothing is read back for it. */
static void on_the_disk(void **state)
{
    struct paging p;
    struct queue_sight sight;
    struct queue_place place = QUEUE_PLACE_FIRST;

    begin(&p);
    put(&p, 300, 100, 0);
    turns(&p);
    page_out(&p);
    assert_counts(&p, 300, 0, 2);
    assert_true(queue_pick(p.f.queue, at(0)));
    assert_true(queue_pick(p.f.queue, at(130)));
    assert_true(queue_pick(p.f.queue, at(131)));
    queue_return_picked(p.f.queue, at(130));
    queue_drop_picked(p.f.queue, at(0));
    assert_counts(&p, 298, 1, 2);
    assert_true(queue_look_in(p.f.queue, &(struct queue_scope){0}, &place, &sight));
    assert_int_equal(place.position, 1);
    assert_non_null(sight.page);
    place.position = 256;
    assert_true(queue_look_in(p.f.queue, &(struct queue_scope){0}, &place, &sight));
    assert_true(sight.entry->flags & MESSAGE_OUT);
    assert_true(sight.body != 0);
    place.position = 300;
    assert_false(queue_look_in(p.f.queue, &(struct queue_scope){0}, &place, &sight));
    queue_drop_picked(p.f.queue, at(131));
    assert_counts(&p, 298, 0, 2);
    end(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_others_are_delivered_in_order),
        cmocka_unit_test(what_came_back_is_picked),
        cmocka_unit_test(on_the_disk),
    };
    return cmocka_run_group_tests_name("queue-pick", tests, NULL, NULL);
}
