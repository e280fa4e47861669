/* SPDX-License-Identifier: Apache-2.0 */
/* A starting node finds out whether the cluster's metadata would cost it messages. */
#ifndef TOKKI_BROKER_RECOVER_COMPARE_H
#define TOKKI_BROKER_RECOVER_COMPARE_H

#include "broker/node/recover.h"

struct catalog_queue_declare;
struct recovery;

/* Returns ERR_EXISTS as node_recover_checked does, and logs the queues that a forced start gives up. */
MUST_CHECK int recover_compare_metadata(const struct node *node, const struct metadata_check *check,
                                        const struct recovery *recovery, struct log_error *error);
/* Returns why the cluster's metadata may cost this queue of `recovery` its messages here, or NULL. The node is in a cluster,
 * and has not started yet. */
const char *recover_find_danger(const struct node *node, const struct recovery *recovery,
                                struct str vhost, const struct catalog_queue_declare *declare);

#endif
