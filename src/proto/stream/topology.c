/* SPDX-License-Identifier: Apache-2.0 */
/* Creating and deleting streams and super streams; the partitions of a super stream. */
#include "proto/stream/conn.h"

#include "base/mem.h"
#include "broker/control/stream_declaration.h"
#include "broker/control/super_stream.h"
#include "broker/events/client_audit.h"
#include "broker/ops/operation_queue.h"

static enum rsp_code read_declaration(struct rsp_conn *conn, const struct rsp_request *request,
                                      struct stream_arguments *out)
{
    struct str options = rsp_properties_table(request->properties);
    struct refusal refusal = {0};
    bool is_valid = stream_name_check(request->stream, &refusal) == 0 &&
                    stream_arguments_make(options, out, &refusal) == 0;

    str_free(options);
    return is_valid ? RSP_OK : rsp_code_of(conn, &refusal);
}

/* ---- streams ---- */

static void on_created(struct operation *operation, struct broker_shard *here)
{
    const struct queue_declare *declare = CONTAINER_OF(operation, struct queue_declare, operation);
    struct rsp_conn *conn = rsp_resume(operation);
    enum rsp_code code = rsp_code_of(conn, &operation->refusal);

    (void)here;
    if (code == RSP_NO_STREAM)
        code = RSP_STREAM_UNAVAILABLE;
    rsp_answer(conn, code == RSP_OK && !declare->was_created ? RSP_STREAM_EXISTS : code);
}

/* This protocol checks permissions before it starts the operation, which would record the refusal. */
static void refuse_change(struct rsp_conn *conn, enum rsp_code code, const char *action,
                          struct str stream)
{
    if (code == RSP_ACCESS_REFUSED && !conn->current.must_repeat)
        client_audit_write(conn->client.broker, &conn->client.base,
                           (struct audit_record){.action = action,
                                                 .vhost = conn->session.vhost->name,
                                                 .object = stream,
                                                 .outcome = AUDIT_REFUSED});
    rsp_answer(conn, code);
}

void rsp_on_create(struct rsp_conn *conn, const struct rsp_request *request)
{
    struct queue_declare declare = {
        .vhost = conn->session.vhost, .name = request->stream, .durable = true};
    struct stream_arguments arguments;
    enum rsp_code code = read_declaration(conn, request, &arguments);

    if (code == RSP_OK)
        code = rsp_permit(conn, PERMISSION_CONFIGURE, "queue", request->stream);
    if (code != RSP_OK) {
        refuse_change(conn, code, "queue.declare", request->stream);
        return;
    }
    declare.arguments = arguments.table;
    declare.operation = rsp_operation(conn, on_created);
    queue_declare_start(conn->client.broker, &declare);
}

static void on_deleted(struct operation *operation, struct broker_shard *here)
{
    struct rsp_conn *conn = rsp_resume(operation);

    (void)here;
    rsp_answer(conn, rsp_code_of(conn, &operation->refusal));
    if (!conn->current.must_repeat)
        rsp_review_streams(conn);
}

void rsp_on_delete(struct rsp_conn *conn, const struct rsp_request *request)
{
    struct queue_delete deletion = {.vhost = conn->session.vhost, .name = request->stream};
    struct queue_ref leader;
    enum rsp_code code = rsp_find(conn, PERMISSION_CONFIGURE, request->stream, &leader);

    if (code != RSP_OK) {
        refuse_change(conn, code, "queue.delete", request->stream);
        return;
    }
    deletion.operation = rsp_operation(conn, on_deleted);
    queue_delete_start(conn->client.broker, &deletion);
}

/* ---- super streams ---- */

static void on_super_stream_created(struct operation *operation, struct broker_shard *here)
{
    struct rsp_conn *conn = rsp_resume(operation);

    (void)here;
    if (CONTAINER_OF(operation, struct super_stream_change, operation)->has_existed)
        rsp_answer(conn, RSP_STREAM_EXISTS);
    else
        rsp_answer(conn, rsp_code_of(conn, &operation->refusal));
}

/* The caller frees `all`. */
static struct partitions read_partitions(const struct rsp_request *request)
{
    struct partitions partitions = {.count = request->streams.count};
    struct cursor streams = cursor_of_str(request->streams.bytes);
    struct cursor keys = cursor_of_str(request->keys.bytes);

    partitions.all = mem_alloc((partitions.count + 1) * sizeof *partitions.all);
    for (uint32_t i = 0; i < partitions.count; i++)
        partitions.all[i] = (struct partition){rsp_string(&streams), rsp_string(&keys), i};
    return partitions;
}

void rsp_on_create_super_stream(struct rsp_conn *conn, const struct rsp_request *request)
{
    struct super_stream_change change = {.vhost = conn->session.vhost, .name = request->stream};
    struct stream_arguments arguments;

    if (read_declaration(conn, request, &arguments) != RSP_OK ||
        request->streams.count != request->keys.count || request->streams.count > PARTITIONS_MAX) {
        rsp_answer(conn, RSP_PRECONDITION_FAILED);
        return;
    }
    stream_arguments_balance(&arguments);
    change.arguments = arguments.table;
    change.partitions = read_partitions(request);
    change.operation = client_operation(&conn->client, on_super_stream_created);
    super_stream_create_start(conn->client.broker, &change);
    mem_free(change.partitions.all);
}

void rsp_on_delete_super_stream(struct rsp_conn *conn, const struct rsp_request *request)
{
    struct super_stream_change change = {.vhost = conn->session.vhost, .name = request->stream};

    change.operation = client_operation(&conn->client, on_deleted);
    super_stream_delete_start(conn->client.broker, &change);
}

static void keep_those_of_key(struct partitions *partitions, struct str key)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < partitions->count; i++)
        if (str_equals(partitions->all[i].key, key))
            partitions->all[kept++] = partitions->all[i];
    partitions->count = kept;
}

/* Partitions and Route. */
void rsp_on_partitions(struct rsp_conn *conn, const struct rsp_request *request)
{
    enum rsp_code code = rsp_permit(conn, rsp_read_or_write(conn, "exchange", request->stream),
                                    "exchange", request->stream);
    struct partitions found = {0};
    struct rsp_frame frame;
    struct writer *w;

    if (code == RSP_OK && !super_stream_partitions(rsp_view(conn), request->stream, &found))
        code = RSP_NO_STREAM;
    conn->client.broker->work += found.count;
    if (request->key == RSP_ROUTE)
        keep_those_of_key(&found, request->name);
    w = rsp_begin_answer(conn, &frame, code, 4 + (size_t)found.count * (2 + STREAM_NAME_MAX));
    writer_u32(w, found.count);
    for (uint32_t i = 0; i < found.count; i++)
        rsp_put_string(w, found.all[i].stream);
    rsp_send(conn, &frame);
    mem_free(found.all);
}
