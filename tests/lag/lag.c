/* SPDX-License-Identifier: Apache-2.0 */
/* A preloaded library that holds up single threads of a broker or a unit test at random (tests/run --lag). A test that assumes an order
 * which the broker does not promise fails once in a hundred runs on a real machine, and in most runs with this library. */
#include <dlfcn.h>
#include <errno.h>
#include <limits.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#define EXPORTED __attribute__((visibility("default")))
#define NS_PER_MS 1000000U
#define NS_PER_S 1000000000U

static uint64_t now_ns(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * NS_PER_S + (uint64_t)now.tv_nsec;
}

/* Clients and tools inherit the library too, and never pause. */
static bool is_under_test(void)
{
    const char *name = program_invocation_short_name;

    return strcmp(name, "tokkimq") == 0 || strncmp(name, "test-", strlen("test-")) == 0;
}

/* Two of three pauses are 0. */
static uint64_t random_pause_ns(void)
{
    const char *most_ms = getenv("TOKKI_LAG_MS");
    uint64_t dice = 0;

    if (!most_ms || !is_under_test() || getrandom(&dice, sizeof dice, 0) < 0 || dice % 3 != 0)
        return 0;
    return dice / 3 % (strtoull(most_ms, NULL, 10) * NS_PER_MS + 1);
}

/* A thread runs freely for twice as long as it was held up, so that a busy one keeps most of its speed. */
static void lag(void)
{
    static thread_local uint64_t free_until_ns;
    int saved_errno = errno;
    uint64_t pause_ns = now_ns() >= free_until_ns ? random_pause_ns() : 0;
    const struct timespec pause = {(time_t)(pause_ns / NS_PER_S), (long)(pause_ns % NS_PER_S)};

    if (pause_ns > 0) {
        nanosleep(&pause, NULL);
        free_until_ns = now_ns() + 2 * pause_ns;
    }
    errno = saved_errno;
}

/* Timers fire late, too. */
EXPORTED int epoll_wait(int epfd, struct epoll_event *events, int maxevents, int timeout)
{
    int (*real)(int, struct epoll_event *, int, int);
    int count;

    *(void **)&real = dlsym(RTLD_NEXT, "epoll_wait");
    if (timeout > 0 && timeout < INT_MAX / 2)
        timeout += (int)(random_pause_ns() / NS_PER_MS);
    count = real(epfd, events, maxevents, timeout);
    lag();
    return count;
}

EXPORTED ssize_t pwrite64(int fd, const void *buf, size_t n, off64_t offset)
{
    ssize_t (*real)(int, const void *, size_t, off64_t);

    *(void **)&real = dlsym(RTLD_NEXT, "pwrite64");
    lag();
    return real(fd, buf, n, offset);
}

EXPORTED int fdatasync(int fildes)
{
    int (*real)(int);

    *(void **)&real = dlsym(RTLD_NEXT, "fdatasync");
    lag();
    return real(fildes);
}
