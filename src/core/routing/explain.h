/* SPDX-License-Identifier: Apache-2.0 */
/* Why a message reaches a queue: the way of a publish, step by step, for people who ask. */
#ifndef TOKKI_CORE_ROUTING_EXPLAIN_H
#define TOKKI_CORE_ROUTING_EXPLAIN_H

#include "core/routing/route.h"

#define HOP_NONE UINT32_MAX

/* From an exchange to a queue or another exchange. Pointers are borrowed from the view. */
struct route_hop {
    const struct exchange *source;
    /* NULL: the default exchange, which finds a queue by its name, or an alternate exchange, as nothing else matched. */
    const struct binding *binding;
    enum destination_kind kind;
    struct str destination;
    uint32_t before; /* the hop that led to `source`; HOP_NONE: the message was published there */
};

/* Owner: the caller. {0} is an empty one. Freed by: route_hops_fini. */
struct route_hops {
    struct route_hop *all;
    uint32_t count;
    uint32_t capacity;
};

/* Fill `hops` with all that route() does with this message: those to queues end a way, and several may lead to one queue.
 * An exchange that is reached in several ways is entered by the first. `route` is the caller's, like that of route().
 * Returns false if that takes more than ROUTE_STEPS_MAX; `hops` is incomplete then.
 * It takes time for each binding of the exchanges that take part. Thread: any reader of the view, a shard only if they are few. */
bool route_explain(const struct vhost_view *view, const struct exchange *exchange,
                   const struct route_input *input, struct route_result *route,
                   struct route_hops *hops);
void route_hops_fini(struct route_hops *hops);

/* Tries one message against bindings that the view need not have. It borrows both arguments. */
struct binding_tester *binding_tester_new(const struct vhost_view *view,
                                          const struct route_input *input);
/* `exchange` is of the type direct, fanout, topic or headers. */
bool binding_tester_matches(struct binding_tester *tester, const struct exchange *exchange,
                            struct str key, struct str arguments);
void binding_tester_free(struct binding_tester *tester);

#endif
