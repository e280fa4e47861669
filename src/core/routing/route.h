/* SPDX-License-Identifier: Apache-2.0 */
/* Routing: the queues that a message with this key and these headers goes to. */
#ifndef TOKKI_CORE_ROUTING_ROUTE_H
#define TOKKI_CORE_ROUTING_ROUTE_H

#include "core/routing/exchange.h"

struct route_scratch;

/* In place of a queue's slot: the delayed exchange that has this incarnation keeps the message
 * (broker/exchange/delayed_entry.h). Such a target never leaves the publisher's shard, and no table is asked for it. */
#define DELAY_SLOT (MEMORY_SLOT + 1)

/* The time to route a message is the product of what a client controls: its keys and headers, and the bindings. A step
 * takes about 10 ns. */
#define ROUTE_STEPS_MAX 10000000U
#define ROUTE_STEPS_PER_MS 100000U
#define ROUTE_TOO_COSTLY                                                                           \
    "routing the message takes too many steps; use fewer CC keys, headers or bindings"

/* The answer of route(), reused from call to call: in the steady state nothing is allocated. One per
 * thread (or per whatever routes) is right; it costs 4 bytes per queue of the largest vhost.
 *
 * Owner: the caller. Thread: the owner's. Freed by: route_result_fini(). */
struct route_result {
    struct queue_ref *queues; /* each queue once, in no particular order */
    uint32_t count;

    /* The answer holds for this message only, not for its key: exchange_ops.depends_on_message. */
    bool depends_on_message;
    /* Another exchange took part (binding to an exchange, or an alternate exchange): the answer holds
     * while the view's version is the same. Else it holds while the exchange's generation is, and
     * what `find_alternate` would say. */
    bool reaches_exchanges;
    /* Bit i: it goes to a memory on shard i (route_add_memory). */
    uint64_t memories;

    /* The caller's, set after route_result_init(): the alternate exchange that policies give to one
     * without an argument for it; "" for none. NULL: there are no policies. */
    struct str (*find_alternate)(struct route_result *result, const struct vhost_view *view,
                                 const struct exchange *exchange);

    /* The caller may set this, too. It tells whether a queue of another node cannot be reached now. */
    bool (*is_down)(struct route_result *result, struct queue_ref queue);

    /* What the answer has cost beyond a look at each matching binding. */
    uint64_t steps;

    /* The caller's, too: where random choices begin. Another number for each thread. */
    uint64_t chance;
    uint16_t shards; /* hold this node's queues, and memories of exchanges are spread to them */
    bool
        passes_memories; /* the message comes from one: all exchanges that remember are fanouts now */
    bool passes_deduplication; /* Only deduplication exchanges are treated as fanouts. */

    /* The caller's note: how many copies the memories of this answer will make of the message. */
    uint32_t copies_behind_memories;

    /* Private to routing. */
    uint32_t capacity;
    uint32_t *marks; /* by mark: the round that saw it last */
    uint32_t marks_capacity;
    uint32_t round;   /* of this answer: what has marks[] == round was met */
    uint32_t matches; /* destinations matched by the exchange at work, seen before or not */
    const struct exchange **pending;
    uint32_t pending_count;
    uint32_t pending_capacity;
    const struct vhost_view *view;
    struct route_scratch *scratch; /* parsed headers */
};

void route_result_init(struct route_result *result);
void route_result_fini(struct route_result *result);

/* Fill `out` (reset first) with the queues of `view` that a message published to `exchange` reaches.
 * The headers are valid (table_validate). Bindings to exchanges are followed, each exchange visited
 * once with all keys; an exchange whose bindings match none of them hands over to its alternate.
 * Direct exchanges and the default exchange take a couple of hash look-ups. Thread: any reader of
 * the view. */
void route(const struct vhost_view *view, const struct exchange *exchange,
           const struct route_input *input, struct route_result *out);

/* If so, the answer is incomplete and must not be used. */
static inline bool route_gave_up(const struct route_result *out)
{
    return UNLIKELY(out->steps > ROUTE_STEPS_MAX);
}

/* Returns the target that stands for the memory of the exchange with this incarnation. */
struct queue_ref route_memory_target(const struct route_result *result, uint64_t incarnation);

/* For exchange_ops.route(): the message goes to the memory of this exchange, as if that was a queue. */
void route_add_memory(struct route_result *out, const struct exchange *exchange);

/* Adds a target that the answer does not have yet. */
void route_append(struct route_result *out, struct queue_ref target);

/* For exchange_ops.route(): one matching destination. */
void route_add(struct route_result *out, const struct destination *destination);

#endif
