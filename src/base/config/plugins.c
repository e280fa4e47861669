/* SPDX-License-Identifier: Apache-2.0 */
/* Names and dependencies are RabbitMQ's. */
#include "base/config/plugins.h"

#include "base/config/config_internal.h"
#include "base/config/node_place.h"
#include "base/config/term.h"
#include "base/err.h"
#include "base/file_replace.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define DIRECTORY "/etc/rabbitmq"
#define FILE_NAME "/enabled_plugins"

#define MANAGEMENT "the view of Erlang processes"

/* In the order of their names. */
const struct plugin plugins[] = {
    {"rabbitmq_amqp1_0", "", NULL, "AMQP 1.0 support (always on)"},
    {"rabbitmq_auth_backend_cache", "", NULL, "Cache of authentication results"},
    {"rabbitmq_auth_backend_http", "", NULL, "Authentication by an HTTP server"},
    {"rabbitmq_auth_backend_internal_loopback", "", NULL, "Logins from this machine only"},
    {"rabbitmq_auth_backend_ldap", "", NULL, "Authentication by an LDAP server"},
    {"rabbitmq_auth_backend_oauth2", "", NULL, "Authentication by OAuth 2 tokens"},
    {"rabbitmq_auth_mechanism_ssl", "", NULL, "Authentication by TLS certificates"},
    {"rabbitmq_consistent_hash_exchange", "", NULL, "Consistent hash exchange"},
    {"rabbitmq_delayed_message_exchange", "", NULL, "Exchange that delays messages"},
    {"rabbitmq_event_exchange", "", NULL, "Events as messages"},
    {"rabbitmq_federation", "", NULL, "Federation of exchanges and queues"},
    {"rabbitmq_federation_management", "rabbitmq_management rabbitmq_federation", NULL,
     "Federation in the management page"},
    {"rabbitmq_jms_topic_exchange", "", NULL, "Topic exchange of JMS"},
    {"rabbitmq_lvc_exchange", "", NULL, "Last value caching exchange"},
    {"rabbitmq_management", "rabbitmq_management_agent rabbitmq_web_dispatch", NULL,
     "HTTP API and management page"},
    {"rabbitmq_management_agent", "rabbitmq_web_dispatch", NULL, "Statistics of the node"},
    {"rabbitmq_message_deduplication", "", NULL, "Message deduplication for exchanges and queues"},
    {"rabbitmq_mqtt", "", NULL, "MQTT support"},
    {"rabbitmq_peer_discovery_aws", "rabbitmq_peer_discovery_common", NULL,
     "Peer discovery on AWS"},
    {"rabbitmq_peer_discovery_common", "", NULL, "Common part of peer discovery"},
    {"rabbitmq_peer_discovery_consul", "rabbitmq_peer_discovery_common", NULL,
     "Peer discovery by Consul"},
    {"rabbitmq_peer_discovery_etcd", "rabbitmq_peer_discovery_common", NULL,
     "Peer discovery by etcd"},
    {"rabbitmq_peer_discovery_k8s", "rabbitmq_peer_discovery_common", NULL,
     "Peer discovery on Kubernetes"},
    {"rabbitmq_prometheus", "rabbitmq_management_agent rabbitmq_web_dispatch", NULL,
     "Metrics for Prometheus"},
    {"rabbitmq_random_exchange", "", NULL, "Random exchange"},
    {"rabbitmq_recent_history_exchange", "", NULL, "Recent history exchange"},
    {"rabbitmq_sharding", "", NULL, "Sharding of an exchange over queues"},
    {"rabbitmq_shovel", "", NULL, "Shovels, which move messages between brokers"},
    {"rabbitmq_shovel_management", "rabbitmq_management rabbitmq_shovel", NULL,
     "Shovels in the management page"},
    {"rabbitmq_stomp", "", NULL, "STOMP support"},
    {"rabbitmq_stream", "", NULL, "The stream protocol"},
    {"rabbitmq_stream_management", "rabbitmq_management rabbitmq_stream", NULL,
     "Streams in the management page"},
    {"rabbitmq_top", "rabbitmq_management", MANAGEMENT, "Activity of the node's threads"},
    {"rabbitmq_tracing", "rabbitmq_management", NULL, "Messages logged to files"},
    {"rabbitmq_trust_store", "", NULL, "Trusted certificates of clients"},
    {"rabbitmq_web_amqp", "rabbitmq_web_dispatch", NULL, "AMQP 1.0 over WebSockets"},
    {"rabbitmq_web_dispatch", "", NULL, "Common part of the HTTP listeners"},
    {"rabbitmq_web_mqtt", "rabbitmq_mqtt rabbitmq_web_dispatch", NULL, "MQTT over WebSockets"},
    {"rabbitmq_web_mqtt_examples", "rabbitmq_web_mqtt rabbitmq_web_dispatch", "example pages",
     "Examples of MQTT over WebSockets"},
    {"rabbitmq_web_stomp", "rabbitmq_stomp rabbitmq_web_dispatch", NULL, "STOMP over WebSockets"},
    {"rabbitmq_web_stomp_examples", "rabbitmq_web_stomp rabbitmq_web_dispatch", "example pages",
     "Examples of STOMP over WebSockets"},
};

const size_t plugin_count = ARRAY_LEN(plugins);

static_assert(ARRAY_LEN(plugins) <= 64, "plugin_set has a bit for each");

/* ---- sets ---- */

plugin_set plugin_of(struct str name)
{
    for (size_t i = 0; i < plugin_count; i++)
        if (str_equals(name, str_from_c(plugins[i].name)))
            return 1ULL << i;
    return 0;
}

/* `names` has a space between two. */
static plugin_set set_of(const char *names)
{
    plugin_set set = 0;

    for (const char *at = names; *at; at += *at == ' ') {
        size_t len = strcspn(at, " ");
        set |= plugin_of(str_of(at, len));
        at += len;
    }
    return set;
}

plugin_set plugins_with_needs(plugin_set set)
{
    plugin_set before;

    do {
        before = set;
        for (size_t i = 0; i < plugin_count; i++)
            if (before & (1ULL << i))
                set |= set_of(plugins[i].needs);
    } while (set != before);
    return set;
}

plugin_set plugins_with_dependents(plugin_set set)
{
    plugin_set all = set;

    for (size_t i = 0; i < plugin_count; i++)
        if (plugins_with_needs(1ULL << i) & set)
            all |= 1ULL << i;
    return all;
}

plugin_set plugins_that_switch(void)
{
    return set_of("rabbitmq_event_exchange rabbitmq_management rabbitmq_mqtt rabbitmq_prometheus "
                  "rabbitmq_stomp rabbitmq_stream rabbitmq_web_amqp rabbitmq_web_mqtt "
                  "rabbitmq_web_stomp");
}

plugin_set plugins_that_work(plugin_set set)
{
    for (size_t i = 0; i < plugin_count; i++)
        if (plugins[i].feature)
            set &= ~(1ULL << i);
    return set;
}

bool plugin_is_lacking(struct str name)
{
    /* RabbitMQ 4 has made plugins of these parts of federation and of the metrics. */
    const struct str parts = STR("rabbitmq_exchange_federation rabbitmq_queue_federation "
                                 "rabbitmq_federation_common rabbitmq_federation_prometheus "
                                 "rabbitmq_shovel_prometheus");

    return name.len > 0 && !plugins_that_work(plugin_of(name)) && !str_has_word(parts, name);
}

/* ---- the file ---- */

static const char *named_file(void)
{
    const char *named = getenv("RABBITMQ_ENABLED_PLUGINS_FILE");
    return named && named[0] != '\0' ? named : NULL;
}

struct str plugins_find_file(struct arena *arena, const char *data_dir, bool is_named)
{
    if (named_file())
        return arena_print(arena, "%s", named_file());
    if (!node_place_is_private(data_dir, is_named) &&
        (access(DIRECTORY FILE_NAME, F_OK) == 0 || access(DIRECTORY, W_OK) == 0))
        return STR(DIRECTORY FILE_NAME);
    return arena_print(arena, "%s" FILE_NAME, data_dir);
}

const char *plugins_source(const char *path)
{
    const char *name = strrchr(path, '/');
    bool inherits = !named_file() && name && strcmp(name, FILE_NAME) == 0;

    return inherits && access(path, F_OK) != 0 ? DIRECTORY FILE_NAME : path;
}

int plugins_read(const char *path, plugin_set *out, struct config_error *error)
{
    return plugins_read_source(plugins_source(path), out, error);
}

/* `lacking` may be NULL. */
static int read_file(const char *path, plugin_set *out, struct lines *lacking,
                     struct config_error *error)
{
    struct arena arena = {0};
    struct term_error term_error;
    struct term *list = &(struct term){.kind = TERM_LIST}; /* that of an empty file */
    struct str text;
    int rc;

    *out = plugin_of(STR("rabbitmq_management")) | plugin_of(STR("rabbitmq_prometheus"));
    if (access(path, F_OK) != 0)
        return 0;
    *out = 0;
    rc = config_load_text(&arena, path, &text, error);
    if (rc == 0 && term_text_start(text).len > 0 &&
        term_parse(&arena, text, &list, &term_error) != 0)
        rc = config_refuse(error, path, term_error.line, term_error.reason);
    else if (rc == 0 && list->kind != TERM_LIST)
        rc = config_refuse(error, path, list->line, "the file is not a list of plugins");
    for (const struct term *each = rc == 0 ? list->first : NULL; each; each = each->next) {
        *out |= plugin_of(each->text);
        if (lacking && plugin_is_lacking(each->text))
            lines_add(lacking, "%.*s", STR_ARG(each->text));
    }
    arena_fini(&arena);
    return rc;
}

int plugins_read_source(const char *path, plugin_set *out, struct config_error *error)
{
    return read_file(path, out, NULL, error);
}

int plugins_name_lacking(const char *path, struct lines *names, struct config_error *error)
{
    return read_file(plugins_source(path), &(plugin_set){0}, names, error);
}

int plugins_write(const char *path, plugin_set set)
{
    struct arena arena = {0};
    struct str names = STR("");
    int rc;

    for (size_t i = 0; i < plugin_count; i++)
        if (set & (1ULL << i))
            names = arena_print(&arena, "%.*s%s%s", STR_ARG(names), names.len > 0 ? "," : "",
                                plugins[i].name);
    rc = file_replace(path, arena_print(&arena, "[%.*s].\n", STR_ARG(names)), 0666);
    arena_fini(&arena);
    return rc;
}
