/* SPDX-License-Identifier: Apache-2.0 */
/* Clients and peers take all descriptors that they may have, and the node still has its own. */
#include "base/descriptors.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cmocka.h>

#define LIMIT 1024
#define SHARE 32

/* Owner: the test that runs. */
struct held {
    int fds[2 * LIMIT];
    size_t count;
};

static void set_limit(rlim_t soft)
{
    struct rlimit limit;

    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    limit.rlim_cur = soft;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
}

/* Returns how many descriptors `user` got, which is at most `most`. */
static size_t take(struct held *held, enum descriptor_user user, size_t most)
{
    size_t before = held->count;

    while (held->count - before < most) {
        bool is_available = descriptor_is_available(user);
        int fd = eventfd(0, EFD_CLOEXEC);

        fd = fd == -1 ? -errno : descriptor_assign(fd, user);
        assert_int_equal(is_available, fd >= 0);
        if (fd < 0) {
            assert_int_equal(fd, -EMFILE);
            break;
        }
        held->fds[held->count++] = fd;
    }
    return held->count - before;
}

static void release(struct held *held)
{
    while (held->count > 0)
        close(held->fds[--held->count]);
    set_limit(LIMIT);
}

static void clients_are_refused_first_and_peers_next(void **state)
{
    struct held held = {0};

    (void)state;
    set_limit(LIMIT);
    assert_int_equal(descriptor_share(), SHARE);
    assert_int_equal(take(&held, DESCRIPTOR_CLIENT, LIMIT), LIMIT - 6 * SHARE);
    assert_int_equal(take(&held, DESCRIPTOR_PEER, LIMIT), 2 * SHARE);
    assert_in_range(take(&held, DESCRIPTOR_OWN, LIMIT), 3 * SHARE, 4 * SHARE);
    release(&held);
    assert_true(descriptor_is_available(DESCRIPTOR_CLIENT));
}

static void a_node_with_many_files_of_its_own_keeps_a_reserve(void **state)
{
    struct held held = {0};

    (void)state;
    set_limit(LIMIT);
    assert_int_equal(take(&held, DESCRIPTOR_OWN, LIMIT / 2), LIMIT / 2);
    assert_in_range(take(&held, DESCRIPTOR_CLIENT, LIMIT), 1, LIMIT / 2);
    assert_int_equal(take(&held, DESCRIPTOR_PEER, LIMIT), SHARE);
    /* A file has two numbers while it is moved, so the last number of a range may stay free. */
    assert_in_range(take(&held, DESCRIPTOR_OWN, LIMIT), SHARE, SHARE + 1);
    release(&held);
}

static void the_reserve_outlasts_a_limit_below_the_number_of_clients(void **state)
{
    struct held held = {0};

    (void)state;
    set_limit(LIMIT);
    assert_int_equal(take(&held, DESCRIPTOR_CLIENT, LIMIT / 2), LIMIT / 2);
    set_limit(LIMIT / 4);
    (void)take(&held, DESCRIPTOR_CLIENT, LIMIT);
    assert_in_range(take(&held, DESCRIPTOR_PEER, LIMIT), SHARE / 2, SHARE);
    assert_in_range(take(&held, DESCRIPTOR_OWN, LIMIT), SHARE, 3 * SHARE);
    release(&held);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(clients_are_refused_first_and_peers_next),
        cmocka_unit_test(a_node_with_many_files_of_its_own_keeps_a_reserve),
        cmocka_unit_test(the_reserve_outlasts_a_limit_below_the_number_of_clients),
    };

    (void)close_range(STDERR_FILENO + 1, ~0U, 0); /* An inherited descriptor would be counted. */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
