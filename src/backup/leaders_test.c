/* SPDX-License-Identifier: Apache-2.0 */
/* Which parts of a cluster's backup have every queue, when its leaders change meanwhile. */
#include "backup/leaders.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define LEADS(epoch) "{\"left_out\":{},\"epochs\":{\"7\":" #epoch "},\"known_epochs\":{}}"
#define KNOWS(epoch)                                                                               \
    "{\"left_out\":{\"7\":\"q\"},\"epochs\":{},\"known_epochs\":{\"7\":" #epoch "}}"
#define LACKS "{\"left_out\":{},\"epochs\":{},\"known_epochs\":{}}"
#define OF_0_9_0 "{\"left_out\":{\"7\":\"q\"},\"epochs\":{}}"

static bool is_missing(const char *parts)
{
    json_t *claims = json_loads(parts, 0, NULL);
    bool result;

    assert_non_null(claims);
    result = leaders_find_missing(claims) != NULL;
    json_decref(claims);
    return result;
}

static void test_a_queue_needs_a_leader(void **state)
{
    (void)state;
    assert_false(is_missing("[" KNOWS(3) "," LEADS(3) "," KNOWS(2) "]"));
    assert_true(is_missing("[" KNOWS(3) "," KNOWS(3) "," OF_0_9_0 "]"));
    assert_false(is_missing("[" KNOWS(3) "," LACKS "]")); /* it was just declared */
}

static void test_a_replaced_leader_does_not_count(void **state)
{
    (void)state;
    assert_true(is_missing("[" LEADS(3) "," KNOWS(3) "," KNOWS(4) "]"));
    assert_false(is_missing("[" LEADS(3) "," LEADS(4) "," KNOWS(4) "]"));
    assert_false(is_missing("[" LEADS(3) "," OF_0_9_0 "," KNOWS(4) "]"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_queue_needs_a_leader),
        cmocka_unit_test(test_a_replaced_leader_does_not_count),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
