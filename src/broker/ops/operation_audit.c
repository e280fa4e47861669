/* SPDX-License-Identifier: Apache-2.0 */
/* Records name the object and leave its arguments out, because a client may put anything there. */
#include "broker/ops/operation_audit.h"

#include "broker/events/client_audit.h"
#include "broker/ops/operation_exchange.h"
#include "broker/ops/operation_queue.h"

#include <stdio.h>

static void audit_object(const struct operation *operation, const struct broker_shard *here,
                         const char *action, const struct vhost *vhost, struct str name)
{
    if (client_audit_is_due(operation))
        client_audit_operation(
            operation, here,
            (struct audit_record){.action = action, .vhost = vhost->name, .object = name});
}

static void audit_loss(const struct operation *operation, const struct broker_shard *here,
                       const char *action, const struct vhost *vhost, struct str name,
                       uint32_t messages)
{
    char count[12];

    if (!client_audit_is_due(operation))
        return;
    (void)snprintf(count, sizeof count, "%u", messages);
    client_audit_operation(operation, here,
                           (struct audit_record){.action = action,
                                                 .vhost = vhost->name,
                                                 .object = name,
                                                 .details = {{"messages", str_from_c(count)}}});
}

void audit_queue_declare(struct operation *operation, struct broker_shard *here)
{
    const struct queue_declare *declare = CONTAINER_OF(operation, struct queue_declare, operation);

    audit_object(operation, here, "queue.declare", declare->vhost, declare->name);
}

void audit_queue_delete(struct operation *operation, struct broker_shard *here)
{
    const struct queue_delete *delete = CONTAINER_OF(operation, struct queue_delete, operation);

    audit_loss(operation, here, "queue.delete", delete->vhost, delete->name, delete->message_count);
}

void audit_queue_purge(struct operation *operation, struct broker_shard *here)
{
    const struct queue_purge *purge = CONTAINER_OF(operation, struct queue_purge, operation);

    audit_loss(operation, here, "queue.purge", purge->vhost, purge->name, purge->message_count);
}

void audit_exchange_declare(struct operation *operation, struct broker_shard *here)
{
    const struct exchange_declare *declare =
        CONTAINER_OF(operation, struct exchange_declare, operation);

    audit_object(operation, here, "exchange.declare", declare->vhost, declare->name);
}

void audit_exchange_delete(struct operation *operation, struct broker_shard *here)
{
    const struct exchange_delete *delete =
        CONTAINER_OF(operation, struct exchange_delete, operation);

    audit_object(operation, here, "exchange.delete", delete->vhost, delete->name);
}

void audit_bind(struct operation *operation, struct broker_shard *here)
{
    static const char *const actions[2][2] = {{"queue.bind", "queue.unbind"},
                                              {"exchange.bind", "exchange.unbind"}};
    const struct bind *bind = CONTAINER_OF(operation, struct bind, operation);

    if (client_audit_is_due(operation))
        client_audit_operation(
            operation, here,
            (struct audit_record){
                .action = actions[bind->is_to_exchange][bind->is_unbind],
                .vhost = bind->vhost->name,
                .object = bind->destination,
                .details = {{"source", bind->source}, {"routing_key", bind->routing_key}}});
}

void audit_unused_queue(const struct broker_shard *here, const struct queue *queue)
{
    if (queue->settings.durable && !queue_name_is_hidden(queue->name))
        client_audit_write(here, NULL,
                           (struct audit_record){.action = "queue.delete",
                                                 .vhost = queue->vhost,
                                                 .object = queue->name,
                                                 .details = {{"cause", STR("unused")}}});
}
