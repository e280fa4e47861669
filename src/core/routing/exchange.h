/* SPDX-License-Identifier: Apache-2.0 */
/* Exchanges and bindings as readers see them, and the vtable behind each exchange type. */
#ifndef TOKKI_CORE_ROUTING_EXCHANGE_H
#define TOKKI_CORE_ROUTING_EXCHANGE_H

#include "core/routing/choice.h"

enum exchange_type {
    EXCHANGE_DIRECT,
    EXCHANGE_FANOUT,
    EXCHANGE_TOPIC,
    EXCHANGE_HEADERS,
    EXCHANGE_CONSISTENT_HASH,
    EXCHANGE_MODULUS_HASH,
    EXCHANGE_RANDOM,
    EXCHANGE_LOCAL_RANDOM,
    EXCHANGE_DEDUPLICATION,
    EXCHANGE_RECENT_HISTORY,
    EXCHANGE_DELAYED, /* routes as another type, and keeps messages for later (broker/exchange/delayed.h) */
    EXCHANGE_FEDERATION_UPSTREAM,
    EXCHANGE_JMS_TOPIC,
    EXCHANGE_LAST_VALUE,
};
#define EXCHANGE_TYPE_COUNT 14

/* One binding. Its identity is (source, destination, routing key, arguments); arguments are kept
 * sorted by name, as RabbitMQ sorts them, so that their order does not matter to an unbind.
 *
 * Immutable. Owner: the catalog (two indexes share it). Thread: readers any, until their next
 * quiescent point. Freed by: the catalog, by way of reclaim. */
struct binding {
    struct hamt_item item; /* key: marks of both ends, routing key, arguments */
    struct str source;     /* exchange */
    struct str destination;
    struct str routing_key;
    struct str arguments; /* table entries without the u32 length */
    struct destination target;
    uint32_t source_mark;
    enum destination_kind kind;
    bool durable;      /* both ends outlive a restart */
    bool is_ephemeral; /* as in struct queue_record */
    uint64_t stamp;    /* the catalog's */
};

struct topic_node;

/* The matcher of an exchange type, by value inside the exchange. */
union exchange_state {
    struct hamt keys;         /* direct: struct direct_key by routing key */
    struct dest_set all;      /* fanout, and those that remember */
    struct topic_node *topic; /* topic: root of the trie; NULL when empty */
    struct hamt header_index; /* headers: struct header_bucket by hash of (name, value) */
    struct hamt selectors;    /* JMS topic: struct selector by binding */
    struct choices choices;   /* those that choose one destination (choose.c) */
};

/* An exchange of one view. A bind or unbind replaces the object (same incarnation, new generation);
 * the strings stay where they are for as long as the incarnation lives.
 *
 * Immutable to readers. Owner: the catalog. Thread: readers any, until their next quiescent point.
 * Freed by: the catalog, by way of reclaim. */
struct exchange {
    union {
        struct hamt_item item;
        struct {
            uint64_t name_hash;
            struct str name;
        };
    };
    struct str arguments; /* table entries without the u32 length */
    struct str alternate; /* argument alternate-exchange */
    bool has_alternate;
    bool has_exchange_destinations; /* a binding of it leads to an exchange */
    bool durable;
    bool is_stored; /* It outlives a restart: it is durable, or see catalog_store_all_exchanges. */
    bool auto_delete;
    bool internal;
    bool predeclared; /* "" and amq.* that every vhost has: never deleted by a command */
    enum exchange_type type;
    enum exchange_type routes_as; /* the same; of EXCHANGE_DELAYED the type in its arguments */
    uint32_t mark;                /* see struct destination */
    uint64_t incarnation;         /* unique for the life of the data directory */
    uint64_t hash_seed;           /* as in the view */
    uint64_t
        generation; /* new whenever a binding *of this exchange* comes or goes; never repeats */
    uint64_t
        bound_place; /* catalog_set_place at that change; unlike `generation`, the same on all nodes */
    const struct exchange_ops *ops;
    union exchange_state state;
    struct hamt bindings_from;           /* struct binding: this is the source */
    struct hamt bindings_to;             /* struct binding: this is the destination */
    uint32_t exchange_destination_count; /* bindings that lead to exchanges */
    uint32_t ephemeral_binding_count;
    struct exchange_body *body; /* the catalog's: name and arguments, shared by all generations */
    uint64_t stamp;             /* the catalog's */
};

struct vhost_view;
struct route_result;
struct content_props;

/* What a message is routed by. */
struct route_input {
    struct str routing_key;
    struct str headers; /* the message's headers table without the u32 length; empty when none */
    const struct content_props *properties; /* all it has; NULL when none */
    const struct str
        *more_keys; /* of the CC and BCC headers; an exchange matches them all at once */
    uint32_t more_key_count;
    bool has_delay; /* an exchange of type EXCHANGE_DELAYED keeps it, and routes nothing now */
};

/* An exchange type. `bind` and `unbind` change the state of an exchange that the edit owns, and
 * borrow nothing but the binding itself, which lives until it is unbound. `unbind` must not read the
 * destination's name, which a deleted vhost may have freed. Both run on the writer, `route` on any reader. */
struct exchange_ops {
    const char *name; /* as clients write it: "direct" */
    /* The answer holds for one message: it depends on more than the key, or on chance. Where only
     * some exchanges of the type are so, `route` sets this in its result. */
    bool depends_on_message;
    bool ignores_more_keys;         /* those of CC and BCC lead to nothing further */
    bool takes_classic_queues_only; /* as destinations */
    bool has_memory;                /* route_add_memory */
    /* NULL: any will do. Else 0, or ERR_USAGE with the detail of RabbitMQ's 406 in `text` (cut at
     * `cap` - 1 bytes, NUL at the end). Of an exchange ... */
    int (*check_arguments)(struct str arguments, char *text, size_t cap);
    /* ... and of a binding from it. */
    int (*check_binding)(struct str key, struct str arguments, char *text, size_t cap);
    void (*bind)(struct exchange *exchange, const struct edit *edit, const struct binding *binding);
    void (*unbind)(struct exchange *exchange, const struct edit *edit,
                   const struct binding *binding);
    /* Hand the destinations that match `input`'s routing_key (more_keys come one by one) and headers to
     * route_add(). */
    void (*route)(const struct vhost_view *view, const struct exchange *exchange,
                  const struct route_input *input, struct route_result *out);
    /* Dispose of the state, whatever is bound; `exchange` may be a copy of what readers still see. */
    void (*clear)(struct exchange *exchange, const struct edit *edit);
};

extern const struct exchange_ops default_exchange_ops; /* "": by queue name, nothing is bound */
extern const struct exchange_ops direct_exchange_ops;
extern const struct exchange_ops fanout_exchange_ops;
extern const struct exchange_ops topic_exchange_ops;
extern const struct exchange_ops headers_exchange_ops;
extern const struct exchange_ops consistent_hash_exchange_ops;
extern const struct exchange_ops modulus_hash_exchange_ops;
extern const struct exchange_ops random_exchange_ops;
extern const struct exchange_ops local_random_exchange_ops;
extern const struct exchange_ops deduplication_exchange_ops;
extern const struct exchange_ops recent_history_exchange_ops;
extern const struct exchange_ops federation_upstream_exchange_ops;
extern const struct exchange_ops jms_topic_exchange_ops;
extern const struct exchange_ops last_value_exchange_ops;

/* The type that a client calls `name`. False when there is none. */
bool exchange_type_find(struct str name, enum exchange_type *type);

/* What an exchange with these arguments routes as: `type`, or for EXCHANGE_DELAYED its x-delayed-type. Without a valid one,
 * which no client can declare: EXCHANGE_DIRECT. */
enum exchange_type exchange_routes_as(enum exchange_type type, struct str arguments);

/* "direct", "fanout" ... */
const char *exchange_type_name(enum exchange_type type);

/* The ops of a type that routes (not of the default exchange). */
const struct exchange_ops *exchange_ops_of(enum exchange_type type);

/* Check what a client says of a new exchange of this type / of a binding from one: check_arguments and
 * check_binding of its ops. */
MUST_CHECK int exchange_check_arguments(enum exchange_type type, struct str arguments, char *text,
                                        size_t cap);
MUST_CHECK int exchange_check_binding(enum exchange_type type, struct str key, struct str arguments,
                                      char *text, size_t cap);

#endif
