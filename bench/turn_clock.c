/* SPDX-License-Identifier: Apache-2.0 */
/* bench/growth preloads this into the broker. It notes the longest turn of any shard in a file that the bench maps.
 * A turn is the thread's CPU time between two calls of epoll_wait, so other load on the machine does not count. */
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

static _Atomic uint64_t *longest_ns;
static thread_local enum { THREAD_UNKNOWN, THREAD_SHARD, THREAD_OTHER } thread_kind;
static thread_local uint64_t turn_began_ns;

/* This runs before main(). Without the file the broker runs unmeasured. */
__attribute__((constructor)) static void map_result(void)
{
    const char *path = getenv("TOKKI_TURN_FILE");
    int fd = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
    void *page;

    if (fd == -1)
        return;
    page = mmap(NULL, sizeof *longest_ns, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    close(fd);
    if (page != MAP_FAILED)
        longest_ns = page;
}

static bool is_measured(void)
{
    char name[16] = "";

    if (thread_kind == THREAD_UNKNOWN) {
        (void)prctl(PR_GET_NAME, name);
        thread_kind = longest_ns && strncmp(name, "shard-", 6) == 0 ? THREAD_SHARD : THREAD_OTHER;
    }
    return thread_kind == THREAD_SHARD;
}

static uint64_t thread_cpu_ns(void)
{
    struct timespec now = {0};

    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return (uint64_t)now.tv_sec * 1000000000U + (uint64_t)now.tv_nsec;
}

__attribute__((visibility("default"))) int epoll_wait(int epfd, struct epoll_event *events,
                                                      int maxevents, int timeout)
{
    uint64_t turn_ns;
    uint64_t known_ns;
    int count;

    if (!is_measured())
        return epoll_pwait(epfd, events, maxevents, timeout, NULL);
    turn_ns = thread_cpu_ns() - turn_began_ns;
    known_ns = atomic_load(longest_ns);
    while (turn_ns > known_ns && !atomic_compare_exchange_weak(longest_ns, &known_ns, turn_ns))
        ;
    count = epoll_pwait(epfd, events, maxevents, timeout, NULL);
    turn_began_ns = thread_cpu_ns();
    return count;
}
