/* SPDX-License-Identifier: Apache-2.0 */
/* Requests to a local end become operations of the broker. */
#include "broker/ops/divided_balance.h"
#include "broker/ops/divided_consume.h"
#include "broker/ops/operation_exchange.h"
#include "broker/ops/operation_queue.h"
#include "broker/policy/arguments.h"
#include "broker/session/outbox.h"
#include "core/routing/migration_names.h"
#include "broker/state/names.h"
#include "links/endpoint/end_local.h"
#include "proto/amqp091/conn.h"

#include <stdio.h>

static void answer(struct local_end *self, const struct refusal *refusal, struct end_reply reply)
{
    char text[REFUSAL_TEXT_MAX + 64];

    self->has_operation = false;
    if (self->end.is_closed)
        local_end_wake(self);
    reply.code = refusal->code;
    if (refusal->code != 0)
        reply.text = refusal_format(refusal, text, sizeof text);
    end_answer(&self->end, &reply);
}

static void on_done(struct operation *operation, struct broker_shard *here)
{
    (void)here;
    answer(operation->context, &operation->refusal, (struct end_reply){0});
}

static struct operation begin(struct local_end *self, operation_step done)
{
    self->has_operation = true;
    return (struct operation){
        .by = session_requester(&self->session), .done = done, .context = self};
}

/* ---- queues ---- */

static struct str queue_named(const struct local_end *self, struct str name)
{
    return name.len > 0 ? name : str_from_c(self->last_queue);
}

static void on_declared(struct operation *operation, struct broker_shard *here)
{
    const struct queue_declare *declare = CONTAINER_OF(operation, struct queue_declare, operation);
    struct local_end *self = operation->context;

    (void)here;
    snprintf(self->last_queue, sizeof self->last_queue, "%.*s", STR_ARG(declare->name));
    answer(self, &operation->refusal,
           (struct end_reply){.queue = declare->name,
                              .message_count = declare->message_count,
                              .consumer_count = declare->consumer_count,
                              .is_sharded = declare->own_name_len > 0});
}

static void declare_queue(struct local_end *self, const struct amqp_queue_declare *args)
{
    char name[GENERATED_NAME_MAX];
    struct queue_declare request = {
        .operation = begin(self, on_declared),
        .vhost = self->session.vhost,
        .name = args->queue.len > 0 ? args->queue : name_generate(STR("amq.gen-"), name),
        .arguments = args->arguments,
        .passive = args->passive,
        .durable = args->durable,
        .exclusive = args->exclusive,
        .auto_delete = args->auto_delete,
        .place_here = args->exclusive,
    };

    if (args->passive || !str_starts_with(args->queue, STR("amq.")) ||
        (migration_names_queue(args->queue) &&
         outbox_parameter(catalog_view(request.vhost)).len > 0)) {
        queue_declare_start(self->session.broker, &request);
        return;
    }
    refuse(&request.operation.refusal, REFUSAL_ACCESS_REFUSED,
           "queue name '%.*s' contains reserved prefix 'amq.*'", STR_ARG(args->queue));
    on_done(&request.operation, self->session.broker);
}

static void delete_queue(struct local_end *self, const struct amqp_queue_delete *args)
{
    const struct queue_delete request = {
        .operation = begin(self, on_done),
        .vhost = self->session.vhost,
        .name = queue_named(self, args->queue),
        .if_unused = args->if_unused,
        .if_empty = args->if_empty,
    };

    queue_delete_start(self->session.broker, &request);
}

static void follow_sharding(struct catalog_watch *watch)
{
    struct local_end *self = CONTAINER_OF(watch, struct local_end, sharding);

    if (!self->end.is_closed)
        divided_balance_adopt(&self->session);
}

static void on_consuming(struct operation *operation, struct broker_shard *here)
{
    struct local_end *self = operation->context;

    if (self->end.follows_sharding) {
        catalog_watch_start(here, &self->sharding, follow_sharding);
        follow_sharding(&self->sharding);
    }
    on_done(operation, here);
}

static void consume(struct local_end *self, const struct amqp_basic_consume *args)
{
    struct session *session = &self->session;
    char tag[GENERATED_NAME_MAX];
    struct consume request = {
        .operation = begin(self, on_consuming),
        .session = session,
        .queue_name = args->queue,
        .tag =
            args->consumer_tag.len > 0 ? args->consumer_tag : name_generate(STR("amq.ctag-"), tag),
        .arguments = args->arguments,
        .no_ack = args->no_ack,
        .needs_credit = self->end.gives_no_credit,
        .prefetch = session->prefetch,
    };

    catalog_watch_stop(&self->sharding); /* A consumer must not be moved before it has started. */
    if (arguments_consumer(args->arguments, args->queue, session->vhost->name, &request.priority,
                           &request.operation.refusal) == 0)
        divided_consume_start(session->broker, &request);
    else
        on_done(&request.operation, session->broker);
}

/* The consumer exists: had its queue cancelled it, the end would have failed. */
static void cancel(struct local_end *self, const struct amqp_basic_cancel *args)
{
    const struct cancel request = {
        .operation = begin(self, on_done),
        .subscription = session_find_subscription(&self->session, args->consumer_tag),
    };

    cancel_start(self->session.broker, &request);
}

/* ---- exchanges and bindings ---- */

static void declare_exchange(struct local_end *self, const struct amqp_exchange_declare *args)
{
    const struct exchange_declare request = {
        .operation = begin(self, on_done),
        .vhost = self->session.vhost,
        .name = args->exchange,
        .type = args->type,
        .arguments = args->arguments,
        .passive = args->passive,
        .durable = args->durable,
        .auto_delete = args->auto_delete,
        .internal = args->internal,
    };

    exchange_declare_start(self->session.broker, &request);
}

static void delete_exchange(struct local_end *self, const struct amqp_exchange_delete *args)
{
    const struct exchange_delete request = {
        .operation = begin(self, on_done),
        .vhost = self->session.vhost,
        .name = args->exchange,
        .if_unused = args->if_unused,
    };

    exchange_delete_start(self->session.broker, &request);
}

static void bind_queue(struct local_end *self, const struct amqp_queue_bind *args, bool is_unbind)
{
    const struct bind request = {
        .operation = begin(self, on_done),
        .vhost = self->session.vhost,
        .source = args->exchange,
        .destination = queue_named(self, args->queue),
        .routing_key = args->routing_key,
        .arguments = args->arguments,
        .is_unbind = is_unbind,
    };

    bind_start(self->session.broker, &request);
}

static void unbind_queue(struct local_end *self, const struct amqp_queue_unbind *args)
{
    const struct amqp_queue_bind binding = {.queue = args->queue,
                                            .exchange = args->exchange,
                                            .routing_key = args->routing_key,
                                            .arguments = args->arguments};

    bind_queue(self, &binding, true);
}

static void bind_exchange(struct local_end *self, const struct amqp_exchange_bind *args,
                          bool is_unbind)
{
    const struct bind request = {
        .operation = begin(self, on_done),
        .vhost = self->session.vhost,
        .source = args->source,
        .destination = args->destination,
        .routing_key = args->routing_key,
        .arguments = args->arguments,
        .is_to_exchange = true,
        .is_unbind = is_unbind,
    };

    bind_start(self->session.broker, &request);
}

void local_end_request(struct end *end, uint32_t method, const union amqp_args *args)
{
    struct local_end *self = local_end_of(end);

    switch (method) {
    case AMQP_QUEUE_DECLARE:
        declare_queue(self, &args->queue_declare);
        break;
    case AMQP_QUEUE_DELETE:
        delete_queue(self, &args->queue_delete);
        break;
    case AMQP_QUEUE_BIND:
        bind_queue(self, &args->queue_bind, false);
        break;
    case AMQP_QUEUE_UNBIND:
        unbind_queue(self, &args->queue_unbind);
        break;
    case AMQP_EXCHANGE_DECLARE:
        declare_exchange(self, &args->exchange_declare);
        break;
    case AMQP_EXCHANGE_DELETE:
        delete_exchange(self, &args->exchange_delete);
        break;
    case AMQP_EXCHANGE_BIND:
    case AMQP_EXCHANGE_UNBIND: /* both have the same arguments */
        bind_exchange(self, &args->exchange_bind, method == AMQP_EXCHANGE_UNBIND);
        break;
    case AMQP_BASIC_CONSUME:
        consume(self, &args->basic_consume);
        break;
    case AMQP_BASIC_CANCEL:
        cancel(self, &args->basic_cancel);
        break;
    case AMQP_BASIC_QOS:
        self->session.prefetch = args->basic_qos.prefetch_count;
        end_answer(end, &(struct end_reply){0});
        break;
    case AMQP_CONFIRM_SELECT:
        self->session.is_confirming = true;
        end_answer(end, &(struct end_reply){0});
        break;
    default:
        BUG_ON(true, "a bridge asks for method %08x", method);
    }
}
