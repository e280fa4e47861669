/* SPDX-License-Identifier: Apache-2.0 */
/* What the files behind cluster_tasks.h share. */
#ifndef TOKKI_MAIN_CLUSTER_TASKS_INTERNAL_H
#define TOKKI_MAIN_CLUSTER_TASKS_INTERNAL_H

#include "server/cluster/cluster_life_internal.h"
#include "server/cluster/cluster_tasks.h"

/* A task under way. */
struct errand {
    struct cluster_life *life;
    struct node *node; /* NULL: it does not run */
    const json_t *order;
    int (*erase)(void *context);
    struct cluster_answer *answer;
};

/* ---- cluster_tasks.c ---- */

PRINTF_LIKE(3, 4)
int errand_decline(const struct errand *errand, int rc, const char *format, ...);
const char *errand_own_name(const struct errand *errand);
const char *errand_text(const struct errand *errand, const char *what);
/* "rabbit" is the node of this machine. False: it is no name. */
bool errand_node_name(const struct errand *errand, const char *what, char name[NODE_NAME_MAX]);
bool errand_node_runs(const struct errand *errand);
/* Declines with ERR_REFUSED unless links and etcd would reach `other` from this node. */
int errand_check_reach(const struct errand *errand, const struct neighbour *other);

/* ---- cluster_status.c ---- */

int task_show(const struct errand *errand);
/* [{"name", "host", "port", "type", "status", "etcd_vote"}], without this node if it is alone; the status of who does not run is missing. */
int task_status(const struct errand *errand);
int task_sole_copies(const struct errand *errand);
int task_awaited(const struct errand *errand);
int task_discover(const struct errand *errand);

/* ---- cluster_voters.c ---- */

/* The answer to CLUSTER_VOTERS, or without `is_fresh` to CLUSTER_LAST_VOTERS; the caller's. */
json_t *life_describe_voters(struct cluster_life *life, const struct node *node, bool is_fresh);
int task_voters(const struct errand *errand);
int task_last_voters(const struct errand *errand);
int task_own_voter(const struct errand *errand);

/* ---- cluster_admission.c ---- */

int task_admit(const struct errand *errand);
int task_dismiss(const struct errand *errand);
int task_forget(const struct errand *errand);

/* ---- cluster_force.c ---- */

int task_snapshot(const struct errand *errand);
int task_force(const struct errand *errand);

/* ---- cluster_joining.c ---- */

int task_leave(const struct errand *errand);
int task_join(const struct errand *errand);
int task_learn_from(const struct errand *errand);
int task_change_type(const struct errand *errand);

#endif
