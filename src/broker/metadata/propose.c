/* SPDX-License-Identifier: Apache-2.0 */
/* On one node the catalog shard decides by itself, at once. */
#include "broker/metadata/propose.h"

#include "base/bug.h"
#include "broker/metadata/agreed.h"

/* Where the next catalog record goes: it moves with each. */
static uint64_t journal_end(struct broker_shard *here)
{
    return here->node->log ? log_next_id(here->stage.stream) : 0;
}

void catalog_decide(struct operation *operation, struct broker_shard *here,
                    const struct catalog_command *command, catalog_applied applied)
{
    uint64_t before = journal_end(here);
    struct catalog_result result;

    here->proposer = &operation->by;
    catalog_apply(here->node->catalog, command, &result);
    here->proposer = NULL;
    here->catalog_changed = true;
    /* A change that leaves no record in the log is answered at once. "It exists already" waits: the record that made
     * the object may not be on the disk yet. */
    if (result.status != CATALOG_DONE || journal_end(here) != before)
        operation_wait_for_catalog(operation, here);
    applied(operation, here, &result);
}

/* True: the operation waits for the cluster. Else it has gone on, and may have ended. */
static bool propose(struct operation *operation, struct broker_shard *here,
                    struct catalog_command *command, catalog_applied applied)
{
    BUG_ON(here->shard->id != CATALOG_SHARD, "catalog command on shard %u", here->shard->id);
    command->version = CATALOG_COMMAND_VERSION;
    if (LIKELY(!here->node->agreed) || catalog_command_is_local(command)) {
        catalog_decide(operation, here, command, applied);
        return false;
    }
    if (command->kind != CATALOG_QUEUES_DELETE && /* it was decided before */
        agreed_check(here->node, &operation->refusal) != 0) {
        operation_return(operation, here);
        return false;
    }
    agreed_propose(operation, here, command, applied);
    return true;
}

void catalog_propose(struct operation *operation, struct broker_shard *here,
                     struct catalog_command *command, catalog_applied applied)
{
    (void)propose(operation, here, command, applied);
}

void catalog_propose_checked(struct operation *operation, struct broker_shard *here,
                             struct catalog_command *command, catalog_applied applied)
{
    if (propose(operation, here, command, applied))
        operation_promise(operation, here);
}
