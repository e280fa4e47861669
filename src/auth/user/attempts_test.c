/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of attempts.c: sums, sources, and that strangers cannot make them grow. */
#include "auth/user/attempts.h"

#include "base/mem.h"

#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

static void note(struct attempts *attempts, uint32_t address, const char *user, bool is_right)
{
    struct sockaddr_storage peer = {0};
    struct sockaddr_in *in = (struct sockaddr_in *)&peer;

    in->sin_family = AF_INET;
    in->sin_addr.s_addr = htonl(address);
    in->sin_port = htons((uint16_t)(1000 + attempts->sums[0].failed));
    attempts_note(attempts, ATTEMPT_FIRST_PROTOCOL, &peer, str_from_c(user), is_right);
}

static void assert_row(const struct attempt_source *row, const char *address, const char *user,
                       uint64_t succeeded, uint64_t failed)
{
    assert_string_equal(row->address, address);
    assert_string_equal(row->user, user);
    assert_int_equal(row->succeeded, succeeded);
    assert_int_equal(row->failed, failed);
}

static void sums_and_sources(void **state)
{
    struct attempts attempts;
    struct attempt_source *rows;
    size_t count;

    (void)state;
    attempts_init(&attempts);
    rows = attempts_copy(&attempts, false, &count);
    assert_row(&rows[0], "", "", 0, 0);
    mem_free(rows);
    note(&attempts, 0x7f000001, "anna", true);
    attempts_track_sources(&attempts, true);
    note(&attempts, 0x7f000001, "anna", true);
    note(&attempts, 0x7f000001, "anna", false);
    note(&attempts, 0x0a000001, "anna", false);
    rows = attempts_copy(&attempts, false, &count);
    assert_int_equal(count, 1);
    assert_row(&rows[0], "", "", 2, 2);
    mem_free(rows);
    rows = attempts_copy(&attempts, true, &count);
    assert_int_equal(count, 2);
    assert_row(&rows[0], "127.0.0.1", "anna", 1, 1);
    assert_row(&rows[1], "10.0.0.1", "anna", 0, 1);
    mem_free(rows);
    attempts_reset(&attempts);
    mem_free(attempts_copy(&attempts, true, &count));
    assert_int_equal(count, 0);
    attempts_fini(&attempts);
}

static void made_up_names(void **state)
{
    struct attempts attempts;
    size_t count;

    (void)state;
    attempts_init(&attempts);
    attempts_track_sources(&attempts, true);
    for (unsigned i = 0; i < ATTEMPT_SOURCES_MAX + 5; i++) {
        char name[20];
        snprintf(name, sizeof name, "%u", i);
        note(&attempts, 1, name, false);
    }
    assert_int_equal(attempts.sums[0].failed, ATTEMPT_SOURCES_MAX + 5);
    mem_free(attempts_copy(&attempts, true, &count));
    assert_int_equal(count, ATTEMPT_SOURCES_MAX);
    attempts_fini(&attempts);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sums_and_sources),
        cmocka_unit_test(made_up_names),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
