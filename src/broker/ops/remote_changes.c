/* SPDX-License-Identifier: Apache-2.0 */
/* Another node's command takes the same steps here as a request of this node, but for the checks and the answer. */
#include "broker/ops/remote_changes.h"

#include "base/err.h"
#include "broker/ops/operation_alter.h"
#include "broker/ops/operation_queue.h"
#include "broker/ops/operation_setting.h"
#include "broker/ops/operation_vhost.h"
#include "broker/remote/replicas.h"

/* Here its effects follow, too; nobody waits for an answer. */
static void apply(struct broker_shard *here, struct catalog_command *command)
{
    here->follows_others = true;
    switch ((enum catalog_command_kind)command->kind) {
    case CATALOG_QUEUE_DECLARE:
        queue_declare_by_others(here, command);
        break;
    case CATALOG_QUEUES_DELETE:
        queues_delete_by_others(here, command);
        break;
    case CATALOG_QUEUE_ALTER:
        queue_alter_by_others(here, command);
        break;
    case CATALOG_VHOST_DELETE:
        vhost_delete_by_others(here, command);
        break;
    case CATALOG_SETTING_PUT:
    case CATALOG_SETTING_DELETE:
        setting_change_by_others(here, command);
        break;
    case CATALOG_QUEUE_GROUP:
        (void)replicas_apply_group(here, command);
        break;
    case CATALOG_VHOST_ADD:
    case CATALOG_EXCHANGE_DECLARE:
    case CATALOG_EXCHANGE_DELETE:
    case CATALOG_BIND:
    case CATALOG_UNBIND: {
        struct catalog_result result;
        catalog_apply(here->node->catalog, command, &result);
        break;
    }
    }
    here->follows_others = false;
}

const struct agreed_effects remote_change_effects = {
    .apply = apply,
    .forget_lost = queues_forget_lost,
};

/* ---- a node that is gone ---- */

struct forget_call {
    struct call call;
    uint32_t home;
};

static void forget_home(struct call *call, struct shard *shard)
{
    queues_forget_lost(broker_of(shard), CONTAINER_OF(call, struct forget_call, call)->home);
    call_end(call, 0);
}

int agreed_forget_home(struct node *node, uint32_t home)
{
    struct forget_call request = {.home = home};

    if (agreed_is_alone(node->agreed))
        return ERR_REFUSED;
    return call_wait(&request.call, node->shards->shards[CATALOG_SHARD], forget_home,
                     CALL_WAITS_ALWAYS);
}
