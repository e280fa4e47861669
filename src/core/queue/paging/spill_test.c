/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of the record that the queues of a broadcast share in the spill. */
#include "core/queue/paging/spill.h"

#include "core/queue/paging/paging_fixture.h"

/* So many messages fill three chunks, and several segments. */
#define COUNT 300U
#define BODY_BYTES (50U * KIB)

/* The fixture's log serves as the spill. */
struct broadcast {
    struct paging p;
    struct message messages[COUNT];
    uint64_t ids[COUNT];
};

/* Another queue pages all messages out, and is then deleted. */
static void begin_broadcast(struct broadcast *b)
{
    struct queue_fixture *f = &b->p.f;

    begin_with(&b->p, (struct queue_settings){0});
    f->host.spill = &f->stage;
    for (uint32_t i = 0; i < COUNT; i++) {
        struct block *block = block_new(f->shard, BODY_BYTES + 100);
        uint32_t span;

        b->messages[i] = message_into(block, i, BODY_BYTES);
        block_unref(f->shard, block, 1);
        message_share(&b->messages[i], &f->host.descriptors);
        b->ids[i] = spill_once(&f->host, &b->messages[i], &span);
        turn(&b->p);
    }
}

static void enqueue_all(struct broadcast *b)
{
    for (uint32_t i = 0; i < COUNT; i++)
        assert_int_equal(queue_enqueue(b->p.f.queue, &b->messages[i]).lsn, 0);
}

static void sweep(struct paging *p, void (*between_steps)(struct paging *p))
{
    struct log_checkpoint *checkpoint = log_checkpoint_begin(p->log);
    struct log_gather gather = {0};
    struct queue_walk walk = {0};

    while (!queue_host_gather_spilled(&p->f.host, &walk, p->f.queue->ref.slot + 1, &gather, 2))
        between_steps(p);
    log_checkpoint_add(checkpoint, &gather, 0, 0);
    log_checkpoint_finish(checkpoint, false);
    turns(p);
}

/* Pages the queue out, and reads all of it back. Returns how many messages have their first record. */
static uint32_t end_broadcast(struct broadcast *b)
{
    const struct entries *entries = &queue_lane(b->p.f.queue, 0)->entries;
    struct fake fake;
    uint32_t shared = 0;

    page_out(&b->p);
    assert_int_equal(resident(&b->p), 0);
    fake_consume(&b->p.f, &fake, (struct consumer_settings){0});
    turns(&b->p);
    assert_int_equal(fake.count, COUNT);
    for (uint32_t i = 0; i < COUNT; i++) {
        assert_log(&fake, i, i, false);
        shared += entries_body(entries, i) == b->ids[i];
    }
    leave(&b->p, &fake);
    end(&b->p);
    return shared;
}

static void test_sweeps_keep_the_record_of_a_message_in_memory(void **state)
{
    struct broadcast b;
    (void)state;

    begin_broadcast(&b);
    enqueue_all(&b);
    for (int i = 0; i < 3; i++)
        sweep(&b.p, turn);
    assert_int_equal(end_broadcast(&b), COUNT);
}

static void test_a_page_out_during_a_sweep_writes_no_copy(void **state)
{
    struct broadcast b;
    (void)state;

    begin_broadcast(&b);
    enqueue_all(&b);
    sweep(&b.p, page_out);
    assert_int_equal(end_broadcast(&b), COUNT);
}

static void test_a_record_that_one_sweep_has_missed_is_not_used_again(void **state)
{
    struct broadcast b;
    (void)state;

    begin_broadcast(&b);
    sweep(&b.p, turn);
    enqueue_all(&b);
    sweep(&b.p, turn);
    assert_int_equal(end_broadcast(&b), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_sweeps_keep_the_record_of_a_message_in_memory),
        cmocka_unit_test(test_a_page_out_during_a_sweep_writes_no_copy),
        cmocka_unit_test(test_a_record_that_one_sweep_has_missed_is_not_used_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
