/* SPDX-License-Identifier: Apache-2.0 */
/* The configuration keys of the login backends: HTTP, OAuth 2, LDAP and the cache. */
#include "server/settings/client_tls_keys.h"
#include "server/settings/settings_keys.h"

#define KEYS_STRUCT struct settings
#define KEYS_GROUP NULL

#define PROVIDER "auth_oauth2.oauth_providers.$"
#define SERVER "auth_oauth2.resource_servers.$"

/* oauth2_settings.c reads these for the top level and for each named provider or resource server. */
/* clang-format off */
#define PROVIDER_KEYS(begin) \
    ITEM(begin ".signing_keys.$", rule_text), \
    ITEM(begin ".signing_keys.$.pem_file", rule_text), \
    ITEM(begin ".signing_keys.$.pem", rule_text), \
    ITEM(begin ".signing_keys.$.json", rule_text), \
    ITEM(begin ".signing_keys.$.map.*", rule_any), \
    ITEM(begin ".algorithms.$", rule_text), \
    ITEM(begin ".discovery_endpoint_path", rule_text), \
    ITEM(begin ".discovery_endpoint_params.$", rule_any), \
    ITEM(begin ".https.peer_verification", rule_verify), \
    CLIENT_TLS(begin ".https"), \
    ITEM(begin ".proxy", rule_http_proxy), \
    ITEM(begin ".end_session_endpoint", rule_text), \
    /* As in RabbitMQ, the management page asks the provider for these two. */ \
    TUNING(begin ".token_endpoint"), \
    TUNING(begin ".authorization_endpoint")
#define SERVER_KEYS(begin) \
    ITEM(begin ".scope_aliases.$", rule_any), \
    ITEM(begin ".scope_aliases.$.alias", rule_text), \
    ITEM(begin ".scope_aliases.$.scope", rule_text), \
    ITEM(begin ".preferred_username_claims.$", rule_text)
/* clang-format on */

/* The first row that matches counts. */
static const struct setting_key rows[] = {
    ITEM("auth_backends.*", rule_backend),
    TERMS("http_dispatch.*", "rabbitmq_web_dispatch.*"),
    ITEM("http_dispatch.auth_backends.*", rule_backend),
    TERMS("auth_*", "rabbitmq_auth_backend_*"),
    WORKS("auth_http.http_method", SETTING_TEXT, backends.http.method, 0, 0),
    WORKS("auth_http.user_path", SETTING_TEXT, backends.http.user_url, 0, 0),
    WORKS("auth_http.vhost_path", SETTING_TEXT, backends.http.vhost_url, 0, 0),
    WORKS("auth_http.resource_path", SETTING_TEXT, backends.http.resource_url, 0, 0),
    WORKS("auth_http.topic_path", SETTING_TEXT, backends.http.topic_url, 0, 0),
    WORKS("auth_http.request_timeout", SETTING_NUMBER32, backends.http.client.total_ms, 1,
          INT32_MAX, WORDS({"infinity", INT32_MAX})),
    WORKS("auth_http.connection_timeout", SETTING_NUMBER32, backends.http.client.connect_ms, 1,
          INT32_MAX, WORDS({"infinity", INT32_MAX})),
    WORKS("auth_http.authorization_failure_disclosure", SETTING_BOOL,
          backends.http.discloses_reasons, 0, 0),
    CLIENT_TLS("auth_http.ssl_options"),
    TERMS("auth_http.ssl_options.hostname_verification",
          "rabbitmq_auth_backend_http.ssl_hostname_verification"),

    WORKS("auth_oauth2.resource_server_id", SETTING_TEXT, oauth2.server.id, 0, 200),
    WORKS("auth_oauth2.resource_server_type", SETTING_TEXT, oauth2.server.type, 0, 0),
    CHOICE("auth_oauth2.scope_prefix", oauth2.server.scope_prefix, rule_any),
    WORKS("auth_oauth2.additional_scopes_key", SETTING_TEXT, oauth2.server.more_scopes, 0, 0,
          .term = "rabbitmq_auth_backend_oauth2.extra_scopes_source"),
    WORKS("auth_oauth2.verify_aud", SETTING_BOOL, oauth2.server.checks_audience, 0, 0,
          .initial = "true"),
    WORKS("auth_oauth2.require_exp", SETTING_BOOL, backends.oauth2.needs_expiry, 0, 0),
    WORKS("auth_oauth2.default_oauth_provider", SETTING_TEXT, oauth2.default_provider, 0, 0),
    WORKS("auth_oauth2.default_key", SETTING_TEXT, oauth2.provider.keys.default_key, 0, 0,
          .term = "rabbitmq_auth_backend_oauth2.key_config.default_key"),
    WORKS("auth_oauth2.jwks_uri", SETTING_TEXT, oauth2.provider.keys.url, 0, 0),
    WORKS("auth_oauth2.jwks_url", SETTING_TEXT, oauth2.provider.keys.url, 0, 0,
          .term = "rabbitmq_auth_backend_oauth2.key_config.jwks_url"),
    WORKS("auth_oauth2.issuer", SETTING_TEXT, oauth2.issuer, 0, 0),
    SERVER_KEYS("auth_oauth2"),
    PROVIDER_KEYS("auth_oauth2"),
    TERMS("auth_oauth2.algorithms*", "rabbitmq_auth_backend_oauth2.key_config.algorithms*"),
    TERMS("auth_oauth2.signing_keys*", "rabbitmq_auth_backend_oauth2.key_config.signing_keys*"),
    TERMS("auth_oauth2.https.*", "rabbitmq_auth_backend_oauth2.key_config.*"),
    ITEM(SERVER ".id", rule_text),
    ITEM(SERVER ".resource_server_type", rule_text),
    ITEM(SERVER ".scope_prefix", rule_any),
    ITEM(SERVER ".additional_scopes_key", rule_text),
    ITEM(SERVER ".extra_scopes_source", rule_text), /* the same in Erlang terms */
    ITEM(SERVER ".verify_aud", rule_flag),
    ITEM(SERVER ".oauth_provider_id", rule_text),
    SERVER_KEYS(SERVER),
    ITEM(PROVIDER ".issuer", rule_text),
    ITEM(PROVIDER ".jwks_uri", rule_text),
    ITEM(PROVIDER ".default_key", rule_text),
    TUNING(PROVIDER ".id"), /* servers refer to the provider by its name */
    PROVIDER_KEYS(PROVIDER),
    TUNING("auth_oauth2.use_global_locks"),
    GUARD("auth_oauth2.*", "this option of the OAuth 2 plugin", .is_fallback = true),

    ITEM("auth_ldap.servers", rule_nothing),
    WARNED("auth_ldap.anon_auth", "a login to LDAP needs a password"),
    ITEM("auth_ldap.servers.$", rule_text),
    WORKS("auth_ldap.port", SETTING_NUMBER32, backends.ldap.client.port, 1, 65535),
    /* Nobody waits for ever. */
    WORKS("auth_ldap.timeout", SETTING_NUMBER32, backends.ldap.client.timeout_ms, 1, INT32_MAX,
          WORDS({"infinity", 10000})),
    WORKS("auth_ldap.use_ssl", SETTING_BOOL, backends.ldap.client.uses_tls, 0, 0),
    WORKS("auth_ldap.use_starttls", SETTING_BOOL, backends.ldap.client.starts_tls, 0, 0),
    CLIENT_TLS("auth_ldap.ssl_options"),
    TERMS("auth_ldap.ssl_options.hostname_verification",
          "rabbitmq_auth_backend_ldap.ssl_hostname_verification"),
    WORKS("auth_ldap.user_dn_pattern", SETTING_TEXT, backends.ldap.user_dn, 0, 0),
    WORKS("auth_ldap.user_bind_pattern", SETTING_TEXT, backends.ldap.user_bind, 0, 0),
    WORKS("auth_ldap.dn_lookup_attribute", SETTING_TEXT, backends.ldap.lookup_attribute, 0, 0),
    WORKS("auth_ldap.dn_lookup_base", SETTING_TEXT, backends.ldap.lookup_base, 0, 0),
    WORKS("auth_ldap.dn_lookup_bind", SETTING_TEXT, backends.ldap.lookup.kind, 0, 0),
    WORKS("auth_ldap.dn_lookup_bind.user_dn", SETTING_TEXT, backends.ldap.lookup.dn, 0, 0),
    WORKS("auth_ldap.dn_lookup_bind.password", SETTING_TEXT, backends.ldap.lookup.password, 0, 0),
    WORKS("auth_ldap.other_bind", SETTING_TEXT, backends.ldap.other.kind, 0, 0),
    WORKS("auth_ldap.other_bind.user_dn", SETTING_TEXT, backends.ldap.other.dn, 0, 0),
    WORKS("auth_ldap.other_bind.password", SETTING_TEXT, backends.ldap.other.password, 0, 0),
    WORKS("auth_ldap.group_lookup_base", SETTING_TEXT, backends.ldap.groups_base, 0, 0),
    WORKS("auth_ldap.queries.vhost_access", SETTING_TEXT, backends.ldap.vhost_query, 0, 0,
          .term = "rabbitmq_auth_backend_ldap.vhost_access_query"),
    WORKS("auth_ldap.queries.resource_access", SETTING_TEXT, backends.ldap.resource_query, 0, 0,
          .term = "rabbitmq_auth_backend_ldap.resource_access_query"),
    WORKS("auth_ldap.queries.topic_access", SETTING_TEXT, backends.ldap.topic_query, 0, 0,
          .term = "rabbitmq_auth_backend_ldap.topic_access_query"),
    WORKS("auth_ldap.queries.tags", SETTING_TEXT, backends.ldap.tag_queries, 0, 0,
          .term = "rabbitmq_auth_backend_ldap.tag_queries"),
    WORKS("auth_ldap.connection_pool_size", SETTING_NUMBER32, backends.ldap.pool_size, 0,
          UINT32_MAX),
    WORKS("auth_ldap.pool_size", SETTING_NUMBER32, backends.ldap.pool_size, 0, UINT32_MAX),
    WORKS("auth_ldap.idle_timeout", SETTING_NUMBER32, backends.ldap.client.idle_ms, 0, UINT32_MAX,
          WORDS({"infinity", 0})),
    /* No value logs a password. */
    ENUM("auth_ldap.log", backends.ldap.client.logs_requests,
         WORDS({"false", 0}, {"true", 1}, {"network", 1}, {"network_unsafe", 1})),
    ITEM("auth_cache.cached_backend*", rule_backend),
    WORKS("auth_cache.cache_ttl", SETTING_NUMBER32, backends.cache.ttl_ms, 0, UINT32_MAX),
    WORKS("auth_cache.cache_refusals", SETTING_BOOL, backends.cache.keeps_refusals, 0, 0),
    TUNING("auth_cache.cache_module*", .members = "_args"),
};

const struct key_group login_keys = {.rows = rows, .count = ARRAY_LEN(rows)};
