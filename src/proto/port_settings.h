/* SPDX-License-Identifier: Apache-2.0 */
/* What the configuration says about the listeners of a protocol. */
#ifndef TOKKI_MAIN_PORT_SETTINGS_H
#define TOKKI_MAIN_PORT_SETTINGS_H

#include "core/limits.h"
#include "io/socket_options.h"
#include "io/tls.h"
#include "io/websocket_handshake.h"

#define LISTENERS_MAX 8

struct listener_setting {
    struct str key;      /* that of the configuration: the same key again replaces it */
    const char *address; /* NULL: all, unless `address` of the settings is set */
    uint16_t port;
};

struct listener_list {
    struct listener_setting all[LISTENERS_MAX];
    uint32_t count;
    bool is_configured;
};

/* Of a port for HTTP. */
struct http_setting {
    const char *address;       /* NULL: `address` of the settings */
    uint32_t port;             /* 0: any */
    struct socket_place place; /* It is that of the plain port; `tls` has its own. */
    const char *tls_address;
    uint32_t tls_port;
    struct tls_settings tls;
    bool has_tls;     /* a port for it is configured */
    bool is_only_tls; /* there is no plain one */
    uint64_t clients_max;
    uint64_t tls_clients_max;
    /* For the management and metrics ports only, it takes the place of `address` and `port`. */
    struct listener_list listener;
};
#define HTTP_SETTING_DEFAULT(number, tls_number)                                                   \
    {                                                                                              \
        .port = (number), .tls_port = (tls_number), .clients_max = NO_LIMIT,                       \
        .tls_clients_max = NO_LIMIT                                                                \
    }

/* Of a protocol on TCP. Its TLS listeners use ssl_options. */
struct tcp_ports {
    struct listener_list plain;
    struct listener_list tls;
    uint64_t clients_max; /* of each listener */
    struct socket_options socket;
    bool expects_proxy;
};
#define TCP_PORTS_DEFAULT(number)                                                                  \
    {                                                                                              \
        .plain = {.all = {{.port = (number)}}, .count = 1}, .clients_max = NO_LIMIT                \
    }

/* Of a protocol on WebSocket. */
struct web_ports {
    struct tcp_ports tcp;
    struct http_setting http;
    struct websocket_rules websocket;
};
#define WEB_PORTS_DEFAULT(number)                                                                  \
    {                                                                                              \
        .tcp = {.clients_max = NO_LIMIT}, .http = HTTP_SETTING_DEFAULT(number, 0), .websocket = {  \
            .path = "/ws",                                                                         \
            .message_max_bytes = NO_LIMIT,                                                         \
            .idle_ms = 60000,                                                                      \
            .compresses = true                                                                     \
        }                                                                                          \
    }

#endif
