/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of environment.c: which variables are named in the log, and that no value ever is. */
#include "server/config/environment.h"

#include "base/logger/logger.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

/* What environment_report logs; borrowed until the next call. */
static const char *reported(void)
{
    static char text[16384];
    char path[] = "/tmp/tokkimq-environment-XXXXXX";
    struct logger_setup setup = {
        .count = 1, .outputs = {{.kind = LOG_TO_FILE, .path = path, .format = LOG_FORMAT_DEFAULT}}};
    const struct log_output_setup *wrong;
    int fd = mkstemp(path);
    ssize_t n;

    assert_true(fd >= 0);
    assert_int_equal(logger_start(&setup, &wrong), 0);
    environment_report();
    logger_stop();
    n = read(fd, text, sizeof text - 1);
    assert_true(n >= 0);
    text[n] = '\0';
    close(fd);
    unlink(path);
    return text;
}

static void names_and_no_values(void **state)
{
    const char *text;
    const char *warning;
    const char *info;

    setenv("RABBITMQ_MOTD_FILE", "somewhere", 1);
    setenv("RABBITMQ_ERLANG_COOKIE", "secret", 1);
    setenv("RABBITMQ_MNESIA_BASE", "", 1);
    setenv("RABBITMQ_IO_THREAD_POOL_SIZE", "plenty", 1);
    setenv("RABBITMQ_NODE_PORT", "5673", 1);
    setenv("RABBITMQ_URL", "amqp://a:b@c", 1); /* a client's */
    text = reported();
    warning = strstr(text, "[warning]");
    info = strstr(text, "[info]");
    assert_true(warning && info && warning < info);
    assert_non_null(strstr(warning, "are ignored; unset them names=RABBITMQ_MOTD_FILE\n"));
    assert_non_null(strstr(info, "names=RABBITMQ_IO_THREAD_POOL_SIZE\n"));
    assert_null(strstr(text, "somewhere"));
    assert_null(strstr(text, "secret"));
    assert_null(strstr(text, "plenty"));
    assert_null(strstr(text, "NODE_PORT"));
    assert_null(strstr(text, "URL"));
    assert_null(strstr(text, "MNESIA"));
}

static void nothing_to_say(void **state)
{
    setenv("RABBITMQ_NODENAME", "rabbit@there", 1);
    assert_string_equal(reported(), "");
}

static void some_are_settings(void **state)
{
    struct config_items items = {0};

    setenv("RABBITMQ_NODE_PORT", "5673", 1);
    setenv("RABBITMQ_NODENAME", "", 1);
    assert_string_equal(environment_value("NODE_PORT"), "5673");
    assert_null(environment_value("NODENAME"));
    environment_settings(&items);
    assert_int_equal(items.count, 1);
    assert_string_equal(items.all[0].key.data, "listeners.tcp.default");
    assert_string_equal(items.all[0].file, "$RABBITMQ_NODE_PORT");
    config_items_fini(&items);
}

static int clear(void **state)
{
    return clearenv();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(names_and_no_values, clear),
        cmocka_unit_test_setup(nothing_to_say, clear),
        cmocka_unit_test_setup(some_are_settings, clear),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
