/* SPDX-License-Identifier: Apache-2.0 */
/* Methods of class connection: start, login, tune, open, close. */
#include "auth/login/login.h"
#include "base/mem.h"
#include "broker/exchange/intake.h"
#include "broker/events/client_audit.h"
#include "broker/events/event.h"
#include "broker/limits/entry.h"
#include "broker/limits/rights_watch.h"
#include "broker/node/connections.h"
#include "broker/state/port.h"
#include "broker/state/product.h"
#include "core/table.h"
#include "proto/amqp091/channel.h"
#include "proto/amqp091/conn_internal.h"
#include "proto/amqp091/conn_log.h"

#include <stdio.h>

/* ---- protocol header and connection.start ---- */

static void put_capabilities(struct writer *w)
{
    static const struct str names[] = {
        {"publisher_confirms", 18},
        {"exchange_exchange_bindings", 26},
        {"basic.nack", 10},
        {"consumer_cancel_notify", 22},
        {"connection.blocked", 18},
        {"consumer_priorities", 19},
        {"authentication_failure_close", 28},
        {"per_consumer_qos", 16},
        {"direct_reply_to", 15},
    };
    size_t mark = table_begin_nested(w, STR("capabilities"), 'F');
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        table_put_bool(w, names[i], true);
    table_end(w, mark);
}

static struct str server_properties(const struct amqp_conn *conn, uint8_t *buffer, size_t cap)
{
    struct writer w = writer_of(buffer, cap);

    put_capabilities(&w);
    product_put_properties(conn->broker->node, &w);
    return str_of(buffer, writer_len(&w));
}

static void send_start(struct amqp_conn *conn, uint8_t major, uint8_t minor)
{
    char mechanisms[SASL_OFFER_MAX];
    uint8_t buffer[2048 + SERVER_PROPERTIES_MAX];
    struct amqp_connection_start args = {
        .version_major = major,
        .version_minor = minor,
        .server_properties = server_properties(conn, buffer, sizeof buffer),
        .mechanisms = sasl_offer(&conn->broker->node->settings.sasl, conn->stream.transport != NULL,
                                 mechanisms),
        .locales = STR("en_US"),
    };
    conn_send(conn, 0, AMQP_CONNECTION_START, &args);
    conn->state = CONN_STARTING;
}

static void refuse_header(struct amqp_conn *conn, const uint8_t *header)
{
    const char *hint = memcmp(header, "GET ", 4) == 0   ? "an HTTP client"
                       : header[0] == 0x16              ? "a TLS client"
                       : memcmp(header, "AMQP", 4) == 0 ? "an AMQP client of another version"
                                                        : "no AMQP client";

    conn_log_closing(conn, LOG_ERROR, "bad_header, it looks like %s", hint);
    stream_write(&conn->stream, "AMQP\0\0\x09\x01", 8);
    stream_send(&conn->stream);
    if (conn->stream.fd == -1)
        return;
    /* The client gets our header, then the end of the stream. What it still sends is dropped. */
    stream_shutdown(&conn->stream);
    conn_cut(conn);
}

/* A client counts only from its header on, because one of AMQP 1.0 is counted where it is handed over to.
 * False means that the listener is full, and the connection is dropped. */
static bool count_on_port(struct amqp_conn *conn)
{
    struct port *port = conn->base.port;

    conn->is_counted = true;
    if (atomic_fetch_add(&port->clients, 1) < port->rules.clients_max)
        return true;
    conn_log_closing(conn, LOG_ERROR, "the listener has reached ranch_connection_max");
    conn_drop(conn);
    return false;
}

void conn_on_header(struct amqp_conn *conn, const uint8_t *header)
{
    const uint8_t *version = header + 4;

    conn_log_accepted(conn);
    if (!count_on_port(conn))
        return;
    if (memcmp(header, "AMQP", 4) != 0)
        refuse_header(conn, header);
    else if (memcmp(version, "\0\0\x09\x01", 4) == 0 || memcmp(version, "\x01\x01\0\x09", 4) == 0)
        send_start(conn, 0, 9);
    else if (memcmp(version, "\x01\x01\x08\0", 4) == 0 ||
             memcmp(version, "\x01\x01\x09\x01", 4) == 0)
        send_start(conn, 8, 0);
    else
        refuse_header(conn, header);
}

/* ---- login ---- */

static bool says(struct str properties, struct str key, struct str wanted)
{
    struct str value;

    return table_find_longstr(properties, key, &value) && str_equals(value, wanted);
}

/* The shovels and federation links of both brokers take a content header of any size. RabbitMQ's use its Erlang client. */
static bool is_client_of_links(struct str properties)
{
    return says(properties, STR("product"), STR("TokkiMQ")) ||
           (says(properties, STR("product"), STR("RabbitMQ")) &&
            says(properties, STR("platform"), STR("Erlang")));
}

static void keep_client_properties(struct amqp_conn *conn, struct str properties)
{
    struct table_value capabilities;

    conn->client_properties = str_dup(properties);
    conn->takes_large_headers = is_client_of_links(properties);
    if (!table_find(properties, STR("capabilities"), &capabilities) || capabilities.tag != 'F')
        return;
    conn->wants_cancel_notify = table_is_true(capabilities.bytes, STR("consumer_cancel_notify"));
    conn->wants_blocked = table_is_true(capabilities.bytes, STR("connection.blocked"));
    conn->wants_auth_close = table_is_true(capabilities.bytes, STR("authentication_failure_close"));
}

/* `user` "": nobody knows who it is. */
static void refuse_login(struct amqp_conn *conn, struct str user, const char *reason)
{
    conn_log_error(conn, "%s login refused: %s%.*s%s%s", sasl_mechanism_name(conn->mechanism),
                   user.len ? "user '" : "", STR_ARG(user), user.len ? "' " : "", reason);
    client_audit_refused_login(conn->broker, &conn->base, user, "credentials");
    if (!conn->wants_auth_close) {
        conn_cut(conn);
        return;
    }
    (void)refuse(&conn->refusal, REFUSAL_ACCESS_REFUSED,
                 "Login was refused using authentication mechanism %s. For details see the broker "
                 "logfile.",
                 sasl_mechanism_name(conn->mechanism));
    conn_tell_refusal(conn, &conn->refusal, 0);
}

static void on_login(void *context, struct str name, const struct identity *identity,
                     const char *reason)
{
    struct amqp_conn *conn = context;
    const struct limits *limits = node_limits(conn->broker->node);
    struct amqp_connection_tune tune = {(uint16_t)limits->channel_max, limits->frame_max,
                                        (uint16_t)limits->heartbeat_s};

    conn->login = NULL;
    event_login(conn->broker, &conn->base, name, identity ? NULL : reason);
    if (!identity) {
        refuse_login(conn, name, reason);
        return;
    }
    conn->base.identity = *identity;
    conn->offered_frame_max = tune.frame_max;
    conn->channel_max = tune.channel_max;
    conn_send(conn, 0, AMQP_CONNECTION_TUNE, &tune);
    conn->state = CONN_TUNING;
    flow_go_on(&conn->flow, STOP_WAIT);
}

static void refuse_response(struct amqp_conn *conn, struct str mechanism)
{
    conn_log_closing(conn, LOG_ERROR, "handshake_error: %s authentication mechanism '%.*s'",
                     conn->mechanism == SASL_UNKNOWN ? "unknown" : "malformed response for",
                     STR_ARG(mechanism));
    client_audit_refused_login(conn->broker, &conn->base, STR(""), "mechanism");
    conn_cut(conn);
}

/* By the client's certificate. */
static void start_login(struct amqp_conn *conn, struct str name, const struct str *password,
                        login_done *done)
{
    const struct login_request request = {
        .name = name, .password = password, .peer = &conn->peer, .label = "amqp091"};

    conn->login =
        login_start(conn->broker->node->logins, conn->broker->shard, &request, done, conn);
}

static void log_in_external(struct amqp_conn *conn)
{
    struct broker_shard *broker = conn->broker;
    const struct sasl_settings *sasl = &broker->node->settings.sasl;
    char name[TLS_NAME_MAX];
    const char *reason = tls_user_name(&conn->stream, sasl->name_source, sasl->name_index, name);

    if (reason) {
        refuse_login(conn, STR(""), reason);
        return;
    }
    start_login(conn, str_from_c(name), NULL, on_login);
    flow_stop(&conn->flow, STOP_WAIT);
}

static void on_start_ok(struct amqp_conn *conn, const struct amqp_connection_start_ok *args)
{
    struct broker_shard *broker = conn->broker;
    const struct sasl_settings *sasl = &broker->node->settings.sasl;
    struct str name;
    struct str password;

    keep_client_properties(conn, args->client_properties);
    conn_log_client_name(conn);
    if (table_find_longstr(conn->client_properties, STR("connection_name"), &name))
        intake_note_client_name(&conn->base, name);
    conn->mechanism = sasl_mechanism_find(args->mechanism);
    if (!sasl_is_offered(sasl, conn->mechanism))
        conn->mechanism = SASL_UNKNOWN;
    if (conn->mechanism == SASL_EXTERNAL) {
        log_in_external(conn);
        return;
    }
    if (conn->mechanism == SASL_CR_DEMO) {
        conn->challenged_user = str_dup(args->response);
        conn_send(conn, 0, AMQP_CONNECTION_SECURE,
                  &(struct amqp_connection_secure){SASL_PASSWORD_CHALLENGE});
        return;
    }
    if (conn->mechanism == SASL_UNKNOWN ||
        sasl_credentials(sasl, conn->mechanism, args->response, &name, &password) != 0) {
        refuse_response(conn, args->mechanism);
        return;
    }
    start_login(conn, name, &password, on_login);
    flow_stop(&conn->flow, STOP_WAIT);
}

static void on_secure_ok(struct amqp_conn *conn, struct str response)
{
    struct str name = conn->challenged_user;
    struct str password;

    conn->challenged_user = str_of(NULL, 0);
    if (sasl_credentials(&conn->broker->node->settings.sasl, SASL_CR_DEMO, response, &name,
                         &password) == 0) {
        start_login(conn, name, &password, on_login);
        flow_stop(&conn->flow, STOP_WAIT);
    } else {
        refuse_response(conn, str_from_c(sasl_mechanism_name(SASL_CR_DEMO)));
    }
    mem_free((void *)(uintptr_t)name.data);
}

/* ---- tune, open ---- */

/* Did the client choose a value within what we offered? RabbitMQ ends the connection otherwise. */
static bool is_within(struct amqp_conn *conn, const char *field, uint32_t value, uint32_t min,
                      uint32_t max)
{
    bool is_low = value != 0 && value < min;
    if (!is_low && value != 0 && value <= max)
        return true;
    conn_log_closing(conn, LOG_ERROR,
                     "failed to negotiate connection parameters: negotiated %s = %u%s is %s than "
                     "the %s allowed value (%u)",
                     field, value, value == 0 ? " (no limit)" : "", is_low ? "lower" : "higher",
                     is_low ? "minimum" : "maximum", is_low ? min : max);
    conn_cut(conn);
    return false;
}

static void on_tune_ok(struct amqp_conn *conn, const struct amqp_connection_tune_ok *args)
{
    if (!is_within(conn, "frame_max", args->frame_max, AMQP_FRAME_MIN, conn->offered_frame_max) ||
        !is_within(conn, "channel_max", args->channel_max, 1, conn->channel_max))
        return;
    conn->frame_max = args->frame_max;
    conn->channel_max = args->channel_max;
    conn->heartbeat_s = args->heartbeat;
    conn->state = CONN_OPENING;
}

static void start_heartbeat(struct amqp_conn *conn)
{
    struct shard *shard = conn->stream.shard;

    timer_stop(&shard->timers, &conn->timer);
    if (conn->heartbeat_s == 0)
        return;
    conn->quiet_since_ms = shard->now_ms;
    timer_start(&shard->timers, &conn->timer, shard->now_ms + conn->heartbeat_s * 500U);
}

static void on_way_known(void *context)
{
    struct amqp_conn *conn = context;

    conn->inquiry = NULL;
    flow_go_on(&conn->flow, STOP_WAIT);
}

static void on_open(struct amqp_conn *conn, const struct amqp_connection_open *args)
{
    int rc = connection_enter(conn->broker, &conn->base, args->virtual_host, &conn->refusal);

    if (rc != 0 && conn->refusal.code == REFUSAL_LATER) {
        conn->inquiry =
            inquiry_start(conn->base.identity.rights, conn->broker->shard, on_way_known, conn);
        flow_stop(&conn->flow, STOP_WAIT);
        return;
    }
    if (rc != 0) {
        conn_refuse(conn, &conn->refusal, AMQP_CONNECTION_OPEN);
        return;
    }
    conn->state = CONN_OPEN;
    start_heartbeat(conn);
    conn_send(conn, 0, AMQP_CONNECTION_OPEN_OK, NULL);
    conn_log_opened(conn);
}

/* ---- close ---- */

static void on_close(struct amqp_conn *conn)
{
    if (conn->state == CONN_ENDING)
        return;
    if (conn->state == CONN_CLOSING) {
        /* Both sides have sent a close: both get an answer. */
        conn_send(conn, 0, AMQP_CONNECTION_CLOSE_OK, NULL);
        return;
    }
    conn_log_end(conn);
    timer_stop(&conn->stream.shard->timers, &conn->timer);
    conn->state = CONN_ENDING;
    conn_end_channels(conn);
}

static void fail_state(struct amqp_conn *conn, uint32_t method)
{
    static const char *const names[] = {"starting", "starting", "tuning",  "opening",
                                        "running",  "closing",  "closing", "closed"};
    /* Before tune-ok RabbitMQ closes the socket without a frame. */
    if (conn->state < CONN_OPENING) {
        conn_cut(conn);
        return;
    }
    conn_fail(conn, REFUSAL_CHANNEL_ERROR, method, "unexpected method in connection state %s",
              names[conn->state]);
}

static void on_renewed(void *context, struct str name, const struct identity *identity,
                       const char *reason);

static void renew(struct amqp_conn *conn, struct str secret)
{
    start_login(conn, identity_name(&conn->base.identity), &secret, on_renewed);
}

void conn_drop_secret(struct amqp_conn *conn)
{
    if (conn->next_secret.data)
        explicit_bzero((void *)(uintptr_t)conn->next_secret.data, conn->next_secret.len);
    mem_free((void *)(uintptr_t)conn->next_secret.data);
    conn->next_secret = str_of(NULL, 0);
}

/* A token answers at once, so no refusal here is REFUSAL_LATER. */
static void close_if_forbidden_to_consume(struct amqp_channel *channel)
{
    struct refusal refusal;

    if (channel->state == CHANNEL_OPEN && check_consumers(&channel->session, &refusal) != 0)
        channel_refuse(channel, &refusal, 0);
}

/* A token for the same user, which expires later. */
static void on_renewed(void *context, struct str name, const struct identity *identity,
                       const char *reason)
{
    struct amqp_conn *conn = context;
    struct identity renewed = identity ? *identity : (struct identity){0};

    conn->login = NULL;
    if (renewed.rights && str_equals(name, identity_name(&conn->base.identity))) {
        rights_watch_renew(conn->broker, &conn->base, &renewed);
        identity_fini(&renewed);
        conn_send(conn, 0, AMQP_CONNECTION_UPDATE_SECRET_OK, NULL);
        LIST_FOR_EACH_SAFE (link, &conn->channels)
            close_if_forbidden_to_consume(CONTAINER_OF(link, struct amqp_channel, link));
        if (conn->next_secret.data)
            renew(conn, conn->next_secret);
        conn_drop_secret(conn);
        return;
    }
    conn_log_error(conn, "new secret refused: user '%.*s' %s", STR_ARG(name),
                   identity ? "is another one" : reason);
    client_audit_refused_login(conn->broker, &conn->base, STR(""), "new secret");
    identity_fini(&renewed);
    conn_fail(conn, REFUSAL_NOT_ALLOWED, AMQP_CONNECTION_UPDATE_SECRET,
              "New secret was refused by one of the backends");
}

/* Passwords do not expire, so a new one changes nothing on an open connection. RabbitMQ answers the same for its own
 * users. */
static void on_update_secret(struct amqp_conn *conn,
                             const struct amqp_connection_update_secret *args)
{
    const struct identity *identity = &conn->base.identity;

    if (!identity->rights || !rights_are_renewed(identity->rights)) {
        conn_send(conn, 0, AMQP_CONNECTION_UPDATE_SECRET_OK, NULL);
        return;
    }
    if (!conn->login) {
        renew(conn, args->new_secret);
        return;
    }
    /* One at a time, and of those that wait the newest: a client may send more than can be looked at. */
    conn_drop_secret(conn);
    conn->next_secret = str_dup(args->new_secret);
}

void conn_on_method(struct amqp_conn *conn, const struct amqp_method *method, union amqp_args *args)
{
    enum conn_state state = conn->state;
    uint32_t id = method->id;

    if (state >= CONN_CLOSING && id != AMQP_CONNECTION_CLOSE && id != AMQP_CONNECTION_CLOSE_OK)
        return;
    if (id == AMQP_CONNECTION_START_OK && state == CONN_STARTING && !conn->challenged_user.data)
        on_start_ok(conn, &args->connection_start_ok);
    else if (id == AMQP_CONNECTION_SECURE_OK && conn->challenged_user.data)
        on_secure_ok(conn, args->connection_secure_ok.response);
    else if (id == AMQP_CONNECTION_TUNE_OK && state == CONN_TUNING)
        on_tune_ok(conn, &args->connection_tune_ok);
    else if (id == AMQP_CONNECTION_OPEN && state == CONN_OPENING)
        on_open(conn, &args->connection_open);
    else if (id == AMQP_CONNECTION_CLOSE && state >= CONN_OPENING)
        on_close(conn);
    else if (id == AMQP_CONNECTION_CLOSE_OK && state == CONN_CLOSING)
        conn_drop(conn);
    else if (id == AMQP_CONNECTION_UPDATE_SECRET && state == CONN_OPEN)
        on_update_secret(conn, &args->connection_update_secret);
    else
        fail_state(conn, id);
}
