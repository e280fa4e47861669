/* SPDX-License-Identifier: Apache-2.0 */
/* One catalog command alters a queue. After its commit, each node's queue object follows the catalog. */
#include "broker/ops/operation_alter.h"

#include "broker/metadata/propose.h"
#include "broker/metadata/slots.h"
#include "broker/policy/alteration.h"
#include "broker/remote/replicas.h"
#include "broker/session/far.h"
#include "broker/state/broker_shard.h"
#include "core/catalog/replicated.h"

struct alter {
    struct operation operation;
    const struct vhost *vhost;
    struct queue_ref queue; /* this node's object */
};

static void follow(struct operation *operation, struct broker_shard *here)
{
    const struct alter *alter = CONTAINER_OF(operation, struct alter, operation);
    struct queue *queue = queue_find(&here->queues, alter->queue);

    if (queue)
        alteration_follow(&here->policies, broker_view(here, alter->vhost), queue);
    if (queue && here->node->agreed)
        replicas_update(here, queue);
    operation_return(operation, here);
}

static void committed(struct operation *operation, struct broker_shard *here)
{
    operation_send(operation, here, CONTAINER_OF(operation, struct alter, operation)->queue.shard,
                   follow);
}

/* The links have a handle of the queue, with its type. */
static void tell_links(struct node *node, const struct alter *alter)
{
    const struct replicated_queue *replicated =
        view_find_replicated(catalog_working_view(alter->vhost), alter->queue.incarnation);
    bool leads = !replicated || replicas_lead_here(node, &replicated->group);

    far_home_changed(node, alter->queue, leads ? HOME_HERE : HOME_FOLLOWS);
}

static void applied(struct operation *operation, struct broker_shard *here,
                    const struct catalog_result *result)
{
    struct alter *alter = CONTAINER_OF(operation, struct alter, operation);

    if (result->status == CATALOG_DONE &&
        slot_find(here->node, catalog_working_view(alter->vhost), result->queue, &alter->queue)) {
        tell_links(here->node, alter);
        operation_after_commit(operation, here, committed);
        return;
    }
    if (result->status != CATALOG_DONE && operation->refusal.code == 0)
        (void)refuse(&operation->refusal, REFUSAL_PRECONDITION_FAILED,
                     "the queue was altered or deleted meanwhile; try again");
    operation_after_commit(operation, here, operation_return);
}

static struct operation *begin(struct broker_shard *here, const struct operation *operation,
                               const struct catalog_command *command)
{
    const struct alter request = {
        .operation = *operation,
        .vhost = catalog_find_working_vhost(here->node->catalog, command->vhost)};

    return operation_new(here, &request, sizeof request, 0);
}

void queue_alter_start(struct broker_shard *here, const struct operation *operation,
                       struct catalog_command *command)
{
    catalog_propose(begin(here, operation, command), here, command, applied);
}

void queue_alter_by_others(struct broker_shard *here, const struct catalog_command *command)
{
    struct catalog_result result;

    catalog_apply(here->node->catalog, command, &result);
    applied(begin(here, &(struct operation){0}, command), here, &result);
}
