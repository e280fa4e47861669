/* SPDX-License-Identifier: Apache-2.0 */
/* A running queue gets other arguments or another type. */
#ifndef TOKKI_CORE_QUEUE_FEATURES_ALTER_H
#define TOKKI_CORE_QUEUE_FEATURES_ALTER_H

#include "core/queue/model/queue.h"

/* No message moves: each keeps its lane and position, so deliveries, records and replicas stay valid. A stream stays a
 * stream. The settings are copied. Thread: the queue's shard. */
void queue_alter(struct queue *queue, enum queue_type type, const struct queue_settings *settings);

/* A classic or quorum queue gets at least `count` lanes. A delay lane becomes the lane of priority 1. */
void queue_add_lanes(struct queue *queue, uint32_t count);

#endif
