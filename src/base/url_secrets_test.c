/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of url_secrets.c: each place of a URL where a secret can stand. */
#include "base/url_secrets.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

static void secrets_are_hidden_in_each_part(void **state)
{
    static const char *const cases[][2] = {
        {"amqp://", "amqp://"},
        {"amqp://anna@/sales", "amqp://anna@/sales"},
        {"amqp://u:s@x@[::1]:1/v?password=s#s&heartbeat=3",
         "amqp://u:***@[::1]:1/v?password=***&heartbeat=3"},
        {"amqps://h?pass%77ord=s&token=s&s&", "amqps://h?pass%77ord=***&token=***&***&"},
        {"amqp://u:12/s@h", "amqp://***"},
        {"amqp://u:s?s@h", "amqp://***"},
        {"https://u:cut-off-before-the-host", "https://***"},
        {"https://s@h/p?key=s", "https://***@h/p?key=***"},
        {"https://h#s", "https://h#***"},
        {"GET 'http://u:s@h/p?k=s': refused by http://h:80/",
         "GET 'http://***@h/p?k=***': refused by http://h:80/"},
        {"no URL: a=b?c", "no URL: a=b?c"},
    };
    char text[100];

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        (void)snprintf(text, sizeof text, "%s", cases[i][0]);
        url_secrets_hide_in(text, sizeof text);
        assert_string_equal(text, cases[i][1]);
    }
}

static void a_longer_form_is_cut_to_the_buffer(void **state)
{
    char text[] = "http://h?a&b&c";

    (void)state;
    url_secrets_hide_in(text, sizeof text);
    assert_string_equal(text, "http://h?***&*");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(secrets_are_hidden_in_each_part),
        cmocka_unit_test(a_longer_form_is_cut_to_the_buffer),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
