/* SPDX-License-Identifier: Apache-2.0 */
/* Pairs: how many messages went from a queue to a channel, and from a channel to an exchange. */
#ifndef TOKKI_ADMIN_PAIRS_H
#define TOKKI_ADMIN_PAIRS_H

#include "admin/views/consumers.h"

/* RabbitMQ has them only with management.rates_mode = detailed. In that mode channel_pairs.h replaces these.
 * Here, messages taken by basic.get belong to no pair. */

/* Sets `consumed` of the rows whose queue is on this node. The rows must be in the order of their keys. False: the request
 * is refused. */
MUST_CHECK bool consumers_count_deliveries(struct request *request, struct listing *consumers);
/* Counts likewise, sorts the rows anew, and returns the "deliveries" of their queue or channel. NULL: the request is refused. */
json_t *deliveries_describe(struct request *request, struct listing *consumers, bool is_of_queue);

/* Add `member` to the row of a channel (its number: "publishes"), or of an exchange (its incarnation, else 0: "incoming").
 * False: the request is refused. */
MUST_CHECK bool row_add_publishes(struct request *request, json_t *row, const char *member,
                                  const struct connection_filter *filter, uint32_t channel,
                                  uint64_t incarnation);

#define SEARCHED_EXCHANGES_MAX 256U

/* Whose publishers are wanted, by incarnations. Nothing is counted for a pair of channel and queue, so only a channel's
 * last message is known to have reached a queue. Others that publish to the queue's exchanges are "possible" ones. */
struct publisher_search {
    uint64_t queue; /* 0: only the exchanges are meant */
    uint32_t count;
    uint64_t exchanges[SEARCHED_EXCHANGES_MAX];
};
bool publisher_search_has(const struct publisher_search *search, uint64_t exchange);

/* Returns a row for each channel of this node and each exchange; the caller's. NULL: the request is refused. */
json_t *publishers_find(struct request *request, const struct publisher_search *search);

/* Add "publishers" to the row of a queue: the channels whose last message went there, and how much they publish to its
 * exchange. False: the request is refused. */
MUST_CHECK bool row_add_publishers(struct request *request, json_t *row, uint64_t incarnation);

#endif
