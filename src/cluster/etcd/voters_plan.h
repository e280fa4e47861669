/* SPDX-License-Identifier: Apache-2.0 */
/* The rules that decide who votes in etcd. They do no I/O: their input is a surveyed list. */
#ifndef TOKKI_CLUSTER_VOTERS_PLAN_H
#define TOKKI_CLUSTER_VOTERS_PLAN_H

#include "cluster/etcd/voters.h"

/* What the stop of one node does to the list. */
struct stop_plan {
    const struct voter *successor; /* a voter that keeps running; NULL: this node is the last */
    bool is_together;   /* all nodes that run are stopping: there is no successor, and no removal */
    bool gives_up_vote; /* after the removals, which still need its vote */
    uint32_t removal_count;
    uint64_t removals[VOTERS_LIST_MAX]; /* other voters that do not run */
};

/* It answers, has a vote, and its node has not recorded a stop. */
bool voter_is_running(const struct voter *voter);

/* The fewest removals that leave the running voters a majority once the node at `url` has stopped.
 * Voters that crashed go first, then the stopping one, then those that stopped earlier. Nobody goes if no node stays. */
void voters_plan_stop(const struct voters *voters, const char *url, struct stop_plan *out);

/* Do the running voters have a majority without the node at `url`? */
bool voters_can_spare(const struct voters *voters, const char *url);

/* A voter whose node is stopped, so that a running node may take its seat. NULL: there is none. */
const struct voter *voters_find_stopped(const struct voters *voters);

#endif
