/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of classic_return.c, annotations.c and return_counts.c: quorum queues count returns, in memory and in pages. */
#include "core/content.h"
#include "core/queue/classic/annotations.h"
#include "core/queue/classic/classic.h"
#include "core/queue/paging/paging_fixture.h"
#include "core/queue/replica/copy.h"
#include "core/recovery/restore.h"
#include "core/table.h"

/* What consumers were told, by position: 0: nothing, and the message is as it was published. */
static int64_t told[1024];
static uint32_t deliveries;

static int64_t told_by(const struct message *message, uint32_t number)
{
    struct content_props props;
    struct table_value value;

    assert_int_equal(content_props_parse(message_properties(message), &props), 0);
    if (!(props.flags & CONTENT_HAS_HEADERS)) {
        assert_image(message, number);
        return 0;
    }
    assert_true(table_find(props.headers, STR("x-delivery-count"), &value));
    assert_int_equal(value.tag, 'l');
    assert_true(message->flags & MESSAGE_REDELIVERED);
    return value.integer;
}

static void note_told(struct consumer *consumer, struct message *message, uint64_t position)
{
    (void)consumer;
    told[position] = told_by(message, (uint32_t)position);
    deliveries++;
}

static const struct consumer_events noting = {note_told, fake_cancelled, fake_ask, NULL, NULL};

static void consume(struct paging *p, struct fake *fake)
{
    fake_consume(&p->f, fake, (struct consumer_settings){0});
    fake->consumer->events = &noting;
}

static void begin_quorum(struct paging *p, uint64_t limit)
{
    begin(p);
    p->f.queue->ref.type = QUEUE_QUORUM;
    p->f.queue->settings.effective.delivery_limit = limit;
    memset(told, 0, sizeof told);
    deliveries = 0;
}

static void assert_told(uint64_t first, uint64_t end, int64_t returns)
{
    for (uint64_t p = first; p < end; p++)
        assert_int_equal(told[p], returns);
}

/* Only what a client may have seen counts. */
static void returns_are_counted(void **state)
{
    struct paging p;
    struct fake a;
    struct message got;
    uint64_t position;

    begin_quorum(&p, QUEUE_NO_LIMIT);
    consume(&p, &a);
    put(&p, 5, 50, 0);
    dispatch(&p.f);
    (void)settle_all(&p, &a, 0, 4, QUEUE_SETTLE_REQUEUE);
    dispatch(&p.f);
    (void)settle_all(&p, &a, 1, 1, QUEUE_SETTLE_REQUEUE);
    (void)settle_all(&p, &a, 2, 3, QUEUE_SETTLE_RETURN);
    dispatch(&p.f);
    assert_int_equal(deliveries, 13);
    assert_told(0, 1, 1);
    assert_told(1, 2, 2);
    assert_told(2, 4, 1);
    assert_told(4, 5, 0);
    consumer_cancel(a.consumer);
    (void)settle_all(&p, &a, 0, 5, QUEUE_SETTLE_REQUEUE);
    for (uint32_t i = 0; i < 5; i++) {
        static const int64_t returns[] = {2, 3, 2, 2, 1};
        assert_int_equal(queue_get(p.f.queue, i % 2, &got, &position), QUEUE_GOT_MESSAGE);
        assert_int_equal(told_by(&got, (uint32_t)position), returns[position]);
        message_unref(p.f.shard, &p.f.host.descriptors, &got);
    }
    (void)settle_all(&p, &a, 0, 5, QUEUE_SETTLE_ACK);
    assert_int_equal(queue_host_page_bytes(&p.f.host), p.f.host.store.index_bytes);
    end(&p);
}

static void classic_queues_count_for_a_limit(void **state)
{
    struct paging p;
    struct fake a;

    begin_quorum(&p, 1);
    p.f.queue->ref.type = QUEUE_CLASSIC;
    consume(&p, &a);
    put(&p, 5, 50, 0);
    for (int i = 0; i < 2; i++) {
        assert_counts(&p, 5, 0, 0);
        dispatch(&p.f);
        (void)settle_all(&p, &a, 0, 5, QUEUE_SETTLE_REQUEUE);
    }
    assert_counts(&p, 0, 0, 0);
    leave(&p, &a);
    end(&p);
}

static void classic_queues_do_not_count(void **state)
{
    struct paging p;
    struct fake a;

    begin_quorum(&p, QUEUE_NO_LIMIT);
    p.f.queue->ref.type = QUEUE_CLASSIC;
    consume(&p, &a);
    put(&p, 5, 50, 0);
    for (int i = 0; i < 3; i++) {
        dispatch(&p.f);
        (void)settle_all(&p, &a, 0, 5, QUEUE_SETTLE_REQUEUE);
    }
    assert_told(0, 5, 0);
    assert_counts(&p, 5, 0, 0);
    leave(&p, &a);
    end(&p);
}

static void who_comes_back_too_often_is_given_up(void **state)
{
    struct paging p;
    struct fake a;

    begin_quorum(&p, 2);
    consume(&p, &a);
    put(&p, 5, 50, 0);
    dispatch(&p.f);
    for (int i = 0; i < 2; i++) {
        (void)settle_all(&p, &a, 1, 3, QUEUE_SETTLE_REQUEUE);
        dispatch(&p.f);
    }
    assert_told(1, 4, 2);
    (void)settle_all(&p, &a, 0, 3, QUEUE_SETTLE_REQUEUE);
    assert_counts(&p, 1, 2, 0);
    dispatch(&p.f);
    assert_told(0, 1, 1);
    leave(&p, &a);
    end(&p);
}

/* Of 300 messages two chunks become pages, unacknowledged as they are. */
static void pages_count_too(void **state)
{
    struct paging p;
    struct fake a;

    begin_quorum(&p, 2);
    consume(&p, &a);
    put(&p, 300, 50, 0);
    dispatch(&p.f);
    (void)settle_all(&p, &a, 100, 20, QUEUE_SETTLE_REQUEUE);
    dispatch(&p.f);
    page_out(&p);
    assert_counts(&p, 0, 300, 2);
    (void)settle_all(&p, &a, 90, 100, QUEUE_SETTLE_REQUEUE);
    assert_counts(&p, 100, 200, 2);
    turns(&p);
    assert_told(0, 90, 0);
    assert_told(90, 100, 1);
    assert_told(100, 120, 2);
    assert_told(120, 190, 1);
    page_out(&p);
    (void)settle_all(&p, &a, 110, 20, QUEUE_SETTLE_REQUEUE);
    assert_counts(&p, 10, 280, 2);
    turns(&p);
    assert_told(120, 130, 2);
    leave(&p, &a);
    turns(&p);
    end(&p);
}

/* The queue of `p`, which is empty, gets what the log on `disk` has of it. */
static void restore_from(struct paging *p, struct disk *disk)
{
    struct log_settings settings = {.segment_bytes = 4 * (uint64_t)MIB, .streams = 1, .seed = 1};
    struct recovery recovery;
    struct log_error error;
    struct log *log;

    recovery_init(&recovery);
    assert_int_equal(log_open(disk, &settings, &log, &error), 0);
    assert_int_equal(log_replay(log, recovery_record, &recovery, &error), 0);
    recovery_finish(&recovery);
    assert_int_equal(restore_queue(p->f.queue, &recovery, log, &error), 0);
    recovery_free(&recovery);
    log_free(log);
}

/* A message with TTL 0 that is delivered at once is not in the log, but its return is. After a crash no new message may
 * have its position, or it would begin with that return. */
static void a_new_message_never_came_back(void **state)
{
    struct message message;
    struct disk *disk;
    struct paging p;
    struct fake a;

    begin_quorum(&p, QUEUE_NO_LIMIT);
    consume(&p, &a);
    put(&p, 1, 50, 0);
    dispatch(&p.f);
    message = message_make(p.f.shard, 1);
    message.flags |= MESSAGE_PERSISTENT;
    message.expires_ms = p.f.shard->now_ms;
    assert_int_equal(queue_enqueue(p.f.queue, &message).lsn, 0);
    assert_int_equal(deliveries, 2);
    (void)settle_all(&p, &a, 1, 1, QUEUE_SETTLE_REQUEUE);
    turn(&p);
    disk = disk_memory_clone(p.disk);
    leave(&p, &a);
    end(&p);
    begin(&p);
    restore_from(&p, disk);
    assert_counts(&p, 1, 0, 0);
    assert_int_equal(queue_lane(p.f.queue, 0)->entries.tail, 2);
    end(&p);
}

/* The map {x-n: binary} has `size` bytes in all. */
static void annotate(struct paging *p, uint64_t position, uint32_t size)
{
    uint8_t bytes[4096] = {0};
    struct writer w = writer_of(bytes, size);

    writer_u8(&w, 0xD1);
    writer_u32(&w, size - 5);
    writer_u32(&w, 2);
    writer_str(&w, STR("\xA3\x03x-n\xB0"));
    writer_u32(&w, size - (uint32_t)writer_len(&w) - 4);
    queue_annotate(p->f.queue, position, str_of(bytes, size), false);
}

static size_t annotated(const struct paging *p, uint64_t position)
{
    return return_counts_annotations(queue_lane(p->f.queue, 0)->entries.returns, position).len;
}

static void annotations_are_limited_and_counted(void **state)
{
    const uint32_t fit = QUEUE_ANNOTATIONS_MAX_BYTES / 4096;
    struct paging p;

    begin_quorum(&p, QUEUE_NO_LIMIT);
    put(&p, fit + 1, 50, 0);
    for (uint32_t i = 0; i <= fit; i++) {
        annotate(&p, i, 4096);
        if (i % ENTRIES_PER_CHUNK == 0)
            turn(&p);
    }
    assert_int_equal(annotated(&p, fit - 1), 4096);
    assert_int_equal(annotated(&p, fit), 0);
    assert_true(queue_host_page_bytes(&p.f.host) > QUEUE_ANNOTATIONS_MAX_BYTES);
    annotate(&p, 0, 4000); /* those that do not grow still change */
    assert_int_equal(annotated(&p, 0), 4000);
    lane_drop(queue_lane(p.f.queue, 0), 1, 2); /* its chunk stays */
    annotate(&p, 1, 4096);
    annotate(&p, fit, 4096);
    assert_int_equal(annotated(&p, fit), 4096);
    lane_drop(queue_lane(p.f.queue, 0), 0, fit + 1);
    assert_int_equal(p.f.host.store.returns_bytes, 0);
    end(&p);
}

/* The table alone: chunks come in any order, and go. */
static void counts_by_position(void **state)
{
    struct return_counts *counts = NULL;
    const struct returned_chunk *chunk;

    assert_int_equal(return_counts_get(NULL, 7), 0);
    assert_null(return_counts_next(NULL, 0));
    assert_null(return_counts_drop(NULL, 0));
    for (uint64_t i = 0; i < 100; i++)
        counts = return_counts_set(counts, i * 37 % 100 * ENTRIES_PER_CHUNK + i, (uint32_t)i + 1);
    assert_int_equal(counts->count, 100);
    for (uint64_t i = 0; i < 100; i++) {
        uint64_t base = i * 37 % 100 * ENTRIES_PER_CHUNK;
        assert_int_equal(return_counts_get(counts, base + i), i + 1);
        assert_int_equal(return_counts_get(counts, base + i + 1), 0);
    }
    for (uint64_t number = 0; number < 100; number += 2)
        counts = return_counts_drop(counts, number);
    counts = return_counts_drop(counts, 50);
    chunk = return_counts_next(counts, 50);
    assert_int_equal(chunk->number, 51);
    assert_int_equal(return_counts_get(counts, 50 * ENTRIES_PER_CHUNK + 50), 0);
    for (uint64_t number = 1; number < 100; number += 2)
        counts = return_counts_drop(counts, number);
    assert_null(counts);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(returns_are_counted),
        cmocka_unit_test(classic_queues_do_not_count),
        cmocka_unit_test(classic_queues_count_for_a_limit),
        cmocka_unit_test(who_comes_back_too_often_is_given_up),
        cmocka_unit_test(pages_count_too),
        cmocka_unit_test(a_new_message_never_came_back),
        cmocka_unit_test(annotations_are_limited_and_counted),
        cmocka_unit_test(counts_by_position),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
