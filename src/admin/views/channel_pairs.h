/* SPDX-License-Identifier: Apache-2.0 */
/* What each channel has done with each exchange and queue, with management.rates_mode = detailed. */
#ifndef TOKKI_ADMIN_CHANNEL_PAIRS_H
#define TOKKI_ADMIN_CHANNEL_PAIRS_H

#include "admin/request/request.h"

struct pair_search {
    bool wants_queues; /* Otherwise it is about exchanges. */
    uint64_t object;   /* This is an incarnation. If it is 0, the next two name a channel. */
    uint64_t connection;
    uint32_t channel;
};

bool channel_pairs_are_sampled(const struct request *request);
/* Returns this node's rows for "publishes", "deliveries" or "incoming", or NULL if the request is refused. */
json_t *channel_pairs_describe(struct request *request, struct pair_search search);

#endif
