/* SPDX-License-Identifier: Apache-2.0 */
/* From the log back to a running node: catalog, queues, messages. */
#ifndef TOKKI_BROKER_RECOVER_H
#define TOKKI_BROKER_RECOVER_H

#include "broker/state/node.h"
#include "storage/log/log.h"

/* Read everything that the log holds and make the node's state of it. Before node_start, by the main
 * thread. Errors as log_replay; `*error` says where and why. */
MUST_CHECK int node_recover(struct node *node, struct log_error *error);

/* A start of a node, and the newest entry of it that the cluster's metadata has. */
struct author_place {
    uint64_t author;
    uint64_t place;
};

/* What a starting node has found out about the cluster's metadata. Owner: whoever starts the node. */
struct metadata_check {
    uint64_t history;    /* the generation of the cluster; 0: nothing can be checked */
    bool has_gone_back;  /* the metadata lacks something that this node has seen */
    bool is_after_force; /* a forced start has begun a new generation since this node ran */
    uint64_t safe_place; /* unless it has gone back, it has the entries up to here ... */
    struct author_place *authors; /* ... and of later ones, those that these cover; heap */
    size_t author_count;
    uint64_t
        last_shared; /* if it has gone back, incarnations above this one may have been given again */
};

/* The same for a member of a cluster. ERR_EXISTS: the metadata has gone back in time, so that the node would lose the messages of
 * a queue, and nothing was changed. */
MUST_CHECK int node_recover_checked(struct node *node, const struct metadata_check *check,
                                    struct log_error *error);

/* After log_start, before the shards run: waits until the records that the recovery has staged are durable. It does not
 * wait for room on a full disk, because consumers must be able to make some. */
void node_await_recovery(struct node *node);

#endif
