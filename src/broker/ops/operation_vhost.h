/* SPDX-License-Identifier: Apache-2.0 */
/* Requests about vhosts. operation.h tells how a request is used. */
#ifndef TOKKI_BROKER_OPERATION_VHOST_H
#define TOKKI_BROKER_OPERATION_VHOST_H

#include "broker/commit/operation.h"

/* Add a vhost with its predeclared exchanges; one that exists is left as it is. Who may do that is the caller's
 * matter. */
struct vhost_add {
    struct operation operation;
    struct str name;
    struct str metadata; /* a table, only for the event; the caller stores it as SETTING_VHOST */

    bool existed; /* result */

    size_t next; /* on the way: of the settings that it begins with */
};

/* Delete a vhost with all that is in it; its connections are closed. Likewise the caller's matter. */
struct vhost_delete {
    struct operation operation;
    struct str name;

    enum catalog_status status; /* result; CATALOG_REFUSED: it is protected from deletion */

    /* On the way. */
    struct vhost *vhost;
    uint64_t last; /* incarnation when it was deleted */
    uint32_t slot; /* the next one to look at in this shard's queue table */
    struct deferred next_batch;
};

/* Another node of the cluster has proposed it: apply it. Thread: the catalog's writer. */
void vhost_delete_by_others(struct broker_shard *here, const struct catalog_command *command);

void vhost_delete_start(struct broker_shard *here, const struct vhost_delete *request);
void vhost_add_start(struct broker_shard *here, const struct vhost_add *request);

#endif
