/* SPDX-License-Identifier: Apache-2.0 */
/* Each option has a function that takes its value. What a value may be is in the table of keys. */
#include "server/settings/tls_options.h"

#include "base/err.h"
#include "server/settings/value_rules.h"

#include <fnmatch.h>
#include <openssl/ssl.h>
#include <stdlib.h>

/* This is RabbitMQ's default time for the download of a revocation list. */
#define DOWNLOAD_MS 5000U

/* The options of one port or client, as they are read. */
struct reading {
    struct settings *settings;
    struct str begin; /* "ssl_options" */
};

static const struct config_item *find_option(const struct reading *reading, const char *name)
{
    struct str key = reading->begin;
    char text[SETTING_NAME_MAX];

    (void)snprintf(text, sizeof text, "%.*s.%s", STR_ARG(key), name);
    return setting_item_find(&reading->settings->items, str_from_c(text));
}

static const char *text_of(const struct reading *reading, const char *name)
{
    const struct config_item *item = find_option(reading, name);
    return item ? item->value.data : NULL;
}

/* As in Erlang, DER wins over a file. The name of its option then stands for the file in messages. */
static const char *file_of(const struct reading *reading, const char *file, const char *der)
{
    const struct config_item *item = find_option(reading, der);

    return item ? item->key.data : text_of(reading, file);
}

static struct tls_der der_of(const struct reading *reading)
{
    return (struct tls_der){.certificates = text_of(reading, "cert.der"),
                            .key = text_of(reading, "key.der"),
                            .authorities = text_of(reading, "cacerts.der"),
                            .parameters = text_of(reading, "dh.der")};
}

static bool is_true(const struct reading *reading, const char *name, bool usual)
{
    const char *text = text_of(reading, name);
    return text ? strcmp(text, "true") == 0 || strcmp(text, "on") == 0 : usual;
}

/* Erlang also takes a cipher of TLS 1.2 by its name in the standard, for which OpenSSL has one of its own. */
static struct str openssl_name(struct str name)
{
    return strstr(name.data, "_WITH_") && strcmp(OPENSSL_cipher_name(name.data), "(NONE)") != 0
               ? str_from_c(OPENSSL_cipher_name(name.data))
               : name;
}

static bool is_suite_of_1_3(struct str name)
{
    return str_starts_with(name, STR("TLS_")) && !strstr(name.data, "_WITH_");
}

/* All of "NAME.1", "NAME.x" ..., with ':' between; only the suites of TLS 1.3, or only the others. NULL: none. */
static const char *join(const struct reading *reading, const char *name, bool is_suite)
{
    const struct config_items *items = &reading->settings->items;
    char begin[SETTING_NAME_MAX];
    char found[SETTING_NAME_MAX];
    char text[4000] = "";
    size_t len = 0;

    (void)snprintf(begin, sizeof begin, "%.*s.%s.", STR_ARG(reading->begin), name);
    for (size_t i = 0; i < items->count; i++) {
        const struct config_item *item = &items->all[i];
        if (str_starts_with(setting_name(item->key, found), str_from_c(begin)) &&
            config_items_find(items, item->key) == item &&
            is_suite_of_1_3(item->value) == is_suite && len < sizeof text)
            len += (size_t)snprintf(text + len, sizeof text - len, "%s%.*s", len ? ":" : "",
                                    STR_ARG(openssl_name(item->value)));
    }
    return len ? arena_copy(&reading->settings->items.arena, str_from_c(text)).data : NULL;
}

/* `text` is what join gives. Versions that OpenSSL does not have, such as sslv3, are left out. */
static uint32_t versions_in(const char *text)
{
    static const struct {
        const char *name;
        enum tls_version version;
    } names[] = {
        {"tlsv1", TLS_1_0}, {"tlsv1.1", TLS_1_1}, {"tlsv1.2", TLS_1_2}, {"tlsv1.3", TLS_1_3}};
    uint32_t versions = 0;

    while (text && *text) {
        size_t len = strcspn(text, ":");
        for (size_t i = 0; i < ARRAY_LEN(names); i++)
            if (strlen(names[i].name) == len && strncmp(names[i].name, text, len) == 0)
                versions |= names[i].version;
        text += len + (text[len] == ':');
    }
    return versions;
}

static const char *erlang_versions(struct settings *settings)
{
    return join(&(struct reading){settings, STR("erlang")}, "ssl_versions", false);
}

/* Options that name no versions have those of Erlang's application "ssl". */
static uint32_t versions_of(const struct reading *reading)
{
    const char *text = join(reading, "versions", false);
    return versions_in(text ? text : erlang_versions(reading->settings));
}

/* A list without a usable version must not turn into the default versions. */
static int check_versions(struct str owner, const char *text, struct lines *errors)
{
    if (!text || strcmp(text, "[]") == 0 || versions_in(text) != 0)
        return 0;
    lines_add(errors, "%.*s: the list of TLS versions needs %s, but has only '%s'", STR_ARG(owner),
              rule_tls_version.expected, text);
    return ERR_USAGE;
}

static int complain(const struct reading *reading, const char *name, const char *what,
                    struct lines *errors)
{
    const struct config_item *item = find_option(reading, name);

    config_complain(errors, item->file, item->line, "'%.*s' %s", STR_ARG(item->key), what);
    return ERR_USAGE;
}

static enum tls_revocation revocation_of(const struct reading *reading)
{
    struct str check = str_from_c(text_of(reading, "crl_check"));

    if (str_equals(check, STR("peer")))
        return TLS_REVOCATION_PEER;
    return str_equals(check, STR("best_effort")) ? TLS_REVOCATION_BEST_EFFORT
                                                 : TLS_REVOCATION_CHAIN;
}

/* Is the item in effect, and an option of this port or client that matches the pattern `options`? */
static bool is_option(const struct reading *reading, const struct config_item *item,
                      const char *options)
{
    char pattern[SETTING_NAME_MAX];
    char text[SETTING_NAME_MAX];
    struct str name = setting_name(item->key, text);

    (void)snprintf(pattern, sizeof pattern, "%.*s.@(%s)", STR_ARG(reading->begin), options);
    return fnmatch(pattern, name.data, FNM_EXTMATCH) == 0 &&
           item == setting_item_find(&reading->settings->items, name);
}

/* Our own key names a file. RabbitMQ's keys name directories and downloads, in rabbitmq.conf with any index. */
static void find_revocations(const struct reading *reading, struct tls_revocations *out)
{
    struct config_items *items = &reading->settings->items;
    const char **paths = arena_take(&items->arena, items->count * sizeof *paths);
    unsigned long timeout_ms = DOWNLOAD_MS;
    bool downloads = false;

    for (size_t i = 0; i < items->count; i++) {
        const struct config_item *item = &items->all[i];

        if (is_option(reading, item, "crl_file|crl_sources.*.path|crl_cache.*.dir"))
            paths[out->count++] = item->value.data;
        else if (str_equals(item->value, STR("http")))
            downloads |= is_option(reading, item, "crl_sources.*");
        else if (is_option(reading, item, "crl_sources.*.timeout|crl_cache.*.http"))
            timeout_ms = strtoul(item->value.data, NULL, 10);
        downloads |= is_option(reading, item, "crl_cache.*.http");
    }
    /* RabbitMQ's plugin for OAuth 2 has no key for a source, and always downloads. */
    downloads |= out->count == 0 && str_starts_with(reading->begin, STR("auth_oauth2."));
    out->paths = paths;
    timeout_ms = MIN(timeout_ms, (unsigned long)INT32_MAX);
    out->download_ms = downloads ? MAX((uint32_t)timeout_ms, 1U) : 0;
}

/* Without a list, "best_effort" has nothing to check. Any other check would turn every certificate away. */
static int take_revocation(const struct reading *reading, bool verifies,
                           struct tls_revocations *out, struct lines *errors)
{
    const char *check = text_of(reading, "crl_check");

    *out = (struct tls_revocations){.check = revocation_of(reading)};
    if (check && strcmp(check, "false") != 0)
        find_revocations(reading, out);
    if (out->count > 0 || out->download_ms > 0 || !verifies ||
        !str_has_word(STR("true peer"), str_from_c(check)))
        return 0;
    return complain(reading, "crl_check",
                    "needs the list of revoked certificates in 'crl_file', or 'crl_sources'",
                    errors);
}

/* Only ssl_options has no listener of its own whose address "ip" would be. */
static struct socket_place place_of(const struct reading *reading)
{
    const char *address = text_of(reading, "ifaddr");

    if (!address)
        address = text_of(reading, "ifaddr.addr");
    if (!address && str_equals(reading->begin, STR("ssl_options")))
        address = text_of(reading, "ip");
    return (struct socket_place){address, text_of(reading, "bind_to_device"),
                                 text_of(reading, "netns")};
}

static int take(const struct reading *reading, struct tls_settings *out, struct lines *errors)
{
    const char *verify = text_of(reading, "verify");
    const char *curves = join(reading, "curves", false);
    const char *depth = text_of(reading, "depth");

    if (!curves)
        curves = join(reading, "supported_groups", false);
    *out = (struct tls_settings){
        .der = der_of(reading),
        .place = place_of(reading),
        .certificate_file = file_of(reading, "certfile", "cert.der"),
        .key_file = file_of(reading, "keyfile", "key.der"),
        .password = text_of(reading, "password"),
        .authorities_file = file_of(reading, "cacertfile", "cacerts.der"),
        .ciphers = join(reading, "ciphers", false),
        .suites = join(reading, "ciphers", true),
        .curves = curves ? curves : join(reading, "eccs", false),
        .parameters_file = file_of(reading, "dhfile", "dh.der"),
        .versions = versions_of(reading),
        .depth = depth ? (uint32_t)strtoul(depth, NULL, 10) : 10,
        .asks_client = verify && strcmp(verify, "verify_peer") == 0,
        .needs_client = is_true(reading, "fail_if_no_peer_cert", false),
        .server_chooses = is_true(reading, "honor_cipher_order", false),
        .resumes_sessions = is_true(reading, "reuse_sessions", true),
        .withholds_tickets =
            str_equals(str_from_c(text_of(reading, "session_tickets")), STR("disabled")),
    };
    if (out->needs_client && !out->asks_client)
        return complain(reading, "fail_if_no_peer_cert", "needs 'verify = verify_peer'", errors);
    if (take_revocation(reading, out->asks_client || settings_have_trust_store(reading->settings),
                        &out->revocations, errors) != 0)
        return ERR_USAGE;
    return check_versions(reading->begin, join(reading, "versions", false), errors);
}

static int take_name_source(struct settings *settings, struct lines *errors)
{
    static const struct {
        const char *from;
        const char *type; /* NULL: any */
        enum tls_name_source source;
    } sources[] = {
        {"distinguished_name", NULL, TLS_DISTINGUISHED_NAME},
        {"common_name", NULL, TLS_COMMON_NAME},
        {"subject_alternative_name", "dns", TLS_SAN_DNS},
        {"subject_alternative_name", "ip", TLS_SAN_IP},
        {"subject_alternative_name", "email", TLS_SAN_EMAIL},
        {"subject_alternative_name", "uri", TLS_SAN_URI},
        {"subject_alternative_name", "other_name", TLS_SAN_OTHER},
    };
    const char *from = settings->name_from ? settings->name_from : "distinguished_name";
    const char *type = settings->name_type ? settings->name_type : "dns";

    if (strcmp(from, "subject_alt_name") == 0)
        from = "subject_alternative_name";
    for (size_t i = 0; i < ARRAY_LEN(sources); i++)
        if (strcmp(sources[i].from, from) == 0 &&
            (!sources[i].type || strcmp(sources[i].type, type) == 0)) {
            settings->name_source = sources[i].source;
            return 0;
        }
    lines_add(errors,
              "ssl_cert_login_from must be distinguished_name, common_name or "
              "subject_alternative_name, and ssl_cert_login_san_type dns, ip, email, uri or "
              "other_name");
    return ERR_USAGE;
}

static int take_client(const struct reading *reading, struct tls_client_options *out,
                       struct lines *errors)
{
    const char *verify = text_of(reading, "verify");
    const char *name = text_of(reading, "server_name_indication");
    const char *depth = text_of(reading, "depth");

    if (!verify)
        verify = text_of(reading, "peer_verification");
    if (!name)
        name = text_of(reading, "sni");
    *out = (struct tls_client_options){
        .der = der_of(reading),
        .ca_file = file_of(reading, "cacertfile", "cacerts.der"),
        .cert_file = file_of(reading, "certfile", "cert.der"),
        .key_file = file_of(reading, "keyfile", "key.der"),
        .key_password = text_of(reading, "password"),
        .server_name = name && !str_has_word(STR("none undefined"), str_from_c(name)) ? name : NULL,
        .versions = versions_of(reading),
        .depth = depth ? (uint32_t)strtoul(depth, NULL, 10) : 0,
        .has_depth = depth != NULL,
        .ciphers = join(reading, "ciphers", false),
        .suites = join(reading, "ciphers", true),
        .trusts_anyone = verify && strcmp(verify, "verify_none") == 0,
    };
    if (take_revocation(reading, !out->trusts_anyone, &out->revocations, errors) != 0)
        return ERR_USAGE;
    return check_versions(reading->begin, join(reading, "versions", false), errors);
}

int tls_options_take_client(struct settings *settings, struct str begin,
                            struct tls_client_options *out, struct lines *errors)
{
    return take_client(&(struct reading){settings, begin}, out, errors);
}

static int take_clients(struct settings *settings, struct lines *errors)
{
    const struct {
        struct str begin;
        struct tls_client_options *out;
    } clients[] = {
        {STR("auth_http.ssl_options"), &settings->backends.http.client.tls},
        {STR("auth_ldap.ssl_options"), &settings->backends.ldap.client.tls},
        {STR("cluster_formation.etcd.ssl_options"), &settings->formation.etcd.client.tls},
        {STR("cluster_formation.consul.ssl_options"), &settings->formation.consul.client.tls},
        {STR("cluster_formation.k8s.tls"), &settings->formation.k8s_api.client.tls},
        {STR("definitions.tls"), &settings->definitions_tls},
        {STR("trust_store.ssl_options"), &settings->trust_provider.tls},
        {STR("tokkimq.otlp_ssl_options"), &settings->otlp_tls},
        {STR("tokkimq.alert_ssl_options"), &settings->alert_tls},
        {STR("tokkimq.backup.s3.ssl_options"), &settings->backup.s3.tls},
        {STR("log.syslog.ssl_options"), &settings->syslog_tls},
        {STR("amqp_client.ssl_options"), &settings->links.amqp091_tls},
        {STR("amqp10_client.ssl_options"), &settings->links.amqp10_tls},
    };
    int rc = check_versions(STR("Erlang's application ssl"), erlang_versions(settings), errors);

    for (size_t i = 0; i < ARRAY_LEN(clients); i++)
        if (tls_options_take_client(settings, clients[i].begin, clients[i].out, errors) != 0)
            rc = ERR_USAGE;
    return rc;
}

/* Whoever sets options of TLS for syslog expects an encrypted log. */
static int check_syslog(struct settings *settings, struct lines *errors)
{
    const struct tls_client_options *tls = &settings->syslog_tls;
    const char *transport = text_of(&(struct reading){settings, STR("log.syslog")}, "transport");
    char error[TLS_ERROR_MAX];

    if (str_has_word(STR("tls ssl"), str_from_c(transport))) {
        if (tls_client_check(tls, error) == 0)
            return 0;
        lines_add(errors, "log.syslog.ssl_options: %s", error);
        return ERR_USAGE;
    }
    if (!tls->ca_file && !tls->cert_file &&
        !text_of(&(struct reading){settings, STR("log.syslog.ssl_options")}, "verify"))
        return 0;
    lines_add(errors, "log.syslog.ssl_options need 'log.syslog.transport = tls'");
    return ERR_USAGE;
}

/* A source of certificates counts only if its provider is listed. The default provider is the directory. */
static int take_trust_providers(struct settings *settings, struct lines *errors)
{
    const char *providers =
        join(&(struct reading){settings, STR("trust_store")}, "providers", false);

    if (!providers || !strstr(providers, "http")) {
        settings->trust_provider.url = NULL;
        return 0;
    }
    if (!strstr(providers, "file"))
        settings->trust_store = NULL;
    if (settings->trust_provider.url &&
        fnmatch("http?(s)://?*", settings->trust_provider.url, FNM_EXTMATCH | FNM_CASEFOLD) == 0)
        return 0;
    lines_add(errors, "'trust_store.providers' has http, which needs an http:// or https:// "
                      "address in 'trust_store.url'");
    return ERR_USAGE;
}

bool tls_options_are_legacy(struct settings *settings)
{
    return is_true(&(struct reading){settings, STR("management.listener")}, "ssl", false);
}

/* The ports for WebSocket have options of their own. */
static int take_of_protocol(struct settings *settings, const struct protocol_module *module,
                            struct lines *errors)
{
    char *configuration = settings_of_protocol(settings, &module->keys);
    int rc = 0;

    for (const struct protocol_listeners *row = module->listeners; row->protocol; row++) {
        struct web_ports *web = (void *)(configuration + row->ports);
        if (row->tls_options && take(&(struct reading){settings, str_from_c(row->tls_options)},
                                     &web->http.tls, errors) != 0)
            rc = ERR_USAGE;
    }
    return rc;
}

int tls_options_take(struct settings *settings, struct lines *errors)
{
    const struct {
        struct str begin;
        struct tls_settings *out;
    } ports[] = {
        {STR("ssl_options"), &settings->tls},
        {STR("management.ssl"), &settings->management.tls},
        {STR("prometheus.ssl"), &settings->metrics.tls},
    };
    int rc = take_name_source(settings, errors);

    if (take_trust_providers(settings, errors) != 0)
        rc = ERR_USAGE;
    if (take_clients(settings, errors) != 0)
        rc = ERR_USAGE;
    if (check_syslog(settings, errors) != 0)
        rc = ERR_USAGE;
    for (size_t i = 0; i < ARRAY_LEN(ports); i++)
        if (take(&(struct reading){settings, ports[i].begin}, ports[i].out, errors) != 0)
            rc = ERR_USAGE;
    if (tls_options_are_legacy(settings) &&
        take(&(struct reading){settings, STR("management.listener.ssl_opts")},
             &settings->second_management.tls, errors) != 0)
        rc = ERR_USAGE;
    for (size_t i = 0; protocol_modules[i]; i++)
        if (take_of_protocol(settings, protocol_modules[i], errors) != 0)
            rc = ERR_USAGE;
    return rc;
}
