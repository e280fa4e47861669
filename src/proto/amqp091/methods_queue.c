/* SPDX-License-Identifier: Apache-2.0 */
/* Methods of class queue. */
#include "base/mem.h"
#include "broker/session/deliver.h"
#include "broker/state/names.h"
#include "broker/ops/operation_consume.h"
#include "broker/ops/operation_exchange.h"
#include "broker/ops/operation_queue.h"
#include "proto/amqp091/channel.h"
#include "broker/limits/lease.h"
#include "broker/ops/delivery_headers.h"
#include "broker/metadata/slots.h"

static void remember_queue(struct amqp_channel *channel, struct str name)
{
    mem_free((void *)(uintptr_t)channel->last_queue.data);
    channel->last_queue = str_dup(name);
}

/* ---- declare ---- */

static void on_declared(struct operation *operation, struct broker_shard *here)
{
    const struct queue_declare *declare = CONTAINER_OF(operation, struct queue_declare, operation);
    struct amqp_channel *channel = operation->context;
    struct amqp_queue_declare_ok ok = {declare->name, declare->message_count,
                                       declare->consumer_count};

    (void)here;
    if (operation->refusal.code == REFUSAL_LATER && declare->place_here)
        channel->server_name = str_dup(declare->name);
    if (operation->refusal.code != 0) {
        channel_refuse(channel, &operation->refusal, AMQP_QUEUE_DECLARE);
    } else if (channel->state == CHANNEL_OPEN) {
        remember_queue(channel, declare->name);
        if (!operation->nowait)
            channel_send(channel, AMQP_QUEUE_DECLARE_OK, &ok);
    }
    channel_operation_done(channel);
}

static void on_address_checked(struct operation *operation, struct broker_shard *here)
{
    const struct reply_address_check *check =
        CONTAINER_OF(operation, struct reply_address_check, operation);
    struct amqp_channel *channel = operation->context;
    struct amqp_queue_declare_ok ok = {check->address, 0, 1};

    (void)here;
    if (operation->refusal.code != 0)
        channel_refuse(channel, &operation->refusal, AMQP_QUEUE_DECLARE);
    else if (!operation->nowait && channel->state == CHANNEL_OPEN)
        channel_send(channel, AMQP_QUEUE_DECLARE_OK, &ok);
    channel_operation_done(channel);
}

/* Direct reply-to names are no queues: declaring one only asks whether the client behind it is
 * there. */
static bool declare_reply_to(struct amqp_channel *channel, const struct amqp_queue_declare *declare)
{
    struct amqp_queue_declare_ok ok = {declare->queue, 0, 1};
    struct reply_address_check check = {
        .operation.nowait = declare->nowait,
        .vhost = channel->session.vhost,
        .address = declare->queue,
    };

    if (str_equals(declare->queue, STR(REPLY_TO_NAME))) {
        if (!declare->nowait)
            channel_send(channel, AMQP_QUEUE_DECLARE_OK, &ok);
        return true;
    }
    if (!str_starts_with(declare->queue, STR(REPLY_TO_PREFIX)))
        return false;
    channel_begin_queue_operation(channel, &check.operation, on_address_checked);
    reply_address_check_start(channel->session.broker, &check);
    return true;
}

/* Every client library can declare a queue passively, and none repeats that when it recovers a connection. */
static bool declare_for_delivery(struct amqp_channel *channel,
                                 const struct amqp_queue_declare *declare)
{
    struct amqp_queue_declare_ok ok = {declare->queue, 0, 0};
    struct refusal refusal;
    int rc;

    if (declare->passive && str_starts_with(declare->queue, STR(LEASE_PREFIX))) {
        rc = lease_by_name(&channel->session, declare->queue, &refusal);
    } else if (declare->passive && str_starts_with(declare->queue, STR(DELIVERY_HEADER_PREFIX))) {
        rc = delivery_attach_by_name(&channel->session, declare->queue, declare->arguments,
                                     &refusal);
        channel->conn->flow.may_be_congested = true; /* The headers are written to the log. */
    } else {
        return false;
    }
    if (rc != 0)
        channel_fail(channel, REFUSAL_PRECONDITION_FAILED, AMQP_QUEUE_DECLARE, "%s", refusal.text);
    else if (!declare->nowait)
        channel_send(channel, AMQP_QUEUE_DECLARE_OK, &ok);
    return true;
}

static void start_declare(struct amqp_channel *channel, const struct amqp_queue_declare *declare,
                          struct str name, bool is_server_named)
{
    struct queue_declare request = {
        .operation.nowait = declare->nowait,
        .vhost = channel->session.vhost,
        .name = name,
        .arguments = declare->arguments,
        .passive = declare->passive,
        .durable = declare->durable,
        .exclusive = declare->exclusive,
        .auto_delete = declare->auto_delete,
        .is_server_named = is_server_named,
        .place_here = is_server_named,
    };

    channel_add_to_pipeline(channel, &request.operation, PIPELINE_QUEUE, name);
    channel_begin_queue_operation(channel, &request.operation, on_declared);
    queue_declare_start(channel->session.broker, &request);
}

/* The shard of the queue, or of a new one with this name. UINT16_MAX when any shard will do. */
static uint16_t home_of(struct amqp_channel *channel, struct str name, bool is_new_here)
{
    struct session *session = &channel->session;
    const struct queue_record *queue =
        view_find_queue(broker_view(session->broker, session->vhost), name);
    if (queue)
        return queue->ref.shard;
    return is_new_here ? UINT16_MAX : node_place_queue(session->broker->node, name);
}

/* A declaration that is repeated asks for the same queue, since that is what the user got permission for. */
static struct str name_for_client(struct amqp_channel *channel, char generated[GENERATED_NAME_MAX])
{
    struct str kept = channel->server_name;
    struct str name;

    if (kept.len == 0)
        return name_generate(STR("amq.gen-"), generated);
    name = str_place(kept, &(char *){generated});
    mem_free((void *)(uintptr_t)kept.data);
    channel->server_name = str_of(NULL, 0);
    return name;
}

void channel_queue_declare(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    struct amqp_queue_declare *declare = &args->queue_declare;
    char clean[256];
    char generated[GENERATED_NAME_MAX];
    struct str name = name_without_line_breaks(declare->queue, clean);
    bool is_server_named = name.len == 0 && !declare->passive;
    uint16_t home;

    if (declare_reply_to(channel, declare) || declare_for_delivery(channel, declare))
        return;
    if (is_server_named) {
        name = name_for_client(channel, generated);
    } else if (!declare->passive && str_starts_with(name, STR("amq."))) {
        channel_fail(channel, REFUSAL_ACCESS_REFUSED, id,
                     "queue name '%.*s' contains reserved prefix 'amq.*'", STR_ARG(name));
        return;
    }
    home = home_of(channel, name, is_server_named || declare->exclusive || declare->passive);
    if (home != UINT16_MAX && conn_move(channel->conn, home))
        return;
    start_declare(channel, declare, name, is_server_named);
}

/* ---- bind, unbind ---- */

static void on_bound(struct operation *operation, struct broker_shard *here)
{
    struct amqp_channel *channel = operation->context;
    bool is_unbind = CONTAINER_OF(operation, struct bind, operation)->is_unbind;

    (void)here;
    if (operation->refusal.code != 0)
        channel_refuse(channel, &operation->refusal,
                       is_unbind ? AMQP_QUEUE_UNBIND : AMQP_QUEUE_BIND);
    else if (!operation->nowait && channel->state == CHANNEL_OPEN)
        channel_send(channel, is_unbind ? AMQP_QUEUE_UNBIND_OK : AMQP_QUEUE_BIND_OK, NULL);
    channel_operation_done(channel);
}

static void start_bind(struct amqp_channel *channel, const struct amqp_queue_bind *args,
                       bool is_unbind)
{
    char queue[256];
    char exchange[256];
    struct bind request = {
        .operation.nowait = args->nowait,
        .vhost = channel->session.vhost,
        .arguments = args->arguments,
        .is_unbind = is_unbind,
    };
    uint32_t id = is_unbind ? AMQP_QUEUE_UNBIND : AMQP_QUEUE_BIND;
    /* Without queue and key the last declared queue is bound by its own name (AMQP 0-9-1,
     * queue.bind). */
    bool is_both_empty = args->queue.len == 0 && args->routing_key.len == 0;

    request.destination = name_without_line_breaks(args->queue, queue);
    if (!channel_queue_name(channel, &request.destination, id))
        return;
    request.source = name_without_line_breaks(args->exchange, exchange);
    request.routing_key = is_both_empty ? request.destination : args->routing_key;
    if (!is_unbind)
        channel_add_to_pipeline(channel, &request.operation, PIPELINE_BINDING, request.source);
    channel_begin_operation(channel, &request.operation, on_bound);
    bind_start(channel->session.broker, &request);
}

void channel_queue_bind(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    (void)id;
    start_bind(channel, &args->queue_bind, false);
}

void channel_queue_unbind(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    const struct amqp_queue_unbind *unbind = &args->queue_unbind;
    struct amqp_queue_bind same = {unbind->queue, unbind->exchange, unbind->routing_key, false,
                                   unbind->arguments};
    (void)id;
    start_bind(channel, &same, true);
}

/* ---- purge, delete ---- */

static void on_purged(struct operation *operation, struct broker_shard *here)
{
    struct amqp_channel *channel = operation->context;
    struct amqp_queue_purge_ok ok = {
        CONTAINER_OF(operation, struct queue_purge, operation)->message_count};

    (void)here;
    if (operation->refusal.code != 0)
        channel_refuse(channel, &operation->refusal, AMQP_QUEUE_PURGE);
    else if (!operation->nowait && channel->state == CHANNEL_OPEN)
        channel_send(channel, AMQP_QUEUE_PURGE_OK, &ok);
    channel_operation_done(channel);
}

void channel_queue_purge(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    const struct amqp_queue_purge *purge = &args->queue_purge;
    struct queue_purge request = {
        .operation.nowait = purge->nowait,
        .vhost = channel->session.vhost,
        .name = purge->queue,
    };

    if (!channel_queue_name(channel, &request.name, id))
        return;
    channel_begin_queue_operation(channel, &request.operation, on_purged);
    queue_purge_start(channel->session.broker, &request);
}

static void on_deleted(struct operation *operation, struct broker_shard *here)
{
    struct amqp_channel *channel = operation->context;
    struct amqp_queue_delete_ok ok = {
        CONTAINER_OF(operation, struct queue_delete, operation)->message_count};

    (void)here;
    if (operation->refusal.code != 0)
        channel_refuse(channel, &operation->refusal, AMQP_QUEUE_DELETE);
    else if (!operation->nowait && channel->state == CHANNEL_OPEN)
        channel_send(channel, AMQP_QUEUE_DELETE_OK, &ok);
    channel_release_cancels(channel);
    channel_operation_done(channel);
}

void channel_queue_delete(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    const struct amqp_queue_delete *delete = &args->queue_delete;
    char clean[256];
    struct queue_delete request = {
        .operation.nowait = delete->nowait,
        .vhost = channel->session.vhost,
        .name = name_without_line_breaks(delete->queue, clean),
        .if_unused = delete->if_unused,
        .if_empty = delete->if_empty,
    };

    if (!channel_queue_name(channel, &request.name, id))
        return;
    channel_begin_queue_operation(channel, &request.operation, on_deleted);
    channel_hold_cancels(channel);
    queue_delete_start(channel->session.broker, &request);
}
