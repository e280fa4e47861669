/* SPDX-License-Identifier: Apache-2.0 */
/* Stamps tell a node at its start whether the cluster's metadata has gone back in time. */
#ifndef TOKKI_MAIN_CLUSTER_STAMP_H
#define TOKKI_MAIN_CLUSTER_STAMP_H

#include "server/cluster/cluster_life.h"

/* Compares the file with etcd, and replaces `seat->check`. Nothing can be checked if the node has not stamped this generation of the
 * cluster yet. ERR_REFUSED: etcd does not answer, and `error` says why. ERR_EXISTS: the node has since run with a
 * new data directory. */
MUST_CHECK int cluster_stamp_check(const struct cluster_life *life, struct cluster_seat *seat,
                                   char error[MEMBER_ERROR_MAX]);

/* Stamps at once, and then in a thread whenever the metadata has changed. Failures are logged. */
void cluster_stamp_start(struct cluster_life *life, struct node *node);
/* Must be called before that node stops. Without a start it does nothing. */
void cluster_stamp_stop(struct cluster_life *life);

/* How far the metadata of `history` was at the node's last stamp. Both are 0 if it has none. Thread: any. */
void cluster_stamp_read(const char *directory, uint64_t history, uint64_t *last_incarnation,
                        uint64_t *place);

/* Returns the node of `roll` that has last stamped this data directory, or NULL if that is not known. */
const struct roll_node *cluster_stamp_find_owner(const char *directory, const struct roll *roll);

/* Removes the file. Errors: -errno. */
MUST_CHECK int cluster_stamp_forget(const char *directory);

#endif
