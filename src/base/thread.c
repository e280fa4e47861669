/* SPDX-License-Identifier: Apache-2.0 */
/* A thread inherits the signal mask of its creator, so the creator sets that mask for a moment. */
#include "base/thread.h"

#include "base/clock.h"
#include "base/mem.h"

#include <signal.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#define NAME_BYTES 16 /* This is the kernel's limit, and includes the NUL. */
#define NS_PER_S 1000000000U

/* The new thread owns and frees it. */
struct launch {
    char name[NAME_BYTES];
    void *(*run)(void *);
    void *arg;
};

/* A thread names itself, because naming another one needs /proc and a free descriptor. */
static void *name_and_run(void *arg)
{
    struct launch launch = *(struct launch *)arg;

    (void)pthread_setname_np(pthread_self(), launch.name);
    mem_free(arg);
    return launch.run(launch.arg);
}

int thread_start(pthread_t *thread, const char *name, void *(*run)(void *), void *arg)
{
    /* A blocked fault would end the process without its handler, which flushes the log. */
    static const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT};
    struct launch *launch = mem_alloc(sizeof *launch);
    sigset_t blocked;
    sigset_t before;
    int rc;

    *launch = (struct launch){.run = run, .arg = arg};
    (void)snprintf(launch->name, sizeof launch->name, "%.*s", NAME_BYTES - 1, name);
    sigfillset(&blocked);
    for (size_t i = 0; i < ARRAY_LEN(faults); i++)
        sigdelset(&blocked, faults[i]);
    pthread_sigmask(SIG_SETMASK, &blocked, &before);
    rc = pthread_create(thread, NULL, name_and_run, launch);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (rc != 0)
        mem_free(launch);
    return -rc;
}

int thread_start_detached(const char *name, void *(*run)(void *), void *arg)
{
    pthread_t thread;
    int rc = thread_start(&thread, name, run, arg);

    if (rc == 0)
        pthread_detach(thread);
    return rc;
}

/* It polls, because ThreadSanitizer knows no join with a deadline on the monotonic clock. */
bool thread_join_within(pthread_t thread, uint32_t wait_ms)
{
    uint64_t until_ms = clock_mono_ms() + wait_ms;

    while (pthread_tryjoin_np(thread, NULL) != 0) {
        if (clock_mono_ms() >= until_ms)
            return false;
        usleep(1000);
    }
    return true;
}

bool thread_wait_until(pthread_cond_t *condition, pthread_mutex_t *mutex, uint64_t deadline_ns)
{
    const struct timespec deadline = {.tv_sec = (time_t)(deadline_ns / NS_PER_S),
                                      .tv_nsec = (long)(deadline_ns % NS_PER_S)};

    return pthread_cond_clockwait(condition, mutex, CLOCK_MONOTONIC, &deadline) == 0;
}
