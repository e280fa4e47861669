/* SPDX-License-Identifier: Apache-2.0 */
/* Taking the backup of a node that runs. */
#ifndef TOKKI_BACKUP_TAKE_H
#define TOKKI_BACKUP_TAKE_H

#include "backup/copy.h"
#include "backup/settings.h"
#include "broker/state/node.h"

/* How the nodes of a cluster come to pin one state (README.md, invariant 12). A result other than 0 ends the backup. */
struct backup_meeting {
    /* The node has its checkpoint. It pins when this returns. */
    int (*before_pin)(void *context, struct backup_failure *failure);
    /* It replays and copies when this returns. */
    int (*after_pin)(void *context, struct backup_failure *failure);
    void *context;
    uint32_t pause_ms; /* for log_pin */
};

/* All is borrowed. */
struct backup_order {
    const char *path;      /* absolute, or s3://... */
    const char *node_name; /* of this node */
    const char *data_dir;
    uint64_t rate;   /* bytes in a second; 0: no limit */
    bool verifies;   /* it reads all files that it keeps of the last backup, not only some */
    const char *set; /* NULL: the backup of this node alone. Else of a cluster ... */
    json_t *nodes;   /* ... and the names of the nodes that take part */
    const struct backup_settings *settings;
    uint64_t number; /* of the backup in its repository; 0: `path` is a plain directory */
    const struct backup_meeting *meeting; /* NULL: it pins as soon as it can */
    /* Exports the definitions of the pinned state. The result is the caller's. */
    json_t *(*describe)(const struct node *node, const struct catalog *catalog);
};

/* Returns when the backup is on the disk. That of one node has then replaced the one before. The part of a cluster's stands
 * beside it until backup_settle, and `*claims` is the caller's (leaders_claims). After an error the directory holds the
 * backups that it held before.
 *
 * One at a time on a node, which must not stop meanwhile. Thread: any that is no shard. */
MUST_CHECK int backup_take(struct node *node, const struct backup_order *order,
                           struct backup_progress *progress, json_t **claims,
                           struct backup_failure *failure);

/* When all parts of order->set are there, each node `keeps` its own and removes the earlier ones. Else it removes its own. */
MUST_CHECK int backup_settle(const struct backup_order *order, bool keeps,
                             struct backup_failure *failure);

#endif
