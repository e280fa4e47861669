/* SPDX-License-Identifier: Apache-2.0 */
/* As in RabbitMQ, a plugin with TLS has a plain port only if the configuration names one. */
#include "server/settings/http_listeners.h"

#include "server/settings/tls_options.h"

#include <stdlib.h>

#define MANAGEMENT_PORT 15672U

static const char *text_of(const struct settings *settings, struct str name)
{
    const struct config_item *item = setting_item_find(&settings->items, name);
    return item ? item->value.data : NULL;
}

static uint32_t port_of(const char *text)
{
    return text ? (uint32_t)strtoul(text, NULL, 10) : MANAGEMENT_PORT;
}

static bool has(const struct settings *settings, struct str name)
{
    return text_of(settings, name) != NULL;
}

static bool has_modern_tls(const struct settings *settings)
{
    return has(settings, STR("management.ssl.port")) || settings->management.tls.certificate_file;
}

/* An option or a variable is meant to replace the plain port, whichever key a file has for it. */
static bool has_modern_plain_in_file(const struct settings *settings)
{
    const struct config_item *port =
        setting_item_find(&settings->items, STR("management.tcp.port"));

    return port && port->line > 0;
}

/* The listener that management.listener.* describes. With `ssl`, its port and address are those for TLS. */
static void describe_legacy(struct settings *settings, bool has_tls)
{
    struct http_setting *legacy = &settings->second_management;
    const char *address = text_of(settings, STR("management.listener.ip"));

    legacy->has_tls = legacy->is_only_tls = has_tls;
    legacy->port = legacy->tls_port = port_of(text_of(settings, STR("management.listener.port")));
    legacy->address = address;
    legacy->tls.place = socket_place_join(legacy->tls.place, legacy->place);
    legacy->tls_address =
        address ? address : text_of(settings, STR("management.listener.ssl_opts.ip"));
    legacy->clients_max = legacy->tls_clients_max = NO_LIMIT;
}

/* The keys of both families have written the same fields. */
static void keep_modern_plain(struct settings *settings)
{
    settings->management.port = port_of(text_of(settings, STR("management.tcp.port")));
    settings->management.address = text_of(settings, STR("management.tcp.ip"));
}

static void take_legacy_as_tls(struct settings *settings)
{
    struct http_setting *management = &settings->management;
    const struct http_setting *legacy = &settings->second_management;

    keep_modern_plain(settings);
    management->has_tls = true;
    management->tls = legacy->tls;
    management->tls_port = legacy->tls_port;
    management->tls_address = legacy->tls_address;
    management->is_only_tls = !has(settings, STR("management.tcp.port"));
}

/* RabbitMQ opens the legacy listener beside one other listener, but not beside two. Returns why it stays closed, or NULL. */
static const char *take_legacy_as_second(struct settings *settings)
{
    struct http_setting *management = &settings->management;
    struct http_setting *legacy = &settings->second_management;
    /* Up to 0.8 the two plain families were one listener, with the last port and the last address. Who relies on that
     * port keeps it, and no port opens on more addresses than it did. */
    bool was_open = !legacy->has_tls && management->port == legacy->port;
    const char *shared_address = legacy->has_tls ? NULL : management->address;
    uint32_t taken;

    keep_modern_plain(settings);
    if (!management->address)
        management->address = shared_address;
    if (!legacy->address)
        legacy->address = shared_address;
    if (management->has_tls && has_modern_plain_in_file(settings) && !was_open)
        return "management.tcp.* and management.ssl.* are both set";
    taken = legacy->has_tls ? management->tls_port : management->port;
    if (legacy->port != 0 && legacy->port == taken)
        return "another listener of the management API has its port";
    settings->has_second_management = true;
    return NULL;
}

/* Returns whether the legacy listener, if there is one, is a port of `management` itself. */
static bool take_management(struct settings *settings, bool has_legacy_tls)
{
    struct http_setting *management = &settings->management;
    bool has_legacy_plain = !has_legacy_tls && has(settings, STR("management.listener.port"));
    const char *reason;

    management->has_tls = has_modern_tls(settings);
    management->is_only_tls =
        management->has_tls && !has_legacy_plain && !has(settings, STR("management.tcp.port"));
    describe_legacy(settings, has_legacy_tls);
    if (has_legacy_tls && !management->has_tls) {
        take_legacy_as_tls(settings);
        return true;
    }
    if (!has_legacy_tls && !(has_legacy_plain && has_modern_plain_in_file(settings)))
        return true;
    /* Two families that name one plain port describe one listener. */
    if (has_legacy_plain && settings->second_management.port != 0 &&
        settings->second_management.port == port_of(text_of(settings, STR("management.tcp.port"))))
        return true;
    reason = take_legacy_as_second(settings);
    if (reason)
        config_warn(&settings->items, "'management.listener.*' has no effect, because %s", reason);
    return false;
}

static void take_metrics(struct settings *settings)
{
    struct http_setting *metrics = &settings->metrics;
    const struct listener_list *listener = &metrics->listener;

    metrics->has_tls =
        metrics->tls.certificate_file || text_of(settings, STR("prometheus.ssl.port"));
    metrics->is_only_tls = metrics->has_tls && !text_of(settings, STR("prometheus.tcp.port"));
    if (!listener->is_configured)
        return;
    metrics->is_only_tls = listener->count == 0;
    if (listener->count > 0)
        metrics->port = listener->all[0].port;
    if (listener->count > 0 && listener->all[0].address)
        metrics->address = listener->all[0].address;
}

static void take_legacy_keep_alive(const struct keep_alive_rules *legacy,
                                   struct keep_alive_rules *rules)
{
    if (legacy->idle_ms != 0)
        rules->idle_ms = legacy->idle_ms;
    if (legacy->request_ms != 0)
        rules->request_ms = legacy->request_ms;
    if (legacy->inactivity_ms != 0)
        rules->inactivity_ms = legacy->inactivity_ms;
    if (legacy->requests_max != 0)
        rules->requests_max = legacy->requests_max;
    if (keep_alive_memory_bytes(legacy) > keep_alive_memory_bytes(rules))
        rules->head = legacy->head;
    rules->never_compresses |= legacy->never_compresses;
}

/* "mq", "/mq" and "/mq/" are the same prefix, and "/" is none. */
static const char *normalize_prefix(struct arena *arena, const char *written)
{
    struct str prefix = str_from_c(written ? written + strspn(written, "/") : "");

    while (prefix.len > 0 && prefix.data[prefix.len - 1] == '/')
        prefix.len--;
    return prefix.len > 0 ? arena_print(arena, "/%.*s", STR_ARG(prefix)).data : NULL;
}

static void follow_places(struct http_setting *setting)
{
    setting->address = socket_place_address(&setting->place, setting->address);
    setting->tls_address = socket_place_address(&setting->tls.place, setting->tls_address);
}

void http_listeners_take(struct settings *settings)
{
    struct http_keep_alive *keep_alive = &settings->management_keep_alive;
    bool has_legacy_tls = tls_options_are_legacy(settings);

    if (str_has_word(STR("none undefined"), str_from_c(settings->http_log_dir)))
        settings->http_log_dir = NULL;
    settings->http_policy.path_prefix =
        normalize_prefix(&settings->items.arena, settings->http_policy.path_prefix);
    take_metrics(settings);
    if (take_management(settings, has_legacy_tls))
        take_legacy_keep_alive(&settings->legacy_keep_alive,
                               has_legacy_tls ? &keep_alive->tls : &keep_alive->plain);
    if (!has_legacy_tls && !settings->has_second_management)
        settings->management.place =
            socket_place_join(settings->management.place, settings->second_management.place);
    follow_places(&settings->management);
    follow_places(&settings->second_management);
    follow_places(&settings->metrics);
}
