/* SPDX-License-Identifier: Apache-2.0 */
/* A view holds the exchanges, queues and bindings of one vhost. Routing reads it, and the catalog builds it. */
#ifndef TOKKI_CORE_ROUTING_VIEW_H
#define TOKKI_CORE_ROUTING_VIEW_H

#include "core/alterations.h"
#include "core/routing/exchange.h"

struct setting_set;

/* A queue as the catalog knows it. Replaced (same incarnation) when a binding to it comes or goes;
 * the name stays where it is for as long as the incarnation lives.
 *
 * Immutable to readers. Owner: the catalog. Freed by: the catalog, by way of reclaim. */
struct queue_record {
    union {
        struct hamt_item item;
        struct {
            uint64_t name_hash;
            struct str name;
        };
    };
    struct queue_ref ref; /* ref.incarnation is the queue's incarnation */
    struct str arguments; /* table entries without the u32 length */
    struct str
        former_arguments; /* tables that declarations may still have, each as a long string */
    struct alterations alterations;
    struct str declarer; /* as in struct catalog_queue_declare, like stores_declarer */
    uint64_t owner;      /* connection of an exclusive queue; else 0 */
    bool stores_declarer;
    bool durable;
    bool auto_delete;
    bool exclusive;
    bool is_hidden;     /* queue_name_is_hidden */
    bool is_ephemeral;  /* its node has told of it, and the cluster has not agreed on it */
    bool is_born_short; /* it was declared in a cluster with fewer nodes than it wants members */
    bool awaits_group;  /* it has no group yet, and commits nothing without one */
    uint8_t level;      /* enum compatibility_level at which a quorum queue was declared; else 0 */
    uint32_t mark;      /* see struct destination */
    uint32_t home;      /* queue_home */
    struct hamt bindings_to; /* struct binding: this is the destination; view_next_binding_to */
    struct queue_body *body; /* the catalog's: name and arguments, shared by all its records */
    struct queue_body *altered_body; /* the catalog's: the arguments after an alteration; or NULL */
    uint64_t stamp;                  /* the catalog's */
};

/* What a queue, an exchange, a binding or a setting is taken to cost beside its names and arguments. */
#define DEFINITION_BYTES 256U

/* During a migration, this queue holds messages for the other broker (broker/session/outbox.h). */
#define OUTBOX_QUEUE "amq.migration.outbox"

/* All of one vhost at one moment. */
struct vhost_view {
    uint64_t version;             /* rises with each commit that changed this vhost */
    uint64_t hash_seed;           /* of names and keys in all maps below */
    bool deleted;                 /* the vhost is gone; the maps are empty */
    bool has_outbox;              /* OUTBOX_QUEUE exists */
    uint32_t mark_limit;          /* every mark is below */
    struct hamt exchanges;        /* struct exchange by name */
    struct hamt queues;           /* struct queue_record by name */
    size_t hidden_queues;         /* of them */
    size_t queues_awaiting_group; /* of them */
    size_t state_queues;          /* likewise: those with packet ids of MQTT (core/mqtt_names.h) */
    size_t unswept_exchanges;     /* deleted ones that still have bindings (catalog_sweep) */
    uint64_t definition_bytes;    /* of its queues, exchanges, bindings, policies and parameters */
    struct hamt replicated;       /* struct replicated_queue by incarnation (replicated.h) */
    struct setting_set *settings; /* the vhost's */
    uint64_t stamp;               /* the catalog's */
};

/* Hash of a name or routing key in this view; for callers that keep it across look-ups. */
static inline uint64_t view_hash(const struct vhost_view *view, struct str name)
{
    return str_hash(name, view->hash_seed);
}

/* The exchange / queue of this name, or NULL. Thread: any reader. */
static inline const struct exchange *view_find_exchange(const struct vhost_view *view,
                                                        struct str name)
{
    return (const struct exchange *)hamt_find(&view->exchanges, view_hash(view, name), name);
}

/* Hidden ones, too. */
static inline const struct queue_record *view_find_any_queue(const struct vhost_view *view,
                                                             struct str name)
{
    return (const struct queue_record *)hamt_find(&view->queues, view_hash(view, name), name);
}

static inline const struct queue_record *view_find_queue(const struct vhost_view *view,
                                                         struct str name)
{
    const struct queue_record *queue = view_find_any_queue(view, name);
    return queue && !queue->is_hidden ? queue : NULL;
}

/* As clients count them. */
static inline size_t view_queue_count(const struct vhost_view *view)
{
    return view->queues.count - view->hidden_queues;
}

/* Walks for listings, in hash order. Use: hamt_iter_init(&it, &view->exchanges), or &view->queues,
 * &exchange->bindings_from; then view_next_*() until NULL. The default exchange has no stored bindings. */
static inline const struct exchange *view_next_exchange(struct hamt_iter *iter)
{
    return (const struct exchange *)hamt_iter_next(iter);
}

static inline const struct queue_record *view_next_queue(struct hamt_iter *iter)
{
    const struct queue_record *queue;

    do
        queue = (const struct queue_record *)hamt_iter_next(iter);
    while (queue && queue->is_hidden);
    return queue;
}

static inline const struct binding *view_next_binding(struct hamt_iter *iter)
{
    return (const struct binding *)hamt_iter_next(iter);
}

/* A large exchange leaves the view at once, but its bindings stay in `bindings_to` of their destinations until they are
 * swept. Such a binding does not count. Its mark is not given to a new exchange meanwhile. */
static inline bool view_binding_is_stale(const struct vhost_view *view,
                                         const struct binding *binding)
{
    const struct exchange *source;

    if (LIKELY(view->unswept_exchanges == 0))
        return false;
    source = view_find_exchange(view, binding->source);
    return !source || source->mark != binding->source_mark;
}

/* The walk over `bindings_to` of a queue or an exchange of this view. */
static inline const struct binding *view_next_binding_to(const struct vhost_view *view,
                                                         struct hamt_iter *iter)
{
    const struct binding *binding;

    do
        binding = view_next_binding(iter);
    while (binding && view_binding_is_stale(view, binding));
    return binding;
}

static inline bool view_has_binding_to(const struct vhost_view *view,
                                       const struct hamt *bindings_to)
{
    struct hamt_iter iter;

    hamt_iter_init(&iter, bindings_to);
    return view_next_binding_to(view, &iter) != NULL;
}

#endif
