/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of requeued.c and ready.c: messages that come back out of order take bounded memory, and none is missed. */
#include "core/queue/lane/ready.h"
#include "core/queue/model/queue_fixture.h"

#define COUNT 300000U
#define BOUND_RUNS 140000U

static uint64_t take(struct queue_fixture *f)
{
    struct message message;
    uint64_t position;

    if (!queue_get(f->queue, false, &message, &position))
        return UINT64_MAX;
    message_unref(f->shard, &f->host.descriptors, &message);
    return position;
}

/* The factor is a prime, so the numbers below COUNT give each position once. */
static uint64_t scattered(uint64_t i)
{
    return i * 7919 % COUNT;
}

static bool stays_delivered(uint64_t position)
{
    return position % 10 == 3;
}

/* Afterwards the message at COUNT has never been delivered, and nine in ten of the others have come back. */
static struct lane *come_back_scattered(struct queue_fixture *f, enum queue_settle_how how)
{
    fixture_open(f, (struct queue_settings){.effective.delivery_limit = QUEUE_NO_LIMIT});
    publish(f, COUNT + 1);
    for (uint32_t i = 0; i < COUNT; i++)
        assert_int_equal(take(f), i);
    f->queue->ref.type = QUEUE_QUORUM;
    for (uint32_t i = 0; i < COUNT; i++)
        if (!stays_delivered(scattered(i)))
            settle(f, NULL, scattered(i), 1, how);
    f->queue->ref.type = QUEUE_CLASSIC;
    return queue_lane(f->queue, 0);
}

static void assert_old_order_and_close(struct queue_fixture *f)
{
    assert_in_range(queue_lane(f->queue, 0)->returned.capacity, 1, BOUND_RUNS);
    for (uint32_t position = 0; position <= COUNT; position++)
        if (!stays_delivered(position))
            assert_int_equal(take(f), position);
    assert_int_equal(take(f), UINT64_MAX);
    fixture_close(f);
}

static void returned_messages_keep_their_places(void **state)
{
    struct queue_fixture f;

    (void)come_back_scattered(&f, QUEUE_SETTLE_REQUEUE);
    assert_old_order_and_close(&f);
}

static void merged_requeues_can_go_back_to_their_places(void **state)
{
    struct queue_fixture f;

    requeued_restore_order(come_back_scattered(&f, QUEUE_SETTLE_REQUEUE_LAST));
    assert_old_order_and_close(&f);
}

static void requeued_messages_wait_behind_the_others(void **state)
{
    struct queue_fixture f;
    const struct lane *lane = come_back_scattered(&f, QUEUE_SETTLE_REQUEUE_LAST);

    assert_in_range(lane->requeued->capacity, 1, BOUND_RUNS);
    assert_int_equal(take(&f), COUNT);
    for (uint32_t i = 0; i < COUNT; i++) {
        uint64_t position;

        if (stays_delivered(scattered(i)))
            continue;
        position = take(&f);
        assert_true(position < COUNT && !stays_delivered(position));
        if (i <= UINT16_MAX) /* The largest prefetch keeps its exact order. */
            assert_int_equal(position, scattered(i));
        settle(&f, NULL, position, 1, QUEUE_SETTLE_ACK);
    }
    assert_int_equal(take(&f), UINT64_MAX);
    assert_int_equal(f.host.messages, COUNT / 10 + 1);
    assert_int_equal(f.host.requeued_runs, 0);
    fixture_close(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(returned_messages_keep_their_places),
        cmocka_unit_test(merged_requeues_can_go_back_to_their_places),
        cmocka_unit_test(requeued_messages_wait_behind_the_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
