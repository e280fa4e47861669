/* SPDX-License-Identifier: Apache-2.0 */
/* Nobody tells a tool that a broker starts or ends, so it looks ten times a second. */
#include "tools/ctl/node/node_life.h"

#include "base/clock.h"
#include "tools/ctl/cli/help.h"
#include "tools/ctl/client/ask.h"
#include "tools/ctl/client/far_node.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define LOOK_US (100 * 1000)

/* ---- waiting ---- */

static uint64_t deadline_of(const struct invocation *invocation)
{
    return invocation->timeout_s > 0 ? clock_mono_ms() + (uint64_t)invocation->timeout_s * 1000
                                     : UINT64_MAX;
}

/* False: the time is over. */
static bool rest(uint64_t deadline)
{
    if (clock_mono_ms() >= deadline)
        return false;
    usleep(LOOK_US);
    return true;
}

/* A process that has ended takes signals until its parent waits for it, which in a container without an init may be never. */
static bool is_alive(int pid)
{
    struct pollfd end = {.fd = (int)syscall(SYS_pidfd_open, pid, 0), .events = POLLIN};
    bool has_ended;

    if (end.fd < 0) /* It is gone, or the kernel is older than 5.3. */
        return kill(pid, 0) == 0 || errno == EPERM;
    has_ended = poll(&end, 1, 0) == 1;
    close(end.fd);
    return !has_ended;
}

static int complain_of_time(const struct invocation *invocation)
{
    fprintf(stderr, "Error: operation %s on node %s timed out. Timeout value used: %ld\n",
            invocation->command, invocation->node_name, invocation->timeout_s * 1000);
    return EXIT_TIMEOUT;
}

/* `is_far` as it was before the node was told to stop: what runs here is known by its socket, which goes first. */
static int wait_for_end(struct invocation *invocation, int pid, bool is_far)
{
    uint64_t deadline = deadline_of(invocation);

    while (is_far ? node_answers(invocation) : is_alive(pid))
        if (!rest(deadline))
            return complain_of_time(invocation);
    return EXIT_SUCCESS;
}

/* ---- the end ---- */

int stop_program(struct invocation *invocation, const struct command *command)
{
    char address[FAR_ADDRESS_MAX];
    bool is_far = far_node_is_meant(invocation, address);
    json_t *answer;
    int code;
    int pid;

    if (invocation_option(invocation, "idempotent") && !node_answers(invocation)) {
        print_remark(invocation, command->banner);
        print_remark(invocation, "Node $N is no longer running");
        return EXIT_SUCCESS;
    }
    code = ask_node(invocation, command, &answer);
    if (code != EXIT_SUCCESS)
        return code;
    pid = (int)json_integer_value(json_object_get(answer, "pid"));
    json_decref(answer);
    return wait_for_end(invocation, pid, is_far);
}

int shut_down_program(struct invocation *invocation, const struct command *command)
{
    char address[FAR_ADDRESS_MAX];
    bool is_far = far_node_is_meant(invocation, address);
    json_t *answer;
    char line[100];
    int code = ask_node(invocation, command, &answer);
    int pid;

    if (code != EXIT_SUCCESS)
        return code;
    pid = (int)json_integer_value(json_object_get(answer, "pid"));
    json_decref(answer);
    snprintf(line, sizeof line, "Shutting down RabbitMQ node $N running at PID %d", pid);
    print_remark(invocation, line);
    if (invocation_option(invocation, "no-wait"))
        return EXIT_SUCCESS;
    snprintf(line, sizeof line, "Waiting for PID %d to terminate", pid);
    print_remark(invocation, line);
    code = wait_for_end(invocation, pid, is_far);
    if (code == EXIT_SUCCESS && is_far) {
        print_remark(invocation, "Node $N does not answer any more");
    } else if (code == EXIT_SUCCESS) {
        snprintf(line, sizeof line, "RabbitMQ node $N running at PID %d successfully shut down",
                 pid);
        print_remark(invocation, line);
    }
    return code;
}

/* ---- the start ---- */

/* Wait for a node that runs. `pid` not 0: only as long as that process is there. */
static int wait_for_start(struct invocation *invocation, int pid)
{
    uint64_t deadline = deadline_of(invocation);

    while (!node_runs(invocation)) {
        if (pid != 0 && !is_alive(pid)) {
            fprintf(stderr, "Error:\nprocess_not_running\n");
            return EXIT_UNAVAILABLE;
        }
        if (!rest(deadline))
            return complain_of_time(invocation);
    }
    return EXIT_SUCCESS;
}

int await_startup(struct invocation *invocation, const struct command *command)
{
    (void)command;
    return wait_for_start(invocation, 0);
}

/* 0: not yet. */
static int read_pid(const char *path)
{
    FILE *file = fopen(path, "re");
    int pid = 0;

    if (!file)
        return 0;
    if (fscanf(file, "%d", &pid) != 1)
        pid = 0;
    fclose(file);
    return pid;
}

int wait_for_process(struct invocation *invocation, const struct command *command)
{
    const char *text = invocation_option(invocation, "pid");
    const char *path = invocation->count > 0 ? invocation->arguments[0] : NULL;
    uint64_t deadline = deadline_of(invocation);
    int pid = text ? (int)strtol(text, NULL, 10) : 0;
    char line[300];

    if (!path && pid <= 0)
        return refuse_usage(invocation, command, "\"No pid or pidfile specified\"");
    (void)node_answers(invocation);
    if (pid == 0 && path) {
        snprintf(line, sizeof line, "Waiting for pid file '%s' to appear", path);
        print_remark(invocation, line);
        while ((pid = read_pid(path)) == 0)
            if (!rest(deadline))
                return complain_of_time(invocation);
        snprintf(line, sizeof line, "pid is %d", pid);
        print_remark(invocation, line);
    }
    snprintf(line, sizeof line, "Waiting for node $N while OS process '%d' is running", pid);
    print_remark(invocation, line);
    return wait_for_start(invocation, pid);
}
