/* SPDX-License-Identifier: Apache-2.0 */
/* vfork, since fork would copy the page tables of a broker with gigabytes of messages, and slow down all its threads. */
#include "cluster/util/child.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <unistd.h>

#define CANNOT_RUN 127

/* In the parent's memory, while only the calling thread stands still: nothing but system calls. */
[[noreturn]] static void become(char *const arguments[], char *const environment[], int output,
                                pid_t parent)
{
    const struct sigaction normal = {.sa_handler = SIG_DFL};
    sigset_t none;
    int null;

    for (int signal = 1; signal < NSIG; signal++)
        (void)sigaction(signal, &normal, NULL); /* before one can run the parent's handler */
    (void)sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    /* It may have ended before the kernel knew. */
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent)
        _exit(CANNOT_RUN);
    (void)setsid(); /* Ctrl-C is for the broker, which then ends its child in good order */
    null = open("/dev/null", O_RDONLY);
    if (null < 0 || dup2(null, STDIN_FILENO) < 0 || dup2(output, STDOUT_FILENO) < 0 ||
        dup2(output, STDERR_FILENO) < 0)
        _exit(CANNOT_RUN);
    (void)close_range(STDERR_FILENO + 1, ~0U, 0); /* libraries forget O_CLOEXEC */
    (void)execve(arguments[0], arguments, environment);
    _exit(CANNOT_RUN);
}

pid_t child_start(char *const arguments[], char *const environment[], int output)
{
    pid_t parent = getpid();
    sigset_t all;
    sigset_t before;
    pid_t child;

    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    child = vfork();
    if (child == 0)
        become(arguments, environment, output, parent);
    if (child < 0)
        child = -errno;
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    return child;
}
