/* SPDX-License-Identifier: Apache-2.0 */
/* The configuration keys of the management API and of the Prometheus endpoint. */
#include "proto/port_keys.h"
#include "server/settings/settings_keys.h"
#include "server/settings/value_rules.h"

#define KEYS_STRUCT struct settings
#define KEYS_GROUP NULL

#define UAA "RabbitMQ 3.11 replaced these keys with management.oauth_*"
#define LISTENER_OPTION "this option of an HTTP listener"
#define SIGN_ON_SERVER "management.oauth_resource_servers.$"

STATIC_WORDS_RULE(logon_type, "sp_initiated or idp_initiated", "sp_initiated", "idp_initiated");

/* clang-format off */
/* The options of RabbitMQ's HTTP server and of its sockets that have no counterpart here. */
#define HTTP_TUNING(begin) \
    TUNING(begin ".shutdown_timeout"), \
    WARNED(begin ".backlog", "the port has the longest backlog that the kernel allows, which drops the fewest clients"), \
    TUNING(begin ".num_*", .members = ACCEPTORS), \
    TUNING(begin ".sendfile"), TUNING(begin ".cowboy_opts*"), TUNING(begin ".max_empty_lines"), \
    TUNING(begin ".nodelay"), TUNING(begin ".keepalive"), TUNING(begin ".linger*", .members = ".on .timeout _timeout"), \
    TUNING(begin ".sndbuf"), TUNING(begin ".recbuf"), TUNING(begin ".protocol")

/* `field` is a struct keep_alive_rules, in which 0 means "not configured". */
#define KEEP_ALIVE_KEY(name, field, ...) \
    WORKS(name, SETTING_NUMBER32, field, 1, UINT32_MAX, \
          WORDS({"0", 1}, {"infinity", KEEP_ALIVE_UNLIMITED}), __VA_ARGS__)
#define KEEP_ALIVE(begin, field, idle) \
    KEEP_ALIVE_KEY(begin ".idle_timeout", field.idle_ms, .initial = (idle)), \
    KEEP_ALIVE_KEY(begin ".request_timeout", field.request_ms), \
    KEEP_ALIVE_KEY(begin ".inactivity_timeout", field.inactivity_ms), \
    KEEP_ALIVE_KEY(begin ".max_keepalive", field.requests_max), \
    WORKS(begin ".max_request_line_length", SETTING_NUMBER32, field.head.line, 0, UINT32_MAX), \
    WORKS(begin ".max_headers", SETTING_NUMBER32, field.head.headers, 0, UINT32_MAX), \
    WORKS(begin ".max_header_name_length", SETTING_NUMBER32, field.head.name, 0, UINT32_MAX), \
    WORKS(begin ".max_header_value_length", SETTING_NUMBER32, field.head.value, 0, UINT32_MAX), \
    ENUM(begin ".compress", field.never_compresses, WORDS({"true", 0}, {"false", 1}, {"on", 0}, {"off", 1}))
#define HTTP_KEEP_ALIVE(begin, field) \
    KEEP_ALIVE(begin ".tcp", field.plain, "60000"), KEEP_ALIVE(begin ".ssl", field.tls, "60000")

/* sign_on_settings.c reads these for the top level and for each resource server. */
#define SIGN_ON_KEYS(begin) \
    ITEM(begin ".oauth_provider_url", rule_any), \
    ITEM(begin ".oauth_metadata_url", rule_any), \
    ITEM(begin ".oauth_client_id", rule_any), \
    ITEM(begin ".oauth_client_secret", rule_any), \
    ITEM(begin ".oauth_response_type", rule_any), \
    ITEM(begin ".oauth_scopes", rule_any), \
    ITEM(begin ".oauth_initiated_logon_type", rule_logon_type), \
    ITEM(begin ".oauth_authorization_endpoint_params.$", rule_any), \
    ITEM(begin ".oauth_token_endpoint_params.$", rule_any)
/* clang-format on */

/* The ports of a struct http_setting; http_listeners.c completes it. */
#define HTTP_PORTS(begin, field)                                                                   \
    WORKS(begin ".tcp.port", SETTING_NUMBER32, field.port, 0, 65535),                              \
        WORKS(begin ".tcp.ip", SETTING_TEXT, field.address, 0, 0),                                 \
        WORKS(begin ".ssl.port", SETTING_NUMBER32, field.tls_port, 0, 65535),                      \
        WORKS(begin ".ssl.ip", SETTING_TEXT, field.tls_address, 0, 0),                             \
        WORKS(begin ".tcp.max_connections", SETTING_LIMIT, field.clients_max, 1, SIZE_MAX_BYTES),  \
        WORKS(begin ".ssl.max_connections", SETTING_LIMIT, field.tls_clients_max, 1,               \
              SIZE_MAX_BYTES),                                                                     \
        SOCKET_PLACES(begin ".tcp", field.place), TLS_OPTIONS(begin ".ssl"),                       \
        HTTP_TUNING(begin ".tcp"), HTTP_TUNING(begin ".ssl")

/* The first row that matches counts. */
static const struct setting_key rows[] = {
    HTTP_PORTS("management", management),
    HTTP_KEEP_ALIVE("management", management_keep_alive),
    TERMS("management.tcp.*", "rabbitmq_management.tcp_config.*"),
    TERMS("management.ssl.*", "rabbitmq_management.ssl_config.*"),
    TERMS("management.tcp.*", "rabbitmq_management.tcp_config.cowboy_opts.*"),
    TERMS("management.ssl.*", "rabbitmq_management.ssl_config.cowboy_opts.*"),
    TERMS("management.listener.server.*", "rabbitmq_management.listener.cowboy_opts.*"),
    SOCKET_PLACES("management.listener", second_management.place),
    GUARD("management.tcp.ssl", "TLS among the options of the plain port (use ssl_config)"),
    TUNING("management.tcp*",
           .members = SOCKET_TUNING " .send_timeout .tos .priority .dontroute _config",
           .may_restrict = true),
    WORKS("management.listener.port", SETTING_NUMBER32, management.port, 0, 65535),
    WORKS("management.listener.ip", SETTING_TEXT, management.address, 0, 0),
    ITEM("management.listener.ssl", rule_flag),
    ITEM("management.listener.ssl_opts.ip", rule_text),
    TLS_OPTIONS("management.listener.ssl_opts"),
    KEEP_ALIVE("management.listener.server", legacy_keep_alive, NULL),
    HTTP_TUNING("management.listener"),
    /* RabbitMQ reads these only among the options of the server. */
    TUNING("management.listener.compress"),
    TUNING("management.listener.idle_timeout"),
    TUNING("management.listener.inactivity_timeout"),
    TUNING("management.listener.request_timeout"),
    TUNING("management.listener.max_keepalive"),
    TUNING("management.listener.max_header*", .members = "s _name_length _value_length"),
    TUNING("management.listener.max_request_line_length"),
    HTTP_TUNING("management.listener.server"),
    HTTP_PORTS("prometheus", metrics),
    HTTP_KEEP_ALIVE("prometheus", metrics_keep_alive),
    TERMS("prometheus.tcp.*", "rabbitmq_prometheus.tcp_config.*"),
    TERMS("prometheus.ssl.*", "rabbitmq_prometheus.ssl_config.ssl_opts.*"),
    TERMS("prometheus.ssl.*", "rabbitmq_prometheus.ssl_config.*"),
    WORKS("prometheus.tcp.listener", SETTING_LISTENER, metrics.listener, 0, 0,
          .term = "rabbitmq_prometheus.tcp_config"),
    TERMS("prometheus.tcp.*", "rabbitmq_prometheus.tcp_config.cowboy_opts.*"),
    TERMS("prometheus.ssl.*", "rabbitmq_prometheus.ssl_config.cowboy_opts.*"),
    TERMS("management.cors.*", "rabbitmq_management.cors_*"),
    ITEM("management.cors.allow_origins*", rule_text),
    WORKS("management.cors.max_age", SETTING_NUMBER32, http_policy.cors_max_age_s, 0, UINT32_MAX,
          WORDS({"undefined", 0}), .initial = "1800"),
    WORKS("management.csp.policy", SETTING_TEXT, http_policy.content_security, 0, 0,
          .term = "rabbitmq_management.content_security_policy"),
    WORKS("management.hsts.policy", SETTING_TEXT, http_policy.transport_security, 0, 0,
          .term = "rabbitmq_management.strict_transport_security"),
    WORKS("management.headers.frame_options", SETTING_TEXT, http_policy.frame_options, 0, 0),
    WORKS("management.headers.content_type_options", SETTING_TEXT, http_policy.content_type_options,
          0, 0),
    WORKS("management.headers.xss_protection", SETTING_TEXT, http_policy.xss_protection, 0, 0),
    WORKS("management.headers.referrer_policy", SETTING_TEXT, http_policy.referrer_policy, 0, 0),
    CHOICE("management.path_prefix", http_policy.path_prefix, rule_any),
    WORKS("management.http.max_body_size", SETTING_NUMBER32, http_policy.body_max, 1, UINT32_MAX,
          WORDS({"0", 1}), .term = "rabbitmq_management.max_http_body_size"),
    WORKS("management.http.hide_allow_header", SETTING_BOOL, http_policy.hides_methods, 0, 0),
    WORKS("management.disable_basic_auth", SETTING_BOOL, http_policy.refuses_passwords, 0, 0),
    WORKS("management.require_auth_for_api_reference", SETTING_BOOL, http_policy.guards_reference,
          0, 0),
    WORKS("management.restrictions.operator_policy_changes.disabled", SETTING_BOOL,
          http_policy.locks_operator_policies, 0, 0),
    WORKS("management.restrictions.quorum_queue_replica_operations.disabled", SETTING_BOOL,
          http_policy.locks_replicas, 0, 0),
    WORKS("management.login_session_timeout", SETTING_NUMBER32, http_policy.session_minutes, 0,
          UINT32_MAX, WORDS({"undefined", 0}, {"infinity", 0})),
    WORKS("management.credential_encryption_secret", SETTING_TEXT, http_policy.token_secret, 0, 0),
    WORKS("management.definitions.require_json_extension", SETTING_BOOL,
          http_policy.needs_json_extension, 0, 0,
          .term = "rabbitmq_management.require_definition_json_extension"),
    ITEM("management.oauth_enabled", rule_flag),
    ITEM("management.oauth_disable_basic_auth", rule_flag),
    SIGN_ON_KEYS("management"),
    ITEM(SIGN_ON_SERVER ".id", rule_text),
    ITEM(SIGN_ON_SERVER ".label", rule_any),
    ITEM(SIGN_ON_SERVER ".disabled", rule_flag),
    ITEM(SIGN_ON_SERVER ".index", rule_count), /* the order of the servers in Erlang terms */
    SIGN_ON_KEYS(SIGN_ON_SERVER),
    WARNED("management.oauth_*", "single sign-on has no such option", .may_restrict = true),
    WARNED("management.enable_uaa", UAA),
    WARNED("management.uaa_*", UAA),
    WORKS("management.http_log_dir", SETTING_TEXT, http_log_dir, 0, 0),
    WORKS("http_dispatch.access_log_dir", SETTING_TEXT, http_log_dir, 0, 0),
    WORKS("management.disable_stats", SETTING_BOOL, http_policy.hides_statistics, 0, 0),
    WORKS("management.disable_management_stats", SETTING_BOOL, http_policy.hides_statistics, 0, 0),
    WORKS("management_agent.disable_metrics_collector", SETTING_BOOL, http_policy.has_no_collector,
          0, 0),
    WORKS("management.enable_queue_totals", SETTING_BOOL, http_policy.keeps_queue_totals, 0, 0),
    TUNING("management.db_cache_multiplier",
           .term = "rabbitmq_management.management_db_cache_multiplier"),
    TUNING("management.delegate_count"),
    TUNING("management.process_stats_gc_timeout"),
    TUNING("management.stats_event_max_backlog"),
    ENUM("management.rates_mode", node.rates_mode,
         WORDS({"basic", RATES_BASIC}, {"detailed", RATES_DETAILED}, {"none", RATES_NONE})),
    ITEM("management.sample_retention_policies.global.$", rule_any),
    ITEM("management.sample_retention_policies.basic.$", rule_any),
    ITEM("management.sample_retention_policies.detailed.$", rule_any),
    WARNED("management.sample_retention_policies.*", "the sections are global, basic and detailed"),
    TERMS("management.sample_retention_policies.*",
          "rabbitmq_management_agent.sample_retention_policies.*"),
    CHOICE("management_agent.filter_aggregated_queue_metrics_pattern", node.not_in_totals,
           rule_pattern),
    TUNING("management_agent.*", .members = "rates_mode sample_retention_policies"),
    WORKS("prometheus.path", SETTING_TEXT, metrics_rules.path, 0, 0),
    WORKS("prometheus.return_per_object_metrics", SETTING_BOOL, metrics_rules.lists_objects, 0, 0),
    WORKS("prometheus.authentication.enabled", SETTING_BOOL, metrics_rules.needs_login, 0, 0),
    CHOICE("prometheus.filter_aggregated_queue_metrics_pattern", node.not_in_metrics, rule_pattern),
    /* RabbitMQ hands these lists to Erlang, and an option that is not known here may restrict access. */
    GUARD("management.listener.*", LISTENER_OPTION),
    GUARD("prometheus.tcp.*", LISTENER_OPTION),
    GUARD("management.*", "this option of the management plugin", .is_fallback = true),
    GUARD("prometheus.*", "this option of the Prometheus plugin", .is_fallback = true),
};

const struct key_group http_keys = {.rows = rows, .count = ARRAY_LEN(rows)};
