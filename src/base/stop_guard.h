/* SPDX-License-Identifier: Apache-2.0 */
/* A stop waits for threads that use files outside the data directory. If such a file system hangs, nothing can interrupt
 * them, so the process ends without them. */
#ifndef TOKKI_BASE_STOP_GUARD_H
#define TOKKI_BASE_STOP_GUARD_H

#include <pthread.h>

/* Owner and thread: whoever stops the node. */
struct stop_guard {
    /* A thread is abandoned only if this returns true. A process that goes on has to wait for it. */
    bool (*process_ends)(void *context);
    void *context;
    /* An abandoned thread may wake at any time. So nothing that it can reach may be freed any more, and the process must
     * end with _exit. */
    bool has_abandoned;
};

/* Joins `thread`, or abandons it after some seconds. `what` names its work in the log. */
void stop_guard_join(struct stop_guard *guard, const char *what, pthread_t thread);

/* Runs `stop(arg)` on a thread of its own, which is joined in that way. */
void stop_guard_run(struct stop_guard *guard, const char *what, void *(*stop)(void *), void *arg);

#endif
