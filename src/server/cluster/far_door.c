/* SPDX-License-Identifier: Apache-2.0 */
/* RabbitMQ has this port for nodes and tools, 20000 above that of AMQP. */
#include "server/cluster/far_door.h"

#include "admin/server/server.h"
#include "base/err.h"
#include "cluster/net/authority.h"
#include "server/config/environment.h"
#include "server/settings/settings_keys.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

static bool equip(void *context, struct ssl_ctx_st *ssl)
{
    bool is_good = authority_equip(context, ssl);

    if (!is_good)
        log_error("remote CLI tools cannot reach this node; check the OpenSSL installation and "
                  "restart the node",
                  "error='OpenSSL cannot derive a certificate from the cookie'%s", "");
    return is_good;
}

/* Does the configuration give the usual port to a listener of any protocol? */
static bool gives_usual_port_away(const struct settings *settings)
{
    for (size_t i = 0; i < settings->items.count; i++) {
        const struct config_item *item = &settings->items.all[i];
        const struct setting_key *key = setting_key_find(item->key);
        const char *colon = strrchr(item->value.data, ':');
        bool is_port =
            key && (key->type == SETTING_LISTENER ||
                    fnmatch("@(management|prometheus|web_*)*.port", key->name, FNM_EXTMATCH) == 0);
        if (is_port && strtoul(colon ? colon + 1 : item->value.data, NULL, 10) == DOOR_USUAL_PORT)
            return true;
    }
    return false;
}

/* A node with only TLS has RabbitMQ's default. One with an unusual plain port may be a machine's second, and must not take that
 * from the first. */
uint16_t far_door_port(const struct settings *settings)
{
    const struct listener_list *plain = &settings->amqp.plain;
    uint32_t amqp = plain->count > 0 ? plain->all[0].port : 0;
    uint32_t above = amqp + DISTRIBUTION_PORT_ABOVE_AMQP;

    if (settings->far_tools.first != 0)
        return (uint16_t)settings->far_tools.first;
    if (plain->count == 0)
        return gives_usual_port_away(settings) ? 0 : DOOR_USUAL_PORT;
    return amqp != 0 && above <= UINT16_MAX ? (uint16_t)above : 0;
}

static const char *address_of(const struct settings *settings)
{
    const char *named = settings->far_tools.address;

    if (!named || str_has_word(STR("any undefined"), str_from_c(named)))
        return settings->address;
    return strcmp(named, "loopback") == 0 ? "127.0.0.1" : named;
}

static int open_port(const struct settings *settings, uint32_t port, struct door **out)
{
    const char *address = address_of(settings);
    uint32_t last = MAX(port, settings->far_tools.last);
    int rc;

    while ((rc = door_open(address, (uint16_t)port, out)) == -EADDRINUSE && port < last)
        port++;
    if (rc == 0)
        log_info("listener for cluster nodes and remote CLI tools started", "address=%s port=%u",
                 address ? address : "*", port);
    else
        log_warn("cannot listen on the distribution port; other nodes and remote CLI tools cannot "
                 "reach this node. Free the port or set RABBITMQ_DIST_PORT, and restart the node",
                 "port=%u error='%s'", port, err_text(rc));
    return rc;
}

struct door *far_door_open(struct admin_server *server, const struct settings *settings,
                           struct cookie *cookie)
{
    uint16_t port = far_door_port(settings);
    char error[COOKIE_ERROR_MAX];
    struct door *door;

    if (port == 0) {
        log_info("this node has no distribution port; set RABBITMQ_DIST_PORT if other nodes or "
                 "remote CLI tools are to reach it",
                 "%s", "");
        return NULL;
    }
    if (cookie_of_node(environment_value("ERLANG_COOKIE"), cookie, error) != 0) {
        log_warn("remote CLI tools cannot reach this node; correct the Erlang cookie and restart "
                 "the node",
                 "error=\"%s\"", error);
        return NULL;
    }
    if (open_port(settings, port, &door) != 0)
        return NULL;
    admin_server_open_far(server, address_of(settings), door_port(door),
                          tls_context_new_late(equip, cookie));
    door_set_tools(door, admin_server_admit, server);
    return door;
}

static bool needs_port_mapper(const struct settings *settings, uint16_t port)
{
    return port != DOOR_USUAL_PORT && settings->far_tools.has_port_mapper;
}

static const char *port_mapper_address(const struct settings *settings, char text[ADDRESS_TEXT_MAX])
{
    const char *named = getenv("ERL_EPMD_ADDRESS"); /* a list, of which the first counts */
    size_t len = named ? strcspn(named, ", ") : 0;

    if (len == 0)
        return address_of(settings);
    (void)snprintf(text, ADDRESS_TEXT_MAX, "%.*s", (int)len, named);
    return text;
}

struct port_mapper *far_door_announce(const struct door *door, const struct settings *settings,
                                      const char *node_name)
{
    char text[ADDRESS_TEXT_MAX];

    if (!door || !needs_port_mapper(settings, door_port(door)))
        return NULL;
    return port_mapper_start(node_name, port_mapper_address(settings, text), door_port(door));
}

/* Both ports are opened before all others, so they take them away from any other listener. */
void far_door_check(const struct settings *settings, struct arena *arena,
                    struct listener_check *check)
{
    uint16_t port = far_door_port(settings);

    if (port == 0)
        return;
    listener_check_add(check, "distribution.listener", address_of(settings), port, NULL, NULL,
                       NULL);
    if (needs_port_mapper(settings, port))
        listener_check_reserve(check, "the port mapper (tokkimq.port_mapper)",
                               port_mapper_address(settings, arena_take(arena, ADDRESS_TEXT_MAX)),
                               port_mapper_port());
}
