/* SPDX-License-Identifier: Apache-2.0 */
/* AMQP 1.0: its port for WebSocket, plugin and configuration keys. On TCP it shares the port of AMQP 0-9-1. */
#include "proto/amqp10/amqp10.h"

#include "proto/amqp10/conn.h"
#include "proto/port_keys.h"

const struct protocol web_amqp_protocol = {
    .name = "http/web-amqp",
    .tls_name = "https/web-amqp",
    .title = "AMQP 1.0 over WebSockets",
    .accept = amqp10_accept,
    .subprotocols = "amqp AMQPWSB10",
    .is_binary = true,
};

struct amqp10_configuration {
    struct amqp10_settings settings;
    struct web_ports web;
};

static const struct amqp10_configuration defaults = {
    .settings = {.sessions_max = 64,
                 .links_max = 256,
                 .permits_address_v1 = true,
                 .permits_undescribed_filters = true},
    .web = WEB_PORTS_DEFAULT(15678),
};

#define KEYS_STRUCT struct amqp10_configuration
#define KEYS_GROUP (&amqp10_module.keys)

STATIC_WORDS_RULE(amqp10_user, "guest or none (another user: anonymous_login_user)", "guest",
                  "none");

static const struct setting_key keys[] = {
    WORKS("session_max_per_connection", SETTING_NUMBER32, settings.sessions_max, 1, 32767),
    WORKS("link_max_per_session", SETTING_NUMBER32, settings.links_max, 1, 32767),
    WORKS("amqp1_0.default_vhost", SETTING_TEXT, settings.default_vhost, 0, 255),
    CHOICE("amqp1_0.default_user", settings.default_user, rule_amqp10_user),
    WORKS("deprecated_features.permit.amqp_address_v1", SETTING_BOOL, settings.permits_address_v1,
          0, 0),
    WORKS("deprecated_features.permit.amqp_filter_set_bug", SETTING_BOOL,
          settings.permits_undescribed_filters, 0, 0),
    WARNED("amqp1_0.protocol_strict_mode", "the checks of the protocol cannot be changed"),
    WARNED("amqp1_0.convert_amqp091_headers_to_app_props", "headers are always converted",
           .agrees = "true"),
    /* Without this conversion, consumers of RabbitMQ 3 read the headers x-amqp-1.0-*. */
    ENUM("amqp1_0.convert_app_props_to_amqp091_headers", settings.packs_sections,
         WORDS({"true", 0}, {"false", 1}, {"on", 0}, {"off", 1})),
    WEB_PORTS("web_amqp", web),
};

static const struct protocol_listeners listeners[] = {
    {&web_amqp_protocol, "rabbitmq_web_amqp", WEB_LISTENERS("web_amqp", web)},
    {.protocol = NULL},
};

const struct protocol_module amqp10_module = {
    .keys = {keys, ARRAY_LEN(keys), &defaults, sizeof defaults},
    .listeners = listeners,
    .labels = {"amqp10"},
};
