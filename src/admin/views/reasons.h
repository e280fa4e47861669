/* SPDX-License-Identifier: Apache-2.0 */
/* What RabbitMQ's answers do not tell: why a queue grows, what holds a consumer back, when an alarm comes. docs/api.md
 * describes each member. */
#ifndef TOKKI_ADMIN_REASONS_H
#define TOKKI_ADMIN_REASONS_H

#include "admin/request/request.h"
#include "broker/stats/trend.h"

/* Does it have more messages than 10 s ago, and its consumers never caught up? */
bool queue_grows(const struct queue_trend *trend, const struct queue_counts *counts,
                 uint32_t consumers);

/* Each adds its columns to a row, as far as the request wants them. */

void row_add_queue_reasons(const struct request *request, json_t *row,
                           const struct queue_trend *trend, const struct queue_counts *counts,
                           uint32_t consumers);

/* A consumer, with what both its shards know. */
void row_add_consumer_reasons(const struct request *request, json_t *row,
                              const struct consumer_trend *consumer,
                              const struct session_trend *session, bool lacks_credit);

/* When this node's memory and disk space reach their limits. */
void row_add_alarm_times(const struct request *request, json_t *row);
/* The same, but 0 also during another node's alarm, which blocks publishers here as well. */
void row_add_cluster_alarm_times(const struct request *request, json_t *row);

/* Returns the word of "growth_cause", or NULL if the queue does not grow. */
const char *queue_growth_cause(const struct queue_trend *trend, const struct queue_counts *counts,
                               uint32_t consumers);

#define RATE_TEXT_MAX 32U
/* Writes a number for a sentence: "12,400", "0.3". */
const char *rate_text(double rate, char out[RATE_TEXT_MAX]);

#endif
