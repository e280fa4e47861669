/* SPDX-License-Identifier: Apache-2.0 */
/* What the keys mqtt.* of the configuration set (docs/mqtt.md). */
#ifndef TOKKI_MQTT_SETTINGS_H
#define TOKKI_MQTT_SETTINGS_H

#include "io/tls.h"

/* A session expiry interval without end. */
#define MQTT_NEVER UINT32_MAX

/* The part of a client's certificate that its client id must equal. */
enum mqtt_id_source { MQTT_ID_FREE, MQTT_ID_FROM_SUBJECT, MQTT_ID_FROM_SAN };

/* Owner: the program's settings. Immutable while the node runs. */
struct mqtt_settings {
    const char *vhost;
    const char *exchange;
    const char *default_user; /* of anonymous clients; NULL: anonymous_login_user */
    const char *default_password;
    uint32_t has_quorum_queues;
    uint32_t keeps_retained;
    uint32_t client_id_from; /* enum mqtt_id_source */
    uint32_t san_type;       /* enum tls_name_source */
    uint32_t san_index;
    uint32_t session_expiry_max_s;
    uint32_t prefetch;
    uint32_t
        qos0_backlog_max; /* messages that wait for a slow subscriber without a lasting session; 0: any number */
    uint32_t connect_max_bytes;
    uint32_t packet_max_bytes; /* 0: it follows max_message_size */
    uint32_t aliases_max;
    uint32_t login_timeout_ms;
    uint32_t sys_interval_s; /* 0: no $SYS topics */
    uint64_t retained_max_bytes;
    uint64_t sessions_max_bytes;
    uint64_t subscription_ttl_ms; /* the older key for session_expiry_max_s; 0: not set */
    bool allows_anonymous;
    bool has_certificate_login;
    bool ignores_colons;
    bool disconnects_unauthorized;
    bool sparkplug;
    bool annotates_client_id;
};

#endif
