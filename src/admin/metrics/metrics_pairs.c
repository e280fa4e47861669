/* SPDX-License-Identifier: Apache-2.0 */
/* The rows of pairs of channels, exchanges and queues, with RabbitMQ's labels. */
#include "admin/metrics/metrics_gathering.h"

#include "admin/views/pair_rows.h"
#include "broker/state/pid.h"
#include "core/catalog/catalog.h"

static enum metric_subject subject_of(const struct pair_row *pair)
{
    if (!pair->has_channel)
        return OF_QUEUE_EXCHANGE;
    if (pair->count.key.queue == 0)
        return OF_CHANNEL_EXCHANGE;
    return pair->count.key.exchange == 0 ? OF_CHANNEL_QUEUE : OF_CHANNEL_QUEUE_EXCHANGE;
}

static void write_labels(const struct node *node, const struct pair_row *pair,
                         struct labels *labels)
{
    struct str vhost = pair->count.vhost->name;
    char pid[PID_TEXT_MAX];

    if (pair->has_channel)
        labels_add(labels, "channel", connection_pid(node, pair->connection, pair->channel, pid));
    if (subject_of(pair) == OF_CHANNEL_QUEUE_EXCHANGE) {
        labels_add(labels, "queue_vhost", vhost);
        labels_add(labels, "exchange_vhost", vhost);
    } else {
        labels_add(labels, "vhost", vhost);
    }
    if (pair->count.key.exchange != 0)
        labels_add(labels, "exchange", pair->exchange);
    if (pair->count.key.queue != 0)
        labels_add(labels, "queue", pair->queue);
}

bool gathering_add_pairs(struct request *request, const struct figures_wish *wish,
                         struct listing *listing)
{
    struct listing *pairs = pair_rows_collect(request, 0);

    if (!pairs)
        return false;
    for (size_t i = 0; i < pairs->count; i++) {
        const struct pair_row *pair = (const struct pair_row *)pairs->rows + i;
        size_t bytes = sizeof pair->count.values;
        struct labels labels = {0};

        if (!(wish->subjects & SUBJECT_BIT(subject_of(pair))) ||
            !figures_wish_has(wish, pair->count.vhost->name,
                              pair->count.key.queue != 0 ? &pair->queue : NULL))
            continue;
        write_labels(request->node, pair, &labels);
        gathering_add_named(listing, subject_of(pair),
                            memcpy(listing_reserve(listing, bytes), pair->count.values, bytes),
                            &labels);
    }
    listing_free(pairs);
    return true;
}
