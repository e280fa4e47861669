/* SPDX-License-Identifier: Apache-2.0 */
/* CONNECT: version, heartbeats, who the user is; and what listings show of the result. */
#include "auth/login/login.h"
#include "broker/events/client_audit.h"
#include "broker/limits/entry.h"
#include "proto/stomp/conn.h"

#include "base/text.h"
#include "core/table.h"
#include "io/websocket.h"

#include <stdio.h>

#define HEARTBEAT_MIN_MS 1000U
#define HEARTBEAT_MAX_MS (UINT32_MAX / MISSED_HEARTBEATS)
/* RabbitMQ closes after two to three intervals of silence. */
#define MISSED_HEARTBEATS 3U

static const struct {
    struct str number;
    const char *titles[2]; /* by is_web */
} versions[] = {
    [STOMP_1_0] = {STR("1.0"), {"STOMP 1.0", "Web STOMP 1.0"}},
    [STOMP_1_1] = {STR("1.1"), {"STOMP 1.1", "Web STOMP 1.1"}},
    [STOMP_1_2] = {STR("1.2"), {"STOMP 1.2", "Web STOMP 1.2"}},
};

static bool agree_on_version(const struct stomp_frame *frame, enum stomp_version *best)
{
    struct str offered = stomp_header(frame, STR("accept-version"));
    bool is_found = !offered.data;

    while (offered.len > 0) {
        struct str number = text_trim(text_cut(&offered, ','));
        for (enum stomp_version version = *best; version <= STOMP_1_2; version++)
            if (str_equals(number, versions[version].number)) {
                *best = version;
                is_found = true;
            }
    }
    return is_found;
}

enum stomp_version stomp_version_of(const struct stomp_conn *conn, const struct stomp_frame *frame)
{
    enum stomp_version version = conn->version;

    if (conn->client.state == CLIENT_STARTING)
        (void)agree_on_version(frame, &version);
    return version;
}

static bool read_interval(struct str text, uint32_t *out_ms)
{
    bool is_negative = text_skip(&text, STR("-"));
    uint64_t ms;

    if (!stomp_number(text, UINT64_MAX, &ms))
        return false;
    ms = MIN(ms, (uint64_t)HEARTBEAT_MAX_MS);
    *out_ms = ms == 0 || is_negative ? 0 : MAX((uint32_t)ms, HEARTBEAT_MIN_MS);
    return true;
}

static bool agree_on_heartbeats(struct stomp_conn *conn, struct str wish)
{
    return !wish.data || (read_interval(text_cut(&wish, ','), &conn->expect_every_ms) &&
                          read_interval(wish, &conn->send_every_ms));
}

/* ---- login ---- */

static enum stomp_result log_in(struct stomp_conn *conn, struct str user,
                                const struct str *password, struct str vhost)
{
    conn->login_user = str_dup(user);
    conn->login_vhost = str_dup(vhost.data ? vhost : str_from_c(conn->settings->default_vhost));
    conn->client.base.label =
        protocol_label_find(conn->client.broker->node, stomp_module.labels[0]);
    client_login(&conn->client, user, password, conn->login_vhost);
    return conn->is_implicit ? FRAME_AGAIN : FRAME_ANSWERED;
}

/* The frame has no credentials: those of the HTTP request count, else the certificate, else the default user. */
static enum stomp_result log_in_otherwise(struct stomp_conn *conn, struct str vhost)
{
    const struct stomp_settings *settings = conn->settings;
    const struct sasl_settings *sasl = &conn->client.broker->node->settings.sasl;
    struct str password = websocket_credentials(&conn->client.stream);
    struct str user = text_cut(&password, ':');
    char name[TLS_NAME_MAX];

    if (user.data)
        return log_in(conn, user, &password, vhost);
    if (settings->logs_in_by_certificate &&
        !tls_user_name(&conn->client.stream, sasl->name_source, sasl->name_index, name))
        return log_in(conn, str_from_c(name), NULL, vhost);
    user = settings->default_user ? str_from_c(settings->default_user) : sasl->anonymous_user;
    password = settings->default_password ? str_from_c(settings->default_password)
                                          : sasl->anonymous_password;
    if (str_equals(user, STR("none"))) {
        client_audit_refused_login(conn->client.broker, &conn->client.base, STR(""),
                                   "no credentials");
        return stomp_fail(conn, "Bad CONNECT", "Missing login or passcode header(s)");
    }
    return log_in(conn, user, &password, vhost);
}

enum stomp_result stomp_on_connect(struct stomp_conn *conn, const struct stomp_frame *frame)
{
    struct str user = stomp_header(frame, STR("login"));
    struct str password = stomp_header(frame, STR("passcode"));
    struct str vhost = stomp_header(frame, STR("host"));

    if (conn->client.state != CLIENT_STARTING)
        return stomp_fail(conn, "Illegal command", "You are logged in already");
    if (!agree_on_version(frame, &conn->version))
        return stomp_fail(conn, "Version mismatch", "Supported versions are " STOMP_VERSIONS "\n");
    if (!agree_on_heartbeats(conn, stomp_header(frame, STR("heart-beat"))))
        return stomp_reject_header(conn, STR("heart-beat"));
    if (!user.data || !password.data || websocket_credentials(&conn->client.stream).data)
        return log_in_otherwise(conn, vhost);
    return log_in(conn, user, &password, vhost);
}

enum stomp_result stomp_connect_implicitly(struct stomp_conn *conn)
{
    if (!conn->settings->connects_implicitly)
        return stomp_fail(conn, "Illegal command", "You must log in using CONNECT first");
    conn->is_implicit = true;
    return log_in_otherwise(conn, str_of(NULL, 0));
}

static void send_connected(struct stomp_conn *conn)
{
    struct stomp_output out;
    char heartbeats[24];
    char server[32];

    snprintf(server, sizeof server, "RabbitMQ/%s",
             node_compatibility(conn->client.broker->node)->version);
    snprintf(heartbeats, sizeof heartbeats, "%u,%u", conn->send_every_ms, conn->expect_every_ms);
    stomp_begin_frame(&out, STR("CONNECTED"), 0);
    if (!conn->settings->hides_server)
        stomp_put_header(&out.head, STR("server"), str_from_c(server));
    stomp_put_header(&out.head, STR("session"), conn->session_id);
    stomp_put_header(&out.head, STR("heart-beat"), str_from_c(heartbeats));
    stomp_put_header(&out.head, STR("version"), versions[conn->version].number);
    stomp_send_frame(conn, &out, STR(""));
}

static void keep_details(struct stomp_conn *conn)
{
    uint8_t table[128];
    struct writer w = writer_of(table, sizeof table);

    table_put_longstr(&w, STR("session_id"), conn->session_id);
    table_put_longstr(&w, STR("version"), versions[conn->version].number);
    table_put_bool(&w, STR("implicit_connect"), conn->is_implicit);
    conn->details = str_dup(str_of(table, writer_len(&w)));
}

static void open_session(struct stomp_conn *conn)
{
    struct refusal refusal;

    if (connection_check_user_channels(conn->client.broker, &conn->client.base, &refusal) != 0) {
        stomp_fail(conn, "Processing error", refusal.text);
        return;
    }
    conn->session_id = name_generate(STR("session-"), conn->session_text);
    keep_details(conn);
    client_open_session(&conn->client, &conn->session, &stomp_session_events);
    conn->session.is_confirming = true;
    /* Twice as often as promised: clients allow little delay. */
    client_set_heartbeat(&conn->client, conn->expect_every_ms * MISSED_HEARTBEATS,
                         conn->send_every_ms / 2);
    if (!conn->is_implicit)
        send_connected(conn);
}

void stomp_logged_in(struct client *client, enum client_admission admission, const char *reason)
{
    struct stomp_conn *conn = STOMP_OF(client, client);

    (void)reason; /* it is in the log */
    if (admission == CLIENT_ADMITTED)
        open_session(conn);
    else if (admission == CLIENT_BAD_VHOST)
        stomp_reject(conn, "Bad CONNECT", "Virtual host '%s' access denied",
                     conn->login_vhost.data);
    else if (!address_is_loopback(&client->peer) &&
             login_is_only_local(client->broker->node->logins, conn->login_user))
        stomp_reject(conn, "Bad CONNECT", "non-loopback access denied");
    else
        stomp_reject(conn, "Bad CONNECT", "Access refused for user '%s'\n", conn->login_user.data);
    str_free(conn->login_user);
    str_free(conn->login_vhost);
    conn->login_user = conn->login_vhost = str_of(NULL, 0);
}

void stomp_describe(const struct client *client, struct connection_description *out)
{
    const struct stomp_conn *conn = CONTAINER_OF(client, const struct stomp_conn, client);

    out->protocol = versions[conn->version].titles[conn->is_web];
    /* STOMP has no client properties, so RabbitMQ makes up this table. */
    out->client_properties = STR("\007productS\0\0\0\014STOMP client");
    out->has_stomp_events = true;
    out->details = conn->details;
    out->heartbeat_s = conn->expect_every_ms / 1000;
    out->frame_max = conn->settings->frame_max;
    out->channel_max = 1;
    out->memory_bytes = sizeof *conn + conn->details.len;
}
