/* SPDX-License-Identifier: Apache-2.0 */
/* Streams in a node: the archive that all shards share, and what a stream refuses. */
#ifndef TOKKI_BROKER_STREAMS_H
#define TOKKI_BROKER_STREAMS_H

#include "broker/ops/operation_consume.h"

/* ---- the node's life; all do nothing without a log ---- */

void streams_init(struct node *node);
/* After log_start, before the shards run: remove the files that a crash has left. */
void streams_start(struct node *node);
/* Once a turn, before dispatch. */
void streams_turn(struct broker_shard *here);
bool streams_have_work(const struct broker_shard *here);
/* After the shards have ended. Returns the error of a failed sync, or 0. */
int streams_stop(struct node *node);
/* After all queues are freed. */
void streams_free(struct node *node);

/* ---- requests ---- */

#define START_ARGUMENT STR("x-stream-offset")

/* Can this node, and its cluster, have a new stream? */
MUST_CHECK int streams_check_declare(const struct node *node, struct str name,
                                     struct refusal *refusal);
/* 540 if `queue` is a stream. `what` is "basic.get" or the like. */
MUST_CHECK int streams_check_not_one(struct queue_ref queue, const char *what, struct str name,
                                     const struct vhost *vhost, struct refusal *refusal);
/* Check a consumer of any queue for what concerns streams. One that reads a stream is led to this node's copy, if that is
 * in sync. */
MUST_CHECK int streams_check_consumer(struct broker_shard *here, struct consume *consume,
                                      struct str arguments);
/* Changes the subscription's arguments, so that its next consumer begins at this offset. */
void streams_set_start(struct subscription *subscription, uint64_t offset);
/* Returns whether a reader that has lost its consumer at a replica, or at an earlier leader, can go on at the leader, behind its last delivery. */
bool streams_can_resume(const struct subscription *subscription);
/* Does a consumer with these arguments read `queue` though it does not lead? `queue` may be NULL. */
bool streams_read_copy(struct broker_shard *here, struct queue *queue, struct str arguments);

#endif
