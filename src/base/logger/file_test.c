/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of file.c: rotation, files that somebody moves, readers that rest. */
#include "base/logger/file.h"

#include "base/logger/directory_fixture.h"
#include "base/str.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>
#include <zlib.h>

struct fixture {
    char directory[32];
    char path[64];
    struct log_file file;
};

static int set_up(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);

    snprintf(f->directory, sizeof f->directory, "/tmp/log-file-XXXXXX");
    if (!mkdtemp(f->directory))
        return -1;
    snprintf(f->path, sizeof f->path, "%s/a/b/x.log", f->directory);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    int rc;

    log_file_close(&f->file);
    rc = remove_directory(f->directory);
    free(f);
    return rc;
}

static void open_file(struct fixture *f, struct log_rotation rotation)
{
    rotation.date = rotation.date ? rotation.date : "";
    assert_int_equal(log_file_open(&f->file, f->path, &rotation), 0);
}

/* As the output does it. */
static void add(struct fixture *f, const char *line)
{
    if (log_file_is_full(&f->file, 0, strlen(line)))
        assert_int_equal(log_file_rotate(&f->file, f->file.rotation.count), 0);
    assert_int_equal(log_file_write(&f->file, line, strlen(line)), 0);
}

/* What FILE with this ending holds; "-": there is none. gzread also reads what is not compressed. */
static void assert_holds(const struct fixture *f, const char *ending, const char *expected)
{
    char path[PATH_MAX];
    char text[256] = "-";
    gzFile file;

    snprintf(path, sizeof path, "%s%s", f->path, ending);
    file = gzopen(path, "r");
    if (file) {
        int n = gzread(file, text, sizeof text - 1);
        assert_true(n >= 0);
        text[n] = '\0';
        gzclose(file);
    }
    assert_string_equal(text, expected);
}

static void rotates_by_size(void **state)
{
    struct fixture *f = *state;

    open_file(f, (struct log_rotation){.size_bytes = 10, .count = 2});
    add(f, "one\n");
    add(f, "two\n");
    add(f, "three\n");
    assert_holds(f, "", "three\n");
    assert_holds(f, ".0", "one\ntwo\n");
    add(f, "longer than a file may be\n");
    add(f, "five\n");
    assert_holds(f, "", "five\n");
    assert_holds(f, ".0", "longer than a file may be\n");
    assert_holds(f, ".1", "three\n");
    assert_holds(f, ".2", "-");
}

static void keeps_none(void **state)
{
    struct fixture *f = *state;

    open_file(f, (struct log_rotation){.size_bytes = 4});
    add(f, "one\n");
    add(f, "two\n");
    assert_holds(f, "", "two\n");
    assert_holds(f, ".0", "-");
}

static void compresses(void **state)
{
    struct fixture *f = *state;

    open_file(f, (struct log_rotation){.size_bytes = 4, .count = 2, .compresses = true});
    add(f, "one\n");
    add(f, "two\n");
    add(f, "thr\n");
    assert_holds(f, ".0.gz", "two\n");
    assert_holds(f, ".1.gz", "one\n");
    assert_holds(f, ".0", "-");
}

static void archives_are_as_private_as_the_log(void **state)
{
    struct fixture *f = *state;
    mode_t old_mask = umask(0);
    char path[PATH_MAX];
    struct stat status;

    open_file(f, (struct log_rotation){.size_bytes = 4, .count = 1, .compresses = true});
    add(f, "one\n");
    add(f, "two\n");
    umask(old_mask);
    snprintf(path, sizeof path, "%s.0.gz", f->path);
    assert_int_equal(stat(path, &status), 0);
    assert_int_equal(status.st_mode & 0777, 0640);
}

static void rotates_by_date(void **state)
{
    struct fixture *f = *state;

    open_file(f, (struct log_rotation){.date = "$D0", .count = 1});
    assert_true(f->file.due > time(NULL));
    add(f, "one\n");
    f->file.due = time(NULL);
    add(f, "two\n");
    assert_holds(f, "", "two\n");
    assert_holds(f, ".0", "one\n");
    assert_true(f->file.due > time(NULL));
}

/* What logrotate does, without a signal. */
static void follows_its_name(void **state)
{
    struct fixture *f = *state;
    char moved[PATH_MAX];

    open_file(f, (struct log_rotation){0});
    add(f, "one\n");
    snprintf(moved, sizeof moved, "%s.old", f->path);
    assert_int_equal(rename(f->path, moved), 0);
    add(f, "two\n");
    assert_holds(f, "", "two\n");
    assert_holds(f, ".old", "one\n");
    assert_int_equal(unlink(f->path), 0);
    add(f, "three\n");
    assert_holds(f, "", "three\n");
}

/* A reader of the console that rests costs a second once, then nothing. */
static void a_pipe_that_nobody_reads(void **state)
{
    struct fixture *f = *state;
    char line[4096];
    int ends[2];
    int rc = 0;

    assert_int_equal(pipe(ends), 0);
    memset(line, 'x', sizeof line);
    line[sizeof line - 1] = '\n';
    log_file_attach(&f->file, ends[1]);
    for (int i = 0; i < 100 && rc == 0; i++)
        rc = log_file_write(&f->file, line, sizeof line);
    assert_int_equal(rc, -EAGAIN);
    for (int i = 0; i < 1000; i++)
        assert_int_equal(log_file_write(&f->file, line, sizeof line), -EAGAIN);
    assert_int_equal(read(ends[0], line, sizeof line), sizeof line);
    assert_int_equal(log_file_write(&f->file, "x\n", 2), 0);
    close(ends[0]);
    close(ends[1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(rotates_by_size, set_up, tear_down),
        cmocka_unit_test_setup_teardown(keeps_none, set_up, tear_down),
        cmocka_unit_test_setup_teardown(compresses, set_up, tear_down),
        cmocka_unit_test_setup_teardown(archives_are_as_private_as_the_log, set_up, tear_down),
        cmocka_unit_test_setup_teardown(rotates_by_date, set_up, tear_down),
        cmocka_unit_test_setup_teardown(follows_its_name, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_pipe_that_nobody_reads, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
