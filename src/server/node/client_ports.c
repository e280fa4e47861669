/* SPDX-License-Identifier: Apache-2.0 */
/* AMQP 0-9-1 has the first listeners; the modules of the other protocols declare theirs. */
#include "server/node/client_ports.h"

#include "base/err.h"
#include "base/log.h"
#include "broker/control/administration.h"
#include "broker/limits/entry.h"
#include "broker/metadata/agreed.h"
#include "broker/node/life.h"
#include "broker/state/peers.h"
#include "io/tls_trust_store.h"
#include "proto/amqp091/conn.h"
#include "proto/amqp10/amqp10.h"
#include "proto/stream/rsp.h"
#include "server/node/default_ports.h"
#include "server/node/enabled_plugins.h"

#include <errno.h>

static const struct protocol_listeners amqp_listeners = {&amqp_protocol, .plain_key = "--port",
                                                         .tls_key = "listeners.ssl.default"};

/* The listeners of one row, in the same form for TCP and WebSocket. */
struct plan {
    const struct protocol_listeners *row;
    struct tcp_ports ports;
    struct port_rules rules;
    uint64_t plain_clients_max; /* These two count beside the limit of `ports`. */
    uint64_t tls_clients_max;
    struct socket_place plain_place;
    struct socket_place tls_place;
    const struct tls_settings *tls;
    const struct trust_store *trust_store; /* or NULL */
    const struct settings *at_start; /* NULL when an administrator has asked for the plugin. */
};

/* "tcp.listener" of the configuration wins over "tcp.ip" and "tcp.port". */
static void default_listener(struct listener_list *list, const char *address, uint32_t port)
{
    if (!list->is_configured)
        *list = (struct listener_list){.all = {{.address = address, .port = (uint16_t)port}},
                                       .count = 1};
}

static void plan_web(struct plan *plan, const struct web_ports *web)
{
    plan->ports = web->tcp;
    default_listener(&plan->ports.plain, web->http.address, web->http.port);
    if (web->http.tls_port != 0)
        default_listener(&plan->ports.tls, web->http.tls_address, web->http.tls_port);
    plan->plain_clients_max = web->http.clients_max;
    plan->tls_clients_max = web->http.tls_clients_max;
    plan->tls = &web->http.tls;
    plan->trust_store = NULL;
    plan->plain_place = web->http.place;
    plan->rules.websocket = web->websocket;
    plan->rules.websocket.subprotocols = plan->row->protocol->subprotocols;
    plan->rules.websocket.is_binary = plan->row->protocol->is_binary;
}

static struct plan plan_of(const struct protocol_listeners *row, const void *ports,
                           const void *configuration, const struct settings *settings,
                           const struct trust_store *store)
{
    struct plan plan = {.row = row,
                        .plain_clients_max = NO_LIMIT,
                        .tls_clients_max = NO_LIMIT,
                        .tls = &settings->tls,
                        .trust_store = settings_have_trust_store(settings) ? store : NULL};

    if (row->protocol->subprotocols)
        plan_web(&plan, ports);
    else
        plan.ports = *(const struct tcp_ports *)ports;
    plan.plain_place = socket_place_join(plan.plain_place, plan.ports.socket.place);
    plan.tls_place = socket_place_join(plan.tls->place, plan.ports.socket.place);
    plan.rules.settings = configuration;
    plan.rules.adopt = row->protocol == &amqp_protocol ? amqp10_adopt : NULL;
    plan.rules.socket = plan.ports.socket;
    plan.rules.tls_handshake_ms = settings->tls_handshake_ms;
    plan.rules.proxy = plan.ports.expects_proxy ? &settings->proxy : NULL;
    return plan;
}

/* Makes the plan with this number, from 0. False means that there are fewer. */
static bool plan_at(size_t number, const struct settings *settings, const struct trust_store *store,
                    struct plan *out)
{
    if (number == 0) {
        *out = plan_of(&amqp_listeners, &settings->amqp,
                       settings_of_protocol(settings, &amqp10_module.keys), settings, store);
        return true;
    }
    for (size_t i = 0; protocol_modules[i]; i++) {
        const char *configuration = settings->of_protocols[i];
        for (const struct protocol_listeners *row = protocol_modules[i]->listeners; row->protocol;
             row++)
            if (--number == 0) {
                *out = plan_of(row, configuration + row->ports, configuration, settings, store);
                return true;
            }
    }
    return false;
}

/* A second broker inherits the plugins of the machine's broker, which has their default ports. */
static bool starts_without(const struct plan *plan, uint16_t port)
{
    const char *key = plan->row->plain_key;

    return plan->at_start && plan->row->plugin && !plan->ports.plain.is_configured &&
           plan->ports.tls.count == 0 && default_port_give_up(plan->at_start, key, port, key);
}

static int open_listener(struct node *node, const struct plan *plan, const char *address,
                         uint16_t port, bool has_tls, struct lines *errors)
{
    const char *key = has_tls ? plan->row->tls_key : plan->row->plain_key;
    struct port_rules rules = plan->rules;
    struct tls_context *tls = NULL;
    char error[TLS_ERROR_MAX];
    int rc = has_tls ? tls_context_new_trusting(plan->tls, plan->trust_store, &tls, error) : 0;

    if (rc != 0) {
        lines_add(errors, "%.*s: %s", (int)(strrchr(key, '.') - key), key, error);
        return rc;
    }
    rules.clients_max =
        MIN(plan->ports.clients_max, has_tls ? plan->tls_clients_max : plan->plain_clients_max);
    rules.socket.place = has_tls ? plan->tls_place : plan->plain_place;
    address = socket_place_address(&rules.socket.place, address);
    rc = node_listen(node, address, port, plan->row->protocol, &rules, tls);
    if (rc == -EADDRINUSE && starts_without(plan, port))
        return 0;
    if (rc == -EADDRINUSE)
        lines_add(errors,
                  "port %u is taken: another broker or program listens on it (choose one with %s)",
                  port, key);
    else if (rc == -EINVAL)
        lines_add(errors, "'%s' is not an IP address", address);
    else if (rc != 0)
        lines_add(errors, "cannot listen on port %u: %s", port, err_text(rc));
    return rc;
}

/* Returns how many ports the protocol has. */
static uint32_t set_disabled(struct node *node, const struct protocol *protocol, bool is_disabled)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < node->port_count; i++)
        if (node->ports[i].protocol == protocol) {
            node->ports[i].is_disabled = is_disabled;
            count++;
        }
    return count;
}

/* A port is never removed, so the ones that a protocol has already are the first of its plan. */
static int enable(struct node *node, const struct settings *settings, const struct plan *plan,
                  struct lines *errors)
{
    uint32_t plain = plan->ports.plain.count;
    int rc = 0;

    for (uint32_t i = set_disabled(node, plan->row->protocol, false);
         i < plain + plan->ports.tls.count && rc == 0; i++) {
        const struct listener_setting *one =
            i < plain ? &plan->ports.plain.all[i] : &plan->ports.tls.all[i - plain];
        rc = open_listener(node, plan, one->address ? one->address : settings->address, one->port,
                           i >= plain, errors);
    }
    return rc;
}

static bool is_enabled(const struct protocol_listeners *row, plugin_set enabled)
{
    return !row->plugin || (enabled & plugin_of(str_from_c(row->plugin)));
}

/* In RabbitMQ this plugin alone demands certificates of clients, so it must not be passed over. */
static int refuse_trust_store(const struct settings *settings, plugin_set enabled,
                              struct lines *errors)
{
    if (settings_have_trust_store(settings) || !settings->tls.certificate_file ||
        !(enabled & plugin_of(STR("rabbitmq_trust_store"))))
        return 0;
    lines_add(errors, "the plugin rabbitmq_trust_store restricts who may connect over TLS: set "
                      "trust_store.directory, or disable it");
    return ERR_USAGE;
}

void client_ports_check(const struct settings *settings, plugin_set enabled,
                        struct listener_check *check)
{
    const struct trust_store store = {.directory = settings->trust_store};
    struct plan plan;

    if (settings->node.is_witness || refuse_trust_store(settings, enabled, check->errors) != 0)
        return;
    for (size_t number = 0; plan_at(number, settings, &store, &plan); number++) {
        const struct protocol_listeners *row = plan.row;
        uint32_t plain = plan.ports.plain.count;
        for (uint32_t i = 0; is_enabled(row, enabled) && i < plain + plan.ports.tls.count; i++) {
            const struct listener_setting *one =
                i < plain ? &plan.ports.plain.all[i] : &plan.ports.tls.all[i - plain];
            const struct socket_place *place = i < plain ? &plan.plain_place : &plan.tls_place;
            listener_check_add(
                check, i < plain ? row->protocol->name : row->protocol->tls_name,
                socket_place_address(place, one->address ? one->address : settings->address),
                one->port, place, i < plain ? NULL : plan.tls, plan.trust_store);
        }
    }
}

static int open_enabled(struct node *node, const struct settings *settings,
                        const struct trust_store *store, const char *plugins_file, bool is_start,
                        struct lines *errors)
{
    struct plan plan;
    plugin_set enabled;
    int rc = enabled_plugins_read(plugins_file, &enabled, errors);

    if (settings->node.is_witness)
        return rc;
    if (rc == 0)
        rc = refuse_trust_store(settings, enabled, errors);
    for (size_t number = 0; rc == 0 && plan_at(number, settings, store, &plan); number++) {
        plan.at_start = is_start ? settings : NULL;
        if (is_enabled(plan.row, enabled))
            rc = enable(node, settings, &plan, errors);
        else
            (void)set_disabled(node, plan.row->protocol, true);
    }
    return rc;
}

int client_ports_open(struct node *node, const struct settings *settings,
                      const struct trust_store *store, const char *plugins_file,
                      struct lines *errors)
{
    return open_enabled(node, settings, store, plugins_file, true, errors);
}

void client_ports_advertise(struct node *node)
{
    struct stream_endpoints endpoints;
    int rc;

    if (!node->agreed || agreed_is_alone(node->agreed))
        return;
    rsp_endpoints(node, &endpoints);
    rc = node_advertise(node, &endpoints);
    if (rc != 0)
        log_warn("cannot announce this node's version and stream ports to the cluster; retrying",
                 "error='%s'", err_text(rc));
}

int client_ports_follow(struct node *node, const struct settings *settings,
                        const struct trust_store *store, const char *plugins_file,
                        struct lines *errors)
{
    const struct connection_filter orphans = {.is_of_disabled_port = true, .spares_departed = true};
    int opened = open_enabled(node, settings, store, plugins_file, false, errors);
    int rc = listeners_update(node);
    uint64_t closed;

    if (rc == 0)
        rc = connections_end(node, &orphans, STR("its plugin was disabled"), 0, &closed);
    else
        lines_add(errors, "cannot listen: %s", err_text(rc));
    client_ports_advertise(node);
    return opened != 0 ? opened : rc;
}

void client_ports_refresh(struct node *node)
{
    for (uint32_t i = 0; i < node->port_count; i++)
        if (node->ports[i].tls)
            tls_context_refresh(node->ports[i].tls);
}
