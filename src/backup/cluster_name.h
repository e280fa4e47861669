/* SPDX-License-Identifier: Apache-2.0 */
/* The cluster name of a node that is made from a backup.
 *
 * The queue that a federated exchange has at its upstream is named after the cluster, and a single node's cluster is by default
 * named after the node. Under another node name the backlog would stay behind in that queue. So a restore or a standby stores
 * the original's cluster name if the backup has a federation upstream. The key cluster_name still overrides it at a start. */
#ifndef TOKKI_BACKUP_CLUSTER_NAME_H
#define TOKKI_BACKUP_CLUSTER_NAME_H

#include "backup/manifest.h"
#include "broker/state/node.h"

/* Returns the node's cluster name as a new JSON string for a backup's manifest, or NULL if it is not valid UTF-8.
 * Thread: any except a shard's. */
json_t *cluster_name_describe(const struct node *node);

struct kept_cluster_name {
    struct catalog_command put; /* It points into `table`. */
    uint8_t table[CLUSTER_NAME_MAX + 32];
};

/* Returns whether `catalog`, which was replayed from the backup of `manifest`, needs the command in `out`. */
bool cluster_name_must_be_kept(const struct catalog *catalog, const struct manifest *manifest,
                               struct kept_cluster_name *out);

#endif
