/* SPDX-License-Identifier: Apache-2.0 */
/* Saves the messages of the queues that a node gives up after a forced start of its cluster.
 *
 * The forced metadata lacks a queue either because it was declared without the forced node, or because it was deleted while this
 * node was away. Only the operator can tell which. So the messages go into rescue files, which `restore --queue` reads. */
#ifndef TOKKI_BACKUP_GIVEN_UP_H
#define TOKKI_BACKUP_GIVEN_UP_H

#include "backup/failure.h"

struct node;

/* Call this before the node recovers from `data_dir`, since that drops the queues. It logs each file. After an error it leaves
 * no new file, and the start must fail. */
MUST_CHECK int given_up_save(const struct node *node, const char *data_dir,
                             struct backup_failure *failure);

#endif
