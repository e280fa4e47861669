/* SPDX-License-Identifier: Apache-2.0 */
/* The arguments of these queues, and their declarations. */
#include "broker/ops/internal_queues.h"

#include "base/bug.h"
#include "broker/metadata/agreed.h"
#include "broker/ops/operation_queue.h"
#include "broker/remote/replicas.h"
#include "broker/state/delayed_queue.h"
#include "broker/state/hidden_queue.h"
#include "core/table.h"

/* The hidden queue of a deleted exchange deletes itself within this time, and counts against max-bytes until it does. */
#define LOOK_MS 1000
/* This is enough for two names and a number. */
#define ARGUMENTS_MAX 400U

/* ---- for delayed messages ---- */

/* A durable one keeps transient messages, too, as RabbitMQ's plugin does. */
static struct str write_arguments(const struct exchange *exchange, uint8_t *bytes)
{
    struct writer w = writer_of(bytes, ARGUMENTS_MAX);

    table_put_longstr(&w, STR("x-dead-letter-exchange"), exchange->name);
    table_put_i64(&w, STR("x-expires"), LOOK_MS);
    if (exchange->is_stored)
        table_put_longstr(&w, STR("x-queue-type"), STR("quorum"));
    BUG_ON(w.failed, "arguments of a queue for delayed messages");
    return str_of(bytes, writer_len(&w));
}

void delayed_queue_declare(struct broker_shard *here, const struct operation *operation,
                           struct vhost *vhost, const struct exchange *exchange)
{
    struct queue_declare declare = {.operation = *operation, .vhost = vhost};
    uint8_t arguments[ARGUMENTS_MAX];
    char name[DELAYED_NAME_MAX];

    declare.operation.by = (struct requester){0};
    declare.name = delayed_queue_name(exchange, name);
    declare.arguments = write_arguments(exchange, arguments);
    declare.durable = exchange->is_stored;
    queue_declare_start(here, &declare);
}

bool delayed_queue_admits(const struct operation *declaration, const struct node *node,
                          bool is_confirming)
{
    const struct queue_declare *declare =
        CONTAINER_OF(declaration, const struct queue_declare, operation);

    return declaration->refusal.code == REFUSAL_NONE ||
           view_find_any_queue(catalog_view(declare->vhost), declare->name) ||
           (is_confirming && agreed_lacks_majority(node));
}

/* ---- for what exchanges remember ---- */

void memory_queue_declare(struct broker_shard *here, const struct operation *operation,
                          struct vhost *vhost, const struct exchange *exchange)
{
    struct queue_declare declare = {.operation = *operation, .vhost = vhost, .durable = true};
    uint8_t arguments[ARGUMENTS_MAX];
    struct writer w = writer_of(arguments, sizeof arguments);
    char name[MEMORY_NAME_MAX];

    table_put_longstr(&w, STR(MEMORY_EXCHANGE_ARGUMENT), exchange->name);
    table_put_i64(&w, STR("x-expires"), LOOK_MS);
    table_put_longstr(&w, STR("x-queue-type"), STR("quorum"));
    table_put_bool(&w, STR("x-message-deduplication"), exchange->type == EXCHANGE_DEDUPLICATION);
    BUG_ON(w.failed, "arguments of a queue for an exchange's memory");
    declare.name = memory_queue_name(exchange->incarnation, name);
    declare.arguments = writer_text(&w);
    queue_declare_start(here, &declare);
}

/* ---- for rescued messages ---- */

static void on_rescue_declared(struct operation *operation, struct broker_shard *here)
{
    const struct queue_declare *declare = CONTAINER_OF(operation, struct queue_declare, operation);

    replicas_rescue_declared(here, declare->name, &operation->refusal);
}

/* It has no delivery limit, so that looking at a message never drops it. If an operator policy limits its length, it refuses
 * what does not fit, and the replica keeps that. */
void rescue_queue_declare(struct broker_shard *here, struct vhost *vhost, struct str name)
{
    uint8_t arguments[96];
    struct writer w = writer_of(arguments, sizeof arguments);

    table_put_longstr(&w, STR("x-queue-type"), STR("quorum"));
    table_put_i32(&w, STR("x-delivery-limit"), -1);
    table_put_longstr(&w, STR("x-overflow"), STR("reject-publish"));
    queue_declare_start(here, &(struct queue_declare){.operation = {.done = on_rescue_declared},
                                                      .vhost = vhost,
                                                      .name = name,
                                                      .arguments = writer_text(&w),
                                                      .durable = true});
}
