/* SPDX-License-Identifier: Apache-2.0 */
/* Which expressions a pattern takes, and the values that it finds in them. */
#include "tools/ctl/eval/pattern.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void expressions_that_match(void **state)
{
    static const char *const cases[][3] = {
        {"a:b().", " a : b ( )\n. % a comment", NULL},
        {"f($text).", "f(\"a b % c\").", "a b % c"},
        {"f($text).", "f(<<\"a\\\"b\\\\\\n\">>).", "a\"b\\\n"},
        {"f($text).", "f(<<\"\"/utf8>>).", ""},
        {"f($text).", "f(list_to_binary(\"x\")).", "x"},
        {"f($texts).", "f([]).", NULL},
        {"f($texts).", "f([<<\"a\">>]\n).", "a"},
        {"f($atom).", "f(rabbit@a).", "rabbit@a"},
        {"f($atom).", "f('rabbit@a-b.c').", "rabbit@a-b.c"},
        {"f($atom).", "f(list_to_atom(\"A\")).", "A"},
        {"f($number).", "f(2048).", "2048"},
        {"a andalso $block.", "a andalso begin case x of y -> \"end\" end end.", NULL},
    };
    struct pattern_values values;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_true(pattern_match(cases[i][0], cases[i][1], &values));
        assert_int_equal(values.count, cases[i][2] != NULL);
        if (cases[i][2])
            assert_string_equal(values.all[0], cases[i][2]);
        pattern_values_fini(&values);
    }
}

static void expressions_that_do_not(void **state)
{
    static const char *const cases[][2] = {
        {"ok.", ""},
        {"ok.", "ok"},
        {"ok.", "okay."},
        {"ok.", "ok. halt()."},
        {"f($text).", "f(\"open)."},
        {"f($text).", "f(\"open\\"},
        {"f($text).", "f(\"\\101\")."},
        {"f($text).", "f(\"a\" ++ \"b\")."},
        {"f($text).", "f($text)."},
        {"f($texts).", "f([\"a\",])."},
        {"f($texts).", "f([\"a\" | T])."},
        {"f($atom).", "f(Variable)."},
        {"f($number).", "f(1e3)."},
        {"a andalso $block.", "a andalso begin b end, halt(), begin c end."},
        {"a andalso $block.", "a andalso begin begin b end."},
    };
    struct pattern_values values;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_false(pattern_match(cases[i][0], cases[i][1], &values));
        assert_int_equal(values.count, 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(expressions_that_match),
        cmocka_unit_test(expressions_that_do_not),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
