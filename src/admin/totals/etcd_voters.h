/* SPDX-License-Identifier: Apache-2.0 */
/* etcd's voters, for the answers that show them. The program finds them out (CLUSTER_VOTERS). */
#ifndef TOKKI_ADMIN_ETCD_VOTERS_H
#define TOKKI_ADMIN_ETCD_VOTERS_H

#include "admin/request/request.h"

/* These two never wait, and may be a few seconds old. */
void etcd_voters_count(const struct request *request, uint64_t *online, uint64_t *missing);
/* Adds "missing_etcd_voters" to the row of a node that is in a cluster. */
void etcd_voters_add_to_row(const struct request *request, json_t *row);

/* Asks etcd, and returns what CLUSTER_VOTERS describes. The caller owns the result. */
json_t *etcd_voters_now(const struct request *request);
/* Adds the metadata store to `endangered` if it would lose its majority with this node. */
void etcd_voters_add_if_critical(const struct request *request, json_t *endangered);
/* Should this node vote, and does not? */
bool etcd_voters_miss_own(const struct request *request);

#endif
