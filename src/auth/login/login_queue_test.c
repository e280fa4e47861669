/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of the order in which logins get the thread that compares passwords. */
#include "auth/login/login_queue.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define FLOOD 1000U

enum { BY_PROTOCOL, BY_HTTP };

/* The flood comes by a protocol. Returns how many of its logins are served before one that comes last. */
static unsigned wait_behind_flood(uint64_t addresses, uint64_t names,
                                  const uint64_t keys[LOGIN_LEVELS])
{
    static struct list flood[FLOOD];
    struct login_queue queue;
    struct list *next;
    struct list last;
    unsigned served = 0;
    unsigned waited = 0;

    login_queue_init(&queue);
    for (uint64_t i = 0; i < FLOOD; i++)
        login_queue_push(&queue, (uint64_t[]){BY_PROTOCOL, i % addresses, i % names}, &flood[i]);
    login_queue_push(&queue, keys, &last);
    while ((next = login_queue_pop(&queue))) {
        if (next == &last)
            waited = served;
        served++;
    }
    assert_int_equal(served, FLOOD + 1);
    assert_true(login_queue_is_empty(&queue));
    assert_int_equal(queue.groups.count, 0);
    login_queue_fini(&queue);
    return waited;
}

static void logins_of_one_user_keep_their_order(void **state)
{
    (void)state;
    assert_int_equal(wait_behind_flood(1, 1, (uint64_t[]){BY_PROTOCOL, 0, 0}), FLOOD);
}

static void another_user_of_the_address_passes_a_flood(void **state)
{
    (void)state;
    assert_int_equal(wait_behind_flood(1, 1, (uint64_t[]){BY_PROTOCOL, 0, 1}), 1);
}

static void another_address_passes_a_flood_of_many_names(void **state)
{
    (void)state;
    assert_int_equal(wait_behind_flood(1, FLOOD, (uint64_t[]){BY_PROTOCOL, 1, 0}), 1);
}

static void the_http_api_passes_a_flood_from_many_addresses(void **state)
{
    (void)state;
    assert_int_equal(wait_behind_flood(FLOOD, FLOOD, (uint64_t[]){BY_HTTP, 0, 0}), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(logins_of_one_user_keep_their_order),
        cmocka_unit_test(another_user_of_the_address_passes_a_flood),
        cmocka_unit_test(another_address_passes_a_flood_of_many_names),
        cmocka_unit_test(the_http_api_passes_a_flood_from_many_addresses),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
