/* SPDX-License-Identifier: Apache-2.0 */
/* Methods of class exchange. */
#include "broker/ops/operation_exchange.h"
#include "broker/state/names.h"
#include "proto/amqp091/channel.h"

/* The operation has ended: refuse, or answer with the empty `reply` unless nowait. */
static void answer(const struct operation *operation, uint32_t request, uint32_t reply)
{
    struct amqp_channel *channel = operation->context;

    if (operation->refusal.code != 0)
        channel_refuse(channel, &operation->refusal, request);
    else if (!operation->nowait && channel->state == CHANNEL_OPEN)
        channel_send(channel, reply, NULL);
    channel_operation_done(channel);
}

static void on_declared(struct operation *operation, struct broker_shard *here)
{
    (void)here;
    answer(operation, AMQP_EXCHANGE_DECLARE, AMQP_EXCHANGE_DECLARE_OK);
}

void channel_exchange_declare(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    const struct amqp_exchange_declare *declare = &args->exchange_declare;
    char name[256];
    struct exchange_declare request = {
        .operation.nowait = declare->nowait,
        .vhost = channel->session.vhost,
        .name = name_without_line_breaks(declare->exchange, name),
        .type = declare->type,
        .arguments = declare->arguments,
        .passive = declare->passive,
        .durable = declare->durable,
        .auto_delete = declare->auto_delete,
        .internal = declare->internal,
    };

    (void)id;
    channel_add_to_pipeline(channel, &request.operation, PIPELINE_EXCHANGE, request.name);
    channel_begin_operation(channel, &request.operation, on_declared);
    exchange_declare_start(channel->session.broker, &request);
}

static void on_deleted(struct operation *operation, struct broker_shard *here)
{
    (void)here;
    answer(operation, AMQP_EXCHANGE_DELETE, AMQP_EXCHANGE_DELETE_OK);
}

void channel_exchange_delete(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    const struct amqp_exchange_delete *delete = &args->exchange_delete;
    char name[256];
    struct exchange_delete request = {
        .operation.nowait = delete->nowait,
        .vhost = channel->session.vhost,
        .name = name_without_line_breaks(delete->exchange, name),
        .if_unused = delete->if_unused,
    };

    (void)id;
    channel_begin_operation(channel, &request.operation, on_deleted);
    exchange_delete_start(channel->session.broker, &request);
}

static void on_bound(struct operation *operation, struct broker_shard *here)
{
    const struct bind *bind = CONTAINER_OF(operation, struct bind, operation);

    (void)here;
    if (bind->is_unbind)
        answer(operation, AMQP_EXCHANGE_UNBIND, AMQP_EXCHANGE_UNBIND_OK);
    else
        answer(operation, AMQP_EXCHANGE_BIND, AMQP_EXCHANGE_BIND_OK);
}

/* exchange.bind and unbind have the same fields. */
static void start_bind(struct amqp_channel *channel, const struct amqp_exchange_bind *bind,
                       bool is_unbind)
{
    char destination[256];
    char source[256];
    struct bind request = {
        .operation.nowait = bind->nowait,
        .vhost = channel->session.vhost,
        .source = name_without_line_breaks(bind->source, source),
        .destination = name_without_line_breaks(bind->destination, destination),
        .routing_key = bind->routing_key,
        .arguments = bind->arguments,
        .is_to_exchange = true,
        .is_unbind = is_unbind,
    };

    if (!is_unbind)
        channel_add_to_pipeline(channel, &request.operation, PIPELINE_BINDING, request.source);
    channel_begin_operation(channel, &request.operation, on_bound);
    bind_start(channel->session.broker, &request);
}

void channel_exchange_bind(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    (void)id;
    start_bind(channel, &args->exchange_bind, false);
}

void channel_exchange_unbind(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    const struct amqp_exchange_unbind *unbind = &args->exchange_unbind;
    struct amqp_exchange_bind same = {unbind->destination, unbind->source, unbind->routing_key,
                                      unbind->nowait, unbind->arguments};
    (void)id;
    start_bind(channel, &same, true);
}
