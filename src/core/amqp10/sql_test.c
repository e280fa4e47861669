/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of SQL filter expressions: what is true, false, unknown and refused. */
#include "core/amqp10/sql.h"

#include "base/mem.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

/* message-id 42, subject "Order"; n = -3, s = "a_é%", "x y" = true */
static const struct amqp10_sections message = {
    .properties = STR("\0Ss\xC0\x0C\4\x53\x2A\x40\x40\xA1\5Order"),
    .application_properties = STR("\0St\xC1\x16\6\xA1\1n\x54\xFD\xA1\1s\xA1\5a_é%\xA1\3x y\x41"),
};

static bool matches(const char *prefix, const char *expression)
{
    struct sql_program *program;
    const char *error;
    char text[256];
    bool result;

    snprintf(text, sizeof text, "%s(%s)", prefix, expression);
    program = sql_compile(str_from_c(text), &error);
    if (!program)
        fail_msg("%s: %s", text, error);
    result = sql_matches(program, &message, 1000);
    mem_free(program);
    return result;
}

static void assert_all(const char *const *all, size_t count, bool are_true, bool are_false)
{
    for (size_t i = 0; i < count; i++)
        if (matches("", all[i]) != are_true || matches("NOT ", all[i]) != are_false)
            fail_msg("%s", all[i]);
}

static void these_are_true(void **state)
{
    const char *const all[] = {
        "n = -3",
        "a.n < 0.5",
        "1 + 2 * n = -5",
        "10 - 2 - 3 = 5",
        "7 / 2 = 3.5",
        "p.message_id % 5 = 2",
        "[x y]",
        "[a.n] IS NULL",
        "s <> 1",
        "properties.subject = \"Order\"",
        "p.subject = 0x4F72646572",
        "h.priority = 4",
        "UTC() = 1E3",
        "p.to IS NULL",
        "n IS NOT NULL",
        "s LIKE 'a__%'",
        "s LIKE '____'",
        "s LIKE 'a!_%!%' ESCAPE '!'",
        "'aab' LIKE '%ab'",
        "'' LIKE '%%'",
        "n IN (1, 'a', -3)",
        "s NOT IN ('b')",
        "none = 1 OR TRUE",
        "TRUE OR TRUE AND FALSE",
        "'it''s' > 'it'",
        "9223372036854775807 + 1 > 0",
        "18446744073709551615 > 18446744073709551614",
        "18446744073709551615 % 10 = 5",
        "-18446744073709551617 % 10 = -7",
        "18446744073709551615 * 18446744073709551615 = 340282366920938463426481119284349108225",
        "18446744073709551616 + n - 18446744073709551616 = n",
        "-9223372036854775808 = -9223372036854775807 - 1",
        "-100000000000000000000 / 4 = -2.5E19",
        "9007199254740993 > 9007199254740992.0",
        "(1 % (18446744073709551616 * 0)) IS NULL",
        "s LIKE 'aü_éü%' ESCAPE 'ü'",
        "s LIKE 'a_ééé%' ESCAPE 'é'",
    };
    assert_all(all, ARRAY_LEN(all), true, false);
}

static void these_are_false(void **state)
{
    const char *const all[] = {"s > 1",       "s = 1",          "TRUE > FALSE",   "n <> -3",
                               "n != n",      "n >= 0",         "s LIKE 'a'",     "s LIKE '_____'",
                               "s LIKE '%a'", "s NOT LIKE '%'", "none AND FALSE", "NOT n <= -3"};
    assert_all(all, ARRAY_LEN(all), false, true);
}

static void these_are_unknown(void **state)
{
    const char *const all[] = {"none = 1",      "+s = s",     "n / 0 = 0",
                               "n % 0 = 0",     "n LIKE '%'", "none IN (1)",
                               "none AND TRUE", "n",          "s + s = s"};
    assert_all(all, ARRAY_LEN(all), false, false);
}

static void these_are_refused(void **state)
{
    char deep[SQL_TEXT_MAX] = {0};
    const char *const all[] = {"",
                               "a =",
                               "a and b",
                               "a = true",
                               "(a",
                               "'a",
                               "[a",
                               "a IN ()",
                               "a LIKE b",
                               "a NOT b",
                               "p.nothing",
                               "h.ttl",
                               "0x1",
                               "1E999",
                               "a ? b",
                               "UTC",
                               memset(deep, '(', sizeof deep - 1)};
    const char *error;

    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        if (sql_compile(str_from_c(all[i]), &error))
            fail_msg("%s", all[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(these_are_true),
        cmocka_unit_test(these_are_false),
        cmocka_unit_test(these_are_unknown),
        cmocka_unit_test(these_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
