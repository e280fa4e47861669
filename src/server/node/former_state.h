/* SPDX-License-Identifier: Apache-2.0 */
/* A node that adopts forced or restored metadata first saves what that takes from it.
 *
 * Either the cluster's metadata is outdated, or this node has missed a change, and only the operator can tell which. So nothing
 * is merged. The definitions and retained messages that the cluster lacks go into a file for import_definitions. After a forced
 * start, the endangered messages of queues go into rescue files (backup/given_up.h). Without a forced start, such messages make
 * the node refuse the metadata instead (broker/node/recover_compare.h). */
#ifndef TOKKI_SERVER_NODE_FORMER_STATE_H
#define TOKKI_SERVER_NODE_FORMER_STATE_H

#include "base/lines.h"
#include "broker/node/recover.h"

/* Call this before the node recovers from `data_dir`. It does nothing at a usual start, and logs each file that it writes.
 * After an error, which `errors` explains, the start must fail. */
MUST_CHECK int former_state_save(const struct node *node, const struct metadata_check *check,
                                 const char *data_dir, struct lines *errors);

#endif
