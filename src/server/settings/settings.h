/* SPDX-License-Identifier: Apache-2.0 */
/* Settings: what configuration files, environment and command line say together. */
#ifndef TOKKI_MAIN_SETTINGS_H
#define TOKKI_MAIN_SETTINGS_H

#include "admin/http/http_policy.h"
#include "admin/http/keep_alive.h"
#include "admin/http/metrics_rules.h"
#include "backup/settings.h"
#include "base/config/config_items.h"
#include "base/log.h"
#include "auth/login/chain.h"
#include "auth/user/password_rules.h"
#include "broker/state/node_settings.h"
#include "broker/state/port.h"
#include "broker/remote/replicas_settings.h"
#include "cluster/discovery/discovery.h"
#include "core/limits.h"
#include "io/tls.h"
#include "io/tls_trust_provider.h"
#include "links/client/settings.h"
#include "proto/module.h"
#include "proto/port_settings.h"

#define LOOPBACK_USERS_MAX 16
#define VHOST_DEFAULTS_MAX 128

struct http_keep_alive {
    struct keep_alive_rules plain;
    struct keep_alive_rules tls;
};

/* Owner: main. Freed by: settings_fini; all texts are in `items`. */
struct settings {
    /* Keys that the broker reads are written here, and the node starts with a copy. served_node.c adds what depends on
     * several keys, and `limits`, which may change while the node runs. */
    struct node_settings node;

    /* The node. */
    const char *data_dir;
    const char *node_name;     /* NULL: rabbit@host */
    uint64_t shards;           /* 0: one per core */
    uint32_t cores;            /* that the process may use */
    uint64_t segment_bytes;    /* of a file of the log */
    bool recovers;             /* go on after damage */
    bool guards_against_reset; /* node/reset_guard.h */
    const char *stream_dir;    /* NULL: streams are in the data directory */
    const char *pid_file;      /* NULL: none */

    struct backup_settings backup;
    const char *standby_place; /* NULL: the program is no standby. */

    /* Its cluster. */
    struct discovery_settings formation;
    struct str cluster_tags; /* a table */

    /* AMQP. */
    const char *address; /* for listeners that name none; NULL: all */
    struct tcp_ports amqp;
    struct tls_settings tls;   /* ssl_options */
    uint32_t tls_handshake_ms; /* as in struct port_rules */
    const char *trust_store;   /* a directory, for the listeners that use ssl_options; or NULL */
    struct trust_provider_settings trust_provider; /* for the same listeners, if it has a URL */
    const char *name_from; /* where users' names stand in certificates, as texts; NULL: the usual */
    const char *name_type;
    enum tls_name_source name_source; /* the same as it is used */
    uint32_t name_index;
    struct proxy_rules proxy;

    /* One struct for each of protocol_modules, in the arena of `items` (settings_of_protocol). */
    void **of_protocols;

    struct http_setting management;
    /* management.listener.*, where it is a second port of the same kind as that of `management`. */
    struct http_setting second_management;
    bool has_second_management;
    struct http_setting metrics; /* for Prometheus */
    struct http_keep_alive management_keep_alive;
    struct http_keep_alive metrics_keep_alive;
    struct keep_alive_rules legacy_keep_alive; /* of management.listener */
    const char *http_log_dir;                  /* NULL: requests are not logged */
    struct {
        uint32_t first; /* 0: by the port for AMQP */
        uint32_t last;  /* the first free one is taken */
        const char *address;
        bool has_port_mapper;
    } far_tools; /* far_tools.h */
    struct http_policy http_policy;
    struct str sign_on_warnings; /* lines about keys of single sign-on that have no effect */
    struct metrics_rules metrics_rules;
    struct tls_client_options syslog_tls;
    const char *traces_dir; /* NULL: in the data directory */

    /* Queues and events, and who may connect from this machine only. */
    const char *event_protocol;
    const char *otlp_traces_url; /* NULL: no spans are sent */
    struct tls_client_options otlp_tls;
    const char *alert_webhook_url; /* NULL: findings are sent nowhere */
    struct tls_client_options alert_tls;
    struct replicas_settings replicas;
    const char *queue_leader_locator; /* NULL: see the next one, then client-local */
    const char *queue_master_locator;
    struct str loopback_users[LOOPBACK_USERS_MAX];
    uint32_t loopback_user_count;
    struct vhost_default vhost_defaults[VHOST_DEFAULTS_MAX];
    uint32_t vhost_default_count;

    /* Logins. */
    uint32_t mechanisms;        /* as sasl_settings has them */
    const char *anonymous_user; /* NULL: guest, if that mechanism is named */
    const char *anonymous_password;
    struct link_settings links;
    struct auth_settings backends; /* who says who users are */
    struct {
        struct resource_server server; /* those of auth_oauth2.resource_servers inherit from it */
        struct oauth2_provider provider;
        const char *default_provider;
        const char *issuer;
    } oauth2; /* the keys at the top level, from which oauth2_settings.c completes `backends` */

    /* Definitions that are imported at each start: files, or directories of them. NULL: none. */
    const char *definitions[3];
    uint32_t downloads_definitions; /* 1: the URL takes the place of definitions.local.path */
    const char *definitions_url;
    struct tls_client_options definitions_tls;
    bool skips_unchanged_definitions;

    /* Terms that no row knows. They are taken out of `items`, whose arena keeps their texts. */
    struct config_item *unknown_terms;
    size_t unknown_term_count;

    struct limits limits;
    struct config_items
        items; /* where each value comes from; of two with a key the later one counts */
};

/* The protocols besides AMQP 0-9-1, in the order in which their ports open. NULL follows the last. */
extern const struct protocol_module *const protocol_modules[];
/* The configuration of the module with these keys. */
void *settings_of_protocol(const struct settings *settings, const struct key_group *keys);

/* Names are shorter. */
#define SETTING_NAME_MAX 256
/* What RabbitMQ's files call it now ("heartbeat"), for what they called it ("rabbit.heartbeat"). `text` may hold it. */
struct str setting_name(struct str name, char text[SETTING_NAME_MAX]);
/* The last item that sets `name`, by its new or its old name; NULL: none. */
const struct config_item *setting_item_find(const struct config_items *items, struct str name);
/* The key of this name, as RabbitMQ's files write it now ("heartbeat") or wrote it
 * ("rabbit.heartbeat"); NULL: there is none. */
const struct setting_key *setting_key_find(struct str name);
/* What this version lacks for the setting; NULL: nothing. */
const char *setting_missing_feature(const struct config_item *item);
/* Must its value never be shown? */
bool setting_is_secret(const struct config_item *item);
/* Does only a restart bring a change into effect? */
bool setting_key_is_fixed(const struct setting_key *key);

/* Turn settings->items into the fields, defaults first. `machine_bytes`: the memory there is, for
 * fractions. With `is_lenient` keys of missing features only cost a warning, unless they are KEY_GUARD. ERR_USAGE: `errors`
 * has got a line for each item that is wrong. */
MUST_CHECK int settings_take_items(struct settings *settings, uint64_t machine_bytes,
                                   bool is_lenient, struct lines *errors);
/* A line for each setting that a lenient start passes over. */
void settings_name_missing(const struct settings *settings, struct lines *out);
/* "a,b": the keys that say something else in `now` than in `before` and cannot change while the
 * node runs. */
struct str settings_fixed_changes(const struct settings *before, const struct settings *now,
                                  struct arena *arena);
/* Log the names of keys that are set and change nothing. */
void settings_report(const struct settings *settings);
void settings_fini(struct settings *settings);

static inline bool settings_have_trust_store(const struct settings *settings)
{
    return settings->trust_store || settings->trust_provider.url;
}

#endif
