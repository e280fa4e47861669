/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of classic_hold.c and holds.c: messages wait for their time, in memory and in pages. */
#include "core/queue/paging/paging_fixture.h"

/* Messages of the delay lane are numbered by their positions there, too. */
static void put_delayed(struct paging *p, uint32_t count, uint64_t until_ms)
{
    while (count-- > 0) {
        const struct lane *lane = p->f.queue->delayed;
        struct block *block = block_new(p->f.shard, 200);
        struct message message = message_into(block, lane ? (uint32_t)lane->entries.tail : 0, 50);
        block_unref(p->f.shard, block, 1);
        message.flags |= MESSAGE_PERSISTENT | MESSAGE_DELAYED;
        message.expires_ms = until_ms;
        assert_true(queue_enqueue(p->f.queue, &message).lsn > 0);
    }
}

static void at(struct paging *p, uint64_t now_ms)
{
    shard_advance(p->f.shard, now_ms);
    turns(p);
}

static void assert_waiting(struct paging *p, uint64_t ready, uint64_t unacked, uint64_t delayed)
{
    struct queue_counts counts = queue_count(p->f.queue);

    assert_int_equal(counts.ready, ready);
    assert_int_equal(counts.unacked, unacked);
    assert_int_equal(counts.delayed, delayed);
}

static void settle_delayed(struct paging *p, struct fake *fake, uint64_t first, uint64_t count,
                           enum queue_settle_how how)
{
    (void)settle_all(p, fake, first | 1ULL << LANE_SHIFT, count, how);
}

static void each_comes_at_its_time(void **state)
{
    struct paging p;
    struct fake a;
    uint64_t now;

    begin(&p);
    now = p.f.shard->now_ms;
    fake_consume(&p.f, &a, (struct consumer_settings){0});
    put_delayed(&p, 1, now + 300);
    put_delayed(&p, 1, now + 100);
    put_delayed(&p, 1, now + 200);
    put(&p, 1, 50, 0);
    at(&p, now + 99);
    assert_int_equal(a.count, 1);
    assert_log(&a, 0, 0, false);
    assert_waiting(&p, 0, 1, 3);
    at(&p, now + 104);
    assert_int_equal(a.count, 2);
    assert_log(&a, 1, 1 | 1ULL << LANE_SHIFT, false);
    at(&p, now + 204);
    assert_log(&a, 2, 2 | 1ULL << LANE_SHIFT, false);
    assert_waiting(&p, 0, 3, 1);
    /* A run over all of them leaves the one that waits. */
    settle_delayed(&p, &a, 0, 3, QUEUE_SETTLE_ACK);
    assert_waiting(&p, 0, 1, 1);
    at(&p, now + 304);
    assert_log(&a, 3, 0 | 1ULL << LANE_SHIFT, false);
    settle_delayed(&p, &a, 0, 1, QUEUE_SETTLE_REQUEUE);
    turns(&p);
    assert_log(&a, 4, 0 | 1ULL << LANE_SHIFT, true);
    settle_delayed(&p, &a, 0, 1, QUEUE_SETTLE_ACK);
    assert_waiting(&p, 0, 1, 0);
    leave(&p, &a);
    assert_int_equal(p.f.host.store.holds_bytes, 0);
    end(&p);
}

/* Nothing is read while they wait, and afterwards only for a consumer. */
static void they_leave_memory(void **state)
{
    struct paging p;
    struct fake a;
    uint64_t now;

    begin(&p);
    now = p.f.shard->now_ms;
    for (uint32_t i = 0; i < 1280; i++)
        put_delayed(&p, 1, now + 1000 + i % 10 * 100);
    turn(&p);
    page_out(&p);
    assert_int_equal(resident(&p), 0);
    assert_int_equal(p.f.queue->delayed->entries.page_count, 10);
    assert_in_range(queue_host_bytes(&p.f.host), 1280 * 6, 1280 * 10);
    at(&p, now + 1104);
    assert_waiting(&p, 256, 0, 1024);
    assert_int_equal(p.f.queue->delayed->entries.page_count, 10);
    fake_consume(&p.f, &a, (struct consumer_settings){0});
    turns(&p);
    assert_int_equal(a.count, 256);
    for (uint32_t i = 0; i < 256; i++)
        assert_log(&a, i, (i / 2 * 10 + i % 2) | 1ULL << LANE_SHIFT, false);
    page_out(&p);
    settle_delayed(&p, &a, 0, 1280, QUEUE_SETTLE_ACK);
    assert_waiting(&p, 0, 0, 1024);
    at(&p, now + 2000);
    assert_int_equal(a.count, 1280);
    consumer_cancel(a.consumer);
    settle_delayed(&p, &a, 0, 1280, QUEUE_SETTLE_ACK);
    assert_int_equal(p.f.host.messages, 0);
    end(&p);
}

static void a_purge_takes_them(void **state)
{
    struct paging p;
    struct message message;
    uint64_t position;
    uint64_t now;
    lsn_t lsn;

    begin(&p);
    now = p.f.shard->now_ms;
    put_delayed(&p, 300, now + 1000);
    put(&p, 10, 50, 0);
    page_out(&p);
    put_delayed(&p, 20, now + 500);
    assert_int_equal(queue_purge(p.f.queue, &lsn), 330);
    assert_waiting(&p, 0, 0, 0);
    assert_int_equal(p.f.host.messages, 0);
    at(&p, now + 2000);
    assert_int_equal(queue_get(p.f.queue, true, &message, &position), QUEUE_GOT_NONE);
    put_delayed(&p, 300, now + 5000); /* and the end of the queue */
    end(&p);
}

static void their_time_to_live_begins_then(void **state)
{
    struct paging p;
    uint64_t now;

    begin_with(&p, (struct queue_settings){.durable = true, .effective.ttl_ms = 100});
    now = p.f.shard->now_ms;
    put_delayed(&p, 5, now + 1000);
    at(&p, now + 999);
    assert_waiting(&p, 0, 0, 5);
    at(&p, now + 1050);
    assert_waiting(&p, 5, 0, 0);
    at(&p, now + 1150);
    assert_waiting(&p, 0, 0, 0);
    assert_int_equal(p.f.queue->stats.died[DEATH_EXPIRED], 5);
    end(&p);
}

/* They count for drop-head only when they are due. */
static void length_limits(void **state)
{
    struct paging p;
    uint64_t now;

    begin_with(&p, (struct queue_settings){.durable = true, .effective.max_length = 5});
    now = p.f.shard->now_ms;
    put_delayed(&p, 3, now + 1000);
    put(&p, 3, 50, 0);
    turn(&p);
    assert_waiting(&p, 3, 0, 3);
    put_delayed(&p, 4, now + 1000);
    turn(&p);
    assert_waiting(&p, 3, 0, 7);
    at(&p, now + 1100);
    assert_waiting(&p, 5, 0, 0);
    end(&p);
}

/* Among others in their lane: those pass, and they come back to their place. */
static void with_priorities(void **state)
{
    struct paging p;
    struct fake a;
    uint64_t now;

    begin_with(&p, (struct queue_settings){.durable = true, .max_priority = 3});
    now = p.f.shard->now_ms;
    for (uint32_t i = 0; i < 300; i++) {
        struct message message = message_make(p.f.shard, i);
        message.flags |= i % 3 == 0 ? MESSAGE_DELAYED : 0;
        message.expires_ms = i % 3 == 0 ? now + 1000 : 0;
        (void)queue_enqueue(p.f.queue, &message);
    }
    assert_null(p.f.queue->delayed);
    assert_waiting(&p, 200, 0, 100);
    fake_consume(&p.f, &a, (struct consumer_settings){.prefetch = 150});
    turns(&p);
    assert_int_equal(a.count, 150);
    for (uint32_t i = 0; i < 150; i++)
        assert_log(&a, i, i / 2 * 3 + i % 2 + 1, false);
    at(&p, now + 1010);
    assert_waiting(&p, 150, 150, 0);
    (void)settle_all(&p, &a, 0, 300, QUEUE_SETTLE_ACK);
    turns(&p);
    assert_int_equal(a.count, 300);
    assert_log(&a, 150, 0, false);
    assert_log(&a, 151, 3, false);
    leave(&p, &a);
    end(&p);
}

static struct queue_settings retrying(enum retry_type type)
{
    return (struct queue_settings){
        .durable = true,
        .effective = {.retry_type = type, .retry_min_ms = 100, .retry_max_ms = 250}};
}

/* 100, 200, 250, 250 ms; others pass, and it comes back to its place. */
static void who_came_back_waits_longer_each_time(void **state)
{
    static const uint64_t waits[] = {100, 200, 250, 250};
    struct paging p;
    struct fake a;
    uint64_t now;

    begin_with(&p, retrying(RETRY_ALL_LATER));
    now = p.f.shard->now_ms;
    fake_consume(&p.f, &a, (struct consumer_settings){0});
    put(&p, 3, 50, 0);
    turns(&p);
    for (uint32_t i = 0; i < ARRAY_LEN(waits); i++) {
        (void)settle_all(&p, &a, 1, 1, i % 2 ? QUEUE_SETTLE_REQUEUE : QUEUE_SETTLE_FAILED);
        assert_waiting(&p, 0, 2, 1);
        at(&p, now + waits[i]);
        assert_int_equal(a.count, 3 + i);
        now += waits[i] + 5;
        at(&p, now);
        assert_int_equal(a.count, 4 + i);
        assert_log(&a, 3 + i, 1, true);
    }
    (void)settle_all(&p, &a, 0, 2, QUEUE_SETTLE_RETURN); /* it never reached the client */
    assert_waiting(&p, 2, 1, 0);
    turns(&p);
    leave(&p, &a);
    end(&p);
}

static void only_those_that_failed_or_others(void **state)
{
    static const enum queue_settle_how hows[] = {QUEUE_SETTLE_FAILED, QUEUE_SETTLE_REQUEUE};

    for (uint32_t i = 0; i < 2; i++) {
        struct paging p;
        struct fake a;
        begin_with(&p, retrying(i == 0 ? RETRY_FAILED_LATER : RETRY_RETURNED_LATER));
        fake_consume(&p.f, &a, (struct consumer_settings){0});
        put(&p, 2, 50, 0);
        turns(&p);
        (void)settle_all(&p, &a, 0, 1, hows[i]);
        (void)settle_all(&p, &a, 1, 1, hows[1 - i]);
        assert_waiting(&p, 1, 0, 1);
        turns(&p);
        leave(&p, &a);
        end(&p);
    }
}

/* Of 300 messages two chunks are pages, unacknowledged as they are. */
static void retries_in_pages(void **state)
{
    struct paging p;
    struct fake a;
    uint64_t now;

    begin_with(&p, retrying(RETRY_ALL_LATER));
    now = p.f.shard->now_ms;
    fake_consume(&p.f, &a, (struct consumer_settings){0});
    put(&p, 300, 50, 0);
    turns(&p);
    page_out(&p);
    assert_counts(&p, 0, 300, 2);
    (void)settle_all(&p, &a, 100, 200, QUEUE_SETTLE_FAILED);
    assert_waiting(&p, 0, 100, 200);
    (void)settle_all(&p, &a, 0, 300, QUEUE_SETTLE_ACK);
    assert_waiting(&p, 0, 0, 200);
    at(&p, now + 106);
    assert_int_equal(a.count, 500);
    for (uint32_t i = 0; i < 200; i++)
        assert_log(&a, 300 + i, 100 + i, true);
    leave(&p, &a);
    assert_int_equal(p.f.host.store.holds_bytes, 0);
    end(&p);
}

/* The table of a chunk alone, against the times themselves. */
static void times_of_a_chunk(void **state)
{
    struct paging p;
    struct dice dice = {7};
    uint64_t until[ENTRIES_PER_CHUNK] = {0};
    struct holds *holds;

    begin(&p);
    holds = holds_new(&p.f.host.store, NULL, 0);
    for (uint32_t round = 0; round < 20000; round++) {
        uint32_t i = (uint32_t)dice_roll(&dice, ENTRIES_PER_CHUNK);
        uint64_t now = dice_roll(&dice, 1000) * 1000000000ULL;
        struct entry_bits due;
        if (until[i] == 0) {
            until[i] = 1 + dice_roll(&dice, 1000) * 1000000000ULL;
            holds_add(holds, &p.f.host.store, i, until[i]);
        }
        due = holds_due(holds, now);
        for (uint32_t k = 0; k < ENTRIES_PER_CHUNK; k++) {
            assert_int_equal(bits_has(&holds->held, k), until[k] != 0);
            assert_int_equal(bits_has(&due, k), until[k] != 0 && until[k] <= now);
            if (until[k] != 0)
                assert_int_equal(holds_until(holds, k), until[k]);
            if (round % 50 == 0 && bits_has(&due, k))
                until[k] = 0;
        }
        if (round % 50 == 0)
            holds_remove(holds, &p.f.host.store, &due);
    }
    holds_free(holds, &p.f.host.store);
    assert_int_equal(p.f.host.store.holds_bytes, 0);
    end(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_comes_at_its_time),
        cmocka_unit_test(they_leave_memory),
        cmocka_unit_test(a_purge_takes_them),
        cmocka_unit_test(their_time_to_live_begins_then),
        cmocka_unit_test(length_limits),
        cmocka_unit_test(with_priorities),
        cmocka_unit_test(who_came_back_waits_longer_each_time),
        cmocka_unit_test(only_those_that_failed_or_others),
        cmocka_unit_test(retries_in_pages),
        cmocka_unit_test(times_of_a_chunk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
