/* SPDX-License-Identifier: Apache-2.0 */
/* Settings: what administrators set, as named tables: users, permissions, limits, parameters, policies. */
#ifndef TOKKI_CORE_CATALOG_SETTINGS_H
#define TOKKI_CORE_CATALOG_SETTINGS_H

#include "base/hamt.h"

/* Numbers are part of the log format: never reused. The catalog knows what a setting belongs to, and deletes it with
 * that; what its table says is up to those who read it. */
enum setting_kind {
    /* Of the node. */
    SETTING_USER = 1,
    SETTING_USER_LIMITS = 2,    /* name: the user */
    SETTING_USER_ADDRESSES = 3, /* name: the user; where connections may come from */
    SETTING_GLOBAL_PARAMETER = 4,
    /* Of a vhost. */
    SETTING_VHOST = 5,            /* description, tags ...; no name */
    SETTING_VHOST_LIMITS = 6,     /* no name */
    SETTING_PERMISSION = 7,       /* name: the user */
    SETTING_TOPIC_PERMISSION = 8, /* name: the user, second: the exchange */
    SETTING_PARAMETER = 9,        /* name: the component, second: the parameter */
    SETTING_POLICY = 10,
    SETTING_OPERATOR_POLICY = 11,
    /* Of the node. */
    SETTING_IMPORT =
        12, /* name: a number; commands of an import that are not applied yet (broker/control/import.h) */
    SETTING_CLUSTER_NODE = 13, /* name: a node of the cluster (cluster/README.md); not in the log */
    /* Of a vhost (proto/mqtt). */
    SETTING_MQTT_SESSION = 14,  /* name: the client id; with a second name: a request for it */
    SETTING_MQTT_RETAINED = 15, /* name: the routing key, second: which piece of the message */
    /* Of a vhost. */
    SETTING_QUEUE =
        16, /* name: queue_setting_name; deleted with the queue (broker/policy/queue_controls.h) */
    SETTING_BIOGRAPHY =
        17, /* name: "vhost", "queue" or "user", second: which one (broker/events/biography.h) */
    /* name: queue_setting_name, second: a node (broker/ops/letter_duties.h). It is not in the log. It can be put only
     * while the queue of its entry "name" exists, and outlasts that queue. */
    SETTING_LAST_LETTERS = 18,
    /* name: a routing key. It is a change of a retained message that waits for the majority (proto/mqtt/store/retained_pending.c). */
    SETTING_MQTT_PENDING_RETAINED = 19,
    /* name: the client id. It is a session's record that waits for the majority (proto/mqtt/store/session_record.h). */
    SETTING_MQTT_PENDING_SESSION = 20,
    /* name: a routing key. It has the time at which that retained message was deleted, for nodes with pending changes. */
    SETTING_MQTT_DELETED = 21,
};
#define SETTING_KINDS 22U /* numbers are below */

/* Of the entries of a setting's table. Bounds the size of a record. */
#define SETTING_VALUE_MAX (128U * 1024)

static inline bool setting_kind_is_of_vhost(enum setting_kind kind)
{
    return (kind >= SETTING_VHOST && kind <= SETTING_OPERATOR_POLICY) ||
           (kind >= SETTING_MQTT_SESSION && kind <= SETTING_MQTT_DELETED);
}

/* A node changes such settings by itself, and only its own log has them. Nothing that is agreed may depend on them. */
static inline bool setting_kind_is_local(enum setting_kind kind)
{
    return kind == SETTING_MQTT_PENDING_RETAINED || kind == SETTING_MQTT_PENDING_SESSION;
}

static inline bool setting_kind_has_second(enum setting_kind kind)
{
    return kind == SETTING_TOPIC_PERMISSION || kind == SETTING_PARAMETER ||
           kind == SETTING_MQTT_SESSION || kind == SETTING_MQTT_RETAINED ||
           kind == SETTING_BIOGRAPHY || kind == SETTING_LAST_LETTERS ||
           kind == SETTING_MQTT_DELETED;
}

/* One setting. Immutable. Owner: the catalog. Freed by: the catalog, by way of reclaim. */
struct setting {
    struct hamt_item item; /* key: both names */
    struct str name;
    struct str second;
    struct str value; /* a valid table without the u32 length */
    uint64_t stamp;   /* the catalog's */
    /* It stays when the value changes, so it tells a setting from an earlier one of the same names. It is never 0, and has
     * a meaning only on this node while it runs. */
    uint64_t birth;
};

struct settings_of_kind {
    struct hamt entries;
    uint64_t generation; /* another and higher one after each change; 0: there was none */
};

/* All of the node or of one vhost. Immutable to readers, who find it in the catalog's views. */
struct setting_set {
    struct settings_of_kind kinds[SETTING_KINDS];
    uint64_t hash_seed;
    uint64_t stamp; /* the catalog's */
};

/* The setting of these names (at most 255 bytes each; "" for none), or NULL. */
const struct setting *settings_find(const struct setting_set *settings, enum setting_kind kind,
                                    struct str name, struct str second);

/* The name of a SETTING_QUEUE, in `bytes`. It is the incarnation, because routes know queues only by that. */
struct str queue_setting_name(uint64_t incarnation, uint8_t bytes[8]);

static inline uint64_t settings_generation(const struct setting_set *settings,
                                           enum setting_kind kind)
{
    return settings->kinds[kind].generation;
}

/* Returns whether an import has pieces that are not applied yet. `settings` are those of the node. */
static inline bool settings_have_import(const struct setting_set *settings)
{
    return settings->kinds[SETTING_IMPORT].entries.count > 0;
}

/* A walk over all of a kind, in hash order: settings_iter_init(), then setting_next() until NULL. */
static inline void settings_iter_init(struct hamt_iter *iter, const struct setting_set *settings,
                                      enum setting_kind kind)
{
    hamt_iter_init(iter, &settings->kinds[kind].entries);
}

static inline const struct setting *setting_next(struct hamt_iter *iter)
{
    return (const struct setting *)hamt_iter_next(iter);
}

#endif
