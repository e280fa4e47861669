/* SPDX-License-Identifier: Apache-2.0 */
/* Adding and deleting vhosts. */
#include "broker/ops/operation_vhost.h"

#include "broker/events/event.h"
#include "broker/metadata/propose.h"
#include "broker/limits/entry.h"
#include "broker/limits/room.h"
#include "broker/ops/operation_queue.h"
#include "broker/stats/tally.h"
#include "core/table.h"

#include <stdio.h>

/* ---- add ---- */

static void setting_applied(struct operation *operation, struct broker_shard *here,
                            const struct catalog_result *result);

/* The next of those that it begins with. */
static void add_setting(struct operation *operation, struct broker_shard *here)
{
    struct vhost_add *add = CONTAINER_OF(operation, struct vhost_add, operation);
    const struct node_defaults *defaults = &here->node->settings.defaults;
    struct catalog_command command;

    while (add->next < defaults->of_vhost_count &&
           !vhost_default_is_for(&defaults->of_vhosts[add->next], add->name))
        add->next++;
    if (add->next == defaults->of_vhost_count) {
        operation_return(operation, here);
        return;
    }
    vhost_default_command(&defaults->of_vhosts[add->next++], add->name, &command);
    catalog_propose(operation, here, &command, setting_applied);
}

static void setting_applied(struct operation *operation, struct broker_shard *here,
                            const struct catalog_result *result)
{
    (void)result;
    add_setting(operation, here);
}

static void add_applied(struct operation *operation, struct broker_shard *here,
                        const struct catalog_result *result)
{
    struct vhost_add *add = CONTAINER_OF(operation, struct vhost_add, operation);

    add->existed = result->status == CATALOG_EXISTED;
    if (result->status == CATALOG_DONE)
        event_vhost_created(here, add->name, add->metadata, &operation->by);
    if (add->existed)
        operation_return(operation, here);
    else
        add_setting(operation, here);
}

static void add_propose(struct operation *operation, struct broker_shard *here)
{
    struct vhost_add *add = CONTAINER_OF(operation, struct vhost_add, operation);
    struct catalog_command command = {.kind = CATALOG_VHOST_ADD, .vhost = add->name};

    if (check_room_for_vhost(here->node, add->name, &operation->refusal) != 0)
        operation_return(operation, here);
    else
        catalog_propose(operation, here, &command, add_applied);
}

void vhost_add_start(struct broker_shard *here, const struct vhost_add *request)
{
    struct vhost_add *add =
        operation_new(here, request, sizeof *request, request->name.len + request->metadata.len);

    operation_keep(&add->operation, &add->name);
    operation_keep(&add->operation, &add->metadata);
    operation_send(&add->operation, here, CATALOG_SHARD, add_propose);
}

/* ---- delete ---- */

static void end_vhost(struct operation *operation, struct broker_shard *here);

static void end_queues(struct deferred *next_batch, struct shard *shard)
{
    struct vhost_delete *delete = CONTAINER_OF(next_batch, struct vhost_delete, next_batch);
    struct broker_shard *here = broker_of(shard);

    if (queues_delete_of_vhost(here, delete->vhost, delete->last, &delete->slot))
        operation_next_shard(&delete->operation, here, end_vhost);
    else
        shard_defer(shard, next_batch, end_queues);
}

/* On each shard, one after the other. They see that the vhost is gone: nothing begins in it behind this. */
static void end_vhost(struct operation *operation, struct broker_shard *here)
{
    struct vhost_delete *delete = CONTAINER_OF(operation, struct vhost_delete, operation);
    const struct connection_filter filter = {.vhost = delete->vhost};
    char reason[300];

    snprintf(reason, sizeof reason, "vhost '%.*s' is deleted", STR_ARG(delete->name));
    connections_close(here, &filter, reason);
    tally_end_vhost(here, delete->name);
    delete->slot = 0;
    end_queues(&delete->next_batch, here->shard);
}

static void delete_applied(struct operation *operation, struct broker_shard *here,
                           const struct catalog_result *result)
{
    struct vhost_delete *delete = CONTAINER_OF(operation, struct vhost_delete, operation);

    delete->status = result->status;
    delete->last = catalog_last_incarnation(here->node->catalog);
    /* One that was added in this turn has no handle yet, and neither queues nor connections. */
    if (delete->vhost && result->status == CATALOG_DONE)
        operation_after_commit(operation, here, end_vhost);
    else
        operation_return(operation, here);
}

static bool is_protected(const struct vhost *vhost)
{
    const struct setting *setting = settings_find(catalog_working_view(vhost)->settings,
                                                  SETTING_VHOST, str_of(NULL, 0), str_of(NULL, 0));

    return setting && table_is_true(setting->value, STR("protected_from_deletion"));
}

static void delete_propose(struct operation *operation, struct broker_shard *here)
{
    struct vhost_delete *delete = CONTAINER_OF(operation, struct vhost_delete, operation);
    struct catalog_command command = {.kind = CATALOG_VHOST_DELETE, .vhost = delete->name};

    delete->vhost = catalog_find_vhost(here->node->catalog, delete->name);
    if (delete->vhost && is_protected(delete->vhost)) {
        delete->status = CATALOG_REFUSED;
        operation_return(operation, here);
        return;
    }
    catalog_propose(operation, here, &command, delete_applied);
}

void vhost_delete_by_others(struct broker_shard *here, const struct catalog_command *command)
{
    struct vhost_delete request = {
        .name = command->vhost, .vhost = catalog_find_vhost(here->node->catalog, command->vhost)};
    struct vhost_delete *delete = operation_new(here, &request, sizeof request, command->vhost.len);
    struct catalog_result result;

    operation_keep(&delete->operation, &delete->name);
    catalog_apply(here->node->catalog, command, &result);
    delete_applied(&delete->operation, here, &result);
}

void vhost_delete_start(struct broker_shard *here, const struct vhost_delete *request)
{
    struct vhost_delete *delete = operation_new(here, request, sizeof *request, request->name.len);

    operation_keep(&delete->operation, &delete->name);
    operation_send(&delete->operation, here, CATALOG_SHARD, delete_propose);
}
