/* SPDX-License-Identifier: Apache-2.0 */
/* Taking the backup of a node that runs. */
#ifndef TOKKI_BACKUP_TAKE_H
#define TOKKI_BACKUP_TAKE_H

#include "backup/copy.h"
#include "broker/state/node.h"

/* All is borrowed. */
struct backup_order {
    const char *path;      /* absolute */
    const char *node_name; /* of this node */
    const char *data_dir;
    uint64_t rate;          /* bytes in a second; 0: no limit */
    struct str definitions; /* as they are exported */
    const char *set;        /* NULL: the backup of this node alone. Else of a cluster ... */
    json_t *nodes;          /* ... and the names of the nodes that take part */
};

/* Returns when the backup is on the disk. That of one node has then replaced the one before. The part of a cluster's stands
 * beside it until backup_settle, and `*left_out` is the caller's (manifest.h). After an error the directory holds the
 * backups that it held before.
 *
 * One at a time on a node, which must not stop meanwhile. Thread: any that is no shard. */
MUST_CHECK int backup_take(struct node *node, const struct backup_order *order,
                           struct backup_progress *progress, json_t **left_out,
                           struct backup_failure *failure);

/* When all parts of order->set are there, each node `keeps` its own and removes the earlier ones. Else it removes its own. */
MUST_CHECK int backup_settle(const struct backup_order *order, bool keeps,
                             struct backup_failure *failure);

#endif
