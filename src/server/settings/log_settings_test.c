/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of log_settings.c: which outputs a configuration gives, and what each takes. */
#include "server/settings/log_settings.h"

#include "server/settings/settings.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

/* "main:info connection:error" and so on of one output; categories like the default one are not named. */
static void describe(const struct log_output_setup *output, char *text, size_t cap)
{
    static const char *const kinds[] = {"file", "stdout", "stderr", "syslog", "exchange"};
    static const char *const levels[] = {"debug",    "info",  "notice",    "warning", "error",
                                         "critical", "alert", "emergency", "none"};
    size_t len =
        (size_t)snprintf(text, cap, "%s%s%s %s", kinds[output->kind], output->path ? ":" : "",
                         output->path ? output->path : "", levels[output->levels.of[LOG_DEFAULT]]);

    for (enum log_category i = LOG_DEFAULT + 1; i < LOG_CATEGORIES; i++)
        if (output->levels.of[i] != (i == LOG_AUDIT ? LOG_NONE : output->levels.of[LOG_DEFAULT]))
            len += (size_t)snprintf(text + len, cap - len, " %s=%s", log_category_name(i),
                                    levels[output->levels.of[i]]);
}

/* `items` is "key=value;key=value"; a key that begins with - or $ comes from the command line or the environment. */
static void assert_outputs(const char *items, const char *expected)
{
    struct settings settings = {0};
    struct lines errors = {0};
    struct arena arena = {0};
    struct logger_setup setup;
    char text[1024] = "";
    size_t len = 0;

    while (*items) {
        size_t item = strcspn(items, ";");
        size_t key = strcspn(items, "=");
        const char *file = items[0] == '-' || items[0] == '$' ? items : "/a.conf";
        size_t skip = file == items;
        config_items_add(&settings.items, str_of(items + skip, key - skip),
                         str_of(items + key + 1, item - key - 1), file, 1);
        items += item + (items[item] == ';');
    }
    if (settings_take_items(&settings, 1 << 30, false, &errors) != 0)
        fail_msg("%s", lines_end(&errors).data);
    log_settings_build(&settings.items, STR("rabbit@here"), &arena, &setup);
    for (size_t i = 0; i < setup.count; i++) {
        len += (size_t)snprintf(text + len, sizeof text - len, "%s", i ? "; " : "");
        describe(&setup.outputs[i], text + len, sizeof text - len);
        len = strlen(text);
    }
    assert_string_equal(text, expected);
    arena_fini(&arena);
    settings_fini(&settings);
}

#define FILE_NAME "/var/log/rabbitmq/rabbit@here.log"

static void which_outputs(void **state)
{
    assert_outputs("", "stderr info");
    assert_outputs("log.console=true", "stdout info");
    assert_outputs("log.console.level=debug", "stdout debug");
    assert_outputs("log.console=false", "stderr info");
    assert_outputs("log.console=true;log.console.stdio=stderr", "stderr info");
    assert_outputs("log.file=x.log", "file:/var/log/rabbitmq/x.log info");
    assert_outputs("log.file=/x.log;log.console=true", "stdout info; file:/x.log info");
    assert_outputs("log.file.level=error", "file:" FILE_NAME " error");
    assert_outputs("log.dir=/d", "file:/d/rabbit@here.log info");
    assert_outputs("log.dir=/d;log.console=true", "stdout info");
    assert_outputs("log.file.rotation.size=100000", "file:" FILE_NAME " info");
    assert_outputs("log.file=false;log.dir=/d", "stderr info");
    assert_outputs("log.syslog=true", "syslog info");
    assert_outputs("log.exchange=true;log.exchange.level=error", "stderr info; exchange error");
    /* The container image of RabbitMQ. */
    assert_outputs("log.console=true;log.console.level=warning", "stdout warning");
}

static void levels_of_categories(void **state)
{
    assert_outputs("log.default.level=warning", "stderr warning");
    assert_outputs("log.default.level=warning;log.console.level=info", "stdout info");
    assert_outputs("log.connection.level=none;log.queue.level=debug",
                   "stderr info connection=none queue=debug");
    assert_outputs("log.connection.file=c.log;log.connection.level=debug;log.dir=/d;log.console=on",
                   "stdout info connection=none; file:/d/c.log none connection=debug");
    /* Two categories, one file; and the main one. */
    assert_outputs("log.console=on;log.connection.file=/c;log.channel.file=/c",
                   "stdout info connection=none channel=none; file:/c none connection=info "
                   "channel=info");
    assert_outputs("log.file=/f;log.upgrade.file=/f;log.upgrade.level=error",
                   "file:/f info upgrade=error");
}

static void the_audit_log_goes_only_where_it_is_asked_for(void **state)
{
    assert_outputs("log.audit.file=/a;log.default.level=none",
                   "stderr none; file:/a none audit=info");
    assert_outputs("log.audit.file=/a;-tokkimq.log_level=error",
                   "stderr error; file:/a none audit=info");
    assert_outputs("log.audit.syslog=true", "stderr info; syslog none audit=info");
    assert_outputs("log.audit.level=info;log.exchange=true",
                   "stderr info audit=info; exchange info");
}

static void variables_and_options(void **state)
{
    assert_outputs("log.console=on;-log.file=x;-tokkimq.log_level=debug",
                   "stdout debug; file:x debug");
    assert_outputs("log.file=/f;log.console.level=error;$tokkimq.logs=-", "stdout error");
    assert_outputs("$tokkimq.logs=-stderr", "stderr info");
    assert_outputs("$tokkimq.logs=/f;log.console=on", "file:/f info");
    assert_outputs("$tokkimq.log=debug", "stderr debug");
    assert_outputs("$tokkimq.log=+color,connection=error,debug,queue=none,shovel=debug",
                   "stderr debug connection=error queue=none");
    assert_outputs("log.console.level=info;$tokkimq.log=debug", "stdout info");
    assert_outputs("$log.dir=/d", "file:/d/rabbit@here.log info");
}

/* [{rabbit, [{log, [{file, [{file, "/f"}, {level, error}]}, {categories, ...}]}]}]. */
static void the_old_notation(void **state)
{
    assert_outputs("rabbit.log.file.file=/f;rabbit.log.file.level=error;rabbit.log.console.enabled="
                   "true;rabbit.log.categories.connection.level=debug",
                   "stdout info connection=debug; file:/f error connection=debug");
}

static void formats_and_rotation(void **state)
{
    static const char *const items[][2] = {
        {"log.file", "/f"},
        {"log.file.formatter", "json"},
        {"log.file.formatter.time_format", "epoch_secs"},
        {"log.file.formatter.level_format", "uc4"},
        {"log.file.rotation.size", "10485760"},
        {"log.file.rotation.count", "7"},
        {"log.default.rotation.compress", "true"},
        {"log.syslog", "true"},
        {"log.syslog.host", "logs.example"},
        {"log.syslog.transport", "tcp"},
        {"log.syslog.facility", "local3"},
    };
    struct config_items all = {0};
    struct arena arena = {0};
    struct logger_setup setup;

    for (size_t i = 0; i < ARRAY_LEN(items); i++)
        config_items_add(&all, str_from_c(items[i][0]), str_from_c(items[i][1]), "/a.conf", 1);
    log_settings_build(&all, STR("rabbit@here"), &arena, &setup);
    assert_int_equal(setup.count, 2);
    assert_int_equal(setup.outputs[0].syslog.transport, LOG_SYSLOG_TCP);
    assert_int_equal(setup.outputs[0].syslog.facility, 19);
    assert_string_equal(setup.outputs[0].syslog.identity, "rabbit");
    assert_string_equal(setup.outputs[0].syslog.host, "logs.example");
    assert_string_equal(setup.outputs[0].syslog.port, "514");
    assert_string_equal(setup.outputs[0].format.pattern, "$msg");
    assert_true(setup.outputs[1].format.is_json);
    assert_int_equal(setup.outputs[1].format.time, LOG_TIME_SECS);
    assert_int_equal(setup.outputs[1].format.letters, LOG_LETTERS_4);
    assert_true(setup.outputs[1].format.is_upper);
    assert_int_equal(setup.outputs[1].rotation.size_bytes, 10485760);
    assert_int_equal(setup.outputs[1].rotation.count, 7);
    assert_true(setup.outputs[1].rotation.compresses);
    arena_fini(&arena);
    config_items_fini(&all);
}

static void refuses(const char *key, const char *value, const char *reason)
{
    struct settings settings = {0};
    struct lines errors = {0};

    config_items_add(&settings.items, str_from_c(key), str_from_c(value), "/a.conf", 1);
    assert_int_not_equal(settings_take_items(&settings, 1 << 30, false, &errors), 0);
    if (!strstr(lines_end(&errors).data, reason))
        fail_msg("%s", lines_end(&errors).data);
    lines_fini(&errors);
    settings_fini(&settings);
}

static void mistakes(void **state)
{
    refuses("log.console.level", "loud", "must be debug, info, notice");
    refuses("log.conection.level", "info", "did you mean 'log.connection.level'?");
    refuses("log.syslog.transport", "quic", "must be udp, tcp or tls");
    refuses("log.file.rotation.date", "midnight", "must be a time such as $D0");
    refuses("log.journald.fields", "_PID=pid", "must be fields such as");
    refuses("tokkimq.logs", "exchange:x",
            "must be - (stdout), -stderr, syslog:, journald: or a file");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(which_outputs),
        cmocka_unit_test(levels_of_categories),
        cmocka_unit_test(the_audit_log_goes_only_where_it_is_asked_for),
        cmocka_unit_test(variables_and_options),
        cmocka_unit_test(the_old_notation),
        cmocka_unit_test(formats_and_rotation),
        cmocka_unit_test(mistakes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
