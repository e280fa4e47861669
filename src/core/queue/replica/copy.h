/* SPDX-License-Identifier: Apache-2.0 */
/* A queue as one copy of a replicated queue: a leader tells what it does, and a follower does the same. */
#ifndef TOKKI_CORE_QUEUE_COPY_H
#define TOKKI_CORE_QUEUE_COPY_H

#include "core/queue/lane/lane.h"
#include "core/queue/model/claim.h"
#include "core/queue/model/copy_events.h"

/* The leader is a classic queue (QUEUE_LIVE) that decides everything. A follower (QUEUE_FOLLOWING) decides nothing: it has no
 * consumers, and its timers do nothing. Both write the usual records, so paging, checkpoints and the cleaner work as for any
 * queue. Who leads, and what travels between nodes, is up to cluster/replica. */

/* ---- roles (copy.c) ---- */

/* From now on the queue is a copy, with all lanes that it can have and a commit source of its own. */
void queue_copy_attach(struct queue *queue, struct queue_copy *copy);
/* It leads. New messages have this term. Nothing is delivered until lane.deliver_below rises. */
void queue_copy_lead(struct queue *queue, uint64_t term);
/* It follows. Its consumers are cancelled. */
void queue_copy_follow(struct queue *queue);
/* It serves again: do what it has missed. */
void queue_copy_resume(struct queue *queue);
/* queue_ops.settle of a copy. On a follower each settle only gives the messages back: it comes from the time when it led. */
void queue_copy_settle(struct queue *queue, uint64_t first, uint64_t count,
                       enum queue_settle_how how);

/* ---- deliveries that outlast their leader (copy_claim.c). Positions and sequences have the lane's number ---- */

/* The name of the message at `position`. Its epoch is 0 in a stream. */
struct message_name queue_copy_name(const struct queue *queue, uint64_t position);
/* Fills the position of the live message with this sequence, of whatever term. False: there is none. */
bool queue_copy_find(const struct queue *queue, uint64_t sequence, uint64_t *position);
/* Returns whether an earlier leader has marked the live message as rejected. */
bool queue_copy_is_rejected(const struct queue *queue, uint64_t position);
/* The live message counts as delivered to `consumer`, or by basic.get if that is NULL. False: it is not ready. */
bool queue_copy_claim(struct queue *queue, uint64_t position, struct consumer *consumer);

/* ---- changes that a leader orders (copy_edit.c) ---- */

/* The sequence behind the lane's last one. */
static inline uint64_t lane_copy_end(const struct lane *lane)
{
    return spans_sequence_of(&lane->spans, lane->entries.tail);
}

static inline uint64_t lane_copy_position(const struct lane *lane, uint64_t sequence)
{
    return spans_position_of(&lane->spans, sequence, lane->entries.tail);
}

/* Begin a span at `position`, and drop the messages that are in no span then. The record has queue->copy_id, too. */
void lane_copy_begin_span(struct lane *lane, uint64_t term, uint64_t first, uint64_t position);
/* Drop the messages from `sequence` on, and forget that they were there. */
void lane_copy_cut(struct lane *lane, uint64_t sequence);
/* The next message is (term, sequence), which is at least lane_copy_end. */
void lane_copy_skip(struct lane *lane, uint64_t term, uint64_t sequence);
/* The lane ends with the sequences of `receipt`. Either its message was appended just now, or these sequences get none.
 * The receipt of a transient message is as transient as that. */
void lane_copy_note_receipt(struct lane *lane, const struct receipt *receipt, bool is_persistent);
/* Append a message; takes its reference. `sequence` is at least lane_copy_end. It is held until `until_ms`, unless that is 0. */
void lane_copy_add(struct lane *lane, uint64_t term, uint64_t sequence,
                   const struct message *message, uint64_t until_ms);
void lane_copy_edit(struct lane *lane, const struct lane_edit *edit);
/* The log learns that messages before `position` may have been delivered. */
void lane_copy_mark(struct lane *lane, uint64_t position);
/* The same, and whoever gets them from this copy gets them as redelivered. */
void lane_copy_flag(struct lane *lane, uint64_t position);
/* Takes the flag from the messages [first, end) until the next lane_copy_flag or start. The mark stays. */
void lane_copy_unflag(struct lane *lane, uint64_t first, uint64_t end);
/* Flags the messages [first, end) of any lane, but stores no mark. */
void lane_flag_redelivered(struct lane *lane, uint64_t first, uint64_t end);

/* ---- reading for other copies (copy_read.c) ---- */

/* Neighbouring sequences. */
struct sequence_run {
    uint64_t first;
    uint64_t end;
};

/* Find the first run of live messages at or after `*position`, and move `*position` behind it. False: there is none. */
bool lane_copy_next_run(const struct lane *lane, uint64_t *position, struct sequence_run *out);
/* The same for messages below the mark that were never delivered. The run may cover sequences without a message. */
bool lane_copy_next_undelivered(const struct lane *lane, uint64_t *position,
                                struct sequence_run *out);
/* Returns the position of the newest message in memory that expires, or that waits for its first delivery; the tail if there is none. */
uint64_t lane_copy_newest_timed(const struct lane *lane);
/* Returns how long the message at `position` still lives, or waits if it never expires. For a message in a page it may be
 * too little. 0: it is gone, or has no such time. */
uint64_t lane_copy_time_left_ms(const struct lane *lane, uint64_t position);

#endif
