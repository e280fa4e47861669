/* SPDX-License-Identifier: Apache-2.0 */
/* Each wait has a limit of its own, so one thread that hangs does not keep the others from being stopped. */
#include "base/stop_guard.h"

#include "base/log.h"
#include "base/thread.h"

#define PATIENCE_MS 10000U
/* Several threads usually hang in the same directory, and a supervisor does not wait long for all of them. */
#define FURTHER_PATIENCE_MS 2000U
#define LOOK_MS 200U

void stop_guard_join(struct stop_guard *guard, const char *what, pthread_t thread)
{
    if (thread_join_within(thread, guard->has_abandoned ? FURTHER_PATIENCE_MS : PATIENCE_MS))
        return;
    if (!guard->process_ends(guard->context))
        log_warn("the node cannot stop yet, because some work does not end. Check whether its "
                 "file system or server hangs; 'rabbitmqctl stop' ends the process without it",
                 "work='%s'", what);
    while (!guard->process_ends(guard->context))
        if (thread_join_within(thread, LOOK_MS))
            return;
    log_warn("the node stops without some work that does not end; its own data is closed as "
             "usual. Check whether the file system or server of that work hangs",
             "work='%s'", what);
    pthread_detach(thread);
    guard->has_abandoned = true;
}

void stop_guard_run(struct stop_guard *guard, const char *what, void *(*stop)(void *), void *arg)
{
    pthread_t thread;

    if (thread_start(&thread, "stop", stop, arg) == 0)
        stop_guard_join(guard, what, thread);
    else
        (void)stop(arg);
}
