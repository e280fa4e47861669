/* SPDX-License-Identifier: Apache-2.0 */
/* Workers: threads that may wait for others: each backend has its own, so one that hangs holds up no other. */
#ifndef TOKKI_AUTH_WORKERS_H
#define TOKKI_AUTH_WORKERS_H

#include "base/attr.h"

#include <stdint.h>

/* Embed it in what is to be done. `run` may free it. */
struct work {
    void (*run)(struct work *work);
    uint64_t owner; /* a hash of the user or vhost whose share it takes; owners take turns */
    bool may_use_reserve;
    /* Such work gets only three quarters of each limit, so logins go on while it hangs. */
    bool is_renewal;
    struct work *next;
};

/* Numbers of threads. */
struct workers_limits {
    uint32_t most;
    uint32_t share;   /* for one owner */
    uint32_t reserve; /* of `most`, only for work that may use it */
    /* So many more threads start while work stays waiting, and end when they are idle. One owner gets half of them. */
    uint32_t burst;
};

struct workers;

/* The threads start when they are needed, but for the first. NULL: not even that can start. */
MUST_CHECK struct workers *workers_new(struct workers_limits limits);
/* Any thread. Once the workers have ended, the caller runs it. */
void workers_put(struct workers *workers, struct work *work);
/* All that waits is run, then the threads end. */
void workers_stop(struct workers *workers);
/* After workers_stop, when nobody puts any more. */
void workers_free(struct workers *workers);

#endif
