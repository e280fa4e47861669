/* SPDX-License-Identifier: Apache-2.0 */
/* How a queue with x-deduplication-window or x-last-value-key takes a message. */
#ifndef TOKKI_CORE_QUEUE_FEATURES_KEYED_H
#define TOKKI_CORE_QUEUE_FEATURES_KEYED_H

#include "core/content.h"
#include "core/queue/model/queue.h"

/* What a message means to such a queue. */
struct keyed_publish {
    struct message_key id;
    struct message_key last_value;
    bool has_id;
    bool has_last_value;
    bool may_be_duplicate; /* False for dead letters and moved messages, whose source drops them. */
    bool
        replaces; /* False for moved messages and for returning dead letters, which may be outdated. */
    bool only_removes;
};

/* Returns whether a deduplication window would find an id in these properties. */
bool keyed_has_id(const struct content_props *props);
/* The bytes of `message` must be in memory. */
struct keyed_publish keyed_read(const struct queue *queue, const struct message *message);
/* This is the queue_ops.enqueue of these queues, so other queues need no test for either feature. */
struct enqueue_result keyed_enqueue(struct queue *queue, const struct message *message);

#endif
