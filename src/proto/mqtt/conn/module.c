/* SPDX-License-Identifier: Apache-2.0 */
/* MQTT: its names, ports, plugins and configuration keys. */
#include "proto/mqtt/conn/mqtt.h"

#include "proto/mqtt/conn/conn.h"
#include "proto/port_keys.h"

const struct protocol mqtt_protocol = {
    .name = "mqtt", .tls_name = "mqtt/ssl", .title = "MQTT", .accept = mqtt_accept};

const struct protocol web_mqtt_protocol = {
    .name = "http/web-mqtt",
    .tls_name = "https/web-mqtt",
    .title = "Web MQTT",
    .accept = mqtt_accept,
    .subprotocols = "mqtt mqttv3.1",
    .is_binary = true,
};

struct mqtt_configuration {
    struct mqtt_settings settings;
    struct tcp_ports tcp;
    struct web_ports web;
};

static const struct mqtt_configuration defaults = {
    .settings = {.vhost = "/",
                 .exchange = "amq.topic",
                 .san_type = TLS_SAN_DNS,
                 .session_expiry_max_s = 86400,
                 .prefetch = 10,
                 .qos0_backlog_max = 100000,
                 .connect_max_bytes = 65536,
                 .aliases_max = 16,
                 .login_timeout_ms = 10000,
                 .sys_interval_s = 10,
                 .retained_max_bytes = 64U << 20,
                 .sessions_max_bytes = 256U << 20,
                 .keeps_retained = true,
                 .allows_anonymous = true,
                 .disconnects_unauthorized = true},
    .tcp = TCP_PORTS_DEFAULT(1883),
    .web = WEB_PORTS_DEFAULT(15675),
};

#define KEYS_STRUCT struct mqtt_configuration
#define KEYS_GROUP (&mqtt_module.keys)

static const struct setting_key keys[] = {
    TCP_PORTS("mqtt", tcp),
    WEB_PORTS("web_mqtt", web),
    WORKS("mqtt.vhost", SETTING_TEXT, settings.vhost, 0, 255),
    WORKS("mqtt.exchange", SETTING_TEXT, settings.exchange, 0, 255),
    WORKS("mqtt.allow_anonymous", SETTING_BOOL, settings.allows_anonymous, 0, 0),
    WORKS("mqtt.default_user", SETTING_TEXT, settings.default_user, 0, 255),
    WORKS("mqtt.default_pass", SETTING_TEXT, settings.default_password, 0, 0),
    WORKS("mqtt.ignore_colons_in_username", SETTING_BOOL, settings.ignores_colons, 0, 0),
    WORKS("mqtt.login_timeout", SETTING_NUMBER32, settings.login_timeout_ms, 1, UINT32_MAX),
    WORKS("mqtt.disconnect_on_unauthorized", SETTING_BOOL, settings.disconnects_unauthorized, 0, 0),
    WORKS("mqtt.ssl_cert_login", SETTING_BOOL, settings.has_certificate_login, 0, 0),
    ENUM("mqtt.ssl_cert_client_id_from", settings.client_id_from,
         WORDS({"distinguished_name", MQTT_ID_FROM_SUBJECT},
               {"subject_alternative_name", MQTT_ID_FROM_SAN})),
    ENUM("mqtt.ssl_cert_login_san_type", settings.san_type,
         WORDS({"dns", TLS_SAN_DNS}, {"ip", TLS_SAN_IP}, {"email", TLS_SAN_EMAIL},
               {"uri", TLS_SAN_URI}, {"other_name", TLS_SAN_OTHER})),
    WORKS("mqtt.ssl_cert_login_san_index", SETTING_NUMBER32, settings.san_index, 0, 255),
    WORKS("mqtt.max_session_expiry_interval_seconds", SETTING_NUMBER32,
          settings.session_expiry_max_s, 0, MQTT_NEVER, WORDS({"infinity", MQTT_NEVER})),
    WORKS("mqtt.subscription_ttl", SETTING_NUMBER, settings.subscription_ttl_ms, 1,
          MQTT_NEVER * 1000ULL,
          WORDS({"undefined", MQTT_NEVER * 1000ULL}, {"infinity", MQTT_NEVER * 1000ULL})),
    ENUM("mqtt.durable_queue_type", settings.has_quorum_queues,
         WORDS({"classic", false}, {"quorum", true})),
    WORKS("mqtt.prefetch", SETTING_NUMBER32, settings.prefetch, 0, 65535),
    WORKS("mqtt.mailbox_soft_limit", SETTING_NUMBER32, settings.qos0_backlog_max, 0, INT32_MAX),
    WORKS("mqtt.max_packet_size_unauthenticated", SETTING_BYTES32, settings.connect_max_bytes, 1,
          268435455),
    WORKS("mqtt.max_packet_size_authenticated", SETTING_BYTES32, settings.packet_max_bytes, 1,
          268435455),
    WORKS("mqtt.topic_alias_maximum", SETTING_NUMBER32, settings.aliases_max, 0, 65535),
    WORKS("mqtt.sparkplug", SETTING_BOOL, settings.sparkplug, 0, 0),
    ENUM("mqtt.retained_message_store", settings.keeps_retained,
         WORDS({"rabbit_mqtt_retained_msg_store_dets", true},
               {"rabbit_mqtt_retained_msg_store_ets", true},
               {"rabbit_mqtt_retained_msg_store_noop", false})),
    TUNING("mqtt.retained_message_store_dets_sync_interval"),
    WORKS("mqtt.max_sessions_bytes", SETTING_SIZE, settings.sessions_max_bytes, 0, SIZE_MAX_BYTES),
    WORKS("mqtt.max_retained_bytes", SETTING_SIZE, settings.retained_max_bytes, 0, SIZE_MAX_BYTES),
    WORKS("mqtt.sys_interval", SETTING_NUMBER32, settings.sys_interval_s, 0, 86400),
    WORKS("mqtt.message_interceptors.incoming.set_client_id_annotation.enabled", SETTING_BOOL,
          settings.annotates_client_id, 0, 0,
          .term =
              "rabbitmq_mqtt.message_interceptors.rabbit_mqtt_msg_interceptor_client_id.enabled"),
    LATER("mqtt.message_interceptors.*", "this message interceptor"),
};

static const struct protocol_listeners listeners[] = {
    {&mqtt_protocol, "rabbitmq_mqtt", TCP_LISTENERS("mqtt", tcp), .api_name = "mqtt"},
    {&web_mqtt_protocol, "rabbitmq_web_mqtt", WEB_LISTENERS("web_mqtt", web),
     .api_name = "web-mqtt"},
    {.protocol = NULL},
};

static void complete(void *configuration)
{
    struct mqtt_settings *settings = configuration;

    if (settings->subscription_ttl_ms != 0)
        settings->session_expiry_max_s = (uint32_t)(settings->subscription_ttl_ms / 1000);
}

static void init(struct node *node, const void *configuration)
{
    mqtt_service_init(node, configuration);
}

const struct protocol_module mqtt_module = {
    .keys = {keys, ARRAY_LEN(keys), &defaults, sizeof defaults},
    .listeners = listeners,
    .labels = {"mqtt310", "mqtt311", "mqtt50"},
    .complete = complete,
    .init = init,
    .start = mqtt_service_start,
    .fini = mqtt_service_fini,
};
