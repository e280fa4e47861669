/* SPDX-License-Identifier: Apache-2.0 */
/* What the cluster had when this node left it, in a file: a forced start (force_boot) begins with that. */
#ifndef TOKKI_MAIN_CLUSTER_STATE_H
#define TOKKI_MAIN_CLUSTER_STATE_H

#include "broker/state/node.h"
#include "cluster/metadata/agreement_etcd.h"

/* The node's shards have ended. On an error there is no file, and the log says why. */
void cluster_state_save(const char *directory, const struct node *node);
/* The same while the node runs. Thread: no shard's. */
void cluster_state_save_running(const char *directory, const struct node *node);
void cluster_state_forget(const char *directory);
bool cluster_state_exists(const char *directory);
/* The content of the file, the caller's (heap). Errors: ERR_NOT_FOUND, -errno. */
MUST_CHECK int cluster_state_read(const char *directory, struct str *out);
/* Replaces the file by the content of another node's. Errors: -errno. */
MUST_CHECK int cluster_state_write(const char *directory, struct str state);
/* The last incarnation of the catalog in the file; 0: there is none. */
uint64_t cluster_state_last_incarnation(const char *directory);
/* Does the file know of declarations that `catalog` has never had? */
bool cluster_state_is_ahead(const char *directory, const struct catalog *catalog);

/* Begin a new agreement with it. Returns when it is there, after seconds at most. ERR_NOT_FOUND: there is no such file. */
MUST_CHECK int cluster_state_restore(const char *directory,
                                     const struct agreement_etcd_settings *settings);

#endif
