/* SPDX-License-Identifier: Apache-2.0 */
/* ERROR frames, with RabbitMQ's texts. */
#include "proto/stomp/conn.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>

#define DETAIL_MAX 1024U

void stomp_send_error(struct stomp_conn *conn, const char *message, const char *detail,
                      struct stomp_header extra)
{
    struct stomp_output out;

    if (conn->client.state > CLIENT_OPEN)
        return;
    stomp_begin_frame(&out, STR("ERROR"), 2 * extra.value.len);
    stomp_put_header(&out.head, STR("message"), str_from_c(message));
    if (extra.value.data)
        stomp_put_header(&out.head, extra.name, extra.value);
    writer_str(&out.head, STR("content-type:text/plain\nversion:" STOMP_VERSIONS "\n"));
    stomp_send_frame(conn, &out, str_from_c(detail));
}

static struct stomp_header receipt_of_frame(const struct stomp_conn *conn)
{
    return (struct stomp_header){STR("receipt-id"), conn->progress.receipt};
}

enum stomp_result stomp_fail(struct stomp_conn *conn, const char *message, const char *detail)
{
    stomp_send_error(conn, message, detail, receipt_of_frame(conn));
    client_close_for(&conn->client, LOG_ERROR, "%s: %.*s", message, (int)strcspn(detail, "\n"),
                     detail);
    return FRAME_ANSWERED;
}

enum stomp_result stomp_reject(struct stomp_conn *conn, const char *message, const char *format,
                               ...)
{
    char detail[DETAIL_MAX];
    va_list args;

    va_start(args, format);
    if (vsnprintf(detail, sizeof detail, format, args) >= (int)sizeof detail)
        detail[str_cut_utf8(str_from_c(detail), sizeof detail).len] = '\0';
    va_end(args);
    if (conn->client.state == CLIENT_STARTING)
        return stomp_fail(conn, message, detail);
    stomp_send_error(conn, message, detail, receipt_of_frame(conn));
    /* One client must not flood the log. The detail stays out: after a stray NUL it quotes a message's body. */
    client_log(&conn->client, conn->has_logged_error ? LOG_DEBUG : LOG_WARN, "ERROR frame sent: %s",
               message);
    conn->has_logged_error = true;
    return FRAME_ANSWERED;
}

enum stomp_result stomp_reject_header(struct stomp_conn *conn, struct str name)
{
    return stomp_reject(conn, "Invalid header",
                        "Header '%.*s' is too long or has an invalid value\n", STR_ARG(name));
}

static const char *refusal_name(int code)
{
    static const struct {
        int code;
        const char *name;
    } names[] = {
        {REFUSAL_CONNECTION_FORCED, "connection_forced"},
        {REFUSAL_ACCESS_REFUSED, "access_refused"},
        {REFUSAL_NOT_FOUND, "not_found"},
        {REFUSAL_RESOURCE_LOCKED, "resource_locked"},
        {REFUSAL_PRECONDITION_FAILED, "precondition_failed"},
        {REFUSAL_RESOURCE_ERROR, "resource_error"},
        {REFUSAL_NOT_ALLOWED, "not_allowed"},
        {REFUSAL_NOT_IMPLEMENTED, "not_implemented"},
    };

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (names[i].code == code)
            return names[i].name;
    return "internal_error";
}

enum stomp_result stomp_refuse(struct stomp_conn *conn, const struct refusal *refusal)
{
    const char *name = refusal_name(refusal->code);
    char detail[DETAIL_MAX];

    snprintf(detail, sizeof detail, "%s - %s", name, refusal->text);
    for (size_t i = 0; name[i]; i++)
        detail[i] = (char)toupper(name[i]);
    return stomp_fail(conn, name, detail);
}
