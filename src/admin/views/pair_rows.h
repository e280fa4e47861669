/* SPDX-License-Identifier: Apache-2.0 */
/* What management.rates_mode = detailed counts for pairs of objects, with their names. */
#ifndef TOKKI_ADMIN_PAIR_ROWS_H
#define TOKKI_ADMIN_PAIR_ROWS_H

#include "admin/request/request.h"
#include "broker/session/pair_counts.h"
#include "broker/stats/listing.h"

struct pair_row {
    struct pair_count count;
    double rate; /* of publishes */
    bool has_channel;
    uint32_t channel;
    uint64_t connection;
    struct str exchange; /* empty if the key has none, like the queue */
    struct str queue;
};

/* Returns a listing with each pair of this node once, or NULL if the request is refused. If `incarnation` is not 0, it has
 * only the pairs of an exchange and a queue of which that object is one. */
struct listing *pair_rows_collect(struct request *request, uint64_t incarnation);

/* Returns this node's part of an exchange's "outgoing" or a queue's "incoming", or NULL if the request is refused. */
json_t *pair_rows_describe(struct request *request, uint64_t incarnation);
/* Adds that member to `row`, for all nodes. False: the request is refused. */
MUST_CHECK bool row_add_routed(struct request *request, json_t *row, const char *member,
                               uint64_t incarnation);

#endif
