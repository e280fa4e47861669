/* SPDX-License-Identifier: Apache-2.0 */
/* Events about clients: logins, connections, channels, consumers. */
#include "broker/events/event.h"
#include "broker/session/subscriptions.h"
#include "broker/state/connection_name.h"
#include "broker/state/pid.h"
#include "broker/state/port.h"
#include "io/tls.h"

#include <stdio.h>
#include <string.h>

/* ---- addresses and versions, as Erlang prints them ---- */

/* {127,0,0,1}, or {0,0,0,0,0,0,0,1} */
static struct str format_address(const char *host, char out[64])
{
    struct in6_addr v6;
    int len;

    if (inet_pton(AF_INET6, host, &v6) != 1) {
        len = snprintf(out, 64, "{%s}", host);
        for (char *dot = out; (dot = strchr(dot, '.'));)
            *dot = ',';
        return str_of(out, (size_t)len);
    }
    len = 0;
    for (size_t i = 0; i < 16; i += 2)
        len += snprintf(out + len, 64 - (size_t)len, "%c%u", i == 0 ? '{' : ',',
                        load_u16(v6.s6_addr + i));
    out[len++] = '}';
    return str_of(out, (size_t)len);
}

/* {0,9,1} for "AMQP 0-9-1", {'MQTT',{5,0}} for "MQTT 5-0", and {'STOMP',"1.2"} for "STOMP 1.2" */
static struct str format_protocol(const char *name, char out[64])
{
    const char *space = strrchr(name, ' ');
    int len;

    if (!space)
        return str_from_c(name);
    if (strncmp(name, "AMQP ", 5) == 0)
        len = snprintf(out, 64, "{%s}", space + 1);
    else if (strchr(space, '-'))
        len = snprintf(out, 64, "{'%.*s',{%s}}", (int)(space - name), name, space + 1);
    else if (strchr(space, '.'))
        len = snprintf(out, 64, "{'%.*s',\"%s\"}", (int)(space - name), name, space + 1);
    else
        return str_from_c(name);
    for (char *dash = out; (dash = strchr(dash, '-'));)
        *dash = ',';
    return str_of(out, (size_t)len);
}

/* ---- what many of them say ---- */

struct about {
    struct connection_description description;
    struct connection_names names;
    bool has_tls;
};

static void describe(const struct connection *connection, struct about *out)
{
    struct connection_ends ends;

    connection->events->describe(connection, &out->description);
    ends = connection_ends_of(&out->description);
    connection_names_fill(&ends, &out->names);
    out->has_tls = connection->port &&
                   (connection->port->tls || out->description.stream->proxied.tls.protocol);
}

static void put_pid(struct event *event, const char *name, const struct connection *connection,
                    uint32_t channel)
{
    char text[PID_TEXT_MAX];

    event_put_text(event, name, connection_pid(event->here->node, connection->id, channel, text));
}

static void put_peer(struct event *event, const struct about *about)
{
    const char *mechanism = about->description.auth_mechanism;
    char text[64];

    event_put_text(event, "host", format_address(about->names.server, text));
    event_put_text(event, "peer_host", format_address(about->names.client, text));
    event_put_number(event, "peer_port", about->names.client_port);
    event_put_text(event, "protocol", format_protocol(about->description.protocol, text));
    event_put_text(event, "auth_mechanism", str_from_c(mechanism ? mechanism : ""));
    table_put_bool(&event->headers, STR("ssl"), about->has_tls);
}

/* ---- logins ---- */

/* Erlang's text is a list of numbers, and the plugin sends it so. What stands in brackets is for the log only. */
static void put_error(struct event *event, struct str user, const char *reason)
{
    char text[600];
    const char *bracket = strstr(reason, " (");
    int reason_len = (int)(bracket ? (size_t)(bracket - reason) : strlen(reason));
    int len = snprintf(text, sizeof text, "user '%.*s' %.*s", STR_ARG(user), reason_len, reason);
    size_t mark = table_begin_nested(&event->headers, STR("error"), 'A');

    for (size_t i = 0; i < MIN((size_t)len, sizeof text - 1); i++)
        array_put(&event->headers,
                  &(struct table_value){.tag = 'l', .integer = (unsigned char)text[i]});
    table_end(&event->headers, mark);
}

void event_login(struct broker_shard *here, const struct connection *connection, struct str user,
                 const char *reason)
{
    struct event event;
    struct about about;

    if (!event_begin(&event, here))
        return;
    describe(connection, &about);
    event_put_text(&event, "connection_type", STR("network"));
    event_put_text(&event, "name", user);
    event_put_text(&event, "connection_name", str_from_c(about.names.name));
    put_peer(&event, &about);
    if (reason)
        put_error(&event, user, reason);
    event_end(&event, reason ? "user.authentication.failure" : "user.authentication.success");
}

/* ---- connections ---- */

static void put_certificate(struct event *event, const struct about *about)
{
    struct tls_facts facts;

    if (!about->has_tls || !tls_facts_to_show(about->description.stream, &facts))
        facts = (struct tls_facts){.protocol = "", .key_exchange = "", .cipher = "", .hash = ""};
    event_put_text(event, "peer_cert_subject", str_from_c(facts.subject));
    event_put_text(event, "peer_cert_issuer", str_from_c(facts.issuer));
    event_put_text(event, "peer_cert_validity", str_from_c(facts.validity));
    event_put_text(event, "ssl_protocol", str_from_c(facts.protocol));
    event_put_text(event, "ssl_key_exchange", str_from_c(facts.key_exchange));
    event_put_text(event, "ssl_cipher", str_from_c(facts.cipher));
    event_put_text(event, "ssl_hash", str_from_c(facts.hash));
}

static void put_connection(struct event *event, const struct connection *connection,
                           const struct about *about)
{
    put_pid(event, "pid", connection, 0);
    event_put_text(event, "name", str_from_c(about->names.name));
    event_put_number(event, "port", about->names.server_port);
    put_peer(event, about);
    put_certificate(event, about);
    event_put_text(event, "user", identity_name(&connection->identity));
    event_put_text(event, "vhost", connection->vhost->name);
    event_put_number(event, "timeout", about->description.heartbeat_s);
    event_put_number(event, "frame_max", about->description.frame_max);
    event_put_number(event, "channel_max", about->description.channel_max);
    event_put_number(event, "connected_at", connection->connected_ms);
    event_put_text(event, "node", event->here->node->settings.name);
    event_put_actor(event, &(struct requester){.identity = &connection->identity});
    if (about->description.has_mqtt_events)
        event_put_atom_terms(event, "client_properties", about->description.client_properties);
    else
        event_put_terms(event, "client_properties", about->description.client_properties);
}

void event_connection_created(struct broker_shard *here, const struct connection *connection)
{
    struct event event;
    struct about about;

    if (!event_begin(&event, here))
        return;
    describe(connection, &about);
    event_put_text(&event, "type", STR("network"));
    if (about.description.has_stomp_events)
        event_put_number(&event, "channels", 1);
    put_connection(&event, connection, &about);
    event_end(&event, "connection.created");
}

void event_connection_closed(struct broker_shard *here, const struct connection *connection)
{
    struct event event;
    struct about about;

    if (!event_begin(&event, here))
        return;
    describe(connection, &about);
    if (about.description.has_mqtt_events && connection->vhost) {
        put_connection(&event, connection, &about);
    } else {
        event_put_text(&event, "name", str_from_c(about.names.name));
        put_pid(&event, "pid", connection, 0);
        event_put_text(&event, "node", here->node->settings.name);
        event_put_terms(&event, "client_properties", about.description.client_properties);
    }
    event_end(&event, "connection.closed");
}

/* ---- channels ---- */

static uint32_t number_of(const struct session *session)
{
    struct session_description description;

    session->events->describe(session, &description);
    return description.number;
}

static void put_user(struct event *event, const struct session *session)
{
    event_put_actor(event, &(struct requester){.identity = session->identity});
}

void event_channel_created(const struct session *session)
{
    struct event event;
    struct about about;
    char name[sizeof about.names.name + 16];
    uint32_t number;

    if (session->events->is_channel_less || !event_begin(&event, session->broker))
        return;
    describe(session->connection, &about);
    number = number_of(session);
    snprintf(name, sizeof name, "%s (%u)", about.names.name, number);
    put_pid(&event, "pid", session->connection, number);
    event_put_text(&event, "name", str_from_c(name));
    put_pid(&event, "connection", session->connection, 0);
    event_put_number(&event, "number", number);
    event_put_text(&event, "user", identity_name(session->identity));
    event_put_text(&event, "vhost", session->vhost->name);
    put_user(&event, session);
    event_end(&event, "channel.created");
}

void event_channel_closed(struct session *session)
{
    struct event event;

    if (!session->connection || session->events->is_channel_less ||
        !event_begin(&event, session->broker))
        return;
    put_pid(&event, "pid", session->connection, number_of(session));
    put_user(&event, session);
    event_end(&event, "channel.closed");
}

/* ---- consumers ---- */

static void put_consumer(struct event *event, const struct subscription *subscription)
{
    const struct session *session = subscription->session;

    event_put_text(event, "consumer_tag", subscription->tag);
    put_pid(event, "channel", session->connection, number_of(session));
    event_put_text(event, "vhost", session->vhost->name);
    event_put_text(event, "queue", subscription->queue_name);
    put_user(event, session);
}

void event_consumer_created(const struct subscription *subscription, bool exclusive)
{
    struct subscription_description terms;
    struct event event;

    if (!subscription->session->connection || /* its client is on another node, which tells of it */
        !subscription_describe(subscription).is_listed ||
        !event_begin(&event, subscription->session->broker))
        return;
    put_consumer(&event, subscription);
    terms = subscription_describe(subscription);
    table_put_bool(&event.headers, STR("exclusive"), exclusive);
    table_put_bool(&event.headers, STR("ack_required"), !terms.no_ack);
    event_put_number(&event, "prefetch_count", terms.prefetch);
    event_put_terms(&event, "arguments", terms.arguments);
    event_end(&event, "consumer.created");
}

void event_consumer_deleted(const struct subscription *subscription)
{
    struct event event;

    if (!subscription->session->connection || /* its client is on another node, which tells of it */
        !subscription_describe(subscription).is_listed ||
        !event_begin(&event, subscription->session->broker))
        return;
    put_consumer(&event, subscription);
    event_end(&event, "consumer.deleted");
}
