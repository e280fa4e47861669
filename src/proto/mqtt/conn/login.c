/* SPDX-License-Identifier: Apache-2.0 */
/* Which user and which vhost a CONNECT means, by RabbitMQ's rules. */
#include "proto/mqtt/conn/conn.h"

#include "broker/events/client_audit.h"
#include "broker/state/connection_name.h"
#include "core/table.h"

#include <stdio.h>

/* Sets `*vhost` if the global parameter, a map, has `key`. */
static void look_up_vhost(const struct mqtt_conn *conn, struct str parameter, struct str key,
                          struct str *vhost)
{
    const struct setting_set *settings = catalog_settings(conn->client.broker->node->catalog);
    const struct setting *setting =
        settings_find(settings, SETTING_GLOBAL_PARAMETER, parameter, STR(""));
    struct table_value map;

    if (setting && table_find(setting->value, STR("value"), &map) && map.tag == 'F')
        table_find_longstr(map.bytes, key, vhost);
}

/* As in RabbitMQ, it is the listener's port that counts, and not that of a load balancer. */
static void look_up_port(const struct mqtt_conn *conn, struct str *vhost)
{
    char port[8];

    snprintf(port, sizeof port, "%u", listener_port(conn->client.base.port->listener));
    look_up_vhost(conn, STR("mqtt_port_to_vhost_mapping"), str_from_c(port), vhost);
}

/* "vhost:user" */
static void split_user(const struct mqtt_conn *conn, struct str *user, struct str *vhost)
{
    const char *colon = user->len > 0 ? memrchr(user->data, ':', user->len) : NULL;

    if (!colon || conn->shard->settings->ignores_colons)
        return;
    *vhost = str_of(user->data, (size_t)(colon - user->data));
    *user = str_of(colon + 1, user->len - vhost->len - 1);
}

static void login_with_password(struct mqtt_conn *conn, struct str user, struct str password)
{
    struct str vhost = str_from_c(conn->shard->settings->vhost);

    look_up_port(conn, &vhost);
    split_user(conn, &user, &vhost);
    client_login(&conn->client, user, &password, vhost);
}

static void login_with_certificate(struct mqtt_conn *conn, struct str name)
{
    struct str vhost = str_from_c(conn->shard->settings->vhost);
    struct str user = name;

    split_user(conn, &user, &vhost);
    look_up_port(conn, &vhost);
    look_up_vhost(conn, STR("mqtt_default_vhosts"), name, &vhost);
    client_login(&conn->client, user, NULL, vhost);
}

static void refuse_login(struct mqtt_conn *conn, enum mqtt_reason reason, struct str user,
                         const char *cause)
{
    client_audit_refused_login(conn->client.broker, &conn->client.base, user, cause);
    mqtt_fail(conn, reason, "%s", cause);
}

static void login_anonymously(struct mqtt_conn *conn)
{
    const struct mqtt_settings *settings = conn->shard->settings;
    const struct sasl_settings *sasl = &conn->client.broker->node->settings.sasl;
    struct str user =
        settings->default_user ? str_from_c(settings->default_user) : sasl->anonymous_user;

    if (!settings->allows_anonymous || str_equals(user, STR("none")))
        refuse_login(conn, MQTT_BAD_CREDENTIALS, STR(""), "no credentials provided");
    else
        login_with_password(conn, user,
                            settings->default_password ? str_from_c(settings->default_password)
                                                       : sasl->anonymous_password);
}

/* mqtt.ssl_cert_client_id_from binds the client id to the certificate, if the client has one. */
static bool may_use_client_id(const struct mqtt_conn *conn)
{
    const struct mqtt_settings *settings = conn->shard->settings;
    enum tls_name_source source =
        settings->client_id_from == MQTT_ID_FROM_SAN ? settings->san_type : TLS_DISTINGUISHED_NAME;
    char name[TLS_NAME_MAX];
    struct tls_facts facts;

    if (settings->client_id_from == MQTT_ID_FREE || !tls_facts_read(&conn->client.stream, &facts) ||
        !facts.issuer[0])
        return true;
    return !tls_user_name(&conn->client.stream, source, settings->san_index, name) &&
           str_equals(str_from_c(name), conn->client_id);
}

void mqtt_login(struct mqtt_conn *conn, const struct mqtt_connect *connect)
{
    const struct sasl_settings *sasl = &conn->client.broker->node->settings.sasl;
    char name[TLS_NAME_MAX];

    if (!may_use_client_id(conn))
        refuse_login(conn, MQTT_BAD_CLIENT_ID, connect->user,
                     "the client id does not match the certificate");
    else if (connect->has_user && connect->has_password)
        login_with_password(conn, connect->user, connect->password);
    else if (connect->has_user || connect->has_password)
        refuse_login(conn, MQTT_BAD_CREDENTIALS, connect->user,
                     "a user name and a password are both needed");
    else if (conn->shard->settings->has_certificate_login &&
             !tls_user_name(&conn->client.stream, sasl->name_source, sasl->name_index, name))
        login_with_certificate(conn, str_from_c(name));
    else
        login_anonymously(conn);
}
