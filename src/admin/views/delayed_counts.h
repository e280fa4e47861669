/* SPDX-License-Identifier: Apache-2.0 */
/* How many messages the delayed message exchanges hold, on whichever node. */
#ifndef TOKKI_ADMIN_DELAYED_COUNTS_H
#define TOKKI_ADMIN_DELAYED_COUNTS_H

#include "admin/request/request.h"
#include "broker/stats/listing.h"

#define DELAYED_COUNTS_PATH "/api/cluster/delayed-counts"

/* The caller frees the listing. NULL: there is no such exchange, or the node stops. */
struct listing *delayed_counts_list(const struct request *request);
/* Returns false if no node has reported the exchange's count. `counts` may be NULL. */
bool delayed_counts_find(const struct listing *counts, const struct vhost_view *view,
                         const struct exchange *exchange, uint64_t *messages);

/* The handler of DELAYED_COUNTS_PATH, which other nodes ask. */
void delayed_counts_answer_own(struct request *request);

#endif
