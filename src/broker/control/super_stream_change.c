/* SPDX-License-Identifier: Apache-2.0 */
/* A super stream is made and deleted by ordinary requests, one after the other. */
#include "broker/control/super_stream.h"

#include "base/mem.h"
#include "broker/control/stream_declaration.h"
#include "broker/events/client_audit.h"
#include "broker/ops/operation_exchange.h"
#include "broker/ops/operation_queue.h"
#include "core/table.h"

static struct super_stream_change *change_new(struct broker_shard *here,
                                              const struct super_stream_change *request,
                                              struct partitions partitions)
{
    struct str array = str_of(partitions.all, partitions.count * sizeof *partitions.all);
    size_t bytes = array.len + request->name.len + request->arguments.len;
    struct super_stream_change *change;

    for (uint32_t i = 0; i < partitions.count; i++)
        bytes += partitions.all[i].stream.len + partitions.all[i].key.len;
    change = operation_new(here, request, sizeof *request, bytes);
    change->partitions = (struct partitions){(void *)change->operation.text, partitions.count};
    operation_keep(&change->operation, &array); /* first, so that it is aligned */
    operation_keep(&change->operation, &change->name);
    operation_keep(&change->operation, &change->arguments);
    for (uint32_t i = 0; i < partitions.count; i++) {
        operation_keep(&change->operation, &change->partitions.all[i].stream);
        operation_keep(&change->operation, &change->partitions.all[i].key);
    }
    return change;
}

/* The steps have no connection, so the whole change has one record. */
static void audit_change(struct operation *operation, struct broker_shard *here, const char *action)
{
    const struct super_stream_change *change =
        CONTAINER_OF(operation, struct super_stream_change, operation);

    operation->is_audited = !change->has_existed;
    if (client_audit_is_due(operation))
        client_audit_operation(operation, here,
                               (struct audit_record){.action = action,
                                                     .vhost = change->vhost->name,
                                                     .object = change->name});
}

static void audit_creation(struct operation *operation, struct broker_shard *here)
{
    audit_change(operation, here, "super-stream.declare");
}

static void audit_deletion(struct operation *operation, struct broker_shard *here)
{
    audit_change(operation, here, "super-stream.delete");
}

/* The head of one step. All permissions were checked before the first. */
static struct operation step_of(struct super_stream_change *change, operation_step done)
{
    const struct requester *by = &change->operation.by;

    return (struct operation){.by = {.name = by->identity ? identity_name(by->identity) : by->name},
                              .done = done,
                              .context = change};
}

/* The change keeps the first refusal. */
static bool has_failed(const struct operation *step)
{
    struct super_stream_change *change = step->context;

    if (change->operation.refusal.code == REFUSAL_NONE)
        change->operation.refusal = step->refusal;
    return step->refusal.code != REFUSAL_NONE;
}

static int check_permissions(struct super_stream_change *change, enum permission of_exchange,
                             enum permission of_streams)
{
    struct operation *operation = &change->operation;
    int rc = check_permission(operation->by, change->vhost, of_exchange, "exchange", change->name,
                              &operation->refusal);

    for (uint32_t i = 0; i < change->partitions.count && rc == 0; i++)
        rc = check_permission(operation->by, change->vhost, of_streams, "queue",
                              change->partitions.all[i].stream, &operation->refusal);
    return rc;
}

/* ---- deleting: the exchange goes last, so that a second attempt finds what is left ---- */

static void delete_next(struct super_stream_change *change, struct broker_shard *here);

static void end(struct operation *step, struct broker_shard *here)
{
    struct super_stream_change *change = step->context;

    (void)has_failed(step);
    operation_return(&change->operation, here);
}

static void on_stream_deleted(struct operation *step, struct broker_shard *here)
{
    if (has_failed(step))
        end(step, here);
    else
        delete_next(step->context, here);
}

static void delete_next(struct super_stream_change *change, struct broker_shard *here)
{
    struct queue_delete stream = {.operation = step_of(change, on_stream_deleted),
                                  .vhost = change->vhost};
    const struct exchange_delete exchange = {
        .operation = step_of(change, end), .vhost = change->vhost, .name = change->name};

    while (change->present > 0) {
        stream.name = change->partitions.all[--change->present].stream;
        if (view_find_stream(broker_view(here, change->vhost), stream.name)) {
            queue_delete_start(here, &stream);
            return;
        }
    }
    if (change->has_existed) /* another client makes the same super stream just now */
        operation_return(&change->operation, here);
    else
        exchange_delete_start(here, &exchange);
}

void super_stream_delete_start(struct broker_shard *here, const struct super_stream_change *request)
{
    struct partitions found;
    bool exists = super_stream_partitions(broker_view(here, request->vhost), request->name, &found);
    struct super_stream_change *change = change_new(here, request, found);
    struct refusal *refusal = &change->operation.refusal;

    mem_free(found.all);
    change->operation.audit = audit_deletion;
    change->present = found.count;
    if (stream_name_check(change->name, refusal) == 0 &&
        check_permissions(change, PERMISSION_CONFIGURE, PERMISSION_CONFIGURE) == 0 && !exists)
        refuse(refusal, REFUSAL_NOT_FOUND, "no super stream '%.*s' in vhost '%.*s'",
               STR_ARG(change->name), STR_ARG(change->vhost->name));
    if (refusal->code == REFUSAL_NONE)
        delete_next(change, here);
    else
        operation_return(&change->operation, here);
}

/* ---- creating: the exchange, then each stream with its binding ---- */

static void declare_next(struct operation *step, struct broker_shard *here);

static int refuse_taken(struct super_stream_change *change, const char *kind, struct str name)
{
    change->has_existed = true;
    return refuse(&change->operation.refusal, REFUSAL_PRECONDITION_FAILED,
                  "there is already %s named %.*s", kind, STR_ARG(name));
}

static void bind_partition(struct super_stream_change *change, struct broker_shard *here,
                           const struct partition *partition)
{
    uint8_t table[48];
    struct writer w = writer_of(table, sizeof table);

    table_put_i64(&w, STR(PARTITION_ORDER), partition->order);
    bind_start(here, &(struct bind){.operation = step_of(change, declare_next),
                                    .vhost = change->vhost,
                                    .source = change->name,
                                    .destination = partition->stream,
                                    .routing_key = partition->key,
                                    .arguments = writer_text(&w)});
}

static void on_stream_declared(struct operation *step, struct broker_shard *here)
{
    const struct queue_declare *declare = CONTAINER_OF(step, struct queue_declare, operation);
    struct super_stream_change *change = step->context;

    change->present += declare->was_created;
    if (!declare->was_created && view_find_queue(broker_view(here, change->vhost), declare->name))
        refuse_taken(change, "a queue", declare->name);
    if (has_failed(step) || !declare->was_created)
        delete_next(change, here);
    else
        bind_partition(change, here, &change->partitions.all[change->present - 1]);
}

static void declare_next(struct operation *step, struct broker_shard *here)
{
    struct super_stream_change *change = step->context;

    if (has_failed(step) && change->present > 0)
        delete_next(change, here);
    else if (has_failed(step) || change->present == change->partitions.count)
        end(step, here);
    else
        queue_declare_start(
            here, &(struct queue_declare){.operation = step_of(change, on_stream_declared),
                                          .vhost = change->vhost,
                                          .name = change->partitions.all[change->present].stream,
                                          .arguments = change->arguments,
                                          .durable = true});
}

static int check_partition(const struct partitions *partitions, uint32_t i, struct refusal *refusal)
{
    const struct partition *partition = &partitions->all[i];

    if (partition->key.len > UINT8_MAX)
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "a binding key has more than 255 bytes");
    for (uint32_t other = 0; other < i; other++)
        if (str_equals(partitions->all[other].stream, partition->stream))
            return refuse(refusal, REFUSAL_PRECONDITION_FAILED, "partition '%.*s' is named twice",
                          STR_ARG(partition->stream));
    return stream_name_check(partition->stream, refusal);
}

static int check_names(struct super_stream_change *change, uint32_t partitions_max)
{
    struct refusal *refusal = &change->operation.refusal;
    int rc = stream_name_check(change->name, refusal);

    if (change->partitions.count == 0 || change->partitions.count > partitions_max)
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "a super stream has 1 to %u partitions (stream.max_super_stream_partitions)",
                      partitions_max);
    for (uint32_t i = 0; i < change->partitions.count && rc == 0; i++)
        rc = check_partition(&change->partitions, i, refusal);
    return rc;
}

static int check_free(struct super_stream_change *change, const struct vhost_view *view)
{
    if (view_find_exchange(view, change->name))
        return refuse_taken(change, "an exchange", change->name);
    for (uint32_t i = 0; i < change->partitions.count; i++)
        if (view_find_queue(view, change->partitions.all[i].stream))
            return refuse_taken(change, "a queue", change->partitions.all[i].stream);
    return 0;
}

void super_stream_create_start(struct broker_shard *here, const struct super_stream_change *request)
{
    struct super_stream_change *change = change_new(here, request, request->partitions);
    uint8_t table[32];
    struct writer w = writer_of(table, sizeof table);

    change->operation.audit = audit_creation;
    if (check_names(change, node_limits(here->node)->partitions_max) != 0 ||
        check_permissions(change, PERMISSION_CONFIGURE, PERMISSION_CONFIGURE) != 0 ||
        check_permissions(change, PERMISSION_READ, PERMISSION_WRITE) != 0 ||
        check_free(change, broker_view(here, change->vhost)) != 0) {
        operation_return(&change->operation, here);
        return;
    }
    table_put_bool(&w, STR("x-super-stream"), true);
    exchange_declare_start(here,
                           &(struct exchange_declare){.operation = step_of(change, declare_next),
                                                      .vhost = change->vhost,
                                                      .name = change->name,
                                                      .type = STR("direct"),
                                                      .arguments = writer_text(&w),
                                                      .durable = true});
}
