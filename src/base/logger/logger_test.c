/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of the logger as a whole: categories, levels, files that change, repeats, a disk that is full. */
#include "base/logger/logger.h"

#include "base/bug.h"
#include "base/clock.h"
#include "base/logger/audit.h"
#include "base/logger/directory_fixture.h"
#include "base/logger/repeats.h"

#include <errno.h>
#include <netinet/in.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

static char directory[32];

static const char *path_of(const char *name)
{
    static char path[8][64];
    static unsigned next;
    char *at = path[next++ % 8];

    snprintf(at, sizeof path[0], "%s/%s", directory, name);
    return at;
}

/* Lines are only levels and texts: "[info] hello\n". */
static struct log_output_setup file_output(const char *name, enum log_level level)
{
    struct log_output_setup output = {.kind = LOG_TO_FILE,
                                      .path = path_of(name),
                                      .format = LOG_FORMAT_DEFAULT,
                                      .rotation = {.date = ""}};
    output.format.pattern = "[$level] $msg";
    for (size_t i = 0; i < LOG_CATEGORIES; i++)
        output.levels.of[i] = level;
    return output;
}

static void start(const struct logger_setup *setup)
{
    const struct log_output_setup *wrong;
    assert_int_equal(logger_start(setup, &wrong), 0);
}

/* The heap copy of a file; "" when there is none. */
static char *text_of(const char *name)
{
    FILE *file = fopen(path_of(name), "r");
    char *text = calloc(1, 4 << 20);

    if (file) {
        assert_true(fread(text, 1, (4 << 20) - 1, file) < (4 << 20) - 1);
        fclose(file);
    }
    return text;
}

static void assert_file(const char *name, const char *expected)
{
    char *text = text_of(name);
    assert_string_equal(text, expected);
    free(text);
}

static void say_all_levels(enum log_category category)
{
    log_to(category, LOG_DEBUG, "%s", "d");
    log_to(category, LOG_INFO, "%s", "i");
    log_to(category, LOG_WARN, "%s", "w");
    log_to(category, LOG_ERROR, "%s", "e");
}

static void each_output_takes_its_own(void **state)
{
    struct logger_setup setup = {.count = 2};

    setup.outputs[0] = file_output("main", LOG_WARN);
    setup.outputs[0].levels.of[LOG_CHANNEL] = LOG_NONE;
    setup.outputs[1] = file_output("channels", LOG_NONE);
    setup.outputs[1].levels.of[LOG_CHANNEL] = LOG_INFO;
    start(&setup);
    assert_true(log_is_on(LOG_CHANNEL, LOG_INFO));
    assert_false(log_is_on(LOG_CHANNEL, LOG_DEBUG));
    assert_false(log_is_on(LOG_DEFAULT, LOG_INFO));
    say_all_levels(LOG_DEFAULT);
    say_all_levels(LOG_CHANNEL);
    /* What is off for an output stays off. */
    log_set_level(LOG_DEBUG);
    log_to(LOG_CHANNEL, LOG_DEBUG, "%s", "later");
    log_debug("a message", "key=%d", 7);
    log_set_level(LOG_NONE);
    log_error("unheard", "%s", "");
    log_set_level(LOG_ERROR);
    log_error("heard", "%s", "");
    logger_stop();
    assert_file("main", "[warning] w\n[error] e\n[debug] a message key=7\n[error] heard\n");
    assert_file("channels", "[info] i\n[warning] w\n[error] e\n[debug] later\n");
}

/* An entry is one line, whatever a client calls itself. */
static void hostile_texts(void **state)
{
    struct logger_setup setup = {.count = 1, .outputs = {file_output("hostile", LOG_INFO)}};

    start(&setup);
    log_to(LOG_CONNECTION, LOG_INFO, "user '%s'", "a\n[error] \033[31mb\t");
    log_to(LOG_CONNECTION, LOG_INFO, "user '%s'", "\xC3\xA4\xC3");
    log_to(LOG_CONNECTION, LOG_INFO, "user '%s'", "\xC3\xA4");
    logger_stop();
    assert_file(
        "hostile",
        "[info] user 'a?[error] ?[31mb?'\n[info] user '\xC3\xA4?'\n[info] user '\xC3\xA4'\n");
}

static void changes_and_rotations(void **state)
{
    struct logger_setup setup = {.count = 1, .outputs = {file_output("first", LOG_INFO)}};
    struct logger_setup wrong_setup = {.count = 1, .outputs = {file_output("first/x", LOG_INFO)}};
    const struct log_output_setup *wrong;

    start(&setup);
    log_info("one", "%s", "");
    assert_int_equal(logger_rotate(), 0);
    assert_file("first.0", "[info] one\n");
    log_info("two", "%s", "");
    log_flush();
    assert_file("first", "[info] two\n");
    assert_int_equal(logger_change(&wrong_setup, &wrong), -ENOTDIR);
    assert_ptr_equal(wrong, &wrong_setup.outputs[0]);
    log_info("three", "%s", "");
    log_flush();
    setup.outputs[0] = file_output("second", LOG_WARN);
    assert_int_equal(logger_change(&setup, &wrong), 0);
    log_info("four", "%s", "");
    log_warn("five", "%s", "");
    logger_stop();
    assert_file("first", "[info] two\n[info] three\n");
    assert_file("second", "[warning] five\n");
}

/* However many lines one write has. */
static void a_burst_into_small_files(void **state)
{
    struct logger_setup setup = {.count = 1, .outputs = {file_output("small", LOG_INFO)}};
    char name[16];

    setup.outputs[0].rotation.size_bytes = 100;
    setup.outputs[0].rotation.count = 100;
    start(&setup);
    for (int i = 0; i < 100; i++)
        log_to(LOG_QUEUE, LOG_INFO, "line %02d", i);
    logger_stop();
    for (int i = 0; i < 14; i++) { /* 15 bytes a line, 6 lines a file */
        char *text;
        snprintf(name, sizeof name, "small.%d", i);
        text = text_of(name);
        assert_int_equal(strlen(text), 90);
        free(text);
    }
}

/* Lines that come now come in one second, also on a slow machine. */
static void await_begin_of_second(void)
{
    while (clock_wall_ms() % 1000 > 200)
        usleep(1000);
}

static void repeats_are_counted(void **state)
{
    struct logger_setup setup = {.count = 1, .outputs = {file_output("repeats", LOG_INFO)}};
    char *text;
    size_t lines = 0;

    start(&setup);
    await_begin_of_second();
    for (int i = 0; i < 2000; i++)
        log_to(LOG_CONNECTION, LOG_INFO, "refused %d", i);
    log_info("something else", "%s", "");
    sleep(3); /* the count comes when the second is over, without another line */
    text = text_of("repeats");
    for (const char *at = text; (at = strchr(at, '\n')); at++)
        lines++;
    assert_true(lines >= 502 && lines <= 1004); /* a second may end meanwhile */
    assert_non_null(strstr(text, " more lines like this one were left out: refused 1999\n"));
    assert_non_null(strstr(text, "[info] something else\n"));
    free(text);
    logger_stop();
}

/* Nothing follows these lines that would wake the logger's thread. */
static void gathered_lines_are_written(void **state)
{
    struct logger_setup setup = {.count = 1, .outputs = {file_output("gathered", LOG_INFO)}};
    char expected[LOG_REPEATS_MAX * 32];
    size_t len = 0;

    start(&setup);
    for (int i = 1; i <= LOG_REPEATS_MAX; i++) {
        log_to(LOG_CONNECTION, LOG_INFO, "accepted %d", i);
        len += (size_t)snprintf(expected + len, sizeof expected - len, "[info] accepted %d\n", i);
        for (int tries = 0; i % 50 == 0 && tries < 10; tries++)
            log_flush();
    }
    assert_file("gathered", expected);
    logger_stop();
}

static void strangers_write_little(void **state)
{
    struct logger_setup setup = {.count = 1, .outputs = {file_output("strangers", LOG_INFO)}};
    char expected[1000] = "";
    size_t len = 0;

    start(&setup);
    for (int i = 0; i < 2000; i++)
        log_warn_rarely("refused", "peer=%d", i);
    logger_stop(); /* the count does not wait then */
    for (int i = 0; i < LOG_RARE_MAX; i++)
        len += (size_t)snprintf(expected + len, sizeof expected - len,
                                "[warning] refused peer=%d\n", i);
    snprintf(expected + len, sizeof expected - len,
             "[warning] %d more lines like this one were left out: refused peer=1999\n",
             2000 - LOG_RARE_MAX);
    assert_file("strangers", expected);
}

/* /dev/full is a disk without room. Nobody waits, and the log tells what is missing once there is some. */
static void a_full_disk(void **state)
{
    struct logger_setup setup = {.count = 2};
    char *text;

    assert_int_equal(symlink("/dev/full", path_of("full")), 0);
    setup.outputs[0] = file_output("full", LOG_INFO);
    setup.outputs[1] = file_output("beside", LOG_INFO);
    start(&setup);
    log_info("one", "%s", "");
    log_flush();
    log_info("two", "%s", "");
    log_flush();
    assert_int_equal(unlink(path_of("full")), 0);
    log_info("three", "%s", "");
    logger_stop();
    text = text_of("full");
    assert_string_equal(text, "[warning] 2 log lines were lost here: No space left on device\n"
                              "[info] three\n");
    free(text);
    assert_file("beside", "[info] one\n[info] two\n[info] three\n");
}

/* What led to the end of a process is in its log, and why it ended. */
static void last_words(void **state)
{
    struct logger_setup setup = {.count = 1, .outputs = {file_output("bug", LOG_INFO)}};
    pid_t child = fork();
    char *text;
    int status;

    if (child == 0) {
        start(&setup);
        for (int i = 0; i < 400; i++)
            log_to(LOG_QUEUE, LOG_INFO, "line %d", i);
        BUG_ON(true, "only a test");
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(WTERMSIG(status), SIGABRT);
    text = text_of("bug");
    assert_non_null(strstr(text, "[info] line 399\n[critical] BUG at "));
    assert_non_null(strstr(text, ": only a test\n"));
    free(text);
}

static void *say_many(void *context)
{
    for (int i = 0; i < 400; i++)
        log_to(*(const enum log_category *)context, LOG_INFO, "line %d", i);
    return NULL;
}

static void many_threads(void **state)
{
    struct logger_setup setup = {.count = 1, .outputs = {file_output("threads", LOG_INFO)}};
    enum log_category category = LOG_DEFAULT;
    pthread_t threads[4];
    char *text;

    start(&setup);
    for (size_t i = 0; i < ARRAY_LEN(threads); i++)
        assert_int_equal(pthread_create(&threads[i], NULL, say_many, &category), 0);
    for (size_t i = 0; i < ARRAY_LEN(threads); i++)
        pthread_join(threads[i], NULL);
    logger_stop();
    text = text_of("threads");
    for (const char *at = text; *at; at = strchr(at, '\n') + 1)
        if (strncmp(at, "[info] line ", 12) != 0)
            assert_non_null(strstr(at, "more lines like this one"));
    free(text);
}

/* ---- syslog ---- */

static int listen_on(int type, char port[8])
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof address;
    int fd = socket(AF_INET, type, 0);

    assert_int_equal(bind(fd, (struct sockaddr *)&address, len), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &len), 0);
    if (type == SOCK_STREAM)
        assert_int_equal(listen(fd, 1), 0);
    snprintf(port, 8, "%u", ntohs(address.sin_port));
    return fd;
}

static struct log_output_setup syslog_output(enum log_syslog_transport transport, const char *port)
{
    struct log_output_setup output = file_output("", LOG_INFO);

    output.kind = LOG_TO_SYSLOG;
    output.format.pattern = "$msg";
    output.syslog = (struct log_syslog_setup){.transport = transport,
                                              .facility = 3,
                                              .identity = "rabbit",
                                              .host = "127.0.0.1",
                                              .port = port};
    return output;
}

static void receive(int fd, char *text, size_t cap)
{
    ssize_t n = recv(fd, text, cap - 1, 0);
    assert_true(n > 0);
    text[n] = '\0';
}

static void syslog_by_udp(void **state)
{
    char port[8];
    char text[512];
    char end[64];
    int fd = listen_on(SOCK_DGRAM, port);
    struct logger_setup setup = {.count = 1, .outputs = {syslog_output(LOG_SYSLOG_UDP, port)}};

    start(&setup);
    log_error("trouble", "%s", "");
    receive(fd, text, sizeof text);
    assert_memory_equal(text, "<27>", 4); /* daemon, error */
    snprintf(end, sizeof end, " rabbit[%d]: trouble", getpid());
    assert_string_equal(text + strlen(text) - strlen(end), end);
    logger_stop();
    close(fd);
}

static void syslog_by_tcp(void **state)
{
    char port[8];
    char text[512];
    int fd = listen_on(SOCK_STREAM, port);
    struct logger_setup setup = {.count = 1, .outputs = {syslog_output(LOG_SYSLOG_TCP, port)}};
    unsigned long length;
    char *head;
    int client;

    setup.outputs[0].syslog.is_rfc5424 = true;
    start(&setup);
    log_to(LOG_QUEUE, LOG_INFO, "%s", "hello");
    client = accept(fd, NULL, NULL);
    receive(client, text, sizeof text);
    length = strtoul(text, &head, 10);
    assert_int_equal(length, strlen(head + 1));
    assert_memory_equal(head, " <30>1 ", 7);
    assert_non_null(strstr(text, " queue - hello"));
    logger_stop();
    close(client);
    close(fd);
}

struct stalled_sink {
    pthread_mutex_t stall;
    unsigned lines;
};

static int take_when_released(void *context, const struct log_entry *entry, struct str line,
                              bool is_json)
{
    struct stalled_sink *sink = context;

    pthread_mutex_lock(&sink->stall);
    sink->lines++;
    pthread_mutex_unlock(&sink->stall);
    return 0;
}

/* They are several times what the queue takes of other entries. */
static void audit_records_outlast_an_output_that_stalls(void **state)
{
    const struct audit_record record = {.address = "", .via = "tool", .action = "vhost.set"};
    struct stalled_sink stalled = {.stall = PTHREAD_MUTEX_INITIALIZER};
    const struct log_sink sink = {take_when_released, &stalled};
    struct logger_setup setup = {.count = 1, .outputs = {file_output("unused", LOG_INFO)}};

    setup.outputs[0].kind = LOG_TO_SINK;
    setup.outputs[0].sink = &sink;
    start(&setup);
    pthread_mutex_lock(&stalled.stall);
    for (unsigned i = 0; i < 20000; i++)
        audit_write(&record);
    pthread_mutex_unlock(&stalled.stall);
    logger_stop();
    assert_int_equal(stalled.lines, 20000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_output_takes_its_own),
        cmocka_unit_test(hostile_texts),
        cmocka_unit_test(changes_and_rotations),
        cmocka_unit_test(a_burst_into_small_files),
        cmocka_unit_test(repeats_are_counted),
        cmocka_unit_test(gathered_lines_are_written),
        cmocka_unit_test(strangers_write_little),
        cmocka_unit_test(audit_records_outlast_an_output_that_stalls),
        cmocka_unit_test(a_full_disk),
        cmocka_unit_test(last_words),
        cmocka_unit_test(many_threads),
        cmocka_unit_test(syslog_by_udp),
        cmocka_unit_test(syslog_by_tcp),
    };
    int failed;

    snprintf(directory, sizeof directory, "/tmp/logger-XXXXXX");
    if (!mkdtemp(directory))
        return 1;
    failed = cmocka_run_group_tests(tests, NULL, NULL);
    return remove_directory(directory) == 0 ? failed : 1;
}
