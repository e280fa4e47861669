/* SPDX-License-Identifier: Apache-2.0 */
/* An end at this broker: what end_local.c and end_local_requests.c share. */
#ifndef TOKKI_LINKS_END_LOCAL_H
#define TOKKI_LINKS_END_LOCAL_H

#include "broker/limits/alarm.h"
#include "broker/session/session.h"
#include "broker/state/catalog_watch.h"
#include "links/endpoint/end.h"

/* A connection without a socket. Operators see and close it like any other.
 * Owner: its ends. Thread: their shard. Freed by: the last of them. */
struct local_connection {
    struct connection connection;
    struct list link; /* in the site, while further ends may share it */
    struct list ends; /* by rising channel number */
    uint64_t sharing_key;
    struct str properties; /* heap: the client properties that listings show */
};

/* One session. Owner: see struct end. Thread: its shard. Freed by: the last step of its close. */
struct local_end {
    struct end end;
    struct connection *connection; /* of a struct local_connection */
    struct list link;
    uint16_t channel_number;
    bool is_publishing;
    struct session session;
    struct ring arrived; /* deliveries that the owner has not seen yet */
    uint64_t arrived_bytes;
    struct alarm_watcher watcher;     /* of a destination that is not blocked */
    struct catalog_watch permissions; /* runs if the end has a user */
    struct catalog_watch sharding;    /* runs from the first consumer on, with `follows_sharding` */
    struct deferred work;
    bool has_work;        /* `work` is deferred */
    bool has_operation;   /* the close waits for it */
    char last_queue[256]; /* what an empty queue name stands for */
};

static inline struct local_end *local_end_of(struct end *end)
{
    return CONTAINER_OF(end, struct local_end, end);
}

/* Hand over deliveries, or go on closing, at the end of this turn. */
void local_end_wake(struct local_end *self);
void local_end_request(struct end *end, uint32_t method, const union amqp_args *args);

#endif
