/* SPDX-License-Identifier: Apache-2.0 */
/* Replies that wait until a change is safe: confirms and operations, in the order in which the log, or a queue
 * with a commit source of its own, has them. */
#ifndef TOKKI_BROKER_DURABLE_H
#define TOKKI_BROKER_DURABLE_H

#include "broker/session/commit_waits.h"
#include "broker/state/node.h"
#include "core/queue/model/queue.h"

/* Hand the shard's staged records over; before any other shard can see their effects. `is_due`: also those
 * that may wait for company. */
void durable_hand_over(struct broker_shard *broker, bool is_due);

/* Send `operation` back when its lsn, a record of this shard, is durable. */
void durable_operation(struct broker_shard *broker, struct operation *operation);
/* `operation` has changed a queue of this shard: send it back when queue->commits has reached `lsn`. */
void durable_change(struct broker_shard *broker, struct queue *queue, lsn_t lsn,
                    struct operation *operation);
/* queue_host_events.committed */
void durable_committed(struct queue *queue, uint64_t number, bool has_failed);
/* The queue is gone, and commits nothing more: what still waits for it goes back when its deletion is durable. */
void durable_end_queue(struct broker_shard *broker, struct queue *queue);

/* Let go what has become durable. When the log has failed: operations return with an error, confirms
 * never leave. Called at the fixed points of a turn. */
void durable_release(struct broker_shard *broker);

/* Has the log failed, or does the node stop while the log waits for room on the disk? */
bool durable_is_hopeless(const struct broker_shard *broker);
/* Is so much on its way to the disk that publishers should wait? Thread: any shard. */
bool durable_is_behind(const struct broker_shard *broker);

void durable_init(struct broker_shard *here);
void durable_fini(struct broker_shard *broker);

#endif
