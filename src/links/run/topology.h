/* SPDX-License-Identifier: Apache-2.0 */
/* Sorted sets of bindings, and a snapshot of what a vhost of another broker has. */
#ifndef TOKKI_LINKS_RUN_TOPOLOGY_H
#define TOKKI_LINKS_RUN_TOPOLOGY_H

#include "base/arena.h"

#include <jansson.h>

struct topology_binding {
    struct str source;
    struct str destination;
    struct str key;
    struct str arguments;
    /* If the source is deleted, this built-in exchange has its type. It may be empty. */
    struct str routes_like;
    bool is_to_exchange;
};

/* A zeroed set is empty. It copies its strings. Freed by: binding_set_clear. */
struct binding_set {
    struct arena arena;
    struct topology_binding *all;
    uint32_t count;
    uint32_t capacity;
};

/* The arguments are sorted by name. Their integers are widened, since JSON hides the width. */
void binding_set_add(struct binding_set *set, struct topology_binding binding);
/* Call this after the last binding_set_add. It also removes duplicates. */
void binding_set_sort(struct binding_set *set);
/* `binding` is a member of some set. */
bool binding_set_has(const struct binding_set *set, const struct topology_binding *binding);
void binding_set_clear(struct binding_set *set);

struct topology_object {
    struct str name;
    bool is_private; /* an exclusive queue, or an internal exchange */
    bool is_down;    /* a queue or a node */
    /* These three are about exchanges (exchange_copies.h). */
    bool is_durable;
    bool is_copy;
    const char *type_of_copy; /* static; NULL if it gets no copy */
    /* The rest is about queues. */
    struct str home;   /* the node of a queue that outlives a stop of that node; otherwise empty */
    struct str limits; /* a table (stricter_limit.h); empty for a queue that the listing lacks */
    bool is_classic;
    bool is_auto_delete;
    bool may_expire;
    bool has_limit; /* These two also hold if a matching policy says so but is overridden. */
    bool rejects_overflow;
};

static inline bool topology_queue_may_refuse(const struct topology_object *queue)
{
    return queue->is_down || (queue->has_limit && queue->rejects_overflow);
}

struct topology_objects {
    struct topology_object *all;
    size_t count;
};

/* Owner: a forwarding. Freed by: topology_clear. */
struct topology {
    struct arena arena;
    struct topology_objects nodes;
    struct topology_objects queues;
    struct topology_objects exchanges;
    struct binding_set bindings; /* without those of the default exchange */
    uint64_t began_ms;           /* It was read between these times of the shard's clock. */
    uint64_t ended_ms;
    bool has_down_queue;
};

/* These read a listing of the management API, and return false if `json` is no list. */
MUST_CHECK bool topology_read_queues(struct topology *topology, struct str json);
MUST_CHECK bool topology_read_exchanges(struct topology *topology, struct str json);
MUST_CHECK bool topology_read_bindings(struct topology *topology, struct str json);
MUST_CHECK bool topology_read_nodes(struct topology *topology, struct str json);
/* This tells which nodes are down. RabbitMQ's list of nodes says "running" before their queues are back. */
MUST_CHECK bool topology_read_vhost(struct topology *topology, struct str json);
/* This reads policies or operator policies, after the queues. */
MUST_CHECK bool topology_read_policies(struct topology *topology, struct str json);

/* This takes the same three listings, and notes each queue's limits. */
void topology_read_limits(struct topology *topology, const json_t *queues, const json_t *policies,
                          const json_t *operator_policies);

/* Adds queues that are down. Their strings belong to the topology's arena. */
void topology_add_down_queues(struct topology *topology, const struct topology_objects *more);

const struct topology_object *topology_find(const struct topology_objects *objects,
                                            struct str name);
/* RabbitMQ may confirm and drop a message for a queue that is down. */
bool topology_is_down(const struct topology *topology, struct str queue);
void topology_clear(struct topology *topology);

#endif
