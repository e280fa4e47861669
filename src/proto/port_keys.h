/* SPDX-License-Identifier: Apache-2.0 */
/* The configuration keys that all listeners have, as rows for a table of keys. */
#ifndef TOKKI_PROTO_PORT_KEYS_H
#define TOKKI_PROTO_PORT_KEYS_H

#include "base/config/key_rows.h"
#include "proto/port_settings.h"

#define TLS_LOG "the levels of the log decide what is logged about TLS"

/* Directories and downloads of revocation lists, as rabbitmq.conf and as terms name them. */
#define REVOCATION_SOURCES(begin)                                                                  \
    ITEM(begin ".crl_sources.$", rule_crl_source), ITEM(begin ".crl_sources.$.path", rule_text),   \
        ITEM(begin ".crl_sources.$.timeout", rule_count),                                          \
        ITEM(begin ".crl_cache.$.internal.dir", rule_text),                                        \
        ITEM(begin ".crl_cache.$.internal.http", rule_count),                                      \
        GUARD(begin ".crl_cache*", "this Erlang module for revocation lists (use 'crl_sources')")

/* term_forms.c makes these of the binaries in advanced.config. No line of rabbitmq.conf can hold such bytes. */
#define DER_OPTIONS(begin)                                                                         \
    ITEM(begin ".cert.der", rule_text), ITEM(begin ".key.der", rule_text),                         \
        ITEM(begin ".cacerts.der", rule_text), ITEM(begin ".dh.der", rule_text)
#define NOT_DER "another form than a binary with DER in advanced.config"

/* Every port with TLS has these options. server/settings/tls_options.c reads them. */
#define TLS_OPTIONS(begin)                                                                         \
    ITEM(begin, rule_nothing), ITEM(begin ".cacertfile", rule_text),                               \
        ITEM(begin ".certfile", rule_text), ITEM(begin ".keyfile", rule_text),                     \
        ITEM(begin ".password", rule_any), ITEM(begin ".verify", rule_verify),                     \
        ITEM(begin ".fail_if_no_peer_cert", rule_flag),                                            \
        ITEM(begin ".versions.$", rule_tls_version), ITEM(begin ".ciphers.$", rule_text),          \
        ITEM(begin ".curves.$", rule_text), ITEM(begin ".depth", rule_count),                      \
        ITEM(begin ".dhfile", rule_text), ITEM(begin ".honor_cipher_order", rule_flag),            \
        ITEM(begin ".reuse_sessions", rule_flag), ITEM(begin ".crl_check", rule_crl_check),        \
        ITEM(begin ".crl_file", rule_text), DER_OPTIONS(begin), GUARD(begin ".cert", NOT_DER),     \
        GUARD(begin ".key*", NOT_DER), GUARD(begin ".dh", NOT_DER),                                \
        GUARD(begin ".cacerts*", NOT_DER), REVOCATION_SOURCES(begin),                              \
        ITEM(begin ".ifaddr", rule_text), ITEM(begin ".ifaddr.addr", rule_text),                   \
        REST_OF_IFADDR(begin), ITEM(begin ".bind_to_device", rule_text),                           \
        ITEM(begin ".netns", rule_text), ITEM(begin ".eccs.$", rule_text),                         \
        ITEM(begin ".supported_groups.$", rule_text),                                              \
        WARNED(begin ".handshake_timeout", "'ssl_handshake_timeout' is the time for TLS"),         \
        ITEM(begin ".session_tickets", rule_text), TUNING(begin ".middlebox_comp_mode"),           \
        TUNING(begin ".padding_check"), TUNING(begin ".beast_mitigation"),                         \
        TUNING(begin ".max_handshake_size"), TUNING(begin ".psk_identity"),                        \
        TUNING(begin ".hibernate_after"), TUNING(begin ".honor_ecc_order"),                        \
        WARNED(begin ".client_renegotiation", "clients may never renegotiate"),                    \
        TUNING(begin ".secure_renegotiate"), TUNING(begin ".bypass_pem_cache"),                    \
        WARNED(begin ".log_alert", TLS_LOG, .agrees = "true"),                                     \
        WARNED(begin ".log_level", TLS_LOG, .agrees = "notice")

/* Besides "ip", these options of Erlang's sockets decide where a listener can be reached. Each list of options needs them. */
#define SOCKET_PLACES(begin, field)                                                                \
    WORKS(begin ".ifaddr", SETTING_TEXT, field.address, 0, 0),                                     \
        WORKS(begin ".ifaddr.addr", SETTING_TEXT, field.address, 0, 0),                            \
        WORKS(begin ".bind_to_device", SETTING_TEXT, field.device, 0, 0),                          \
        WORKS(begin ".netns", SETTING_TEXT, field.namespace_file, 0, 0), REST_OF_IFADDR(begin)
#define REST_OF_IFADDR(begin)                                                                      \
    TUNING(begin ".ifaddr.family"),                                                                \
        GUARD(begin ".ifaddr.*", "a port or scope in 'ifaddr' (name the port with the listener)",  \
              .members = "port")

/* The options of Erlang's sockets that do not decide who can connect. */
#define SOCKET_TUNING                                                                              \
    ".active .binary .buffer .debug .delay_send .deliver .exclusiveaddruse "                       \
    ".exit_on_close .fd .header .high_msgq_watermark .high_watermark .inet "                       \
    ".inet6 .inet_backend .ipv6_v6only .linger .linger.timeout "                                   \
    ".low_msgq_watermark .low_watermark .mode .nopush .packet .packet_size "                       \
    ".port .raw .read_ahead .reuseaddr .reuseport .reuseport_lb "                                  \
    ".send_timeout_close .show_econnreset .tclass .ttl"
#define ACCEPTORS "acceptors.tcp acceptors.ssl tcp_acceptors ssl_acceptors acceptors conns_sups"

/* `field` is a struct socket_options. The rest tunes Erlang's driver for sockets. */
#define LISTEN_OPTIONS(begin, field)                                                               \
    WORKS(begin ".backlog", SETTING_NUMBER32, field.backlog, 0, INT32_MAX),                        \
        WORKS(begin ".sndbuf", SETTING_NUMBER32, field.send_bytes, 0, INT32_MAX),                  \
        WORKS(begin ".recbuf", SETTING_NUMBER32, field.receive_bytes, 0, INT32_MAX),               \
        WORKS(begin ".send_timeout", SETTING_NUMBER32, field.send_timeout_ms, 0, INT32_MAX,        \
              WORDS({"infinity", 0})),                                                             \
        WORKS(begin ".tos", SETTING_NUMBER32, field.type_of_service, 0, INT32_MAX),                \
        WORKS(begin ".priority", SETTING_NUMBER32, field.priority, 0, INT32_MAX),                  \
        ENUM(begin ".nodelay", field.delays,                                                       \
             WORDS({"true", 0}, {"false", 1}, {"on", 0}, {"off", 1})),                             \
        WORKS(begin ".keepalive", SETTING_BOOL, field.keeps_alive, 0, 0),                          \
        WORKS(begin ".dontroute", SETTING_BOOL, field.avoids_routers, 0, 0),                       \
        WARNED(begin ".linger.on",                                                                 \
               "a connection is closed without a reset, so that its last frames arrive"),          \
        WARNED(begin ".max_connections", "it is not a socket option; use connection_max",          \
               .agrees = "infinity"),                                                              \
        WORKS(begin ".ip", SETTING_TEXT, field.place.address, 0, 0),                               \
        SOCKET_PLACES(begin, field.place),                                                         \
        TUNING(begin "*", .members = SOCKET_TUNING, .may_restrict = true)

/* The listeners of a plugin: `field` is a struct tcp_ports. */
#define PORT_RULES(begin, field)                                                                   \
    WORKS(begin ".proxy_protocol", SETTING_BOOL, field.expects_proxy, 0, 0),                       \
        WORKS(begin ".max_connections", SETTING_LIMIT, field.clients_max, 0, SIZE_MAX_BYTES),      \
        TUNING(begin ".num_*", .members = ACCEPTORS)
#define TCP_PORTS(begin, field)                                                                    \
    WORKS(begin ".listeners.tcp", SETTING_LISTENER, field.plain, 0, 0),                            \
        WORKS(begin ".listeners.tcp.$", SETTING_LISTENER, field.plain, 0, 0),                      \
        WORKS(begin ".tcp_listeners*", SETTING_LISTENER, field.plain, 0, 0),                       \
        WORKS(begin ".listeners.ssl", SETTING_LISTENER, field.tls, 0, 0),                          \
        WORKS(begin ".listeners.ssl.$", SETTING_LISTENER, field.tls, 0, 0),                        \
        WORKS(begin ".ssl_listeners*", SETTING_LISTENER, field.tls, 0, 0),                         \
        LISTEN_OPTIONS(begin ".tcp_listen_options", field.socket), PORT_RULES(begin, field)

#define WEB_TIMEOUTS                                                                               \
    "the time for the login includes the HTTP request, and ws_opts.idle_timeout counts after it"
#define WEB_REQUEST_LIMIT(begin, last, field)                                                      \
    WORKS(begin ".cowboy_opts." last, SETTING_NUMBER32, field, 0, UINT32_MAX)

/* The same for a struct web_ports. */
#define WEB_PORTS(begin, field)                                                                    \
    WORKS(begin ".tcp.port", SETTING_NUMBER32, field.http.port, 0, 65535),                         \
        WORKS(begin ".port", SETTING_NUMBER32, field.http.port, 0, 65535),                         \
        WORKS(begin ".tcp.ip", SETTING_TEXT, field.http.address, 0, 0),                            \
        WORKS(begin ".tcp.listener", SETTING_LISTENER, field.tcp.plain, 0, 0),                     \
        WORKS(begin ".ssl.port", SETTING_NUMBER32, field.http.tls_port, 1, 65535),                 \
        WORKS(begin ".ssl.ip", SETTING_TEXT, field.http.tls_address, 0, 0),                        \
        WORKS(begin ".ssl.listener", SETTING_LISTENER, field.tcp.tls, 0, 0),                       \
        WORKS(begin ".ws_path", SETTING_TEXT, field.websocket.path, 0, 0),                         \
        WORKS(begin ".allow_origins*", SETTING_WORDS, field.websocket.origins, 0, 0),              \
        WORKS(begin ".ws_opts.max_frame_size", SETTING_LIMIT, field.websocket.message_max_bytes,   \
              1, SIZE_MAX_BYTES),                                                                  \
        WORKS(begin ".ws_opts.idle_timeout", SETTING_LIMIT, field.websocket.idle_ms, 100,          \
              UINT32_MAX),                                                                         \
        WEB_REQUEST_LIMIT(begin, "max_request_line_length", field.websocket.request.line),         \
        WEB_REQUEST_LIMIT(begin, "max_headers", field.websocket.request.headers),                  \
        WEB_REQUEST_LIMIT(begin, "max_header_name_length", field.websocket.request.header_name),   \
        WEB_REQUEST_LIMIT(begin, "max_header_value_length", field.websocket.request.header_value), \
        WORKS(begin ".ws_opts.compress", SETTING_BOOL, field.websocket.compresses, 0, 0),          \
        WARNED(begin ".cowboy_opts.timeout", WEB_TIMEOUTS),                                        \
        WARNED(begin ".cowboy_opts.idle_timeout", WEB_TIMEOUTS),                                   \
        TUNING(begin ".cowboy_opts.*",                                                             \
               .members =                                                                          \
                   "max_empty_lines max_keepalive compress inactivity_timeout request_timeout"),   \
        WORKS(begin ".tcp.backlog", SETTING_NUMBER32, field.tcp.socket.backlog, 0, INT32_MAX),     \
        WORKS(begin ".ssl.backlog", SETTING_NUMBER32, field.tcp.socket.backlog, 0, INT32_MAX),     \
        WORKS(begin ".tcp.max_connections", SETTING_LIMIT, field.http.clients_max, 0,              \
              SIZE_MAX_BYTES),                                                                     \
        WORKS(begin ".ssl.max_connections", SETTING_LIMIT, field.http.tls_clients_max, 0,          \
              SIZE_MAX_BYTES),                                                                     \
        SOCKET_PLACES(begin ".tcp", field.http.place), TLS_OPTIONS(begin ".ssl"),                  \
        PORT_RULES(begin, field.tcp), TERMS(begin ".tcp.*", "rabbitmq_" begin ".tcp_config.*"),    \
        TERMS(begin ".ssl.*", "rabbitmq_" begin ".ssl_config.*"),                                  \
        TERMS(begin ".tcp.listener", "rabbitmq_" begin ".tcp_config"),                             \
        TERMS(begin ".ssl.listener", "rabbitmq_" begin ".ssl_config"),                             \
        TERMS(begin ".ws_opts.*", "rabbitmq_" begin ".cowboy_ws_opts.*"),                          \
        TUNING(begin ".use_file_handle_cache")

#endif
