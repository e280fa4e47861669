/* SPDX-License-Identifier: Apache-2.0 */
/* Saves the messages that a node may give up after a forced start of its cluster.
 *
 * The forced metadata may lack a queue, place it elsewhere, or give it lower limits. Either that metadata is outdated, or this
 * node has missed the change. Only the operator can tell which. So the messages go into rescue files, which `restore --queue`
 * reads. Only the operator deletes those, and a reset leaves them. */
#ifndef TOKKI_BACKUP_GIVEN_UP_H
#define TOKKI_BACKUP_GIVEN_UP_H

#include "backup/failure.h"

struct contents;
struct node;

/* Call this with the contents of `data_dir` before the node recovers, since that drops the queues. It logs each file. After an
 * error it leaves no new file, and the start must fail. */
MUST_CHECK int given_up_save(const struct node *node, struct contents *contents,
                             const char *data_dir, struct backup_failure *failure);

#endif
