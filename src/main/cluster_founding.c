/* SPDX-License-Identifier: Apache-2.0 */
/* A running single node becomes the first node of a cluster. */
#include "main/cluster_life_internal.h"

#include "base/err.h"
#include "base/log.h"
#include "broker/administration.h"
#include "core/table.h"

#include <errno.h>
#include <stdio.h>

static int put_own_node(struct cluster_life *life, struct node *node)
{
    const struct peer_facts facts = {
        .name = str_from_c(life_name(life)),
        .host = str_from_c(life_host(life)),
        .port = door_port(life->door),
        .home = node->home,
    };
    return cluster_life_put(node, &facts);
}

static int begin(struct cluster_life *life, struct node *node, char error[MEMBER_ERROR_MAX])
{
    const struct roll nobody = {0};
    struct agreed *agreed = NULL;
    int rc = member_erase(life_directory(life)); /* of a cluster that it has left */

    if (rc == 0)
        rc = life_open_membership(life, &nobody, false, error);
    if (rc == 0 && !membership_wait(life->membership, ROUND_MS, error))
        rc = -ETIMEDOUT;
    if (rc == 0)
        rc = life_open_agreed(life, &agreed, error);
    if (rc == 0)
        rc = agreed_wait(agreed, ROUND_MS);
    if (rc == ERR_NOT_FOUND) /* as it should be */
        rc = agreed_found(agreed, node);
    else
        agreed_close(agreed);
    return rc;
}

/* A cluster that nobody has named is called like its first node, by all nodes. */
static int keep_cluster_name(struct node *node)
{
    uint8_t table[CLUSTER_NAME_MAX + 50];
    struct writer w = writer_of(table, sizeof table);
    struct catalog_setting setting = {.kind = SETTING_GLOBAL_PARAMETER,
                                      .name = STR("cluster_name"),
                                      .condition = SETTING_MUST_BE_NEW};
    struct reclaim_pin pin;
    int rc;

    reclaim_pin(node->reclaim, &pin);
    table_put_longstr(&w, STR("value"), node_cluster_name(node));
    reclaim_unpin(node->reclaim, &pin);
    if (w.failed) /* a name from the configuration that no command would take */
        return 0;
    setting.value = str_of(table, writer_len(&w));
    rc = setting_put(node, NULL, STR(""), &setting, NULL);
    return rc == ERR_EXISTS ? 0 : rc;
}

int cluster_life_found(struct cluster_life *life, struct node *node, char error[MEMBER_ERROR_MAX])
{
    int rc;

    if (life->membership)
        return 0;
    log_info("this node begins a cluster", "name=%s", life_name(life));
    snprintf(error, MEMBER_ERROR_MAX, "the log says more");
    rc = begin(life, node, error);
    if (rc != 0) {
        cluster_life_leave(life);
        return rc;
    }
    rc = put_own_node(life, node);
    if (rc == 0)
        rc = keep_cluster_name(node);
    if (rc == 0)
        cluster_life_follow(life, node);
    return rc == 0 ? life_renumber(life) : rc;
}
