/* SPDX-License-Identifier: Apache-2.0 */
/* Words are those of RabbitMQ's tools. The list of nodes is in the catalog, so only a node that runs can change it: others ask one. */
#include "server/cluster/cluster_tasks_internal.h"

#include "base/err.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

int errand_decline(const struct errand *errand, int rc, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(errand->answer->reason, sizeof errand->answer->reason, format, arguments);
    va_end(arguments);
    return rc;
}

const char *errand_own_name(const struct errand *errand)
{
    return errand->life->configuration->node_name;
}

const char *errand_text(const struct errand *errand, const char *what)
{
    const char *text = json_string_value(json_object_get(errand->order, what));
    return text ? text : "";
}

bool errand_node_name(const struct errand *errand, const char *what, char name[NODE_NAME_MAX])
{
    const char *text = errand_text(errand, what);

    if (text[0] == '\0' || strlen(text) >= NODE_NAME_MAX / 2)
        return false;
    node_name_fill(text, name);
    return true;
}

bool errand_node_runs(const struct errand *errand)
{
    return errand->life->configuration->node != NULL;
}

int errand_check_reach(const struct errand *errand, const struct neighbour *other)
{
    char error[NEIGHBOUR_ERROR_MAX];

    if (life_try_door(errand->life, other, error) == 0)
        return 0;
    return errand_decline(errand, ERR_REFUSED,
                          "node %s cannot connect to node %s at %s, port %u: %s",
                          errand_own_name(errand), other->name, other->host, other->port, error);
}

int cluster_task_run(struct cluster_life *life, enum cluster_task task, struct node *node,
                     const json_t *order, int (*erase)(void *context),
                     struct cluster_answer *answer)
{
    static int (*const tasks[])(const struct errand *errand) = {
        [CLUSTER_JOIN] = task_join,           [CLUSTER_LEAVE] = task_leave,
        [CLUSTER_FORGET] = task_forget,       [CLUSTER_SEED] = task_learn_from,
        [CLUSTER_TYPE] = task_change_type,    [CLUSTER_STATUS] = task_status,
        [CLUSTER_DISCOVER] = task_discover,   [CLUSTER_SHOW] = task_show,
        [CLUSTER_ADMIT] = task_admit,         [CLUSTER_DISMISS] = task_dismiss,
        [CLUSTER_VOTERS] = task_voters,       [CLUSTER_LAST_VOTERS] = task_last_voters,
        [CLUSTER_OWN_VOTER] = task_own_voter, [CLUSTER_SNAPSHOT] = task_snapshot,
        [CLUSTER_FORCE] = task_force,         [CLUSTER_SOLE_COPIES] = task_sole_copies,
        [CLUSTER_AWAITED] = task_awaited,
    };
    const struct errand errand = {life, node, order, erase, answer};

    return tasks[task](&errand);
}
