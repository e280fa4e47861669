/* SPDX-License-Identifier: Apache-2.0 */
/* The classic queue, on which quorum queues are built, too. features/classic_type.c makes it a queue type. */
#ifndef TOKKI_CORE_QUEUE_CLASSIC_CLASSIC_H
#define TOKKI_CORE_QUEUE_CLASSIC_CLASSIC_H

#include "core/queue/lane/lane.h"

/* ---- the functions of struct queue_ops ---- */

struct queue *classic_new(struct queue_host *host, uint64_t incarnation,
                          const struct queue_settings *settings);
struct enqueue_result classic_enqueue(struct queue *queue, const struct message *message);
lsn_t classic_settle(struct queue *queue, uint64_t first, uint64_t count,
                     enum queue_settle_how how);
void classic_dispatch(struct queue *queue);
enum queue_got classic_get(struct queue *queue, bool no_ack, struct message *out,
                           uint64_t *position);
struct queue_counts classic_count(const struct queue *queue);
uint64_t classic_length_of(const struct queue *queue, uint8_t priority);
uint64_t classic_available(const struct consumer *consumer);
void classic_clear(struct queue *queue);

/* The settings have changed, and call for these hooks. Either may be NULL. */
void classic_configure(struct queue *queue, const struct dispatch_policy *policy,
                       const struct lane_observer *observer);

uint64_t classic_purge(struct queue *queue, lsn_t *lsn);

/* ---- lanes ---- */

/* Returns how many lanes a queue with these settings has, without a delay lane. */
uint32_t classic_lanes_needed(const struct queue_settings *settings);
/* The classic queue's part of queue_add_lanes. `count` is more than it has. */
void classic_add_lanes(struct classic_queue *classic, uint32_t count);

/* Where new messages wait for their time; made when it is missing. NULL: the queue has priorities, and they wait in
 * the lane of theirs. */
struct lane *classic_delay_lane(struct classic_queue *classic);
/* The lane that a new message goes to. */
struct lane *classic_lane_for(struct classic_queue *classic, const struct message *message);
/* Of a queue with `has_weights`: returns the lane whose live message came first. `positions` has one for each lane. */
struct lane *weighted_older(struct classic_queue *classic, const uint64_t positions[2]);
/* Drop the messages of [first, end), whatever state they have. */
void lane_drop(struct lane *lane, uint64_t first, uint64_t end);

/* ---- messages from a backup (classic_restored.c) ---- */

/* While it is set, no length limit refuses a message. */
void classic_set_restoring(struct queue *queue, bool is_restoring);
/* A policy has changed the length limit, and the new one holds for restored messages, too. */
void classic_forget_excess(struct queue *queue);
/* After a purge, an interrupted restore sends all its messages to this lane again. `*lsn` becomes what the reply waits for. */
void lane_forget_restores(struct lane *lane, lsn_t *lsn);
/* Is a restored message still there, or an older one? */
bool classic_holds_restored(const struct queue *queue);
/* Like queue_enqueue, for a queue that is not replicated. A number that it has taken before is only confirmed. */
struct enqueue_result classic_enqueue_numbered(struct queue *queue, const struct message *message,
                                               const struct publish_tag *tag);

/* ---- after lane_restore_end ---- */

/* Then: how often its messages came back. */
void lane_restore_returns(struct lane *lane, const struct return_counts *counts);

/* Then, if the queue takes no duplicates: the keys of its messages. */
void lane_restore_keys(struct lane *lane, const struct message_keys *keys);

/* The message at `position`, which may be gone, is held back until then. */
void lane_restore_hold(struct lane *lane, uint64_t position, uint64_t until_ms, bool was_delivered);
/* Held messages of [position, end) are ready at once, as far as the chunk of `position` goes. */
void lane_release_range(struct lane *lane, uint64_t position, uint64_t end);

/* ---- timers ---- */

/* Timer of holds: the time of some messages has come. */
void lane_hold_due(struct timer *timer);
/* Timers of chunks and pages (expiry.h): messages expire now. */
void lane_chunk_due(struct timer *timer);
void lane_page_due(struct timer *timer);

#endif
