/* SPDX-License-Identifier: Apache-2.0 */
/* Administration: users, permissions, vhosts and all other settings, for threads that are no shard. */
#ifndef TOKKI_BROKER_ADMINISTRATION_H
#define TOKKI_BROKER_ADMINISTRATION_H

#include "auth/login/identity.h"
#include "auth/user/user.h"
#include "broker/state/node.h"
#include "core/refusal.h"

/* `by` is who wants the change: events name him. NULL: an administrator's tool, or the broker for it ("rmq-cli").
 *
 * Every function waits until the change is on the disk, and returns 0 or
 *   ERR_EXISTS      it was to be new
 *   ERR_NOT_FOUND   no such thing, or no such user or vhost that it belongs to
 *   ERR_REFUSED     not allowed: a protected vhost
 *   ERR_TOO_BIG     a name above 255 bytes, or a table above SETTING_VALUE_MAX
 *   ERR_CORRUPT     no regular expression, no password hash
 *   ERR_STOPPED, -ETIMEDOUT
 * Strings are borrowed. */

/* Any setting, as a table (core/catalog/settings.h). `was_there` may be NULL. */
MUST_CHECK int setting_put(struct node *node, const struct identity *by, struct str vhost,
                           const struct catalog_setting *setting, bool *was_there);
MUST_CHECK int setting_delete(struct node *node, const struct identity *by, struct str vhost,
                              enum setting_kind kind, struct str name, struct str second);

/* `password` NULL: user->password_hash is one. Else it is hashed, as user->hashing says. */
MUST_CHECK int users_put(struct node *node, const struct identity *by, struct str name,
                         const struct user *user, const struct str *password,
                         enum setting_condition condition);
/* The user's connections are closed. */
MUST_CHECK int users_delete(struct node *node, const struct identity *by, struct str name);

MUST_CHECK int permissions_put(struct node *node, const struct identity *by, struct str vhost,
                               struct str user, const struct permission_patterns *patterns);
/* For what is written to or bound from a topic exchange. */
MUST_CHECK int topic_permissions_put(struct node *node, const struct identity *by, struct str vhost,
                                     struct str user, struct str exchange,
                                     const struct permission_patterns *patterns);

/* A policy: `kind` is SETTING_POLICY or SETTING_OPERATOR_POLICY. `value` is a table of "pattern", "definition" (a table)
 * and perhaps "priority" and "apply-to", as RabbitMQ's definitions have them; other entries are left out. All queues
 * follow it when this returns. `was_there` may be NULL. ERR_REFUSED: what is wrong is in `refusal`, in RabbitMQ's words.
 * setting_delete ends it. */
MUST_CHECK int policies_put(struct node *node, const struct identity *by, struct str vhost,
                            enum setting_kind kind, struct str name, struct str value,
                            bool *was_there, struct refusal *refusal);
/* Would every node of the cluster follow this checked policy? ERR_REFUSED: it has a key that an older node ignores. */
MUST_CHECK int policies_check_cluster(const struct node *node, enum setting_kind kind,
                                      struct str setting, struct refusal *refusal);

/* Does the node's limit let another one of this kind in, or is this one there already? ERR_REFUSED: `refusal` says so.
 * Policies are looked at by policies_put. */
MUST_CHECK int parameters_check_room(struct node *node, struct str vhost, enum setting_kind kind,
                                     struct str name, struct refusal *refusal);
/* The same with a given limit, which for the parameter of a shovel or of federation counts those of its component. */
MUST_CHECK int parameters_check_count(struct node *node, struct str vhost,
                                      const struct catalog_setting *wanted, uint64_t limit,
                                      struct refusal *refusal);

/* A parameter of a component: "vhost-limits", or "operator_policy"; `value` is a table. ERR_REFUSED: `refusal` says why, as
 * above.
 * Of a global parameter (SETTING_GLOBAL_PARAMETER, for setting_put) the table has one entry, "value", of any type. */
MUST_CHECK int parameters_put(struct node *node, const struct identity *by, struct str vhost,
                              struct str component, struct str name, struct str value,
                              bool *was_there, struct refusal *refusal);

/* ERR_EXISTS: it is there. ERR_REFUSED: there are as many as the node's limit lets in. `metadata` is only for the event. */
MUST_CHECK int vhosts_add(struct node *node, const struct identity *by, struct str name,
                          struct str metadata);
/* With all that is in it; its connections are closed. */
MUST_CHECK int vhosts_delete(struct node *node, const struct identity *by, struct str name);

/* ---- connections ---- */

struct connection_filter; /* entry.h */

/* Close up to `limit` (0: all) open connections that are meant: their clients are told 320 and `reason`. `*closed`: how
 * many. */
MUST_CHECK int connections_end(struct node *node, const struct connection_filter *filter,
                               struct str reason, uint64_t limit, uint64_t *closed);

/* Grant a lease (limits/lease.h) for all deliveries of the queue that sessions of this node have now. Errors: as listing_collect. */
MUST_CHECK int lease_queue(struct node *node, uint64_t incarnation, uint64_t ms);

/* ---- the node ---- */

/* Why listeners are closed. They open when no reason is left. */
enum suspension {
    SUSPENDED_BY_OPERATOR = 1 << 0, /* suspend_listeners, drain */
    SUSPENDED_BY_PARTITION = 1 << 1,
    SUSPENDED_BY_OLDER_CLUSTER = 1 << 2, /* server/cluster/cluster_outsiders.h */
};

/* No client can connect, until listeners are resumed: their ports are closed. Connections stay. */
MUST_CHECK int listeners_suspend(struct node *node, enum suspension reason);
/* -EADDRINUSE: another program has taken a port, and the reason stays. */
MUST_CHECK int listeners_resume(struct node *node, enum suspension reason);
/* Suspends the listeners, and closes all connections with this `text`. It returns false if a connection may be left, such as
 * one that was still logging in, and the caller then repeats it. */
MUST_CHECK bool node_pause(struct node *node, enum suspension reason, const char *text);
/* Open and close sockets after node_listen or a change of port.is_disabled. Errors likewise. */
MUST_CHECK int listeners_update(struct node *node);
/* The reasons that hold now, as bits. */
uint32_t listeners_suspensions(const struct node *node);

void listeners_init(struct node *node);
void listeners_free(struct node *node);

static inline bool node_is_paused(const struct node *node)
{
    return (listeners_suspensions(node) & (SUSPENDED_BY_PARTITION | SUSPENDED_BY_OLDER_CLUSTER)) !=
           0;
}

#define YIELDING_TEXT                                                                              \
    "the node is paused, because it has formed a second cluster beside an older one"

/* Such a node is going to be reset, so its links and HTTP publishes stop along with its listeners. */
static inline bool node_yields_to_older_cluster(const struct node *node)
{
    return (listeners_suspensions(node) & SUSPENDED_BY_OLDER_CLUSTER) != 0;
}

/* Returns NULL, or why the node is paused. */
static inline const char *node_pause_reason(const struct node *node)
{
    if (node_yields_to_older_cluster(node))
        return YIELDING_TEXT;
    return node_is_paused(node) ? "the rabbit node is paused by a network partition" : NULL;
}

/* Maintenance mode begins or ends: here in any case, and in the cluster's catalog. Errors: as setting_put. */
MUST_CHECK int node_set_drained(struct node *node, bool is_drained);

struct stream_endpoints; /* peers.h */

/* Tell the other nodes where stream clients find this one. It does nothing when they know, or there are none. */
MUST_CHECK int node_advertise(struct node *node, const struct stream_endpoints *streams);

/* ---- queues, exchanges, bindings ---- */

/* A change that a client can make, too, by a method of AMQP. */
struct object_change {
    enum {
        QUEUE_DECLARE,
        QUEUE_DELETE,
        QUEUE_PURGE,
        EXCHANGE_DECLARE,
        EXCHANGE_DELETE,
        BIND,
        UNBIND,
        SUPER_STREAM_CREATE,
        SUPER_STREAM_DELETE,
    } kind;
    struct str name;      /* of the queue or exchange; of a binding: the destination */
    struct str type;      /* of an exchange */
    struct str arguments; /* a table */
    bool durable;
    bool auto_delete;
    bool internal;
    bool is_restored; /* as in struct queue_declare */
    bool if_unused;
    bool if_empty;
    struct str source; /* of a binding, like the rest */
    struct str routing_key;
    bool is_to_exchange;
    bool is_placed;        /* a new queue is a classic one of this node ... */
    uint16_t shard;        /* ... on this shard */
    struct str partitions; /* of a super stream: a table of streams and their binding keys */
};

/* `by` may do what AMQP's permissions allow him; NULL: everything. ERR_REFUSED: why is in `refusal`, as a client is told. `*dropped`
 * (may be NULL): how many ready messages went. */
MUST_CHECK int objects_change(struct node *node, const struct identity *by, struct str vhost,
                              const struct object_change *change, uint64_t *dropped,
                              struct refusal *refusal);

#endif
