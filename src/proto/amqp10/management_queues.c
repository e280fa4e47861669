/* SPDX-License-Identifier: Apache-2.0 */
/* Requests for /queues/. */
#include "proto/amqp10/management_internal.h"

#include "broker/ops/operation_consume.h"
#include "broker/ops/operation_queue.h"
#include "broker/session/deliver.h"
#include "broker/state/peers.h"
#include "core/amqp10/codes.h"
#include "core/catalog/replicated.h"

/* All but the arguments: keys, and names of the queue, its vhost and its nodes. */
#define QUEUE_FIXED_BYTES (512U * (GROUP_MEMBERS_MAX + 4))
#define QUEUE_KEYS 11U

/* ---- responses ---- */

static struct str node_name(const struct node *node, uint32_t home)
{
    struct peer_facts facts;

    return home != node->home && peer_find(node, home, &facts) ? facts.name : node->settings.name;
}

static void put_nodes(struct writer *w, const struct management_request *request,
                      const struct queue_record *queue)
{
    const struct replicated_queue *replicated =
        view_find_replicated(broker_view(request->broker, request->vhost), queue->ref.incarnation);
    const struct node *node = request->broker->node;
    uint32_t count = replicated ? replicated->group.count : 1;
    size_t mark;

    amqp10_put_string(at_key(w, "leader"), node_name(node, queue->home));
    mark = amqp10_begin_array(at_key(w, "replicas"), AMQP10_STRING);
    for (uint32_t i = 0; i < count; i++)
        writer_longstr(
            w, node_name(node, replicated ? replicated->group.members[i].node : queue->home));
    amqp10_end(w, mark, count);
}

/* RabbitMQ's client for JavaScript reads the short encoding of true as false. */
static void put_flag(struct writer *w, bool on)
{
    writer_u8(w, CODE_BOOLEAN);
    writer_u8(w, on);
}

static void respond_queue(struct management_request *request, const struct queue_record *queue)
{
    struct writer *w = management_respond(request, QUEUE_FIXED_BYTES + AMQP10_FROM_FIELD_GROWTH *
                                                                           queue->arguments.len);
    size_t mark = amqp10_begin(w, AMQP10_MAP);
    struct str type = STR("classic");

    table_find_longstr(queue->arguments, STR("x-queue-type"), &type);
    amqp10_put_string(at_key(w, "name"), queue->name);
    amqp10_put_string(at_key(w, "vhost"), request->vhost->name);
    put_flag(at_key(w, "durable"), queue->durable);
    put_flag(at_key(w, "exclusive"), queue->exclusive);
    put_flag(at_key(w, "auto_delete"), queue->auto_delete);
    amqp10_put_string(at_key(w, "type"), type);
    amqp10_put_table(at_key(w, "arguments"), queue->arguments, AMQP10_STRING);
    amqp10_put_number(at_key(w, "message_count"), AMQP10_ULONG, request->progress->message_count);
    amqp10_put_number(at_key(w, "consumer_count"), AMQP10_UINT, request->progress->consumer_count);
    put_nodes(w, request, queue);
    amqp10_end(w, mark, 2 * QUEUE_KEYS);
}

static enum status respond_count(struct management_request *request)
{
    struct writer *w = management_respond(request, 64);
    size_t mark = amqp10_begin(w, AMQP10_MAP);

    amqp10_put_number(at_key(w, "message_count"), AMQP10_ULONG, request->progress->message_count);
    amqp10_end(w, mark, 2);
    return STATUS_OK;
}

/* ---- GET and PUT ---- */

static void on_declared(struct operation *operation, struct broker_shard *here)
{
    const struct queue_declare *declare = CONTAINER_OF(operation, struct queue_declare, operation);
    struct progress *progress = operation->context;

    progress->message_count = declare->message_count;
    progress->consumer_count = declare->consumer_count;
    if (declare->is_over_limit) /* Clients take 409 for a queue that exists with other arguments. */
        operation->refusal.code = REFUSAL_ACCESS_REFUSED;
    progress_done(operation, here);
}

static enum status declare_queue(struct management_request *request, struct queue_declare *declare)
{
    const struct queue_record *queue =
        view_find_queue(broker_view(request->broker, request->vhost), declare->name);
    struct progress *progress = request->progress;

    if (management_is_refused(request))
        return STATUS_LATER;
    if (!queue && (declare->passive || management_is_complete(request))) {
        refuse(&progress->refusal, REFUSAL_NOT_FOUND, "queue '%.*s' in vhost '%.*s' not found",
               STR_ARG(declare->name), STR_ARG(request->vhost->name));
        return STATUS_LATER;
    }
    if (management_is_complete(request)) {
        respond_queue(request, queue);
        return progress->is_new ? STATUS_CREATED : STATUS_OK;
    }
    progress->is_new = !queue;
    declare->vhost = request->vhost;
    declare->operation = progress_operation(progress, STAGE_COMPLETE);
    declare->operation.done = on_declared;
    queue_declare_start(request->broker, declare);
    return STATUS_LATER;
}

/* Responders ask whether the requester behind a direct reply-to address still waits. */
static enum status get_reply_address(struct management_request *request, struct str name)
{
    struct reply_address_check check = {.vhost = request->vhost, .address = name};

    if (management_is_complete(request)) {
        request->progress->message_count = 0;
        request->progress->consumer_count = 1;
        respond_queue(request, &(struct queue_record){.name = name,
                                                      .exclusive = true,
                                                      .auto_delete = true,
                                                      .home = request->broker->node->home});
        return STATUS_OK;
    }
    check.operation = progress_operation(request->progress, STAGE_COMPLETE);
    reply_address_check_start(request->broker, &check);
    return STATUS_LATER;
}

enum status management_get_queue(struct management_request *request)
{
    struct str name = management_name(request, request->rest);

    if (!management_is_refused(request) && str_starts_with(name, STR(REPLY_TO_PREFIX)))
        return get_reply_address(request, name);
    return declare_queue(
        request, &(struct queue_declare){.name = name, .passive = true, .ignores_owner = true});
}

enum status management_put_queue(struct management_request *request)
{
    struct queue_declare declare = {
        .name = management_name(request, request->rest),
        .arguments = management_arguments(request),
        .durable = management_flag(request, STR("durable"), true),
        .exclusive = management_flag(request, STR("exclusive"), false),
        .auto_delete = management_flag(request, STR("auto_delete"), false),
    };
    struct refusal *refusal = &request->progress->refusal;

    if (name_check_queue(declare.name, refusal) != 0 &&
        refusal->code == REFUSAL_PRECONDITION_FAILED)
        refusal->code = REFUSAL_SYNTAX_ERROR;
    return declare_queue(request, &declare);
}

/* ---- DELETE ---- */

static void on_deleted(struct operation *operation, struct broker_shard *here)
{
    struct progress *progress = operation->context;

    progress->message_count =
        CONTAINER_OF(operation, struct queue_delete, operation)->message_count;
    progress_done(operation, here);
}

enum status management_delete_queue(struct management_request *request)
{
    struct queue_delete delete = {.vhost = request->vhost,
                                  .name = management_name(request, request->rest)};

    if (management_is_complete(request))
        return respond_count(request);
    if (!management_is_refused(request)) {
        delete.operation = progress_operation(request->progress, STAGE_COMPLETE);
        delete.operation.done = on_deleted;
        queue_delete_start(request->broker, &delete);
    }
    return STATUS_LATER;
}

static void on_purged(struct operation *operation, struct broker_shard *here)
{
    struct progress *progress = operation->context;

    progress->message_count = CONTAINER_OF(operation, struct queue_purge, operation)->message_count;
    progress_done(operation, here);
}

enum status management_purge_queue(struct management_request *request)
{
    struct queue_purge purge = {.vhost = request->vhost,
                                .name = management_name(request, request->rest)};

    if (management_is_complete(request))
        return respond_count(request);
    if (!management_is_refused(request)) {
        purge.operation = progress_operation(request->progress, STAGE_COMPLETE);
        purge.operation.done = on_purged;
        queue_purge_start(request->broker, &purge);
    }
    return STATUS_LATER;
}
