/* SPDX-License-Identifier: Apache-2.0 */
/* One row for each port. */
#include "server/node/http_ports.h"

#include "admin/http/access_log.h"
#include "base/err.h"
#include "server/node/default_ports.h"

#include <errno.h>

static const struct {
    enum http_role role;
    const char *plugin;
    const char *what;
    const char *option;
    const char *key;
    uint16_t default_port;
} ports[] = {
    {HTTP_MANAGEMENT, "rabbitmq_management", "management", "--management-port",
     "management.tcp.port", 15672},
    {HTTP_METRICS, "rabbitmq_prometheus", "metrics", "--metrics-port", "prometheus.tcp.port",
     15692},
};

const struct http_setting *http_setting_of(const struct settings *settings, enum http_role role)
{
    switch (role) {
    case HTTP_MANAGEMENT:
        return &settings->management;
    case HTTP_METRICS:
        return &settings->metrics;
    case HTTP_TOOLS:
        break;
    }
    return NULL;
}

/* Its TLS context and its access log are still missing. */
static struct http_place place_of(const struct settings *settings,
                                  const struct http_setting *setting)
{
    const struct http_keep_alive legacy = {settings->legacy_keep_alive,
                                           settings->legacy_keep_alive};
    const struct http_keep_alive *keep_alive =
        setting == &settings->metrics      ? &settings->metrics_keep_alive
        : setting == &settings->management ? &settings->management_keep_alive
                                           : &legacy;

    return (struct http_place){
        .keep_alive = keep_alive->plain,
        .tls_keep_alive = keep_alive->tls,
        .address = setting->address ? setting->address : settings->address,
        .port = (uint16_t)setting->port,
        .is_only_tls = setting->is_only_tls,
        .tls_address = setting->tls_address ? setting->tls_address : settings->address,
        .tls_port = (uint16_t)setting->tls_port,
        .socket = setting->place,
        .tls_socket = setting->tls.place,
        .clients_max = MIN(setting->is_only_tls ? NO_LIMIT : setting->clients_max,
                           setting->has_tls ? setting->tls_clients_max : NO_LIMIT),
    };
}

static bool has_second(const struct settings *settings, size_t i)
{
    return ports[i].role == HTTP_MANAGEMENT && settings->has_second_management;
}

static void tell_started(struct http_numbers numbers, size_t i, const struct http_place *place)
{
    if (numbers.plain != 0)
        log_info("HTTP listener started", "for=%s address=%s port=%u", ports[i].what,
                 place->address ? place->address : "*", numbers.plain);
    if (numbers.tls != 0)
        log_info("HTTPS listener started", "for=%s address=%s port=%u", ports[i].what,
                 place->tls_address ? place->tls_address : "*", numbers.tls);
}

static int open_port(struct admin_server *server, const struct settings *settings, size_t i,
                     const struct http_setting *setting, struct lines *errors)
{
    bool is_second = admin_server_is_open(server, ports[i].role);
    char error[TLS_ERROR_MAX];
    struct http_place place = place_of(settings, setting);
    int rc = setting->has_tls ? tls_context_new(&setting->tls, &place.tls, error) : 0;

    if (rc != 0) {
        lines_add(errors, "TLS for %s: %s", ports[i].what, error);
        return rc;
    }
    if (settings->http_log_dir)
        rc = access_log_open(settings->http_log_dir, &place.access_log);
    if (rc != 0) {
        lines_add(errors, "cannot open the HTTP access log in '%s' (management.http_log_dir): %s",
                  settings->http_log_dir, err_text(rc));
        tls_context_free(place.tls);
        return rc;
    }
    if (ports[i].role == HTTP_METRICS)
        admin_server_set_metrics_rules(server, &settings->metrics_rules);
    rc = admin_server_listen(server, ports[i].role, &place, &settings->http_policy);
    if (rc == -EADDRINUSE && !setting->has_tls && place.port == ports[i].default_port &&
        default_port_give_up(settings, ports[i].key, place.port, ports[i].option))
        return 0;
    if (rc == -EADDRINUSE)
        lines_add(errors,
                  "port %u for %s is taken: another broker or program listens on it (choose one "
                  "with %s, or rabbitmq-plugins disable %s)",
                  place.is_only_tls ? place.tls_port : place.port, ports[i].what, ports[i].option,
                  ports[i].plugin);
    else if (rc != 0)
        lines_add(errors, "cannot listen for %s on %s:%u: %s", ports[i].what,
                  place.address ? place.address : "*", place.port, err_text(rc));
    else
        tell_started(is_second ? admin_server_second_numbers(server)
                               : admin_server_numbers(server, ports[i].role),
                     i, &place);
    return rc;
}

static int open_all_of(struct admin_server *server, const struct settings *settings, size_t i,
                       struct lines *errors)
{
    int rc = open_port(server, settings, i, http_setting_of(settings, ports[i].role), errors);

    if (rc == 0 && has_second(settings, i))
        rc = open_port(server, settings, i, &settings->second_management, errors);
    if (rc != 0)
        admin_server_close_port(server, ports[i].role);
    return rc;
}

int http_ports_follow(struct admin_server *server, const struct settings *settings,
                      plugin_set enabled, struct lines *errors)
{
    int rc = 0;

    for (size_t i = 0; i < ARRAY_LEN(ports) && rc == 0; i++) {
        bool is_open = admin_server_is_open(server, ports[i].role);
        bool is_wanted = (enabled & plugin_of(str_from_c(ports[i].plugin))) != 0;
        if (is_wanted && !is_open)
            rc = open_all_of(server, settings, i, errors);
        else if (is_open && !is_wanted)
            admin_server_close_port(server, ports[i].role);
    }
    return rc;
}

void http_ports_close(struct admin_server *server)
{
    for (size_t i = 0; i < ARRAY_LEN(ports); i++)
        admin_server_close_port(server, ports[i].role);
}

static void check_port(const struct settings *settings, size_t i,
                       const struct http_setting *setting, struct listener_check *check)
{
    struct http_place place = place_of(settings, setting);

    if (!place.is_only_tls)
        listener_check_add(check, ports[i].what, place.address, place.port, &place.socket, NULL,
                           NULL);
    if (setting->has_tls)
        listener_check_add(check, ports[i].what, place.tls_address, place.tls_port,
                           &place.tls_socket, &setting->tls, NULL);
}

void http_ports_check(const struct settings *settings, plugin_set enabled,
                      struct listener_check *check)
{
    for (size_t i = 0; i < ARRAY_LEN(ports); i++) {
        if (!(enabled & plugin_of(str_from_c(ports[i].plugin))))
            continue;
        check_port(settings, i, http_setting_of(settings, ports[i].role), check);
        if (has_second(settings, i))
            check_port(settings, i, &settings->second_management, check);
    }
}
