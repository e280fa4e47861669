/* SPDX-License-Identifier: Apache-2.0 */
/* The cookie's file is made once, for its owner only. */
#include "cluster/net/cookie.h"

#include "base/err.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

static char home[] = "/tmp/tokki-cookie-XXXXXX";
static char path[100];
static char error[COOKIE_ERROR_MAX];

static int set_up(void **state)
{
    (void)state;
    if (!mkdtemp(home) || setenv("HOME", home, 1) != 0)
        return -1;
    snprintf(path, sizeof path, "%s/.erlang.cookie", home);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    (void)unlink(path);
    return rmdir(home); /* nothing else was left there */
}

static void write_file(const char *text, mode_t mode)
{
    FILE *file;

    (void)unlink(path);
    file = fopen(path, "w");
    assert_non_null(file);
    fputs(text, file);
    fclose(file);
    assert_int_equal(chmod(path, mode), 0);
}

static void it_is_made_once(void **state)
{
    struct cookie first;
    struct cookie second;
    struct stat status;

    (void)state;
    (void)unlink(path);
    assert_int_equal(cookie_of_node(NULL, &first, error), 0);
    assert_int_equal(strspn(first.text, "ABCDEFGHIJKLMNOPQRSTUVWXYZ"), 20);
    assert_int_equal(stat(path, &status), 0);
    assert_int_equal(status.st_mode & 0777, 0400);
    assert_int_equal(cookie_of_node(NULL, &second, error), 0);
    assert_string_equal(first.text, second.text);
}

static void the_end_of_the_line_does_not_count(void **state)
{
    struct cookie cookie;

    (void)state;
    write_file("OURS\r\n", 0600);
    assert_int_equal(cookie_of_node(NULL, &cookie, error), 0);
    assert_string_equal(cookie.text, "OURS");
    assert_int_equal(cookie_of_node("named", &cookie, error), 0);
    assert_string_equal(cookie.text, "named");
}

static void what_others_read_is_no_secret(void **state)
{
    struct cookie cookie;

    (void)state;
    write_file("OURS", 0640);
    assert_int_equal(cookie_of_node(NULL, &cookie, error), ERR_REFUSED);
    assert_non_null(strstr(error, path));
    assert_null(strstr(error, "OURS"));
}

static void one_that_is_none_is_refused(void **state)
{
    struct cookie cookie;
    char text[COOKIE_MAX + 2];

    (void)state;
    (void)unlink(path);
    assert_int_equal(mkdir(path, 0755), 0);
    assert_int_not_equal(cookie_of_node(NULL, &cookie, error), 0);
    assert_int_equal(rmdir(path), 0);
    assert_non_null(strstr(error, "is a directory"));
    write_file("\n", 0600);
    assert_int_equal(cookie_of_node(NULL, &cookie, error), ERR_USAGE);
    memset(text, 'a', sizeof text - 1);
    text[sizeof text - 1] = '\0';
    write_file(text, 0600);
    assert_int_equal(cookie_of_node(NULL, &cookie, error), ERR_USAGE);
    text[COOKIE_MAX] = '\0';
    write_file(text, 0600);
    assert_int_equal(cookie_of_node(NULL, &cookie, error), 0);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_is_made_once),
        cmocka_unit_test(the_end_of_the_line_does_not_count),
        cmocka_unit_test(what_others_read_is_no_secret),
        cmocka_unit_test(one_that_is_none_is_refused),
    };

    return cmocka_run_group_tests(tests, set_up, tear_down);
}
