/* SPDX-License-Identifier: Apache-2.0 */
/* Statistics as JSON, by the names of RabbitMQ's HTTP API: message_stats, and each number's "_details" with its rate. */
#ifndef TOKKI_ADMIN_MESSAGE_STATS_H
#define TOKKI_ADMIN_MESSAGE_STATS_H

#include "admin/request/request.h"
#include "broker/stats/statistics.h"

/* The samples that a request asks for: ?lengths_age=60&lengths_incr=5&msg_rates_age= ... For listing_collect_samples; what
 * is answered has those of the listing. False: the request is refused. */
MUST_CHECK bool stats_read_ranges(struct request *request, struct sample_ranges *out);

/* Are rows sorted by something that is made of samples (messages_details.avg)? */
bool stats_sort_needs_samples(const struct request *request);

/* Each adds the columns of one kind of object to its row, as far as the request wants them. Details have a rate, and
 * samples and averages when `statistics` has the range for them. As in RabbitMQ there is no "message_stats" for an object
 * that never had a message. */

/* idle_since, message_stats, and details of messages, messages_ready and messages_unacknowledged. */
void row_add_queue_stats(const struct request *request, json_t *row,
                         const struct statistics *statistics);
/* The counters whose rates add up to what stands at `path` of such a row ("message_stats.ack_details.rate").
 * 0: it is no rate. */
counter_set queue_rate_find(const char *path);
/* idle_since and message_stats. */
void row_add_channel_stats(const struct request *request, json_t *row,
                           const struct statistics *statistics);
/* message_stats. */
void row_add_exchange_stats(const struct request *request, json_t *row,
                            const struct statistics *statistics);
/* Details of recv_oct and send_oct. */
void row_add_connection_stats(const struct request *request, json_t *row,
                              const struct statistics *statistics);
/* message_stats; messages, messages_ready, messages_unacknowledged, recv_oct and send_oct with details. */
void row_add_vhost_stats(const struct request *request, json_t *row,
                         const struct statistics *statistics);
/* Of /api/overview: message_stats, queue_totals and churn_rates. */
void row_add_overview_stats(const struct request *request, json_t *row,
                            const struct statistics *statistics);
/* Of /api/nodes: fd_used, sockets_used, mem_used, disk_free, io_sync_count ... and what came and went, with details. */
void row_add_node_stats(const struct request *request, json_t *row,
                        const struct statistics *statistics);

/* "stats" of a pair of channel and queue, or channel and exchange: deliveries, or only publishes. NULL: there were none. The
 * caller's. */
json_t *delivery_stats(const struct statistics *statistics);
json_t *publish_stats(const struct statistics *statistics);
/* This one also has confirms and unroutable messages. */
json_t *publish_outcome_stats(const struct statistics *statistics);

#endif
