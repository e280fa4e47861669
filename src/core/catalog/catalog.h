/* SPDX-License-Identifier: Apache-2.0 */
/* The catalog: vhosts, what is declared in them and settings, as immutable views changed by commands. */
#ifndef TOKKI_CORE_CATALOG_CATALOG_H
#define TOKKI_CORE_CATALOG_CATALOG_H

#include "core/catalog/settings.h"
#include "core/routing/view.h"

#include <stdatomic.h>

/* --- What readers see ---------------------------------------------------------------------------
 *
 * A reader thread (reclaim.h) finds a vhost, loads its view, and uses everything that it reaches
 * from there without locks until its next quiescent point. Views, exchanges, queue records and
 * bindings never change after their publication; keep incarnations, generations and versions across
 * turns, not pointers. (struct vhost itself stays valid as long as the catalog.) */

/* The number of the node of a cluster that has the queue's messages: a random one, or 0 for the node that the cluster
 * began with, and for one that is in none. Names are in the settings (SETTING_CLUSTER_NODE).
 * The home of a replicated queue is its leader, so it changes. */
uint32_t queue_home(const struct queue_record *queue);

/* The x-queue-type of a queue with these arguments; classic when they name no known type. */
enum queue_type queue_arguments_type(struct str arguments);
/* "quorum" */
const char *queue_type_name(enum queue_type type);
/* As RabbitMQ's refusals and metrics name it: "rabbit_quorum_queue". */
const char *queue_type_module(enum queue_type type);

/* The broker's own queues: clients and listings never see them, and nobody else can declare names that begin with
 * "amq." (broker/exchange/delayed.h). */
#define HIDDEN_QUEUE_PREFIX "amq.delayed-"
/* The same holds for the queues with what exchanges remember (broker/exchange/sharing.h). */
#define MEMORY_QUEUE_PREFIX "amq.memory-"

/* So begin the names of queues that a policy makes for an exchange (broker/exchange/divided.h). */
#define DIVIDED_QUEUE_PREFIX "sharding: "
/* The names of rescue queues begin with this (broker/remote/replicas_rescue.c). */
#define RESCUE_QUEUE_PREFIX "tokkimq.rescued."

static inline bool queue_name_is_memory(struct str name)
{
    return str_starts_with(name, STR(MEMORY_QUEUE_PREFIX));
}

static inline bool queue_name_is_hidden(struct str name)
{
    return str_starts_with(name, STR(HIDDEN_QUEUE_PREFIX)) || queue_name_is_memory(name);
}

/* A stable handle: same address from the vhost's creation until catalog_free(), even when the vhost
 * is deleted (its view then says so). A new vhost of the same name gets a new handle. */
struct vhost {
    struct hamt_item item;                   /* key: the name */
    _Atomic(const struct vhost_view *) view; /* published root */
    struct str name;
    uint64_t incarnation;
    struct vhost_view *working; /* the writer's: equals `view` when nothing is staged */
    _Atomic bool is_traced;     /* the broker's (broker/events/trace.h) */
    _Atomic uint32_t alarms;    /* the broker's (broker/limits/share.h), like `share` */
    struct share *_Atomic share;
    struct vhost_marks *marks; /* the writer's */
    struct vhost *next_dirty;  /* the writer's: staged changes wait for catalog_commit() */
    struct vhost *next;        /* the writer's: all handles, deleted ones too */
    bool dirty;                /* the writer's */
};

struct catalog;
struct replica_group;

/* What a queue's arguments add to definition_bytes: their length, and the memory of the priority levels that they ask for. */
uint64_t queue_arguments_bytes(struct str arguments);

/* The vhost's present view. Valid until this reader's next quiescent point. Thread: any reader. */
static inline const struct vhost_view *catalog_view(const struct vhost *vhost)
{
    /* Acquire pairs with the release store of catalog_commit(): whoever sees the pointer sees the
     * nodes behind it. */
    return atomic_load_explicit(&vhost->view, memory_order_acquire);
}

/* The vhost of this name, NULL when there is none published. Thread: any reader, and the writer. */
struct vhost *catalog_find_vhost(const struct catalog *catalog, struct str name);

/* The vhosts that exist, for listings: hamt_iter_init(&it, catalog_vhosts(catalog)). Thread: any
 * reader, until its next quiescent point. */
const struct hamt *catalog_vhosts(const struct catalog *catalog);

static inline struct vhost *catalog_next_vhost(struct hamt_iter *iter)
{
    return (struct vhost *)hamt_iter_next(iter);
}

/* Settings of the node: users, global parameters ... Those of a vhost are in its view. Thread: any reader, until its
 * next quiescent point. */
const struct setting_set *catalog_settings(const struct catalog *catalog);

/* --- The writer's side --------------------------------------------------------------------------
 *
 * One thread (the catalog shard) applies commands and commits them. Applying stages the change: the
 * writer's own working view has it at once (so later commands build on it), readers see it at the
 * next commit. Commit once per turn, *before* any reply or mailbox message that tells somebody of
 * the change; in one turn thousands of commands then share the cost of copying paths. */

/* An empty catalog (no vhosts). `reclaim` is borrowed for the catalog's life; retiring with it is the
 * catalog's alone. `hash_seed` should be random per process: it keeps clients from choosing names
 * that collide. Owner: the node. Freed by: catalog_free(). */
MUST_CHECK struct catalog *catalog_new(struct reclaim *reclaim, uint64_t hash_seed);

/* No reader uses the catalog any more. NULL is fine. */
void catalog_free(struct catalog *catalog);

/* The version of struct catalog_command that this code writes and understands. */
#define CATALOG_COMMAND_VERSION 1

/* Numbers are part of the log format: never reused. */
enum catalog_command_kind {
    CATALOG_VHOST_ADD = 1,
    CATALOG_VHOST_DELETE = 2,
    CATALOG_EXCHANGE_DECLARE = 3,
    CATALOG_EXCHANGE_DELETE = 4,
    CATALOG_QUEUE_DECLARE = 5,
    CATALOG_QUEUES_DELETE = 6,
    CATALOG_BIND = 7,
    CATALOG_UNBIND = 8,
    CATALOG_SETTING_PUT = 9,
    CATALOG_SETTING_DELETE = 10,
    CATALOG_QUEUE_GROUP = 11,
    CATALOG_QUEUE_ALTER = 12,
};

/* A queue to delete: one of the same name and another incarnation is left alone. */
struct catalog_queue_id {
    struct str name;
    uint64_t incarnation;
};

/* In the commands that create something, `incarnation` 0 asks for a new number, which is what a client's
 * wish is turned into. A record of what was done carries the number that was given: applying it gives
 * that number again (and later new ones are higher). 1 .. CATALOG_INCARNATION_MAX. */
#define CATALOG_INCARNATION_MAX (UINT64_C(1) << 54)

/* The node that declares an ephemeral queue chooses its incarnation, from this number up to twice as much. The catalog's
 * own counter never gets there. */
#define EPHEMERAL_INCARNATION_MIN (UINT64_C(1) << 55)

static inline bool incarnation_is_ephemeral(uint64_t incarnation)
{
    return incarnation / EPHEMERAL_INCARNATION_MIN == 1;
}

struct catalog_vhost_add {
    uint64_t incarnation; /* its predeclared exchanges have the numbers right behind it */
};

struct catalog_exchange_declare {
    struct str name;
    uint64_t incarnation;
    enum exchange_type type;
    bool durable;
    bool auto_delete;
    bool internal;
    struct str arguments; /* valid table without the u32 length */
};

struct catalog_exchange_delete {
    struct str name;
    bool if_unused; /* refuse while a binding has it as source */
};

struct catalog_queue_declare {
    struct str name;
    uint64_t incarnation;
    bool durable;
    bool auto_delete;
    bool exclusive;
    bool is_born_short;
    bool awaits_group; /* records of the log do not say this */
    uint8_t level;     /* enum compatibility_level, of a quorum queue; else 0 */
    uint64_t owner;    /* connection of an exclusive queue; else 0 */
    uint32_t home;     /* queue_home; records of the log have none */
    struct str arguments;
    struct str declarer; /* the user's name; empty if the broker or a tool declares it */
    bool
        stores_declarer; /* Otherwise the command is encoded without that name, as older releases need it. */
    uint16_t shard; /* placement, chosen by the broker */
    uint32_t slot;
    struct alterations alterations; /* only an emitted record has these two */
    struct str former_arguments;
};

/* The fields replace those of the queue's record. CATALOG_REFUSED: another alteration came first, so that `alterations.count`
 * is not the next one, or the queue cannot have that type. */
struct catalog_queue_alter {
    struct catalog_queue_id queue;
    uint8_t level;
    struct str arguments;
    struct alterations alterations;
    struct str former_arguments;
};

struct catalog_queues_delete {
    const struct catalog_queue_id *queues;
    size_t count;
};

/* CATALOG_REFUSED: the queue's group does not have the revision before this one. */
struct catalog_queue_group {
    struct catalog_queue_id queue;
    const struct replica_group *group;
};

struct catalog_binding {
    struct str source; /* exchange; not the default one */
    enum destination_kind kind;
    struct str destination;
    struct str routing_key;
    struct str arguments; /* valid table without the u32 length; exchange_check_binding() passed */
    uint64_t
        source_incarnation; /* of an ephemeral bind: another exchange of that name is not found */
};

/* In the working view; or NULL. Thread: the writer. */
const struct binding *catalog_find_binding(struct catalog *catalog, const struct vhost *vhost,
                                           const struct catalog_binding *command);

enum setting_condition { SETTING_ANY, SETTING_MUST_BE_NEW, SETTING_MUST_EXIST };

/* The vhost of the command is "" for the settings of the node. Deleting a user takes along the user's limits,
 * addresses and permissions, in all vhosts. */
struct catalog_setting {
    enum setting_kind kind;
    struct str name;
    struct str second;
    struct str value; /* put: valid table without the u32 length, at most SETTING_VALUE_MAX bytes */
    enum setting_condition condition; /* put; records have SETTING_ANY */
};

/* One change, as it will also stand in the log: what matters to replay is in here, nothing is taken
 * from outside, so equal sequences give equal catalogs (names, incarnations, generations).
 * All strings are borrowed for the call. */
struct catalog_command {
    uint8_t version; /* CATALOG_COMMAND_VERSION */
    uint8_t kind;    /* enum catalog_command_kind */
    bool
        is_ephemeral; /* it makes or removes only what is ephemeral (README.md); never in a record */
    struct str vhost;
    uint64_t
        vhost_incarnation; /* another vhost of the same name is CATALOG_NO_VHOST; 0, as in records: any */
    union {
        struct catalog_vhost_add vhost_add;
        struct catalog_exchange_declare exchange_declare;
        struct catalog_exchange_delete exchange_delete;
        struct catalog_queue_declare queue_declare;
        struct catalog_queues_delete queues_delete;
        struct catalog_queue_group queue_group;
        struct catalog_queue_alter queue_alter;
        struct catalog_binding binding; /* CATALOG_BIND, CATALOG_UNBIND */
        struct catalog_setting setting; /* CATALOG_SETTING_PUT, CATALOG_SETTING_DELETE */
    };
};

/* Such a command is never proposed to a cluster. */
static inline bool catalog_command_is_local(const struct catalog_command *command)
{
    return (command->kind == CATALOG_SETTING_PUT || command->kind == CATALOG_SETTING_DELETE) &&
           setting_kind_is_local(command->setting.kind);
}

enum catalog_status {
    CATALOG_DONE,             /* created, deleted, bound, unbound, put */
    CATALOG_EXISTED,          /* declare, bind, put: it is there already; nothing changed */
    CATALOG_MISSING,          /* delete, unbind, put: there is no such thing; nothing changed */
    CATALOG_NO_VHOST,         /* nothing changed */
    CATALOG_SOURCE_NOT_FOUND, /* bind: no such source exchange (told first, as RabbitMQ does) */
    CATALOG_DESTINATION_NOT_FOUND, /* bind: no such queue or exchange */
    CATALOG_IN_USE,                /* exchange delete if_unused: it has bindings */
    CATALOG_REFUSED, /* a predeclared exchange was to be deleted or the default one bound */
    CATALOG_NO_USER, /* put of something that belongs to a user */
};

/* What a command did. The pointers are the writer's working objects: use them on the writer thread
 * before the next catalog_apply(). */
struct catalog_result {
    enum catalog_status status;
    const struct exchange *exchange;  /* exchange declare: the one that is there now */
    const struct queue_record *queue; /* queue declare: the one that is there now */
    const struct setting *setting;    /* put: the one that is there now */
    size_t queues_deleted;            /* queues delete */
    size_t bindings_deleted;          /* by deletes, cascades included */
    size_t exchanges_auto_deleted;    /* auto-delete exchanges that lost their last binding */
};

/* Apply one command to the working view (see above). Deterministic. Thread: the writer. */
void catalog_apply(struct catalog *catalog, const struct catalog_command *command,
                   struct catalog_result *out);

/* Publish everything applied since the last commit and free what no reader can hold any more. With
 * nothing staged it only frees: call it now and then while catalog_uncollected() is not 0, or the
 * memory of the last changes stays. Thread: the writer. */
void catalog_commit(struct catalog *catalog);

/* The deletion of a large exchange or vhost takes effect at once, and leaves its parts to be taken apart later. Call
 * catalog_sweep again and again while catalog_needs_sweep is true. Each call does a bounded piece of that work, and stages it
 * like a command. No reader can tell how far it has come. Thread: the writer. */
bool catalog_needs_sweep(const struct catalog *catalog);
void catalog_sweep(struct catalog *catalog);

/* Pieces of memory that left the catalog and wait for readers to pass. Thread: the writer. */
size_t catalog_uncollected(const struct catalog *catalog);

/* --- Recording and replay -----------------------------------------------------------------------
 *
 * Durable are: vhosts, exchanges and queues declared durable, bindings between such, and settings. A *record* is
 * a command that, applied to a catalog of the same durable content, makes the same durable change. It
 * never creates what is not durable, and carries the incarnation that was given. Records are turned to
 * bytes and back by command_codec.h. */

/* Receives a record. Everything in it is borrowed for the call; the catalog is not to be used
 * meanwhile. */
typedef void catalog_record_fn(void *context, const struct catalog_command *record);

/* From now on catalog_apply() hands a record of every durable effect to `journal`, in the order of the
 * effects; nothing when it changes nothing durable. What the deletion of an exchange or a queue takes
 * along is recorded only where replay would not do the same by itself: durable exchanges that go by
 * auto-delete are, bindings are not. Several records of one catalog_apply() belong together: whoever
 * keeps some of them and not all has a state that never was. `journal` NULL: no records. Thread: the
 * writer. */
void catalog_set_journal(struct catalog *catalog, catalog_record_fn *journal, void *context);

/* From now on `observer` hears of every effect of catalog_apply(), durable or not: in the form of records, one for each
 * thing, also for what goes with an end. (But not for what goes with a user.) It hears of deletions and of settings just
 * before the working view changes, so it can see there what was. It must not apply commands. NULL: nobody. Thread: the
 * writer. */
void catalog_set_observer(struct catalog *catalog, catalog_record_fn *observer, void *context);

/* Exchanges that are declared while this is on count as durable content for as long as they exist, whatever their flag says.
 * Thread: the writer. */
void catalog_store_all_exchanges(struct catalog *catalog, bool on);

/* While on, commands are records: nothing is journaled, and no exchange goes by auto-delete (it may have
 * been held by a binding that is not durable; where it did go a record says so). Thread: the writer. */
void catalog_set_replaying(struct catalog *catalog, bool on);

/* Hand the durable content of the working view to `emit`, as records that build it up in an empty
 * catalog that is replaying, or has no journal. Queues come with the shard and slot that they have
 * here. Thread: the writer. */
void catalog_emit(const struct catalog *catalog, catalog_record_fn *emit, void *context);
/* The same with what is not durable, but without what is ephemeral: for another node of the cluster (cluster/metadata/proposal.h). */
void catalog_emit_all(const struct catalog *catalog, catalog_record_fn *emit, void *context);

/* The commands that follow have this place in the cluster's agreement. Thread: the writer. */
void catalog_set_place(struct catalog *catalog, uint64_t place);

/* The highest incarnation given so far, to anything; 0 before the first. Thread: the writer. */
uint64_t catalog_last_incarnation(const struct catalog *catalog);

/* Numbers up to `at_least` count as given: what is not durable leaves no record, and the numbers it had
 * must not come back after a restart. Lower than the present one: nothing. Thread: the writer. */
void catalog_reserve_incarnations(struct catalog *catalog, uint64_t at_least);

/* The writer's view of a vhost: staged changes included. Valid until the next catalog_apply().
 * Thread: the writer. */
static inline const struct vhost_view *catalog_working_view(const struct vhost *vhost)
{
    return vhost->working;
}

/* The same of the vhosts, of one by its name (or NULL), and of the node's settings. */
const struct hamt *catalog_working_vhosts(const struct catalog *catalog);
struct vhost *catalog_find_working_vhost(const struct catalog *catalog, struct str name);
const struct setting_set *catalog_working_settings(const struct catalog *catalog);

#endif
