/* SPDX-License-Identifier: Apache-2.0 */
/* The queues that the messages of an open transaction were routed to when they were published.
 *
 * As in RabbitMQ, those queues get the messages, even if the bindings change before the commit. The commit still routes
 * each message, and that route counts too if the message had no queue, or one of them is deleted. No route is kept
 * through an exchange that routes later (target_routes_again), or while another broker shares the routing (outbox.h). */
#ifndef TOKKI_BROKER_KEPT_ROUTES_H
#define TOKKI_BROKER_KEPT_ROUTES_H

#include "base/attr.h"
#include "base/id_map.h"

#include <stddef.h>

struct session;

/* A range of kept_routes.incarnations. Messages that follow each other to the same queues share one. */
struct kept_route {
    size_t first;
    uint32_t count;
    bool is_kept; /* With a count of 0, the message had no queue. */
};

/* It is empty when zeroed. Owner: a transaction. Thread: its shard. Freed by: kept_routes_clear. */
struct kept_routes {
    uint64_t *incarnations;
    size_t count;
    size_t capacity;
    struct kept_route last;
    uint64_t version; /* The vhost's view had this version at the first route. */
    struct id_map
        queues; /* A commit that meets a changed route lists each queue_ref of the vhost here. */
};

/* Keeps the session's current route. */
struct kept_route kept_routes_add(struct kept_routes *routes, const struct session *session);
/* Replaces the route that the commit has just computed. Call kept_routes_clear before the shard's turn ends. */
void kept_routes_restore(struct kept_routes *routes, struct kept_route route,
                         struct session *session);
/* The same if the commit found no exchange. False: the route was not kept, or all its queues are deleted. */
MUST_CHECK bool kept_routes_restore_without_exchange(struct kept_routes *routes,
                                                     struct kept_route route,
                                                     struct session *session);
void kept_routes_clear(struct kept_routes *routes);

#endif
