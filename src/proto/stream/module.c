/* SPDX-License-Identifier: Apache-2.0 */
/* The stream protocol: its names, port, plugin and configuration keys. */
#include "proto/stream/rsp.h"

#include "proto/stream/conn.h"
#include "proto/port_keys.h"

const struct protocol rsp_protocol = {
    .name = "stream",
    .tls_name = "stream/ssl",
    .title = "stream",
    .accept = rsp_accept,
};

struct rsp_configuration {
    struct rsp_settings settings;
    struct tcp_ports tcp;
};

static const struct rsp_configuration defaults = {
    .settings = {.frame_max = 1U << 20,
                 .frame_max_before_login = 65536,
                 .heartbeat_s = 60,
                 .login_timeout_ms = 10000,
                 .answer_timeout_ms = 60000,
                 .credits = 50000,
                 .credits_to_unblock = 12500,
                 .plain_batch_max_bytes = 64U << 20},
    .tcp = TCP_PORTS_DEFAULT(5552),
};

#define KEYS_STRUCT struct rsp_configuration
#define KEYS_GROUP (&rsp_module.keys)

static const struct setting_key keys[] = {
    TCP_PORTS("stream", tcp),
    WORKS("stream.advertised_host", SETTING_TEXT, settings.advertised_host, 0, 255),
    WORKS("stream.advertised_tls_host", SETTING_TEXT, settings.advertised_tls_host, 0, 255),
    WORKS("stream.advertised_port", SETTING_NUMBER32, settings.advertised_port, 1, 65535),
    WORKS("stream.advertised_tls_port", SETTING_NUMBER32, settings.advertised_tls_port, 1, 65535),
    WORKS("stream.frame_max", SETTING_BYTES32, settings.frame_max, 0, 536870912),
    WORKS("stream.initial_frame_max", SETTING_BYTES32, settings.frame_max_before_login, 512,
          1048576),
    WORKS("stream.heartbeat", SETTING_NUMBER32, settings.heartbeat_s, 0, 65535),
    WORKS("stream.connection_negotiation_step_timeout", SETTING_NUMBER32, settings.login_timeout_ms,
          1, 3600000),
    WORKS("stream.request_timeout", SETTING_NUMBER32, settings.answer_timeout_ms, 1, 3600000),
    WORKS("stream.initial_credits", SETTING_NUMBER32, settings.credits, 1, 100000000),
    WORKS("stream.credits_required_for_unblocking", SETTING_NUMBER32, settings.credits_to_unblock,
          0, 100000000),
    WORKS("stream.max_uncompressed_sub_entry_batch_size", SETTING_BYTES32,
          settings.plain_batch_max_bytes, 1, UINT32_MAX),
    TUNING("stream.ssl_cert_login"), /* the mechanism EXTERNAL does that */
    TUNING("stream.replication.*",
           .members = "address_family port_range port_range.min port_range.max "
                      "replica_ip_address_family"), /* replicas use the links between nodes */
    TERMS("stream.replication.*", "osiris.*"),
    TUNING("stream.port_range*", .members = ".min .max"),
    TUNING("stream.read_ahead*", .members = "_limit"),
};

static const struct protocol_listeners listeners[] = {
    {&rsp_protocol, "rabbitmq_stream", TCP_LISTENERS("stream", tcp)},
    {.protocol = NULL},
};

const struct protocol_module rsp_module = {
    .keys = {keys, ARRAY_LEN(keys), &defaults, sizeof defaults},
    .listeners = listeners,
    .labels = {"stream"},
};
