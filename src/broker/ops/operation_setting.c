/* SPDX-License-Identifier: Apache-2.0 */
/* Changes of settings; the end of a deleted user's connections; queues follow a changed policy. */
#include "broker/ops/operation_setting.h"

#include "broker/limits/share.h"
#include "broker/metadata/ephemeral.h"
#include "broker/limits/entry.h"
#include "broker/ops/import_barrier.h"
#include "broker/ops/policy_walk.h"

#include <stdio.h>
#include "broker/events/trace.h"
#include "broker/limits/throttle.h"
#include "broker/state/service.h"

/* On each shard, one after the other. They see that the user is gone: no connection begins behind this. */
static void end_user(struct operation *operation, struct broker_shard *here)
{
    struct setting_change *change = CONTAINER_OF(operation, struct setting_change, operation);
    const struct connection_filter filter = {.user = change->setting.name};
    char reason[300];

    snprintf(reason, sizeof reason, "user '%.*s' is deleted", STR_ARG(change->setting.name));
    connections_close(here, &filter, reason);
    operation_next_shard(operation, here, end_user);
}

/* ---- policies ---- */

static void follow_all(struct operation *operation, struct broker_shard *here);

static void follow_on_next_shard(struct operation *operation, struct broker_shard *here)
{
    struct setting_change *change = CONTAINER_OF(operation, struct setting_change, operation);

    if (change->only_loosens && here->shard->id + 1U == here->shard->count) {
        change->only_loosens = false;
        operation_send(operation, here, 0, follow_all);
    } else {
        operation_next_shard(operation, here, follow_all);
    }
}

/* On each shard, one after the other. Settings of the node concern no queue. */
static void follow_all(struct operation *operation, struct broker_shard *here)
{
    struct setting_change *change = CONTAINER_OF(operation, struct setting_change, operation);

    if (setting_kind_is_of_vhost(change->setting.kind))
        policy_walk_join(change, here, follow_on_next_shard);
    else
        operation_return(operation, here);
}

/* On the catalog shard. */
static void begin_following(struct operation *operation, struct broker_shard *here)
{
    if (import_barrier_holds(
            CONTAINER_OF(operation, struct setting_change, operation)->setting.kind))
        import_barrier_pass(operation, here, follow_all);
    else
        follow_all(operation, here);
}

/* ---- sessions ---- */

/* Owner: the broker_shard. Thread: its shard. */
struct setting_changes {
    uint64_t
        sessions_followed; /* catalog_commits when all sessions last looked at their settings */
};

void setting_changes_init(struct broker_shard *here)
{
    shard_service_new(here, SERVICE_SETTING_CHANGES, sizeof(struct setting_changes));
}

/* An import makes many changes in one commit. They share one visit. */
static void visit_sessions(struct broker_shard *here)
{
    struct setting_changes *changes = here->services[SERVICE_SETTING_CHANGES];
    uint64_t commits = atomic_load(&here->node->catalog_commits);

    if (changes->sessions_followed == commits)
        return;
    changes->sessions_followed = commits;
    for (uint32_t i = 0; i < here->session_slots.capacity; i++) {
        struct session *session = slot_table_get(&here->session_slots, i);
        if (!session)
            continue;
        throttle_follow(session);
        trace_follow(session);
    }
}

/* On each shard, one after the other. Then the queues follow. */
static void follow_sessions(struct operation *operation, struct broker_shard *here)
{
    visit_sessions(here);
    if (here->shard->id + 1U < here->shard->count)
        operation_next_shard(operation, here, follow_sessions);
    else
        operation_send(operation, here, CATALOG_SHARD, begin_following);
}

static void follow_limits(struct operation *operation, struct broker_shard *here)
{
    const struct setting_change *change = CONTAINER_OF(operation, struct setting_change, operation);
    const struct vhost *vhost = catalog_find_vhost(here->node->catalog, change->vhost);

    if (vhost)
        share_follow_limit(here->node, vhost);
    follow_sessions(operation, here);
}

static bool concerns_sessions(enum setting_kind kind)
{
    return kind == SETTING_QUEUE || kind == SETTING_BIOGRAPHY || kind == SETTING_USER_LIMITS;
}

/* ---- the change ---- */

static void change_applied(struct operation *operation, struct broker_shard *here,
                           const struct catalog_result *result)
{
    struct setting_change *change = CONTAINER_OF(operation, struct setting_change, operation);
    struct settings_watcher *watcher = here->node->settings_watcher;
    bool is_policy =
        change->setting.kind == SETTING_POLICY || change->setting.kind == SETTING_OPERATOR_POLICY;

    change->status = result->status;
    change->only_loosens = import_barrier_holds(change->setting.kind);
    if (change->skips_disk)
        operation_wait_for(operation, here, 0);
    if (change->status == CATALOG_DONE && watcher)
        watcher->changed(watcher, here, change);
    if (change->is_deletion && change->setting.kind == SETTING_USER &&
        result->status == CATALOG_DONE)
        operation_after_commit(operation, here, end_user);
    else if (is_policy && result->status == CATALOG_DONE)
        operation_after_commit(operation, here, begin_following);
    else if (change->setting.kind == SETTING_IMPORT && result->status == CATALOG_DONE)
        import_barrier_note_piece(operation, here, change->setting.name);
    else if (change->setting.kind == SETTING_VHOST_LIMITS && result->status == CATALOG_DONE)
        operation_after_commit(operation, here, follow_limits);
    else if (concerns_sessions(change->setting.kind) && result->status == CATALOG_DONE)
        operation_after_commit(operation, here, follow_sessions);
    else
        operation_return(operation, here);
}

static bool is_there(struct broker_shard *here, const struct setting_change *change)
{
    const struct catalog_setting *setting = &change->setting;
    const struct vhost *vhost = catalog_find_vhost(here->node->catalog, change->vhost);
    const struct setting_set *settings = NULL;

    if (!setting_kind_is_of_vhost(setting->kind))
        settings = catalog_working_settings(here->node->catalog);
    else if (vhost)
        settings = catalog_working_view(vhost)->settings;
    return settings && settings_find(settings, setting->kind, setting->name, setting->second);
}

static void change_propose(struct operation *operation, struct broker_shard *here)
{
    struct setting_change *change = CONTAINER_OF(operation, struct setting_change, operation);
    struct catalog_command command = {
        .kind = change->is_deletion ? CATALOG_SETTING_DELETE : CATALOG_SETTING_PUT,
        .vhost = change->vhost,
        .setting = change->setting,
    };

    change->was_there = is_there(here, change);
    if (!change->is_deletion && change->setting.kind == SETTING_QUEUE)
        ephemeral_promote_for_setting(here->node, change->vhost, change->setting.name);
    catalog_propose(operation, here, &command, change_applied);
}

static struct setting_change *change_new(struct broker_shard *here,
                                         const struct setting_change *request)
{
    const struct catalog_setting *setting = &request->setting;
    struct setting_change *change = operation_new(here, request, sizeof *request,
                                                  request->vhost.len + setting->name.len +
                                                      setting->second.len + setting->value.len);

    operation_keep(&change->operation, &change->vhost);
    operation_keep(&change->operation, &change->setting.name);
    operation_keep(&change->operation, &change->setting.second);
    operation_keep(&change->operation, &change->setting.value);
    return change;
}

void setting_change_by_others(struct broker_shard *here, const struct catalog_command *command)
{
    const struct setting_change request = {.vhost = command->vhost,
                                           .setting = command->setting,
                                           .is_deletion = command->kind == CATALOG_SETTING_DELETE};
    struct setting_change *change = change_new(here, &request);
    struct catalog_result result;

    catalog_apply(here->node->catalog, command, &result);
    change_applied(&change->operation, here, &result);
}

void setting_change_start(struct broker_shard *here, const struct setting_change *request)
{
    struct setting_change *change = change_new(here, request);

    operation_send(&change->operation, here, CATALOG_SHARD, change_propose);
}
