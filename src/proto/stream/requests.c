/* SPDX-License-Identifier: Apache-2.0 */
/* What many handlers need: permissions, the stream of a name, operations of the broker. */
#include "proto/stream/conn.h"

#include "base/mem.h"
#include "broker/control/stream_declaration.h"
#include "core/catalog/replicated.h"
#include "core/table.h"

/* What an operation counts towards CONN_WORK_MAX. */
#define OPERATION_WORK 256U

/* A code has no text, so the log has it. */
enum rsp_code rsp_code_of(struct rsp_conn *conn, const struct refusal *refusal)
{
    if (refusal->code == REFUSAL_NONE)
        return RSP_OK;
    if (refusal->code == REFUSAL_NOT_FOUND)
        return RSP_NO_STREAM;
    if (refusal->code == REFUSAL_LATER) {
        conn->current.must_repeat = true;
        client_ask(&conn->client);
        return RSP_ACCESS_REFUSED;
    }
    client_log(&conn->client, LOG_WARN, "%s", refusal->text);
    if (refusal->code == REFUSAL_ACCESS_REFUSED)
        return RSP_ACCESS_REFUSED;
    return refusal->code == REFUSAL_INTERNAL_ERROR ? RSP_INTERNAL_ERROR : RSP_PRECONDITION_FAILED;
}

enum rsp_code rsp_permit(struct rsp_conn *conn, enum permission what, const char *kind,
                         struct str name)
{
    struct refusal refusal;

    if (name.len > STREAM_NAME_MAX)
        return RSP_NO_STREAM;
    if (check_permission(session_requester(&conn->session), conn->session.vhost, what, kind, name,
                         &refusal) == 0)
        return RSP_OK;
    return rsp_code_of(conn, &refusal);
}

enum permission rsp_read_or_write(const struct rsp_conn *conn, const char *kind, struct str name)
{
    bool cannot_read =
        name.len > STREAM_NAME_MAX || auth_may(conn->session.identity, conn->session.vhost,
                                               PERMISSION_READ, kind, name) == ERR_REFUSED;

    return cannot_read ? PERMISSION_WRITE : PERMISSION_READ;
}

enum rsp_code rsp_find(struct rsp_conn *conn, enum permission what, struct str stream,
                       struct queue_ref *leader)
{
    enum rsp_code code = rsp_permit(conn, what, "queue", stream);
    const struct queue_record *record = view_find_stream(rsp_view(conn), stream);

    *leader = record ? record->ref : (struct queue_ref){0};
    return code == RSP_OK && !record ? RSP_NO_STREAM : code;
}

bool rsp_lacks_leader(const struct rsp_conn *conn, const struct queue_ref *leader)
{
    const struct replicated_queue *stream;

    if (leader->slot != LEADERLESS_SLOT)
        return false;
    stream = view_find_replicated(rsp_view(conn), leader->incarnation);
    return !stream || !stream->group.is_moving;
}

enum rsp_code rsp_find_led(struct rsp_conn *conn, enum permission what, struct str stream,
                           struct queue_ref *leader)
{
    enum rsp_code code = rsp_find(conn, what, stream, leader);

    return code == RSP_OK && rsp_lacks_leader(conn, leader) ? RSP_STREAM_UNAVAILABLE : code;
}

struct operation rsp_operation(struct rsp_conn *conn, operation_step done)
{
    struct operation operation = client_operation(&conn->client, done);

    conn->client.broker->work += OPERATION_WORK;
    operation.by = (struct requester){.connection = &conn->client.base,
                                      .name = identity_name(&conn->client.base.identity)};
    return operation;
}

struct rsp_conn *rsp_resume(const struct operation *operation)
{
    client_go_on(operation->context);
    return RSP_OF((struct client *)operation->context, client);
}

struct str rsp_properties_table(struct rsp_list properties)
{
    size_t size = properties.bytes.len + 2 * (size_t)properties.count + 1;
    struct writer w = writer_of(mem_alloc(size), size);
    struct cursor in = cursor_of_str(properties.bytes);

    for (uint32_t i = 0; i < properties.count; i++) {
        struct str name = rsp_string(&in);
        struct str value = rsp_string(&in);
        if (name.len <= UINT8_MAX)
            table_put_longstr(&w, name, value);
    }
    return writer_text(&w);
}
