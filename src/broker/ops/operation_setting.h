/* SPDX-License-Identifier: Apache-2.0 */
/* Requests about settings: users, permissions, limits, parameters, policies. operation.h tells how a request is used. */
#ifndef TOKKI_BROKER_OPERATION_SETTING_H
#define TOKKI_BROKER_OPERATION_SETTING_H

#include "broker/commit/operation.h"

/* Put or delete a setting. Connections of a deleted user are closed; a policy holds for all queues at the end. Who may
 * do that is the caller's matter. */
struct setting_change {
    struct operation operation;
    struct str vhost; /* "" for the settings of the node */
    struct catalog_setting setting;
    bool is_deletion;
    bool skips_disk;   /* it ends when readers see the change, which may not be durable yet */
    bool only_loosens; /* Its first walk only raises limits (policy_walk.h). */

    /* Results. */
    enum catalog_status status; /* CATALOG_EXISTED is a refusal with SETTING_MUST_BE_NEW only */
    bool was_there;             /* before */
};

struct bind;

/* Embedded in the service of a protocol that keeps its state in settings. */
struct settings_watcher {
    /* This node or another has made the change. May start requests. Thread: the catalog's writer. */
    void (*changed)(struct settings_watcher *watcher, struct broker_shard *here,
                    const struct setting_change *change);
    /* An import on this node has made the binding, without the settings that may belong to it. Likewise. */
    void (*imported)(struct settings_watcher *watcher, struct broker_shard *here,
                     const struct bind *bind);
};

/* Another node of the cluster has proposed it: apply it. Thread: the catalog's writer. */
void setting_change_by_others(struct broker_shard *here, const struct catalog_command *command);

void setting_change_start(struct broker_shard *here, const struct setting_change *request);

void setting_changes_init(struct broker_shard *here);

#endif
