/* SPDX-License-Identifier: Apache-2.0 */
/* A pipe between both processes: a byte says that the node serves, its end that it does not. */
#include "server/process/detach.h"

#include "base/attr.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

static _Noreturn void wait_for(pid_t child, int pipe)
{
    char byte;
    int status;

    if (read(pipe, &byte, 1) == 1)
        _exit(EXIT_SUCCESS);
    if (waitpid(child, &status, 0) != child)
        _exit(EXIT_FAILURE);
    if (WIFSIGNALED(status))
        psignal(WTERMSIG(status), "tokkimq: a signal has ended the start");
    if (WIFEXITED(status) && WEXITSTATUS(status) != 0)
        _exit(WEXITSTATUS(status));
    _exit(EXIT_FAILURE);
}

/* Take the place of a standard stream. */
static void use_for(int stream, const char *path, int flags)
{
    int fd = open(path, flags | O_CLOEXEC, 0640);

    if (fd >= 0) {
        (void)dup2(fd, stream);
        close(fd);
    }
}

int detach_begin(void)
{
    int ends[2];
    pid_t child;

    if (pipe2(ends, O_CLOEXEC) != 0)
        return -errno;
    child = fork();
    if (child < 0)
        return -errno;
    if (child > 0) {
        close(ends[1]);
        wait_for(child, ends[0]);
    }
    close(ends[0]);
    (void)setsid();
    use_for(STDIN_FILENO, "/dev/null", O_RDONLY);
    return ends[1];
}

void detach_end(int begun)
{
    if (begun < 0)
        return;
    fflush(NULL);
    for (int stream = STDOUT_FILENO; stream <= STDERR_FILENO; stream++)
        use_for(stream, "/dev/null", O_WRONLY);
    if (write(begun, "", 1) != 1)
        perror("tokkimq: cannot notify the parent process");
    close(begun);
}
