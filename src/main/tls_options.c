/* SPDX-License-Identifier: Apache-2.0 */
/* Each option has a function that takes its value. What a value may be is in the table of keys. */
#include "main/tls_options.h"

#include "base/err.h"

#include <stdlib.h>

/* The options of one port, as they are read. */
struct reading {
    struct settings *settings;
    struct str begin; /* "ssl_options" */
    struct tls_settings *out;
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

static bool is_true(const struct reading *reading, const char *name, bool usual)
{
    const char *text = text_of(reading, name);
    return text ? strcmp(text, "true") == 0 || strcmp(text, "on") == 0 : usual;
}

/* All of "NAME.1", "NAME.x" ..., with ':' between; only those that begin with TLS_, or only the others. NULL: none. */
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
            str_starts_with(item->value, STR("TLS_")) == is_suite && len < sizeof text)
            len += (size_t)snprintf(text + len, sizeof text - len, "%s%.*s", len ? ":" : "",
                                    STR_ARG(item->value));
    }
    return len ? arena_copy(&reading->settings->items.arena, str_from_c(text)).data : NULL;
}

static uint32_t versions_of(const struct reading *reading)
{
    static const struct {
        const char *name;
        enum tls_version version;
    } names[] = {
        {"tlsv1", TLS_1_0}, {"tlsv1.1", TLS_1_1}, {"tlsv1.2", TLS_1_2}, {"tlsv1.3", TLS_1_3}};
    const char *text = join(reading, "versions", false);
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

static int complain(const struct reading *reading, const char *name, const char *what,
                    struct lines *errors)
{
    const struct config_item *item = find_option(reading, name);

    config_complain(errors, item->file, item->line, "'%.*s' %s", STR_ARG(item->key), what);
    return ERR_USAGE;
}

static int take(struct reading *reading, struct lines *errors)
{
    struct tls_settings *out = reading->out;
    const char *verify = text_of(reading, "verify");
    const char *revoked = text_of(reading, "crl_check");
    const char *depth = text_of(reading, "depth");

    *out = (struct tls_settings){
        .certificate_file = text_of(reading, "certfile"),
        .key_file = text_of(reading, "keyfile"),
        .password = text_of(reading, "password"),
        .authorities_file = text_of(reading, "cacertfile"),
        .ciphers = join(reading, "ciphers", false),
        .suites = join(reading, "ciphers", true),
        .curves = join(reading, "curves", false),
        .parameters_file = text_of(reading, "dhfile"),
        .revoked_file = text_of(reading, "crl_file"),
        .versions = versions_of(reading),
        .depth = depth ? (uint32_t)strtoul(depth, NULL, 10) : 10,
        .asks_client = verify && strcmp(verify, "verify_peer") == 0,
        .needs_client = is_true(reading, "fail_if_no_peer_cert", false),
        .server_chooses = is_true(reading, "honor_cipher_order", false),
        .resumes_sessions = is_true(reading, "reuse_sessions", true),
        .checks_revocation = revoked && strcmp(revoked, "false") != 0,
    };
    if (out->needs_client && !out->asks_client)
        return complain(reading, "fail_if_no_peer_cert", "needs 'verify = verify_peer'", errors);
    if (out->checks_revocation && !out->revoked_file)
        return complain(reading, "crl_check",
                        "needs the list of revoked certificates in 'crl_file'", errors);
    return 0;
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

/* Who sets a port for TLS and says nothing of the plain one wants no plain one. */
static void find_ports(const struct settings *settings, const char *plugin,
                       struct http_setting *setting)
{
    const struct config_items *items = &settings->items;
    char tls[SETTING_NAME_MAX];
    char plain[SETTING_NAME_MAX];
    char text[SETTING_NAME_MAX];
    bool has_plain = false;

    (void)snprintf(tls, sizeof tls, "%s.ssl.port", plugin);
    (void)snprintf(plain, sizeof plain, "%s.tcp.port", plugin);
    for (size_t i = 0; i < items->count; i++) {
        struct str name = setting_name(items->all[i].key, text);
        setting->has_tls |= str_equals(name, str_from_c(tls));
        has_plain |= str_equals(name, str_from_c(plain));
    }
    setting->is_only_tls = setting->has_tls && !has_plain;
}

int tls_options_take(struct settings *settings, struct lines *errors)
{
    struct reading readings[] = {
        {settings, STR("ssl_options"), &settings->tls},
        {settings, STR("web_mqtt.ssl"), &settings->web_mqtt.http.tls},
        {settings, STR("management.ssl"), &settings->management.tls},
        {settings, STR("prometheus.ssl"), &settings->metrics.tls},
        {settings, STR("web_amqp.ssl"), &settings->web_amqp.http.tls},
        {settings, STR("web_stomp.ssl"), &settings->web_stomp.http.tls},
    };
    int rc = take_name_source(settings, errors);

    find_ports(settings, "management", &settings->management);
    find_ports(settings, "prometheus", &settings->metrics);
    for (size_t i = 0; i < ARRAY_LEN(readings); i++)
        if (take(&readings[i], errors) != 0)
            rc = ERR_USAGE;
    return rc;
}
