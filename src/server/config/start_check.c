/* SPDX-License-Identifier: Apache-2.0 */
/* Each check does what the start does, as far as that leaves no trace. */
#include "server/config/start_check.h"

#include "backup/repository/repository.h"
#include "base/err.h"
#include "base/text.h"
#include "cluster/discovery/backend.h"
#include "server/config/encrypted_values.h"
#include "server/config/environment.h"
#include "server/config/erlang_arguments.h"
#include "server/settings/key_spelling.h"
#include "server/settings/settings_keys.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

/* ---- backends ---- */

static void check_client(const char *key, const struct tls_client_options *options,
                         struct lines *out)
{
    char error[TLS_ERROR_MAX];

    if (tls_client_check(options, error) != 0)
        lines_add(out, "%s: %s", key, error);
}

static bool is_https(const char *url)
{
    return url && strncasecmp(url, "https://", strlen("https://")) == 0;
}

static bool has_https_endpoint(const struct etcd_settings *etcd)
{
    for (uint32_t i = 0; i < etcd->endpoint_count; i++)
        if (is_https(etcd->endpoints[i]))
            return true;
    return false;
}

/* "auth_oauth2.https", or the same key of a named provider. */
static const char *key_of_provider(const struct oauth2_provider *provider, const char *last,
                                   char key[SETTING_NAME_MAX])
{
    if (provider->name)
        (void)snprintf(key, SETTING_NAME_MAX, "auth_oauth2.oauth_providers.%s.%s", provider->name,
                       last);
    else
        (void)snprintf(key, SETTING_NAME_MAX, "auth_oauth2.%s", last);
    return key;
}

static void check_providers(const struct oauth2_settings *oauth2, struct lines *errors)
{
    char key[SETTING_NAME_MAX];

    for (size_t i = 0; i < oauth2->provider_count; i++) {
        const struct oauth2_provider *provider = &oauth2->providers[i];
        if (is_https(provider->keys.url) || is_https(provider->keys.discovery_url))
            check_client(key_of_provider(provider, "https", key), &provider->keys.client.tls,
                         errors);
    }
}

/* Options of TLS that no connection uses must not stop the start. */
static void check_backend(const struct auth_settings *settings, const char *name,
                          struct lines *errors)
{
    const struct ldap_client_settings *ldap = &settings->ldap.client;

    if (strcmp(name, "http") == 0 &&
        (is_https(settings->http.user_url) || is_https(settings->http.vhost_url) ||
         is_https(settings->http.resource_url) || is_https(settings->http.topic_url)))
        check_client("auth_http.ssl_options", &settings->http.client.tls, errors);
    if (strcmp(name, "oauth2") == 0)
        check_providers(&settings->oauth2, errors);
    if (strcmp(name, "ldap") == 0 && (ldap->uses_tls || ldap->starts_tls))
        check_client("auth_ldap.ssl_options", &ldap->tls, errors);
}

/* The place itself is not asked, because a store that is down must not keep the node from starting. */
static void check_place(const char *key, const char *place, const struct backup_settings *backup,
                        struct lines *errors)
{
    struct repository repository = {.place = place, .settings = backup};
    struct backup_failure failure;

    if (place && !place_is_valid(str_from_c(place)))
        lines_add(errors, "%s must be s3://BUCKET/PREFIX or the absolute path of a directory", key);
    else if (place && repository_open(&repository, &failure) != 0)
        lines_add(errors, "%s: %s", key, failure.text);
    repository_close(&repository);
}

static void check_backups(const struct settings *settings, struct lines *errors)
{
    const struct backup_settings *backup = &settings->backup;
    struct backup_failure failure;
    struct backup_key key;

    if (backup_key_read(backup->key_file, &key, &failure) == 0) {
        check_place("tokkimq.backup.place", backup->place, backup, errors);
        check_place("tokkimq.standby", settings->standby_place, backup, errors);
    } else {
        lines_add(errors, "tokkimq.backup.key_file: %s", failure.text);
    }
    explicit_bzero(&key, sizeof key);
    if (backup->s3.tls.ca_file || backup->s3.tls.cert_file)
        check_client("tokkimq.backup.s3.ssl_options", &backup->s3.tls, errors);
    if (settings->standby_place && settings->node.is_witness)
        lines_add(errors, "%s", "a witness has no queues, so it cannot be a standby");
}

int start_check_backends(const struct settings *settings, struct lines *errors)
{
    const struct discovery_settings *formation = &settings->formation;
    uint32_t before = errors->count;
    char error[AUTH_ERROR_MAX];
    struct auth_chain chain;

    if (auth_chain_open(&chain, &settings->backends, error) == 0) {
        for (uint32_t i = 0; i < chain.backend_count; i++)
            check_backend(&settings->backends, chain.backends[i]->ops->name, errors);
        auth_chain_stop(&chain);
        auth_chain_close(&chain);
    } else {
        lines_add(errors, "auth_backends: %s", error);
    }
    if (is_https(settings->definitions_url))
        check_client("definitions.tls", &settings->definitions_tls, errors);
    if (is_https(settings->trust_provider.url))
        check_client("trust_store.ssl_options", &settings->trust_provider.tls, errors);
    if (settings->otlp_tls.ca_file || settings->otlp_tls.cert_file)
        check_client("tokkimq.otlp_ssl_options", &settings->otlp_tls, errors);
    if (is_https(settings->alert_webhook_url))
        check_client("tokkimq.alert_ssl_options", &settings->alert_tls, errors);
    else if (settings->alert_webhook_url &&
             !str_starts_with(str_from_c(settings->alert_webhook_url), STR("http://")))
        lines_add(errors, "%s", "tokkimq.alert_webhook_url must begin with http:// or https://");
    check_backups(settings, errors);
    if (has_https_endpoint(&formation->etcd.client))
        check_client("cluster_formation.etcd.ssl_options", &formation->etcd.client.tls, errors);
    if (formation->backend == &discovery_consul && strcmp(formation->consul.scheme, "https") == 0)
        check_client("cluster_formation.consul.ssl_options", &formation->consul.client.tls, errors);
    return errors->count == before ? 0 : ERR_USAGE;
}

/* ---- warnings ---- */

static void warn_of_plain_keys(const char *key, const char *url, struct lines *warnings)
{
    if (url && !is_https(url))
        lines_add(
            warnings,
            "'%s' is not an https:// address: whoever can change that traffic can supply signing "
            "keys and log in as any user; use HTTPS",
            key);
}

static void warn_of_oauth2(const struct oauth2_settings *oauth2, struct lines *warnings)
{
    char key[SETTING_NAME_MAX];

    for (size_t i = 0; i < oauth2->provider_count; i++) {
        const struct oauth2_provider *provider = &oauth2->providers[i];
        const struct key_ring_settings *keys = &provider->keys;
        warn_of_plain_keys(key_of_provider(provider, keys->url ? "jwks_uri" : "issuer", key),
                           keys->url ? keys->url : keys->discovery_url, warnings);
    }
    /* A single server without keys stops the start if the backend is used. */
    for (size_t i = 0; oauth2->server_count > 1 && i < oauth2->server_count; i++)
        if (!oauth2->servers[i].provider)
            lines_add(warnings,
                      "the OAuth 2 resource server '%s' refuses all tokens, because its provider "
                      "does not exist or has no signing_keys, jwks_uri or issuer",
                      oauth2->servers[i].id);
}

static bool is_pattern_key(struct str name)
{
    return str_starts_with(name, STR("default_permissions.")) ||
           str_equals(name, STR("credential_validator.regexp")) ||
           (str_starts_with(name, STR("default_policies.")) &&
            memmem(name.data, name.len, "_pattern", strlen("_pattern")));
}

/* OpenSSL has one switch for the order of ciphers and of curves. */
static bool orders_only_curves(const struct settings *settings, struct str name, struct str value)
{
    struct str last = STR("honor_ecc_order");
    const struct config_item *ciphers;
    char key[SETTING_NAME_MAX];

    if (name.len < last.len || strcmp(name.data + name.len - last.len, last.data) != 0)
        return false;
    (void)snprintf(key, sizeof key, "%.*shonor_cipher_order", (int)(name.len - last.len),
                   name.data);
    ciphers = setting_item_find(&settings->items, str_from_c(key));
    return str_equals(value, STR("true")) && !(ciphers && str_equals(ciphers->value, value));
}

/* Returns what is wrong with an item that cannot be refused, because version 0.7 started with it; or NULL. */
static const char *flaw_of(const struct settings *settings, const struct config_item *item)
{
    char text[SETTING_NAME_MAX];
    struct str name = setting_name(item->key, text);
    const struct setting_key *key = setting_key_find(item->key);
    struct str level = name;

    if (str_equals(name, STR("default_queue_type")) &&
        !str_has_word(STR("classic quorum stream"), settings->node.default_queue_type))
        return "is not classic, quorum or stream, so declaring a durable queue without a type "
               "fails";
    if (str_equals(name, STR("vm_memory_high_watermark.relative")) &&
        strtod(item->value.data, NULL) > 1)
        return "is more than all memory, so the memory alarm comes too late; write 0.6 for 60 %";
    if (!settings->backup.place && str_equals(name, STR("tokkimq.backup.interval")))
        return "schedules no backup without 'tokkimq.backup.place'";
    if (!strstr(key->name, "honor_*") && orders_only_curves(settings, name, item->value))
        return "has no effect: 'honor_cipher_order = true' turns on the server's order for ciphers "
               "and for curves";
    if (key->effect == KEY_TUNING && str_starts_with(item->value, STR("raw:")))
        return "has no effect: raw options are not set on sockets";
    if (text_skip(&level, STR("log.console.color_esc_seqs.")) &&
        !str_has_word(STR("debug info notice warning error critical alert emergency"), level))
        return "does not end with a log level, and has no effect";
    if (is_pattern_key(name) && !rule_pattern.is_good(item->value.data))
        return "is not a valid regular expression, so it matches nothing";
    if (key->effect == KEY_WORKS && strstr(key->name, "versions.$") &&
        !rule_tls_version.is_good(item->value.data))
        return "is not a TLS version, and has no effect";
    return NULL;
}

static const char *replacement_of(const struct config_item *item)
{
    const struct setting_key *key = setting_key_find(item->key);
    const char *agrees = key->agrees ? key->agrees : "false off none []";

    return str_has_word(str_from_c(agrees), item->value) ? NULL : key->instead;
}

static void add_lines(struct lines *out, struct str text)
{
    while (text.len > 0) {
        struct str line = lines_take(&text);
        lines_add(out, "%.*s", STR_ARG(line));
    }
}

static void warn_of_unknown(const struct config_item *item, struct lines *warnings)
{
    struct spelling spelling;

    config_complain(warnings, item->file, item->line,
                    "there is no setting '%s', so the %s is ignored%s", item->key.data,
                    item->is_term ? "term" : "line", key_spelling_hint(item->key, &spelling));
}

/* The sentence of a row says more than "no setting", unless a key is near. */
static bool is_mistyped(const struct config_item *item)
{
    return key_spelling_judge(item) != KEY_SPELLING_KNOWN &&
           (!replacement_of(item) || key_spelling_is_near_a_key(item->key));
}

static void warn_of_items(const struct settings *settings, struct lines *warnings)
{
    add_lines(warnings, settings->items.warnings);
    for (size_t i = 0; i < settings->items.count; i++) {
        const struct config_item *item = &settings->items.all[i];
        const char *flaw = flaw_of(settings, item);
        const char *instead = replacement_of(item);
        if (config_items_find(&settings->items, item->key) != item)
            continue;
        if (is_mistyped(item)) {
            warn_of_unknown(item, warnings);
            continue;
        }
        if (flaw)
            config_complain(warnings, item->file, item->line, "'%s' %s", item->key.data, flaw);
        if (instead)
            config_complain(warnings, item->file, item->line, "'%s' has no effect: %s",
                            item->key.data, instead);
    }
}

static void warn_of_unknown_terms(const struct settings *settings, struct lines *warnings)
{
    for (size_t i = 0; i < settings->unknown_term_count; i++)
        warn_of_unknown(&settings->unknown_terms[i], warnings);
}

void start_check_warn(const struct settings *settings, struct lines *warnings)
{
    warn_of_oauth2(&settings->backends.oauth2, warnings);
    add_lines(warnings, settings->sign_on_warnings);
    if (settings->definitions_url && !is_https(settings->definitions_url))
        lines_add(warnings, "'definitions.https.url' is not an https:// address: whoever can "
                            "change that traffic can add users; use HTTPS");
    if (settings->trust_provider.url && !is_https(settings->trust_provider.url))
        lines_add(warnings, "'trust_store.url' is not an https:// address: whoever can change that "
                            "traffic can add certificates; use HTTPS");
    if (!settings->trust_provider.url &&
        setting_item_find(&settings->items, STR("trust_store.url")))
        lines_add(warnings,
                  "'trust_store.url' has no effect without 'trust_store.providers.1 = http'");
    check_client("amqp_client.ssl_options", &settings->links.amqp091_tls, warnings);
    check_client("amqp10_client.ssl_options", &settings->links.amqp10_tls, warnings);
    warn_of_items(settings, warnings);
    warn_of_unknown_terms(settings, warnings);
    environment_warn(&settings->items, warnings);
    erlang_arguments_warn(warnings);
    encrypted_values_hide(&settings->items, warnings);
}

void start_check_log(const struct settings *settings)
{
    struct lines warnings = {0};

    start_check_warn(settings, &warnings);
    for (struct str rest = lines_end(&warnings); rest.len > 0;) {
        struct str warning = lines_take(&rest);
        log_to(LOG_DEFAULT, LOG_WARN, "configuration: %.*s", STR_ARG(warning));
    }
    lines_fini(&warnings);
}
