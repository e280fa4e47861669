/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of spelling.c: slips are corrected, and other words are not. */
#include "base/spelling.h"

#include "base/text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static const struct {
    const char *typed;
    const char *known; /* with spaces between */
    const char *meant; /* "" for none */
} samples[] = {
    {"hartbeat", "heartbeat frame_max", "heartbeat"},
    {"haertbaet", "heartbeat", "heartbeat"},
    {"management.tcp.pi", "management.tcp.port management.tcp.ip", "management.tcp.ip"},
    {"datadir", "data-dir", "data-dir"},
    {"log_file", "log.file log.file", "log.file"},
    {"list_queus", "list_queues list_users", "list_queues"},
    {"channel_min", "channel_max", ""},
    {"get_policy", "set_policy", ""},
    {"management.tcp.address", "management.tcp.compress", ""},
    {"mqtt.listeners.udp", "mqtt.listeners.tcp", ""},
    {"producer", "producers produced", ""},
    {"consumrs", "consumes consumers consumed", ""},
    {"port", "port", ""},
    {"", "a", ""},
};

static void only_slips_are_corrected(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(samples); i++) {
        struct spelling spelling = {.typed = str_from_c(samples[i].typed)};
        for (struct str rest = str_from_c(samples[i].known); rest.len > 0;)
            spelling_offer(&spelling, text_cut(&rest, ' '));
        assert_string_equal(spelling_best(&spelling) ? spelling.best : "", samples[i].meant);
    }
}

static void a_hint_never_repeats_a_value(void **state)
{
    struct spelling spelling = {.typed = spelling_option_name("--pasword=secret")};

    (void)state;
    assert_string_equal(spelling_hint(&spelling, "--"), "");
    spelling_offer(&spelling, STR("password"));
    assert_string_equal(spelling_hint(&spelling, "--"), "; did you mean '--password'?");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_slips_are_corrected),
        cmocka_unit_test(a_hint_never_repeats_a_value),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
