/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of ledger.c against a plain array of tags. */
#include "base/mem.h"
#include "broker/session/ledger.h"

#include "io/shard_fixture.h"

#define TAGS 8000U

/* One delivery, as the model knows it. */
struct delivery {
    bool open;
    uint64_t position;
    uint32_t queue;
    uint32_t consumer;
};

struct model {
    struct ledger ledger;
    struct delivery deliveries[TAGS]; /* by tag; tag 0 is none */
    uint64_t tags;                    /* given so far */
    uint64_t expected;                /* the lowest tag that the next part may have */
    struct ledger_run taken[TAGS];
    uint32_t taken_count;
};

static struct model m;

static void add(uint32_t queue, uint32_t consumer, uint64_t position)
{
    struct queue_ref ref = {.incarnation = 10 + queue, .slot = queue};
    struct consumer_ref consumer_ref = {consumer, consumer + 1};
    uint64_t tag = ++m.tags;
    ledger_add(&m.ledger, tag, ref, consumer_ref, position);
    m.deliveries[tag] = (struct delivery){true, position, queue, consumer};
}

static void close_run(const struct ledger_run *run, void *context)
{
    assert_ptr_equal(context, &m);
    assert_true(run->count > 0);
    assert_true(run->tag >= m.expected); /* lowest first */
    m.expected = run->tag + run->count;
    for (uint32_t i = 0; i < run->count; i++) {
        struct delivery *delivery = &m.deliveries[run->tag + i];
        assert_true(delivery->open);
        assert_int_equal(run->position + i, delivery->position);
        assert_int_equal(run->queue.slot, delivery->queue);
        assert_int_equal(run->consumer.slot, delivery->consumer);
        delivery->open = false;
    }
    m.taken[m.taken_count++] = *run;
}

static uint64_t take(uint64_t tag, bool multiple)
{
    m.expected = 0;
    m.taken_count = 0;
    return ledger_take(&m.ledger, tag, multiple, close_run, &m);
}

static void check(void)
{
    uint64_t open = 0;
    for (uint64_t tag = 0; tag <= m.tags; tag++) {
        open += m.deliveries[tag].open;
        assert_int_equal(ledger_has(&m.ledger, tag), m.deliveries[tag].open);
    }
    assert_false(ledger_has(&m.ledger, m.tags + 1));
    assert_int_equal(m.ledger.total, open);
}

static void end(void)
{
    take(0, true);
    check();
    ledger_fini(&m.ledger);
    memset(&m, 0, sizeof m);
}

static void a_steady_consumer_needs_no_memory(void **state)
{
    uint64_t calls = 0;

    for (uint64_t i = 0; i < TAGS - 1; i++) {
        add(1, 1, 50 + i);
        if (i >= 100)
            assert_int_equal(take(i - 99, false), 1);
        if (i == 200)
            calls = mem_calls_of_thread();
    }
    assert_int_equal(mem_calls_of_thread(), calls);
    check();
    end();
}

/* All that were unacknowledged go to the queue at once. */
static void one_ack_of_many_is_one_run(void **state)
{
    for (uint64_t i = 0; i < 1000; i++)
        add(1, 1, 50 + i);
    assert_int_equal(take(7, false), 1);
    assert_int_equal(take(990, true), 989);
    assert_int_equal(m.taken_count, 2);
    assert_int_equal(m.taken[1].count, 983);
    end();
}

/* Another queue, another consumer, or a position that does not follow begins a new run. */
static void runs_end_where_something_changes(void **state)
{
    add(1, 1, 5);
    add(1, 1, 6);
    add(2, 1, 7);
    add(2, 2, 8);
    add(2, 2, 10);
    assert_int_equal(take(5, true), 5);
    assert_int_equal(m.taken_count, 4);
    end();
}

static uint64_t ledger_bytes(void)
{
    uint64_t bytes = m.ledger.capacity * sizeof *m.ledger.blocks;
    for (uint32_t i = 0; i < m.ledger.count; i++) {
        const struct ledger_mix *mix = m.ledger.blocks[i].mix;
        if (mix)
            bytes += sizeof *mix + mix->source_capacity * sizeof mix->sources[0];
    }
    return bytes;
}

/* The bug: two consumers took turns at a queue, and every delivery needed 48 bytes. */
static void turns_cost_little_memory(void **state)
{
    uint64_t bytes;

    for (uint64_t i = 0; i < 2048; i++)
        add(1, 1, 2 * i); /* the other consumer is of another session */
    bytes = ledger_bytes();
    assert_in_range(bytes, 2048, 8 * 2048);
    end();
    for (uint64_t i = 0; i < 2048; i++)
        add(1, i % 2, i);
    assert_in_range(ledger_bytes(), bytes, 9 * 2048);
    end();
}

/* Positions of a queue with priorities are far from each other. */
static void priorities_cost_little_memory(void **state)
{
    for (uint64_t i = 0; i < 2048; i++)
        add(1, 1, (i * 7 % 10) << LANE_SHIFT | i / 10);
    assert_in_range(ledger_bytes(), 2048, 16 * 2048);
    assert_int_equal(take(77, false), 1);
    assert_int_equal(take(1000, true), 999);
    check();
    end();
}

/* How many of the ledger's blocks are not as they were, wherever they are now. */
static uint64_t changed_blocks(struct ledger_block *before)
{
    uint64_t changed = 0;
    for (uint32_t i = 0; i < m.ledger.capacity; i++)
        changed += memcmp(&before[i], &m.ledger.blocks[i], sizeof *before) != 0;
    memcpy(before, m.ledger.blocks, m.ledger.capacity * sizeof *before);
    return changed;
}

/* The bug: an ack out of order moved all that was unacknowledged behind it. At 200,000 that took 143 us,
 * and one client could keep a shard busy. */
static void settling_in_any_order_moves_little(void **state)
{
    struct dice dice = {7};
    struct ledger_block *before;
    uint64_t changed = 0;
    uint64_t *tags = mem_alloc(TAGS * sizeof *tags);

    for (uint32_t i = 0; i + 1 < TAGS; i++) {
        uint64_t other = dice_roll(&dice, i + 1);
        add(1, 1, i);
        tags[i] = tags[other];
        tags[other] = i + 1;
    }
    before = mem_alloc_zero(m.ledger.capacity * sizeof *before);
    changed_blocks(before);
    for (uint32_t i = 0; i + 1 < TAGS; i++) {
        assert_int_equal(take(tags[i], false), 1);
        changed += changed_blocks(before);
    }
    assert_true(changed < 2 * TAGS);
    mem_free(before);
    mem_free(tags);
    end();
}

static void unknown_tags_are_told(void **state)
{
    assert_int_equal(take(1, false), 0);
    assert_int_equal(take(1, true), 0);
    assert_int_equal(take(0, true), 0);
    assert_int_equal(take(0, false), 0);
    for (uint64_t i = 0; i < 10; i++)
        add(1, 1, i);
    assert_int_equal(take(11, false), 0);
    assert_int_equal(take(11, true), 0);
    assert_int_equal(take(UINT64_MAX, true), 0);
    assert_int_equal(take(4, false), 1);
    assert_int_equal(take(4, false), 0);
    /* RabbitMQ 3.10.8: multiple up to a tag that was settled singly is unknown too, although lower
     * ones are open (tests/amqp091/README.md). */
    assert_int_equal(take(4, true), 0);
    assert_int_equal(take(5, true), 4);
    check();
    end();
}

static void one_from_the_middle_splits(void **state)
{
    for (uint64_t i = 0; i < 9; i++)
        add(1, 1, 100 + i);
    assert_int_equal(take(5, false), 1);
    assert_int_equal(take(4, false), 1);
    assert_int_equal(take(6, false), 1);
    assert_int_equal(take(1, false), 1);
    assert_int_equal(take(9, false), 1);
    check();
    assert_int_equal(take(8, true), 4);
    assert_int_equal(m.taken_count, 2);
    end();
}

/* An old delivery stays while very many behind it come and go. */
static void settled_blocks_are_given_back(void **state)
{
    add(1, 1, 0);
    for (uint64_t i = 1; i < TAGS - 1; i++) {
        add(i % 3 == 0, 1, i);
        assert_int_equal(take(i + 1, false), 1);
    }
    assert_in_range(m.ledger.capacity, 1, 8);
    check();
    end();
}

/* ---- against the array ---- */

/* Positions of up to four queues, in runs, with gaps, and from the beginning again as returned ones. */
static void add_some(struct dice *dice)
{
    uint32_t queues = 1 + (uint32_t)dice_roll(dice, 4);
    uint64_t gap = 1 + dice_roll(dice, 3);
    uint64_t position = dice_roll(dice, 8) == 0 ? 1ULL << 40 : dice_roll(dice, 1000);
    uint64_t lanes = dice_roll(dice, 4) == 0 ? 256 : 1;

    for (uint64_t n = dice_roll(dice, 200); n > 0 && m.tags < TAGS - 1; n--) {
        uint32_t queue = (uint32_t)dice_roll(dice, queues);
        add(queue, queue + (uint32_t)dice_roll(dice, 2),
            position | dice_roll(dice, lanes) << LANE_SHIFT);
        position += gap;
        m.tags += dice_roll(dice, 50) == 0 && m.tags < TAGS - 1; /* a delivery without ack */
    }
}

static void settle_one(struct dice *dice)
{
    uint64_t tag = dice_roll(dice, m.tags + 3);
    bool open = tag <= m.tags && m.deliveries[tag].open;
    assert_int_equal(take(tag, false), open);
}

static void settle_up_to(uint64_t tag)
{
    bool open = tag <= m.tags && m.deliveries[tag].open;
    uint64_t count = 0;

    for (uint64_t t = 1; open && t <= tag; t++)
        count += m.deliveries[t].open;
    if (tag == 0)
        count = m.ledger.total;
    assert_int_equal(take(tag, true), count);
}

static void settle_range(struct dice *dice)
{
    uint64_t first = 1 + dice_roll(dice, m.tags + 1);
    uint32_t count = (uint32_t)dice_roll(dice, 300);

    m.expected = first;
    m.taken_count = 0;
    ledger_take_range(&m.ledger, first, count, close_run, &m);
    assert_true(m.expected <= first + count);
    for (uint64_t tag = first; tag < first + count && tag <= m.tags; tag++)
        assert_false(m.deliveries[tag].open);
}

/* Clears the `count` of a run whose source this is. */
static void find_source_of(const struct ledger_source *source, void *context)
{
    struct ledger_run *run = context;

    if (queue_ref_equals(source->queue, run->queue) &&
        source->consumer.slot == run->consumer.slot &&
        source->consumer.generation == run->consumer.generation)
        run->count = 0;
}

/* A transaction takes out what it likes, and tx.rollback puts all back, in any order. */
static void roll_back(struct dice *dice)
{
    static struct ledger_run taken[TAGS];
    uint32_t count = 0;

    ledger_remember(&m.ledger);
    for (uint64_t n = dice_roll(dice, 100); n > 0; n--) {
        take(dice_roll(dice, m.tags + 1), dice_roll(dice, 20) == 0);
        memcpy(&taken[count], m.taken, m.taken_count * sizeof *taken);
        count += m.taken_count;
        if (dice_roll(dice, 10) == 0)
            add_some(dice);
        check();
    }
    for (uint32_t i = 0; i < count; i++) {
        struct ledger_run run = taken[i];
        ledger_visit_remembered(&m.ledger, find_source_of, &run);
        assert_int_equal(run.count, 0);
    }
    if (dice_roll(dice, 3) == 0) /* committed */
        count = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct ledger_run *run = &taken[m.tags % 2 ? i : count - 1 - i];
        ledger_restore(&m.ledger, run);
        for (uint32_t n = 0; n < run->count; n++)
            m.deliveries[run->tag + n].open = true;
    }
    ledger_forget(&m.ledger);
}

static void random_use_agrees_with_an_array(void **state)
{
    for (uint64_t seed = 1; seed <= 25; seed++) {
        struct dice dice = {seed};
        while (m.tags < TAGS - 1) {
            uint64_t what = dice_roll(&dice, 100);
            if (what < 10)
                add_some(&dice);
            else if (what < 90)
                settle_one(&dice);
            else if (what < 94)
                settle_range(&dice);
            else if (what < 98)
                settle_up_to(dice_roll(&dice, m.tags + 1));
            else
                roll_back(&dice);
            check();
        }
        end();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_steady_consumer_needs_no_memory),
        cmocka_unit_test(one_ack_of_many_is_one_run),
        cmocka_unit_test(runs_end_where_something_changes),
        cmocka_unit_test(unknown_tags_are_told),
        cmocka_unit_test(one_from_the_middle_splits),
        cmocka_unit_test(turns_cost_little_memory),
        cmocka_unit_test(priorities_cost_little_memory),
        cmocka_unit_test(settling_in_any_order_moves_little),
        cmocka_unit_test(settled_blocks_are_given_back),
        cmocka_unit_test(random_use_agrees_with_an_array),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
