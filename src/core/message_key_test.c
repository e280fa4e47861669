/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which header values have the same deduplication key. */
#include "core/message_key.h"

#include "core/table.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct message_key key_of_value(char tag, int64_t integer)
{
    struct table_value value = {.tag = tag, .integer = integer};
    return message_key_of(&value, STR(""));
}

static bool are_equal(struct message_key a, struct message_key b)
{
    return a.word[0] == b.word[0] && a.word[1] == b.word[1];
}

static void equal_values_have_equal_keys(void **state)
{
    struct table_value text = {.tag = 'S', .bytes = STR("42")};
    struct table_value bytes = {.tag = 'x', .bytes = STR("42")};
    struct table_value real = {.tag = 'd', .real = 42};

    (void)state;
    assert_true(are_equal(key_of_value('I', 42), key_of_value('l', 42)));
    assert_false(are_equal(key_of_value('I', 42), key_of_value('I', 43)));
    assert_true(are_equal(message_key_of(&text, STR("")), message_key_of(&bytes, STR(""))));
    assert_false(are_equal(message_key_of(&text, STR("")), key_of_value('I', 42)));
    assert_false(are_equal(message_key_of(&real, STR("")), key_of_value('I', 42)));
    assert_true(are_equal(key_of_value('V', 0), key_of_value('V', 0)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(equal_values_have_equal_keys),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
