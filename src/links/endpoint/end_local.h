/* SPDX-License-Identifier: Apache-2.0 */
/* An end at this broker: what end_local.c and end_local_requests.c share. */
#ifndef TOKKI_LINKS_END_LOCAL_H
#define TOKKI_LINKS_END_LOCAL_H

#include "broker/limits/alarm.h"
#include "broker/session/session.h"
#include "broker/state/catalog_watch.h"
#include "links/endpoint/end.h"

/* A connection without a socket, with one session. Operators see and close it like any other.
 * Owner: see struct end. Thread: its shard. Freed by: on_queues_deleted, the last step of its close. */
struct local_end {
    struct end end;
    struct connection connection;
    struct session session;
    struct str properties; /* heap: the client properties that listings show */
    struct ring arrived;   /* deliveries that the owner has not seen yet */
    uint64_t arrived_bytes;
    struct alarm_watcher watcher;     /* of a destination that is not blocked */
    struct catalog_watch permissions; /* runs if the end has a user */
    struct deferred work;
    bool has_work;            /* `work` is deferred */
    bool has_operation;       /* the close waits for it */
    char last_queue[256];     /* what an empty queue name stands for */
    char consumed_queue[256]; /* "": it has no consumer */
};

static inline struct local_end *local_end_of(struct end *end)
{
    return CONTAINER_OF(end, struct local_end, end);
}

/* Hand over deliveries, or go on closing, at the end of this turn. */
void local_end_wake(struct local_end *self);
void local_end_request(struct end *end, uint32_t method, const union amqp_args *args);

#endif
