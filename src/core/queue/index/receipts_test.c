/* SPDX-License-Identifier: Apache-2.0 */
/* Receipts answer for exactly the numbers that were taken, and go with cuts, floors and senders. */
#include "core/queue/index/receipts.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static const struct sender_id one = {1ULL << SOURCE_NODE_SHIFT, 11};
static const struct sender_id other = {2ULL << SOURCE_NODE_SHIFT, 22};

/* The sequences 10 to 16 have these numbers: one 1, 2; other 1, 2; one 4, 5, 6. */
static struct receipts some_receipts(void)
{
    struct receipts receipts = {0};

    receipts_add(&receipts, &(struct receipt){one, 1, 1, 10, 12});
    receipts_add(&receipts, &(struct receipt){other, 1, 1, 12, 14});
    receipts_add(&receipts, &(struct receipt){one, 1, 4, 14, 15});
    receipts_add(&receipts, &(struct receipt){one, 1, 5, 15, 17});
    return receipts;
}

static void a_number_that_was_passed_over_stays_refused(void **state)
{
    struct receipts receipts = some_receipts();

    (void)state;
    assert_int_equal(receipts_look_up(&receipts, one, 2), NUMBER_TAKEN);
    assert_int_equal(receipts_look_up(&receipts, one, 3), NUMBER_REFUSED);
    assert_int_equal(receipts_look_up(&receipts, one, 6), NUMBER_TAKEN);
    assert_int_equal(receipts_look_up(&receipts, one, 7), NUMBER_NEW);
    assert_int_equal(receipts_look_up(&receipts, other, 3), NUMBER_NEW);
    receipts_clear(&receipts);
}

static void a_number_that_is_taken_again_keeps_the_lower_ones(void **state)
{
    struct receipts receipts = some_receipts();

    (void)state;
    receipts_add(&receipts, &(struct receipt){one, 1, 5, 20, 21});
    assert_int_equal(receipts_look_up(&receipts, one, 1), NUMBER_TAKEN);
    assert_int_equal(receipts_look_up(&receipts, one, 4), NUMBER_TAKEN);
    assert_int_equal(receipts_look_up(&receipts, one, 5), NUMBER_TAKEN);
    assert_int_equal(receipts_look_up(&receipts, one, 6), NUMBER_NEW);
    receipts_clear(&receipts);
}

static void a_restore_has_no_gaps_and_ends_by_a_receipt(void **state)
{
    const struct sender_id restore = {SOURCE_RESTORE | 7, 33};
    const struct receipt taken = {restore, 5, 5, 17, 19};
    struct receipts receipts = some_receipts();
    struct receipts replayed = {0};
    struct receipt end;

    (void)state;
    receipts_add(&receipts, &taken);
    assert_int_equal(receipts_look_up(&receipts, restore, 1), NUMBER_TAKEN);
    assert_int_equal(receipts_look_up(&receipts, restore, 7), NUMBER_NEW);
    assert_int_equal(receipts_end_of_restores(&receipts), 19);

    assert_true(receipts_end_a_restore(&receipts, &end));
    assert_int_equal(receipts_look_up(&receipts, restore, 1), NUMBER_NEW);
    assert_int_equal(receipts_look_up(&receipts, one, 2), NUMBER_TAKEN);
    assert_false(receipts_end_a_restore(&receipts, &(struct receipt){0}));

    receipts_add(&replayed, &taken);
    receipts_add(&replayed, &end);
    assert_false(receipts_next(&replayed, 0, &end));
    receipts_clear(&replayed);
    receipts_clear(&receipts);
}

static void a_cut_takes_numbers_back(void **state)
{
    struct receipts receipts = some_receipts();

    (void)state;
    receipts_cut(&receipts, 13);
    assert_int_equal(receipts_look_up(&receipts, other, 1), NUMBER_TAKEN);
    assert_int_equal(receipts_look_up(&receipts, other, 2), NUMBER_NEW);
    assert_int_equal(receipts_look_up(&receipts, one, 2), NUMBER_TAKEN);
    assert_int_equal(receipts_look_up(&receipts, one, 3), NUMBER_NEW);
    receipts_clear(&receipts);
}

static void receipts_come_in_the_order_of_sequences(void **state)
{
    struct receipts receipts = some_receipts();
    struct receipt next;

    (void)state;
    assert_true(receipts_next(&receipts, 13, &next));
    assert_memory_equal(&next, (&(struct receipt){other, 1, 2, 13, 14}), sizeof next);
    assert_true(receipts_next(&receipts, 14, &next));
    assert_memory_equal(&next, (&(struct receipt){one, 1, 4, 14, 17}), sizeof next);
    assert_false(receipts_next(&receipts, 17, &next));
    receipts_clear(&receipts);
}

static bool is_node_one(void *context, uint32_t node)
{
    (void)context;
    return node == 1;
}

static void receipts_end_with_floor_sender_and_node(void **state)
{
    const struct sender_id successor = {one.source, 12};
    struct receipts receipts = some_receipts();
    struct receipt next;

    (void)state;
    receipts_keep_nodes(&receipts, is_node_one, NULL);
    receipts_add(&receipts, &(struct receipt){one, 6, 7, 17, 18});
    assert_true(receipts_next(&receipts, 0, &next));
    assert_memory_equal(&next, (&(struct receipt){one, 6, 6, 16, 18}), sizeof next);
    assert_int_equal(receipts_look_up(&receipts, successor, 6), NUMBER_NEW);
    receipts_add(&receipts, &(struct receipt){successor, 1, 1, 18, 19});
    assert_true(receipts_next(&receipts, 0, &next));
    assert_int_equal(next.first, 18);
    assert_int_equal(receipts.count, 1);
    receipts_clear(&receipts);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_number_that_was_passed_over_stays_refused),
        cmocka_unit_test(a_number_that_is_taken_again_keeps_the_lower_ones),
        cmocka_unit_test(a_restore_has_no_gaps_and_ends_by_a_receipt),
        cmocka_unit_test(a_cut_takes_numbers_back),
        cmocka_unit_test(receipts_come_in_the_order_of_sequences),
        cmocka_unit_test(receipts_end_with_floor_sender_and_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
