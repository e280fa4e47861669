/* SPDX-License-Identifier: Apache-2.0 */
/* A running single node becomes the first node of a cluster. */
#include "server/cluster/cluster_life_internal.h"

#include "base/err.h"
#include "base/log.h"
#include "server/cluster/cluster_stamp.h"

#include <errno.h>
#include <stdio.h>

static int begin(struct cluster_life *life, const struct roll *roll, struct node *node,
                 char error[MEMBER_ERROR_MAX])
{
    struct agreed *agreed = NULL;
    int rc = member_erase(life_directory(life)); /* of a cluster that it has left */

    if (rc == 0)
        rc = cluster_life_set_roll(life, roll); /* it has no nodes yet, so no file is written */
    if (rc == 0)
        rc = life_open_etcd(life, roll, true, error);
    if (rc == 0 && !life_await_etcd(life, ROUND_MS, error))
        rc = -ETIMEDOUT;
    if (rc == 0)
        rc = life_open_agreed(life, roll, &agreed, error);
    if (rc != 0)
        return rc;
    rc = agreed_wait(agreed, ROUND_MS);
    if (rc == ERR_NOT_FOUND) /* as it should be */
        return agreed_found(agreed, node);
    agreed_close(agreed);
    return rc == 0 ? ERR_EXISTS : rc;
}

int cluster_life_found(struct cluster_life *life, struct node *node, char error[MEMBER_ERROR_MAX])
{
    struct roll roll = {.has_external_etcd = life_has_external_etcd(life)};
    int rc;

    if (life->takes_part)
        return 0;
    if (node->settings.is_witness) {
        snprintf(error, MEMBER_ERROR_MAX, "it is a witness; let it join the other node instead");
        return ERR_REFUSED;
    }
    log_info("this node begins a cluster", "name=%s", life_name(life));
    snprintf(error, MEMBER_ERROR_MAX, "see the log for details");
    history_begin(&roll);
    rc = begin(life, &roll, node, error);
    if (rc != 0) {
        life_close_etcd(life);
        return rc;
    }
    atomic_store(&node->peers.history, roll.cluster);
    rc = life_put_founder(life, node);
    cluster_life_follow(life, node);
    cluster_stamp_start(life, node);
    return rc;
}
