/* SPDX-License-Identifier: Apache-2.0 */
/* Each connection has a line for its begin and one for its end. */
#include "proto/amqp091/conn_log.h"

#include "broker/state/pid.h"
#include "core/table.h"
#include "io/proxy.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* Process id, addresses, the client's name for it, vhost and user. */
#define NAME_MAX_BYTES 1536

/* How many of them a line names. */
enum detail { DETAIL_ADDRESSES, DETAIL_CLIENT_NAME, DETAIL_USER };

static struct str client_name(const struct amqp_conn *conn)
{
    struct table_value value;

    if (!table_find(conn->client_properties, STR("connection_name"), &value) || value.tag != 'S')
        return STR("");
    return str_of(value.bytes.data, MIN(value.bytes.len, (size_t)255));
}

static void format_ends(const struct amqp_conn *conn, char *out, size_t cap)
{
    struct sockaddr_storage local = {0};
    char client[ADDRESS_TEXT_MAX];
    char server[ADDRESS_TEXT_MAX] = "?";

    address_format(&conn->peer, client);
    if (proxy_find_server(&conn->stream, &local))
        address_format(&local, server);
    snprintf(out, cap, "%s -> %s", client, server);
}

/* "<rabbit@host.1797510463.17.0> (127.0.0.1:57530 -> 127.0.0.1:5672 - my app, vhost: '/', user: 'guest'", without the
 * bracket that closes. */
static const char *name_conn(const struct amqp_conn *conn, enum detail detail,
                             char out[NAME_MAX_BYTES])
{
    struct str given = detail >= DETAIL_CLIENT_NAME ? client_name(conn) : STR("");
    bool has_vhost = detail >= DETAIL_USER && conn->base.vhost;
    bool has_user = detail >= DETAIL_USER && identity_text(&conn->base.identity)[0] != '\0';
    char ends[2 * ADDRESS_TEXT_MAX + 8];
    char pid[PID_TEXT_MAX];

    format_ends(conn, ends, sizeof ends);
    (void)connection_pid(conn->broker->node, conn->base.id, 0, pid);
    snprintf(out, NAME_MAX_BYTES, "%s (%s%s%.*s%s%.*s%s%s%s%s", pid, ends, given.len ? " - " : "",
             STR_ARG(given), has_vhost ? ", vhost: '" : "",
             has_vhost ? (int)conn->base.vhost->name.len : 0,
             has_vhost ? conn->base.vhost->name.data : "", has_vhost ? "'" : "",
             has_user ? ", user: '" : "", has_user ? identity_text(&conn->base.identity) : "",
             has_user ? "'" : "");
    return out;
}

/* ---- life ---- */

void conn_log_accepted(struct amqp_conn *conn)
{
    char name[NAME_MAX_BYTES];

    conn->has_log_end = false;
    if (log_is_on(LOG_CONNECTION, LOG_INFO))
        log_text(LOG_CONNECTION, LOG_INFO, "accepting AMQP connection %s)",
                 name_conn(conn, DETAIL_ADDRESSES, name));
}

void conn_log_client_name(const struct amqp_conn *conn)
{
    struct str given = client_name(conn);
    char name[NAME_MAX_BYTES];

    if (given.len > 0 && log_is_on(LOG_CONNECTION, LOG_INFO))
        log_text(LOG_CONNECTION, LOG_INFO, "connection %s) has a client-provided name: %.*s",
                 name_conn(conn, DETAIL_ADDRESSES, name), STR_ARG(given));
}

void conn_log_opened(const struct amqp_conn *conn)
{
    char name[NAME_MAX_BYTES];

    if (log_is_on(LOG_CONNECTION, LOG_INFO))
        log_text(LOG_CONNECTION, LOG_INFO,
                 "connection %s): user '%s' authenticated and granted access to vhost '%.*s'",
                 name_conn(conn, DETAIL_CLIENT_NAME, name), identity_text(&conn->base.identity),
                 STR_ARG(conn->base.vhost->name));
}

void conn_log_closing(struct amqp_conn *conn, enum log_level level, const char *format, ...)
{
    char name[NAME_MAX_BYTES];
    char why[512];
    va_list args;

    conn->has_log_end = true;
    if (!log_is_on(LOG_CONNECTION, level))
        return;
    va_start(args, format);
    vsnprintf(why, sizeof why, format, args);
    va_end(args);
    log_text(LOG_CONNECTION, level, "closing AMQP connection %s): %s",
             name_conn(conn, DETAIL_USER, name), why);
}

void conn_log_end(struct amqp_conn *conn)
{
    char name[NAME_MAX_BYTES];

    if (conn->has_log_end)
        return;
    conn->has_log_end = true;
    if (log_is_on(LOG_CONNECTION, LOG_INFO))
        log_text(LOG_CONNECTION, LOG_INFO, "closing AMQP connection %s)",
                 name_conn(conn, DETAIL_USER, name));
}

/* ---- errors ---- */

/* Words of RabbitMQ for what a connection is in. */
static const char *state_name(enum conn_state state)
{
    static const char *const names[] = {"starting", "starting", "tuning", "opening",
                                        "running",  "closing",  "closed", "closed"};
    return names[state];
}

void conn_log_error(const struct amqp_conn *conn, const char *format, ...)
{
    char name[NAME_MAX_BYTES];
    char what[512];
    va_list args;

    va_start(args, format);
    vsnprintf(what, sizeof what, format, args);
    va_end(args);
    log_to(LOG_CONNECTION, LOG_ERROR, "Error on AMQP connection %s, state: %s)%s: %s",
           name_conn(conn, DETAIL_USER, name), state_name(conn->state),
           conn->state < CONN_OPEN ? "" : ", channel 0", what);
}

/* "not_found" for 404. */
static const char *error_name(int code, char out[32])
{
    const char *name = amqp_reply_name(code);
    size_t i = 0;

    for (; name && name[i] && i < 31; i++)
        out[i] = (char)tolower(name[i]);
    out[i] = '\0';
    return out;
}

static const char *method_name(uint32_t id)
{
    const struct amqp_method *method = amqp_method_find(id);
    return method ? method->name : "none";
}

/* Errors of frames quote some of their bytes, <<"...">>, to the client who sent them. Those may be a message's: the log
 * leaves them out. */
static struct str hide_bytes(const struct refusal *refusal, struct str *rest)
{
    const char *begin = strstr(refusal->text, "<<");
    const char *end = begin;

    *rest = STR("");
    if (!begin || refusal->code < REFUSAL_FRAME_ERROR || refusal->code > REFUSAL_UNEXPECTED_FRAME)
        return str_from_c(refusal->text);
    for (const char *next = begin; (next = strstr(next, ">>")); next++)
        end = next + 2;
    *rest = str_from_c(end == begin ? "" : end);
    return str_of(refusal->text, (size_t)(begin - refusal->text));
}

void conn_log_refusal(const struct amqp_conn *conn, const struct refusal *refusal, uint32_t method)
{
    char error[32];
    struct str rest;
    struct str text = hide_bytes(refusal, &rest);

    if (conn->state < CONN_OPEN)
        conn_log_error(conn, "%.*s", STR_ARG(text));
    else
        conn_log_error(conn, "operation %s caused a connection exception %s: \"%.*s%s%.*s\"",
                       method_name(method), error_name(refusal->code, error), STR_ARG(text),
                       rest.len ? "..." : "", STR_ARG(rest));
}

void conn_log_channel_refusal(const struct amqp_conn *conn, uint16_t number,
                              const struct refusal *refusal, uint32_t method)
{
    char name[NAME_MAX_BYTES];
    char error[32];

    if (log_is_on(LOG_CHANNEL, LOG_ERROR))
        log_text(LOG_CHANNEL, LOG_ERROR,
                 "Channel error on connection %s), channel %u: operation %s caused a channel "
                 "exception %s: %s",
                 name_conn(conn, DETAIL_USER, name), number, method_name(method),
                 error_name(refusal->code, error), refusal->text);
}
