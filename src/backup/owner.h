/* SPDX-License-Identifier: Apache-2.0 */
/* The identity under which a node or cluster owns a repository (repository/README.md).
 *
 * It is a random number in a global parameter. So all members of a cluster share it, a reset loses it, and definitions neither
 * export nor import it. A restore removes it, because a test restore must not write to the original's repository. */
#ifndef TOKKI_BACKUP_OWNER_H
#define TOKKI_BACKUP_OWNER_H

#include "backup/failure.h"
#include "core/catalog/catalog.h"

struct node;

/* Returns a random number above 0 that fits a JSON integer. */
uint64_t backup_random_id(void);

/* Returns 0 if the node has no identity yet. Thread: any that is no shard. */
uint64_t owner_find(const struct node *node);
/* The same, but a node without an identity gets one. */
MUST_CHECK int owner_establish(struct node *node, uint64_t *out, struct backup_failure *failure);

/* These three are for a catalog that was replayed. */
bool owner_is_in(const struct catalog *catalog);
void owner_set(struct catalog *catalog, uint64_t owner);
struct catalog_command owner_removal(void);

#endif
