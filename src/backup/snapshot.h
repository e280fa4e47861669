/* SPDX-License-Identifier: Apache-2.0 */
/* A snapshot is the pinned state of a running node, with the plan of what a backup needs of it. */
#ifndef TOKKI_BACKUP_SNAPSHOT_H
#define TOKKI_BACKUP_SNAPSHOT_H

#include "backup/take.h"

/* Thread: one, which is no shard. Freed by: snapshot_fini, also after an error. */
struct snapshot {
    struct node *node;
    const struct backup_order *order;
    struct backup_failure *failure;
    struct manifest manifest; /* the plan, whose pieces get their checksums one by one */
    char *definitions;        /* of the pinned state, as JSON */
    struct copier copier;
    bool has_found_difference; /* between the node's files and what the last backup has of them */
};

/* All arguments are borrowed. ERR_REFUSED: the node cannot take part in a cluster's backup now. */
MUST_CHECK int snapshot_init(struct snapshot *snapshot, struct node *node,
                             const struct backup_order *order, struct backup_progress *progress,
                             struct backup_failure *failure);
void snapshot_fini(struct snapshot *snapshot);

/* Pins and plans. The node keeps the planned files until snapshot_release, which is also needed after an error. */
MUST_CHECK int snapshot_take(struct snapshot *snapshot, uint64_t generation);
/* The piece will not be read again. */
void snapshot_let_go(struct snapshot *snapshot, const struct backup_piece *piece);
void snapshot_release(struct snapshot *snapshot);

/* Returns whether damaged messages were found in the previous backup. The next one keeps its bytes, so it must be checked too. */
bool snapshot_inherits_damage(const struct manifest *base);
/* Reads all messages with their own checksums. Takes `view`, which shows the manifest. */
MUST_CHECK int snapshot_check_messages(struct snapshot *snapshot, struct disk *view);

#endif
