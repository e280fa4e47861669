/* SPDX-License-Identifier: Apache-2.0 */
/* Annotations that consumers add to messages when they give them back. */
#ifndef TOKKI_CORE_QUEUE_ANNOTATIONS_H
#define TOKKI_CORE_QUEUE_ANNOTATIONS_H

#include "core/queue/lane/lane.h"

/* A message in the log never changes. So its annotations (core/amqp10/annotate.h) are kept like its number of returns: in a
 * table that stays in memory (return_counts.h), in the log, in checkpoints and on all copies. They are put into the message
 * when it is delivered or becomes a dead letter. Thread: the queue's shard. */

/* For all messages of a queue. The memory alarm does not stop consumers, so they need a limit of their own. It also bounds
 * what each checkpoint writes, and what a leader sends at once to a member that comes back. */
#define QUEUE_ANNOTATIONS_MAX_BYTES (32U * 1024U * 1024U)

size_t queue_annotation_bytes(const struct queue *queue);

/* Nothing stops consumers during a disk alarm, and they could fill the disk with annotations. So with
 * `has_disk_alarm` the functions below write nothing to the log, and only the next checkpoint has the change. */

/* Merge these into the annotations of the unacknowledged message at `position`. Beyond a limit it keeps the old ones, and a
 * warning is logged. */
void queue_annotate(struct queue *queue, uint64_t position, struct str annotations,
                    bool has_disk_alarm);

/* Replace the annotations of a message, if it is still there, with these valid ones. The log and other copies are told. */
void lane_set_annotations(struct lane *lane, uint64_t position, struct str annotations,
                          bool has_disk_alarm);
/* The same for a live message, but only in memory. Empty ones are ignored. */
void lane_keep_annotations(struct lane *lane, uint64_t position, struct str annotations);
/* Returns when a consumer's x-opt-delivery-time or x-opt-delivery-delay ends, by the shard's clock. 0: the message need not wait. */
uint64_t lane_retry_time_ms(const struct lane *lane, uint64_t position);
/* Put the annotations into `message`, a reference to the one at `position`. */
void lane_apply_annotations(struct lane *lane, uint64_t position, struct message *message);

#endif
